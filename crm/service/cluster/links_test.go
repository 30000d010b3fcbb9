package cluster

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
)

func TestNoLinkIsRemovedThatANodeNeeds(t *testing.T) {
	const one, two, other = "10.0.0.1:1", "10.1.0.1:1", "10.0.0.2:1"
	list := LinkList{Links: []LinkStatus{{"a", "a", one, "up"}, {"a", "a", two, "up"}, {"b", "b", other, "up"}, {"b", "a", one, "up"}, {"b", "a", two, "no-tcp"}}}
	_, err := list.after(LinkRequest{Addresses{"a": {one}}, true})
	wantRefusal(t, err, api.CodeUnsafe, "node b would have no working link to node a")
	_, err = list.after(LinkRequest{Addresses{"a": {other}}, false})
	wantRefusal(t, err, api.CodeExists, "nodes a and b cannot both have the address "+other)
	_, err = list.after(LinkRequest{Addresses{"b": {other}}, true})
	wantRefusal(t, err, api.CodeUnsafe, "node b would have no working link; add")
	_, err = list.after(LinkRequest{Addresses{"a": {"10.2.0.1:1", "10.3.0.1:1", "10.4.0.1:1"}}, false})
	wantRefusal(t, err, api.CodeUsage, "the limit is 4")
	if all, err := list.after(LinkRequest{Addresses{"a": {two}}, true}); err != nil || !slices.Equal(all["a"], []string{one}) {
		t.Errorf("without the broken link: %v, %v", all, err)
	}
	list.Silent = []string{"c"}
	_, err = list.after(LinkRequest{Addresses{"a": {two}}, true})
	wantRefusal(t, err, api.CodeUnsafe, "not responding (c)")
}

func TestEachBreakAndRepairIsReportedOnce(t *testing.T) {
	k, broken := linkKey{"b", "B"}, map[linkKey]transport.LinkState{}
	var got []string
	before := transport.LinkUp
	for _, now := range []transport.LinkState{"down", "up", "down", "down", "no-udp", "no-udp", "up", "up", "up"} {
		for _, n := range diffLinks("a", broken, map[linkKey]transport.LinkState{k: before}, map[linkKey]transport.LinkState{k: now}) {
			got = append(got, n.Text)
		}
		before = now
	}
	if want := "The link from a to b at B is down. The link from a to b at B works again."; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRestoreKeepsTheLinks(t *testing.T) {
	own := []string{"127.0.0.1:1", "[::1]:1"}
	b, err := archive(manifest{Format: backupFormat, Cluster: "c", Node: "a", Links: Addresses{"a": own}}, firstCIB("c", "a"), nil)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "cluster")
	if _, err := Restore(t.Context(), bytes.NewReader(b), RestoreOptions{Dir: path, Node: "a", Addr: own[0], Now: time.Now()}); err != nil {
		t.Fatal(err)
	}
	d, err := OpenDir(path)
	if err != nil {
		t.Fatal(err)
	}
	if got := d.Addresses()["a"]; !slices.Equal(got, own) {
		t.Errorf("got %v, want %v", got, own)
	}
}

func TestCertificateFromTheFutureIsRenewed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cluster")
	if _, err := Init(InitOptions{Dir: path, Cluster: "c", Node: "a", Addr: "127.0.0.1:1", Now: time.Now()}); err != nil {
		t.Fatal(err)
	}
	d, err := OpenDir(path)
	if err != nil {
		t.Fatal(err)
	}
	issuer, _ := d.issuer()
	for years, want := range map[int]bool{0: false, -12: true} {
		if got := renewalDue(d.Certificate(), issuer, time.Now().AddDate(years, 0, 0)); got != want {
			t.Errorf("with the clock set by %d years the renewal is due: %t", years, got)
		}
	}
}

// unsteadyDC is a DC whose first change fails, as when it loses its role for a moment.
type unsteadyDC struct {
	Host
	tries int
}

func (*unsteadyDC) DC() (string, bool) { return "a", true }

func (h *unsteadyDC) Admit(context.Context, Entrant) error {
	if h.tries++; h.tries == 1 {
		return errors.New("leadership lost")
	}
	return nil
}

// An error of Enter ends the daemon, so a renumbered DC must try again like any other node.
func TestDCRecordsItsAddressAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &unsteadyDC{}
		s := &Server{}
		s.o.Host, s.o.Dir, s.o.Log = h, &Dir{}, slog.New(slog.DiscardHandler)
		if err := s.Enter(t.Context(), Entrant{Name: "a"}); err != nil || h.tries != 2 {
			t.Errorf("after %d tries: %v", h.tries, err)
		}
	})
}

// Raft's record of an address is out of date after "link remove", and it never has a second link.
func TestJoinGoesByThePresentAddresses(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	w.join("n2", a)
	old, first, second := w.nodes["n2"].fabric.Addr(), freeAddr(t), freeAddr(t)
	if err := a.dir.setAddresses(Addresses{"n2": {first, second}}); err != nil {
		t.Fatal(err)
	}
	members, _ := a.server.o.Host.Members(t.Context())
	for addr, want := range map[string]string{old: "", first: "n2", second: "n2", a.fabric.Addr(): "n1"} {
		if got := a.dir.ownerOf(addr, members); got != want {
			t.Errorf("%s belongs to %q, want %q", addr, got, want)
		}
	}
}
