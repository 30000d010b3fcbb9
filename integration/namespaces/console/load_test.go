package console

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/integration/namespaces/console/chromium"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// pretendDirector puts the socket of an active director on a node. Its only server is down, with a strange error text.
func pretendDirector(ctx context.Context, t *testing.T, n *netlab.Node) {
	t.Helper()
	socket := filepath.Join(n.Dir, "d")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go control.Serve(l, func(control.Request) control.Answer {
		return control.Answer{Status: &control.Status{Resource: "lvs", Role: control.Active, Ready: true, Services: []director.Virtual{{
			Service: "tcp 192.0.2.10:80", Scheduler: "wrr", Quorum: true, Alive: 5, Needed: 1, Servers: []director.Server{
				{Server: "10.0.0.11:80", Forward: "dr", State: director.StateUp, Configured: 5, Weight: 5, InTable: true, Active: 42},
				{Server: "10.0.0.12:80", Forward: "dr", State: director.StateDown, Configured: 5, Reason: `answers <img src="x" id="odd">`},
			},
		}}}}
	})
	if out, err := n.Run(ctx, nil, "sh", "-c", "mkdir -p "+control.DefaultDir+" && ln -s "+socket+" "+control.Socket("", "lvs")); err != nil {
		t.Fatal(err, out)
	}
}

// loadPage checks that a user who may only read sees the director of one node in the console of another.
func loadPage(ctx context.Context, t *testing.T, c *nscluster.Cluster, p *chromium.Page) {
	t.Helper()
	pretendDirector(ctx, t, c.Nodes[0])
	if out, err := c.Crm(ctx, c.Nodes[0], "-F", "configure", "primitive", "lvs", "ocf:systole:ipvs", "meta", "is-managed=false"); err != nil {
		t.Fatal(err, out)
	}
	if out, err := c.Crm(ctx, c.Nodes[1], "lvs", "status"); err != nil || !strings.Contains(out, "on a:\nlvs: active") {
		t.Errorf("crm lvs status on b: %v\n%s", err, out)
	}
	if err := p.Await(ctx, `((a) => a && (a.click(), true))(document.querySelector("#pages a[href='#load']"))`); err != nil {
		t.Fatal(err)
	}
	if err := p.Await(ctx, `["Balanced by a", "10.0.0.12:80", "42", "answers <img"].every((x) => document.querySelector("#view").textContent.includes(x))`); err != nil {
		var shown string
		_ = p.Eval(`document.querySelector("#view").textContent`, &shown)
		t.Fatalf("%v\n%s", err, shown)
	}
	var odd bool
	if err := p.Eval(`document.querySelector("#odd") !== null`, &odd); err != nil || odd {
		t.Errorf("a server's text became markup: %v", err)
	}
}
