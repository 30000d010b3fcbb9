package crmshpcs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/crm/control/pair"
	"systole/integration/namespaces/nscluster"
)

// What people type on the last machine of a pair works, or fails with the name of the command that does.
func TestLastMachineOfAPair(t *testing.T) {
	p := begin(t, 2)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	a, b := p.c.Nodes[0], p.c.Nodes[1]
	must(p.c.Configure(ctx, p.c.AddressText()))
	must(p.c.AwaitOnline(ctx))
	unblock := pcsPath + " quorum unblock --force"
	p.refused(unblock, "not waiting")

	for _, c := range []struct {
		do    string
		boots bool // a has booted since it last heard b
	}{
		{pcsPath + " stonith confirm b --force", false},
		{unblock, false},
		{unblock, true},
	} {
		must(p.c.AwaitOnline(ctx))
		b.PowerCut()
		if c.boots {
			a.PowerCut()
			must(p.c.Boot(a))
			p.cover(a)
		}
		must(p.c.AwaitPair(ctx, a, pair.ShownWaiting))
		p.listNodes("node1") // as in the file that Debian installs
		for _, command := range []string{unblock, "corosync-quorumtool -e 1", "corosync-cmapctl -s quorum.cancel_wait_for_all u8 1", filepath.Join(nscluster.Bin(), "crm") + " cluster remove b"} {
			p.refused(command, `"stonith_admin --confirm b"`)
		}
		p.listNodes("a", "b")
		p.run([]string{pcsPath}, []step{{do: strings.TrimPrefix(c.do, pcsPath), says: "b confirmed fenced", ask: "crm_resource --locate --resource vip", shows: "running on: a"}})
		must(p.c.AwaitPair(ctx, a, pair.ShownAlone))
		must(p.c.Boot(b))
	}
}

// refused runs a command that must fail and say something.
func (p *play) refused(command, says string) {
	p.Helper()
	if out, err := p.n.Run(p.Context(), p.env(), append([]string{"env"}, strings.Fields(command)...)...); err == nil || !strings.Contains(out, says) {
		p.Errorf("%s: %v\n%s\nwant a failure that says %s", command, err, out, says)
	}
}

// listNodes gives the client a corosync.conf with these nodes.
func (p *play) listNodes(names ...string) {
	p.Helper()
	var nodes strings.Builder
	for i, name := range names {
		fmt.Fprintf(&nodes, "node {\nname: %s\nnodeid: %d\nring0_addr: %[1]s\n}\n", name, i+1)
	}
	file := filepath.Join(p.n.Dir, "corosync.conf")
	if err := os.WriteFile(file, fmt.Appendf(nil, "nodelist {\n%s}\n", &nodes), 0o644); err != nil {
		p.Fatal(err)
	}
	p.bind(p.n, file, "/etc/corosync/corosync.conf")
}
