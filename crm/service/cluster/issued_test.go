package cluster

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/consensus/transport"
	"systole/crm/service/rpc"
)

// A machine that joined and never started has a certificate: everybody sees it, it
// gets nothing that is for members, and it can be shut out by its name.
func TestMachineThatJoinedAndNeverStarted(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	b := w.join("n2", a)
	path, err := w.tryJoin("n3", b, a.token())
	if err != nil {
		t.Fatal(err)
	}
	if err := b.server.pullTrust(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, n := range []*testNode{a, b} {
		st, err := n.server.status(t.Context(), struct{}{})
		if err != nil || len(st.Outside) != 1 || st.Outside[0] != "n3" || !strings.Contains(strings.Join(st.Warnings, " "), "crm cluster remove n3") {
			t.Errorf("%s does not tell of n3: %+v, %v", n.name, st, err)
		}
	}
	if audit, _ := os.ReadFile(a.dir.file(fileAudit)); !strings.Contains(string(audit), "node n3 at ") {
		t.Errorf("the use of the token is not in %s", audit)
	}

	dir, err := OpenDir(path)
	if err != nil {
		t.Fatal(err)
	}
	fabric, err := transport.Open(transport.Options{Bind: freeAddr(t), Credentials: dir.Credentials()})
	if err != nil {
		t.Fatal(err)
	}
	defer fabric.Close()
	peers := &http.Client{Transport: transport.RoundTripper(finding{wire: fabric, n: b}, transport.ProtoRPC)}
	defer peers.CloseIdleConnections()
	wantRefusal(t, rpc.AskNode(t.Context(), peers, "n1", tokenRoute.Path, maxPeerBody, TokenRequest{}, nil), api.CodePrivilege, "n3", "not in the cluster")
	if err := rpc.AskNode(t.Context(), peers, "n1", helloRoute.Path, maxPeerBody, struct{}{}, nil); err != nil {
		t.Errorf("a machine that is about to enter is not heard: %v", err)
	}

	if _, err := a.server.remove(t.Context(), RemoveRequest{Node: "n3"}); err != nil {
		t.Fatal(err)
	}
	if _, err := fabric.DialAddr(t.Context(), b.fabric.Addr(), "n2", transport.ProtoRPC); !errors.Is(err, transport.ErrRevoked) {
		t.Errorf("after the removal n3 gets %v", err)
	}
	if st, err := a.server.status(t.Context(), struct{}{}); err != nil || len(st.Outside) != 0 {
		t.Errorf("after the removal: %+v, %v", st, err)
	}
}

// Any name can be refused, also one that this release has never heard of.
func TestRemoveOfAnUnknownName(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	_, err := a.server.remove(t.Context(), RemoveRequest{Node: "n9"})
	wantRefusal(t, err, api.CodeNoSuch, "there is no node n9", "--force")
	_, err = a.server.remove(t.Context(), RemoveRequest{Node: "n9']", Force: true})
	wantRefusal(t, err, api.CodeUsage, "is not a valid node name")
	if _, err := a.server.remove(t.Context(), RemoveRequest{Node: "n9", Force: true}); err != nil || a.dir.Trust().Revoked["n9"] == 0 {
		t.Errorf("not refused from now on: %v", err)
	}
}

// Whoever invents a token learns nothing: not which nodes there are, nor where.
func TestInventedTokensGetOneAnswer(t *testing.T) {
	w := newWorld(t)
	a := w.begin()
	b := w.join("n2", a)
	down := w.join("n3", a)
	down.stop()
	invented, err := parseToken(a.token())
	if err != nil {
		t.Fatal(err)
	}
	invented.secret = random(tokenSecret)
	var first string
	for _, through := range []*testNode{a, b} {
		for _, issuer := range []string{"n1", "n2", "n3", "n9"} {
			for _, node := range []string{"n2", "n7"} {
				for _, addr := range []string{b.fabric.Addr(), freeAddr(t)} {
					invented.issuer = issuer
					_, err := w.tryJoin(node, through, invented.text(), func(o *JoinOptions) { o.Addr = addr })
					wantRefusal(t, err, api.CodePrivilege, "join token")
					if first == "" {
						first = err.Error()
					}
					if err != nil && err.Error() != first {
						t.Errorf("%s as %s at %s: %q, not %q", issuer, node, addr, err, first)
					}
				}
			}
		}
	}
}
