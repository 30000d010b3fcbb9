package forming

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// pair waits until a machine sees the pair in a state.
func (l *life) pair(n *netlab.Node, state string) {
	l.Helper()
	l.await(n, n.Name+" is "+state, func(s status) bool {
		return s.Pair.State == state && (state != "together" || s.online() == "a b" && s.Nodes[0].Voter && s.Nodes[1].Voter && armed(n))
	})
}

// armed says that a machine is past the moment in which its status says "together" while it is still a newcomer.
func armed(n *netlab.Node) bool {
	log, _ := os.ReadFile(filepath.Join(n.Dir, "systoled.log"))
	return bytes.LastIndex(log, []byte(`"to":"together"`)) > bytes.LastIndex(log, []byte(`"to":"newcomer"`))
}

func (l *life) servedBy(n *netlab.Node) {
	l.Helper()
	if !l.c.Client.Await(l.Context(), time.Now(), waitTimeout, func(body string) bool { return strings.TrimSpace(body) == n.Name }) {
		l.Fatalf("%s does not serve the page\n%s", n.Name, l.logs())
	}
}

// servePair starts the page, and returns the machine that has it and the other one.
func (l *life) servePair(properties string) (active, idle *netlab.Node) {
	l.must(l.c.Configure(l.Context(), l.c.GroupText()+properties))
	go l.c.Wire.Run(l.Context())
	go l.c.Client.Run(l.Context())
	if !l.c.Client.Await(l.Context(), time.Now(), waitTimeout, func(string) bool { return true }) {
		l.Fatalf("the page is not served\n%s", l.logs())
	}
	last, _ := l.c.Client.Last()
	if a, b := l.c.Nodes[0], l.c.Nodes[1]; strings.TrimSpace(last.Body) == a.Name {
		return a, b
	}
	return l.c.Nodes[1], l.c.Nodes[0]
}

// end stops a daemon in good order, and returns when it is gone.
func (l *life) end(n *netlab.Node) {
	l.Helper()
	l.must(l.c.SignalDaemon(n, syscall.SIGTERM))
	l.ended(n)
}

// takesAddresses lets the survivor of a pair serve the page without proof.
var takesAddresses = "property two-node-takeover=addresses two-node-tiebreaker=" + netlab.ClientPrefix.Addr().String() + "\n"

// Two machines without a fence device, with real stores, a real ping and real ARP.
func TestPair(t *testing.T) {
	l := begin(t, nscluster.Options{Bin: nscluster.Bin(), Nodes: 2, DetectWithin: unhurried})
	x, y := l.servePair(takesAddresses)
	l.pair(y, "together")

	t.Log("a power cut")
	x.PowerCut()
	l.servedBy(y)
	l.pair(y, "alone without proof")
	l.refused(106, "stonith_admin --confirm "+x.Name, y, "node", "attribute", y.Name, "set", "early", "1")
	l.crm(y, "-F", "node", "clearstate", x.Name)
	l.crm(y, "node", "attribute", y.Name, "set", "alone", "1")
	l.must(l.c.Boot(x))
	l.pair(x, "together")
	l.pair(y, "together")
	l.crm(x, "node", "attribute", y.Name, "show", "alone")
	l.servedBy(y)

	t.Log("a pulled cable")
	l.must(y.Cut(netlab.Both))
	l.servedBy(x)
	l.await(y, "the tie-breaker is missed", func(s status) bool { return strings.Contains(s.Pair.Sentence, "tie-breaker") })
	for end := time.Now().Add(waitTimeout); !strings.Contains(l.crm(y, "resource", "status", nscluster.Address), "NOT running"); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s does not give the address up\n%s", y.Name, l.logs())
		}
	}
	l.must(y.Reconnect())
	l.pair(x, "together")
	l.servedBy(x)

	t.Log("an orderly stop")
	l.end(x)
	l.servedBy(y)
	l.pair(y, "alone")
	if v := l.c.Wire.Violations(); len(v) > 0 {
		t.Errorf("SAFETY: two owners: %s\n%s", strings.Join(v, "; "), l.logs())
	}
}

// A node that was removed while it was off sends beats again when it boots. They are no sign of the peer.
func TestPairBesideARemovedNode(t *testing.T) {
	l := begin(t, nscluster.Options{Bin: nscluster.Bin(), Nodes: 3, DetectWithin: unhurried})
	a, b, c := l.c.Nodes[0], l.c.Nodes[1], l.c.Nodes[2]
	l.servePair(takesAddresses)
	c.PowerCut()
	l.await(a, "c is lost", func(s status) bool { return s.DC != "" && s.online() == "a b" })
	l.crm(a, "cluster", "remove", "--force", c.Name)
	l.pair(b, "together")
	l.must(l.c.Boot(c))
	l.await(c, "c has no DC", func(s status) bool { return s.DC == "" })

	a.PowerCut()
	l.pair(b, "alone without proof")
	l.servedBy(b)
}
