package cluster

import (
	"context"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/conf/release"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/consensus/transport"
)

func TestThreeNodesForm(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	b := w.join("n2", a)
	c := w.join("n3", b) // through another than the DC
	for _, from := range []*testNode{a, b, c} {
		for _, to := range []*testNode{a, b, c} {
			if from != to {
				if err := from.reaches(to); err != nil {
					t.Errorf("%s to %s: %v", from.name, to.name, err)
				}
			}
		}
	}
	if b.dir.Identity().ClusterID != a.dir.Identity().ClusterID || b.dir.Identity().Cluster != "test" {
		t.Errorf("identity of n2: %+v", b.dir.Identity())
	}
	if _, ca := c.dir.issuer(); ca != nil {
		t.Error("a node that does not vote holds the CA key")
	}
	w.set("n3", func(m *Member) { m.Voter = true })
	if err := c.server.reconcile(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, ca := c.dir.issuer(); ca == nil {
		t.Error("a voter did not fetch the CA key")
	}
}

func TestJoinThroughAnUnknownName(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	for _, addr := range []string{"", "127.0.0.1:7737"} {
		// No name server is asked about a name with an empty label.
		_, err := w.tryJoin("n2", a, a.token(), func(o *JoinOptions) { o.Host, o.Addr = "n..1", addr })
		if err == nil || !strings.Contains(err.Error(), `cannot resolve the host name "n..1"`) {
			t.Errorf("with the own address %q: %v", addr, err)
		}
	}
}

// A token of n1 presented to n2 is sent on to n1, which alone can spend it.
func TestTokenIsSpentWhereItWasMade(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	b := w.join("n2", a)
	token := a.token()
	if _, err := w.tryJoin("n3", b, token); err != nil {
		t.Fatal(err)
	}
	_, err := w.tryJoin("n4", b, token)
	wantRefusal(t, err, api.CodePrivilege, "was already used by n3", "create a new one")
}

func TestJoinRefusals(t *testing.T) {
	w, foreign := newWorld(t), newWorld(t)
	a, x := w.begin(), foreign.begin()
	w.join("n2", a)
	good := a.token()
	wrongSecret, err := parseToken(good)
	if err != nil {
		t.Fatal(err)
	}
	wrongSecret.secret = random(tokenSecret)
	gone := wrongSecret
	gone.issuer = "n9"
	rows := []struct {
		name   string
		token  string
		node   string
		change func(*JoinOptions)
		code   int
		words  string
	}{
		{"damaged token", good[:len(good)-2], "n3", nil, api.CodeUsage, "the join token is incomplete"},
		{"no token", "", "n3", nil, api.CodeUsage, "the join token is incomplete"},
		{"wrong secret", wrongSecret.text(), "n3", nil, api.CodePrivilege, "token is wrong"},
		{"token of another cluster", x.token(), "n3", nil, api.CodeConfig, "is not in the cluster that issued this token"},
		{"token of a removed node", gone.text(), "n3", nil, api.CodePrivilege, "is not known to this cluster"},
		{"name in use", good, "n2", nil, api.CodeExists, "crm cluster remove n2"},
		{"bad name", good, "-n3", nil, api.CodeUsage, "is not a valid node name"},
		{"address in use", good, "n3", func(o *JoinOptions) { o.Addr = a.fabric.Addr() }, api.CodeExists, "node n1 already has the address"},
		{"no address", good, "n3", func(o *JoinOptions) { o.Addr = "0.0.0.0:1" }, api.CodeUsage, "expected the IP:PORT"},
		{"clock", good, "n3", func(o *JoinOptions) { o.Now = func() time.Time { return w.now().Add(-3 * time.Hour) } }, api.CodeConfig, "clock by 3h0m0s"},
		{"nobody there", good, "n3", func(o *JoinOptions) { o.Host = freeAddr(t) }, api.CodeNotConnected, "is systoled running there"},
		{"in a cluster already", good, "n3", func(o *JoinOptions) { o.Dir = a.dir.Path() }, api.CodeExists, "already contains a cluster"},
	}
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			change := r.change
			if change == nil {
				change = func(*JoinOptions) {}
			}
			dir, err := w.tryJoin(r.node, a, r.token, change)
			wantRefusal(t, err, r.code, r.words)
			if dir != a.dir.Path() {
				if _, err := OpenDir(dir); !errors.Is(err, ErrNoCluster) {
					t.Errorf("after the refusal the directory is: %v", err)
				}
			}
		})
	}
	// None of these mistakes has cost the token.
	if _, err := w.tryJoin("n3", a, good); err != nil {
		t.Errorf("the good token: %v", err)
	}
}

func TestTokenExpires(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	token := a.token()
	w.pass(DefaultTokenLife + time.Second)
	_, err := w.tryJoin("n2", a, token)
	wantRefusal(t, err, int(exit.Expired), "the join token expired at")
	w.pass(25 * time.Hour)
	a.token() // forgets what is older than a day
	_, err = w.tryJoin("n2", a, token)
	wantRefusal(t, err, api.CodePrivilege, "is not known to this cluster")
	if _, err := a.server.token(t.Context(), TokenRequest{ValidSeconds: int(MaxTokenLife/time.Second) + 1}); err == nil {
		t.Error("a token of more than a day was made")
	}
}

func TestSpentTokenStaysSpentAfterRestart(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	token := a.token()
	if _, err := w.tryJoin("n2", a, token); err != nil {
		t.Fatal(err)
	}
	dir, err := OpenDir(a.dir.Path())
	if err != nil {
		t.Fatal(err)
	}
	tk, err := parseToken(token)
	if err != nil {
		t.Fatal(err)
	}
	err = dir.spendToken(dir.tokens[0].ID, tk.secret, "n3", w.now())
	wantRefusal(t, err, api.CodePrivilege, "was already used by n2")
}

func TestIncompatibleReleaseIsRefused(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	_, err := welcome(t, a, joinRequest{Node: "n2", Version: "9.0", Protocol: Protocol + 1, Now: w.now()})
	wantRefusal(t, err, int(exit.Protocol), "node n2 (release 9.0)", "install the same release")
	_, err = welcome(t, a, joinRequest{Node: "n2", Version: "1.3.0", Protocol: Protocol, Now: w.now()})
	wantRefusal(t, err, int(exit.Protocol), "it runs Systole 1.3.0", "upgrade all nodes to "+release.Oldest())
	b := w.join("n2", a)
	err = b.server.Enter(t.Context(), Entrant{Name: "n2", Addr: "1.2.3.4:1", RaftID: "x", Version: "1.3.0", Protocol: Protocol})
	wantRefusal(t, err, int(exit.Protocol), "it runs Systole 1.3.0")
	err = b.server.Enter(t.Context(), Entrant{Name: "n2", Addr: "1.2.3.4:1", RaftID: "x", Version: "0.1", Protocol: ProtocolMin - 1})
	wantRefusal(t, err, int(exit.Protocol), "node n2 (release 0.1) cannot be admitted")
}

// Two machines with one name: the second, with a certificate of its own, is refused.
func TestSecondMachineOfANameIsRefused(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	b := w.join("n2", a)
	id := b.dir.Identity()
	err := b.server.Enter(t.Context(), Entrant{Name: "n2", Addr: "127.0.0.1:1", RaftID: "n2/other", Version: release.Version(), Protocol: Protocol})
	wantRefusal(t, err, api.CodeExists, "cannot use the same name", id.Addr)
	// The same machine with a new store is let in, and so is one that asks under its own name only.
	if err := b.server.Enter(t.Context(), Entrant{Name: "n2", Addr: id.Addr, RaftID: "n2/new", Version: release.Version(), Protocol: Protocol}); err != nil {
		t.Errorf("n2 with a new store: %v", err)
	}
	err = b.server.Enter(t.Context(), Entrant{Name: "n7", Addr: id.Addr, RaftID: "n7/1", Version: release.Version(), Protocol: Protocol})
	wantRefusal(t, err, api.CodeConfig, "node n2 asked to join under another name, n7")
}

// A node that a recovery dropped is in the CIB still, and joins again.
func TestNodeWithoutRaftServerJoinsAgain(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	w.set("n2", func(m *Member) { m.Addr, m.RaftID, m.Online = "", "", false })
	b := w.join("n2", a)
	if m, _ := find(w.list(), "n2"); m.RaftID == "" || b.name != "n2" {
		t.Errorf("n2 after joining: %+v", m)
	}
}

// A cluster of one whose machine has got another address gives it to those that join.
func TestLoneNodeMoves(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	if err := a.server.Enter(ctx, Entrant{Name: "n1", Addr: "192.0.2.1:7737", RaftID: "n1/1", Version: release.Version(), Protocol: Protocol}); err != nil {
		t.Fatal(err)
	}
	if m, _ := find(w.list(), "n1"); m.Addr != "192.0.2.1:7737" {
		t.Errorf("n1 is still at %s", m.Addr)
	}
}

// A node that never got in cannot leave either; the error explains how to start again.
func TestLeaveBeforeEntering(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	w.unknown = true
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	_, err := a.server.leave(ctx, struct{}{})
	wantRefusal(t, err, api.CodeNoDC, "move the contents of "+a.dir.Path(), "crm cluster remove n1")
}

func TestEnterWaitsForADC(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	b := w.join("n2", a)
	w.dc = ""
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	err := b.server.Enter(ctx, Entrant{Name: "n2", Addr: b.dir.Identity().Addr, RaftID: "r", Version: release.Version(), Protocol: Protocol})
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}

func TestSecretsStayInTheirFiles(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	token := a.token()
	b := w.join("n2", a)
	for _, n := range []*testNode{a, b} {
		entries, err := os.ReadDir(n.dir.Path())
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			info, err := e.Info()
			if err != nil {
				t.Fatal(err)
			}
			if info.Mode().Perm() != 0o600 {
				t.Errorf("%s has mode %o", e.Name(), info.Mode().Perm())
			}
		}
		if info, _ := os.Stat(n.dir.Path()); info.Mode().Perm() != 0o700 {
			t.Errorf("the directory has mode %o", info.Mode().Perm())
		}
		tk, _ := parseToken(token)
		for _, secret := range []string{token, string(n.dir.trust.Keys[0]), string(tk.secret)} {
			if strings.Contains(n.log.String(), secret) {
				t.Errorf("the log of %s holds a secret", n.name)
			}
		}
		tokens, _ := os.ReadFile(n.dir.file(fileTokens))
		if text, _ := tk.secret.MarshalText(); strings.Contains(string(tokens), string(text)) {
			t.Errorf("%s holds a token's secret", fileTokens)
		}
	}
}

func TestOpenDirSaysWhatIsWrong(t *testing.T) {
	broken := func(t *testing.T, change func(path string)) error {
		w := newWorld(t)
		path := t.TempDir()
		if _, err := Init(InitOptions{Dir: path, Cluster: "test", Node: "n1", Addr: "10.0.0.1:7737", Now: w.now()}); err != nil {
			t.Fatal(err)
		}
		change(path)
		d, err := OpenDir(path)
		if err != nil {
			return err
		}
		if ignored := d.Ignored(); ignored != nil {
			return fmt.Errorf("ignored: %s", strings.TrimPrefix(ignored[0].Error(), path+"/"))
		}
		_, err = d.FirstCIB()
		return err
	}
	write := func(name, text string) func(string) {
		return func(path string) {
			if err := os.WriteFile(filepath.Join(path, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	rows := []struct {
		name   string
		change func(string)
		words  string
	}{
		{"nothing", func(string) {}, ""},
		{"no cluster", func(p string) { os.Remove(filepath.Join(p, fileIdentity)) }, "crm cluster init"},
		{"open directory", func(p string) { os.Chmod(p, 0o755) }, "chmod 700"},
		{"open file", func(p string) { os.Chmod(filepath.Join(p, fileTrust), 0o644) }, "chmod 600"},
		{"missing trust", func(p string) { os.Remove(filepath.Join(p, fileTrust)) }, "trust.json is missing"},
		{"missing certificate", func(p string) { os.Remove(filepath.Join(p, fileNode)) }, "node.pem is missing"},
		{"damaged identity", write(fileIdentity, "{"), "identity.json is damaged"},
		{"damaged trust", write(fileTrust, `{"cluster_id":"x"}`), "trust.json is damaged"},
		{"damaged certificate", write(fileNode, "x"), "node.pem is damaged"},
		{"identity without address", write(fileIdentity, `{"node":"n1","cluster_id":"x"}`), "identity.json is damaged"},
		{"damaged members", write(fileMembers, ""), "copy it from another node"},
		{"damaged first CIB", write(fileFirstCIB, "<cib"), "first-cib.xml is damaged"},
		{"damaged CA key", write(fileCAKey, "x"), "ignored: ca.key is damaged"},
		{"damaged tokens", write(fileTokens, "x"), "ignored: tokens.json is damaged"},
		{"empty links", write(fileLinks, ""), "ignored: links.json is damaged"},
		{"truncated certificates", write(fileIssued, `{"n1":`), "ignored: issued.json is damaged"},
		{"damaged former keys", write(fileFormer, "[1]"), "ignored: former-keys.json is damaged"},
	}
	for _, r := range rows {
		err := broken(t, r.change)
		switch {
		case r.words == "" && err != nil:
			t.Errorf("%s: %v", r.name, err)
		case r.words != "" && (err == nil || !strings.Contains(err.Error(), r.words)):
			t.Errorf("%s: got %v, want %q", r.name, err, r.words)
		}
	}
}

func TestInitRefusals(t *testing.T) {
	w := newWorld(t)
	base := InitOptions{Dir: t.TempDir(), Cluster: "c", Node: "n1", Addr: "10.0.0.1:7737", Now: w.now()}
	for _, r := range []struct {
		change func(*InitOptions)
		code   int
	}{
		{func(o *InitOptions) { o.Cluster = "a b" }, api.CodeUsage},
		{func(o *InitOptions) { o.Node = "<n1>" }, api.CodeUsage},
		{func(o *InitOptions) { o.Addr = "host:1" }, api.CodeUsage},
		{func(o *InitOptions) { o.Addr = "[::]:1" }, api.CodeUsage},
	} {
		o := base
		r.change(&o)
		_, err := Init(o)
		wantRefusal(t, err, r.code)
	}
	if err := os.Mkdir(filepath.Join(base.Dir, "raft"), 0o700); err != nil {
		t.Fatal(err)
	}
	_, err := Init(base)
	wantRefusal(t, err, api.CodeExists, "may be the only copy")
}

func TestNodeCertificate(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	cert := a.dir.Certificate()
	if name, generation, err := transport.NodeOf(cert); name != "n1" || generation != 1 || err != nil {
		t.Errorf("certificate is for %q, generation %d, %v", name, generation, err)
	}
	if cert.IsCA || cert.KeyUsage&x509.KeyUsageCertSign != 0 {
		t.Error("a node's certificate can sign others")
	}
	if first, err := a.dir.FirstCIB(); err != nil || !strings.Contains(string(first), `uname="n1"`) {
		t.Errorf("first CIB: %s, %v", first, err)
	}
	if err := a.dir.Bootstrapped(); err != nil {
		t.Fatal(err)
	}
	again, err := OpenDir(a.dir.Path())
	if err != nil || again.Identity().Bootstrap {
		t.Errorf("after Bootstrapped: %+v, %v", again, err)
	}
}

// welcome has a node answer a request that comes with a good token of its own.
func welcome(t *testing.T, n *testNode, r joinRequest) (joinReply, error) {
	t.Helper()
	tk, err := parseToken(n.token())
	if err != nil {
		t.Fatal(err)
	}
	r.TokenID, r.Secret, r.Issuer = hex.EncodeToString(tk.id[:]), tk.secret, n.name
	return n.server.handleJoin(t.Context(), r)
}
