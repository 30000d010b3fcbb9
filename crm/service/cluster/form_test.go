package cluster

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/conf/release"
	"systole/crm/api"
)

// blankPair are two machines in no cluster.
func blankPair(t *testing.T) (founder, second FormOptions) {
	first := netip.MustParseAddrPort(freeAddr(t))
	founder = FormOptions{Dir: t.TempDir(), Version: release.Version(), Cluster: "test", Node: "n1", Secret: random(32), Now: time.Now,
		Addr: first, Peer: netip.AddrPortFrom(first.Addr().Next(), first.Port())}
	second = FormOptions{Dir: t.TempDir(), Version: release.Version(), Cluster: "test", Node: "n2", Secret: founder.Secret, Now: time.Now, Addr: founder.Peer, Peer: first}
	return founder, second
}

// startForm returns a function that interrupts the command.
func startForm(t *testing.T, o FormOptions) (interrupt func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := Form(ctx, o)
		done <- err
	}()
	return func() error {
		cancel()
		return <-done
	}
}

func wantNoCluster(t *testing.T, dir string) {
	t.Helper()
	if _, err := OpenDir(dir); !errors.Is(err, ErrNoCluster) {
		t.Errorf("want no cluster, got %v", err)
	}
}

func TestFormSurvivesInterruptionsAndReinstalls(t *testing.T) {
	founder, second := blankPair(t)
	for range 2 { // the first founder is lost, and leaves a useless token behind
		founder.Dir = t.TempDir()
		interrupt := startForm(t, second)
		if _, err := Form(t.Context(), founder); err != nil {
			t.Fatal(err)
		}
		wantRefusal(t, interrupt(), api.CodeTimeout)
	}
	w := newWorld(t)
	w.dc = "n1"
	a := w.start(founder.Dir)
	if err := (Intent{Node: "n1", Host: second.Addr.String()}).Check(t.Context(), a.dir); err != nil {
		t.Errorf("the founder does not expect its peer: %v", err)
	}
	if _, err := Form(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	w.start(second.Dir)

	for _, o := range []FormOptions{second, founder} {
		o.Dir = t.TempDir()
		_, err := Form(t.Context(), o)
		wantRefusal(t, err, api.CodeExists, "already in a cluster", "crm cluster remove "+o.Node)
		wantNoCluster(t, o.Dir)
		a.stop()
	}
}

func TestFormNeedsTheSameSecret(t *testing.T) {
	founder, second := blankPair(t)
	second.Secret = random(32)
	interrupt := startForm(t, founder)
	_, err := Form(t.Context(), second)
	wantRefusal(t, err, api.CodeConfig, "another secret")
	wantRefusal(t, interrupt(), api.CodeTimeout, "no cluster was formed")
	wantNoCluster(t, founder.Dir)
}

func TestIntent(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	b := w.join("n2", a)
	removed := w.join("n3", a)
	for words, intent := range map[string]Intent{
		"its name is test":     {Node: "n2", Cluster: "other"},
		"not one of its nodes": {Node: "n2", Host: newWorld(t).begin().fabric.Addr()},
		"is n2, not n9":        {Node: "n9"},
		"not a witness":        {Node: "n2", Witness: true},
		"not 127.0.0.1:1":      {Node: "n2", Addrs: []string{"127.0.0.1:1"}},
	} {
		wantRefusal(t, intent.Check(t.Context(), b.dir), api.CodeExists, words)
	}
	if _, err := a.server.removeMember(t.Context(), "n3"); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, Intent{Node: "n3"}.Check(t.Context(), removed.dir), api.CodeExists, "was removed")
	same := Intent{Cluster: "test", Node: "n2", Host: a.fabric.Addr(), Addrs: []string{b.fabric.Addr()}}
	for _, state := range []string{"up", "down"} {
		if err := same.Check(t.Context(), b.dir); err != nil {
			t.Errorf("with the host %s: %v", state, err)
		}
		a.stop()
	}
}

func TestCallBackThroughAnotherNode(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	b := w.join("n2", a)
	token, _ := parseToken(a.token())
	closed := strings.Replace(a.fabric.Addr(), "127.0.0.1", "127.0.0.3", 1)
	r := joinRequest{TokenID: token.record(time.Time{}).ID, Issuer: "n1", Node: "n3", Addr: closed}
	_, err := b.server.callBack(t.Context(), r)
	wantRefusal(t, err, api.CodePrivilege)
	r.Secret = token.secret
	reply, err := b.server.callBack(t.Context(), r)
	if err != nil || !slices.Equal(reply.Blocked, []string{"TCP", "UDP"}) {
		t.Errorf("with nobody listening: %v, %v", reply, err)
	}
}

func FuzzReadFormSecret(f *testing.F) {
	for _, length := range []int{0, minFormSecret - 1, minFormSecret, 2 * maxFormSecret} {
		f.Add([]byte(strings.Repeat("x", length) + "\r\n"))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		secret, err := ReadFormSecret(bytes.NewReader(text))
		if err == nil && (len(secret) < minFormSecret || !bytes.Equal(secret, bytes.TrimSpace(text))) {
			t.Errorf("%q gives a secret of %d bytes", text, len(secret))
		}
	})
}
