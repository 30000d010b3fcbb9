package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/service/alerts"
)

// reported notes the alerts of a node.
func (c *testCluster) reported(by string) func(context.Context, alerts.Call) error {
	return func(_ context.Context, call alerts.Call) error {
		c.world.mu.Lock()
		defer c.world.mu.Unlock()
		for _, e := range append([]alerts.Event{call.Event}, call.Later...) {
			what := e.Desc
			if e.Resource != "" {
				what = e.Task + " " + e.Resource + " " + what
			}
			if e.Kind == alerts.Fencing {
				what = fmt.Sprintf("%s %d", e.Task, e.RC)
			}
			if e.Incidents != nil { // a mail
				e.Problem, e.RC = e.Incidents[0].Problem, 1
				if e.Problem.Over() {
					e.RC = 0
				}
			}
			if e.Kind == alerts.Problem {
				what = fmt.Sprintf("%s %d", e.Problem.ID(), e.RC)
			}
			c.world.alerts = append(c.world.alerts, fmt.Sprintf("%s %s: %s %s %s", by, call.Alert, e.Kind, e.Node, what))
		}
		return nil
	}
}

// A node is lost, fenced, and what it ran is started elsewhere: everybody is told in this order, a program
// on each node that is left and a mail once.
func TestAlertsOfALostNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		n := c.holder("r1")
		c.alert(`<alert id="all" path="/usr/bin/true"/><alert id="people" path="mail"><recipient id="people-1" value="root@localhost"/></alert><alert id="nodes" path="/usr/bin/true"><select><select_nodes/></select></alert>`)
		c.until("settled", c.settled)
		n.kernel.timer.Stop()
		n.kill()
		c.until("r1 runs elsewhere", func() bool { return len(c.world.where("r1")) == 1 && c.world.where("r1")[0] != n.name && c.settled() })
		time.Sleep(time.Minute) // a mail waits for what else happens

		dc, to := c.dc().name, c.world.where("r1")[0]
		story := []string{"node " + n.name + " lost", "fencing " + n.name + " reboot 0", "resource " + to + " start r1 ok"}
		for name := range c.nodes {
			want := map[string][]string{"all": story[:2], "nodes": story[:1]}
			if name == to {
				want["all"] = story
			}
			if name == dc {
				want["people"] = story
				for alert, before := range want {
					want[alert] = slices.Concat(before, []string{"problem " + dc + " offline:" + n.name + " 1"})
				}
			}
			for _, alert := range []string{"all", "nodes", "people"} {
				if name == n.name {
					continue
				}
				if got := c.heard(name, alert); !slices.Equal(got, want[alert]) {
					t.Errorf("%s tells %s %q, want %q", name, alert, got, want[alert])
				}
			}
		}
	})
}

// heard is what a node told an alert, without monitors.
func (c *testCluster) heard(by, alert string) (out []string) {
	c.world.mu.Lock()
	defer c.world.mu.Unlock()
	for _, a := range c.world.alerts {
		if what, ok := strings.CutPrefix(a, by+" "+alert+": "); ok && !strings.Contains(what, "monitor") {
			out = append(out, what)
		}
	}
	return out
}

// alert commits alerts.
func (c *testCluster) alert(xml string) {
	c.t.Helper()
	e := c.dc().gateway.entry(command.KindCIB)
	e.Change = &command.Change{Ops: []command.Op{{Kind: cib.OpCreate, Section: "configuration", Data: "<alerts>" + xml + "</alerts>"}}}
	if reply, err := c.dc().Store().Propose(c.t.Context(), e); err != nil || reply.Err() != nil {
		c.t.Fatal(err, reply.Err())
	}
}
