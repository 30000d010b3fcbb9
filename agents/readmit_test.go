package agents

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/links"
	"systole/agents/internal/nstest"
	"systole/agents/ocf"
	"systole/agents/support/process"
	"systole/resources"
)

// The failure of an address without its device is cleared when the device works, also by the next daemon and after a
// refusal. Other failures stay.
func TestReadmit(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	wire := nstest.NewWire(t)
	calls, refusals := make(chan string, 10), 1
	cfg := Config{OCF: ocf.Config{RscTmp: t.TempDir()}, Tool: func(_ context.Context, name string, args, _ []string) process.Exit {
		calls <- name + " " + strings.Join(args, " ")
		refusals--
		return process.Exit{Code: refusals + 1}
	}}
	first := New(cfg)
	defer first.Close()
	for name, params := range map[string]map[string]string{"vip": {"ip": "192.0.2.77", "nic": "late0"}, "taken": {"ip": "192.0.2.2", "nic": wire.Near}} {
		op := resources.Op{Resource: name, Agent: id("ocf:systole:IPaddr2"), Action: resources.ActionStart, Node: "a", Params: params}
		if agent, _ := first.Lookup(op.Agent); !agent.Execute(t.Context(), op).Failed(op) {
			t.Fatalf("%s has started", name)
		}
	}
	next := New(cfg)
	if _, ready := next.ready(next.waits.dir + "/vip.json"); ready {
		t.Error("ready without the device")
	}
	go next.Readmit(t.Context())
	late := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "late0"}, PeerName: "late1"}
	for _, err := range []error{netlink.LinkAdd(late), netlink.LinkSetUp(late), netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "late1"}})} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		select {
		case call := <-calls:
			if want := "crm_resource --cleanup --force --resource vip --node a"; call != want {
				t.Errorf("%q, want %q", call, want)
			}
		case <-time.After(20 * time.Second):
			t.Fatal("the failure is not cleared")
		}
	}
}

// failing is an agent whose operations all fail, for want of a device.
type failing struct{ resources.Agent }

func (failing) Ready(map[string]string) error { return links.ErrUnusable }
func (failing) Execute(context.Context, resources.Op) resources.Result {
	return resources.Result{Code: resources.ErrGeneric}
}

// What waits for an administrator is not cleared with the return of a device.
func TestReadmitLeavesWhatNeedsAPerson(t *testing.T) {
	monitor := func(onFail string) resources.Op {
		return resources.Op{Resource: "r", Action: resources.ActionMonitor, Interval: time.Second, Meta: map[string]string{"on_fail": onFail}}
	}
	for name, c := range map[string]struct {
		ops   []resources.Op
		notes int
	}{
		"a failed monitor": {[]resources.Op{monitor("restart")}, 1},
		"on-fail=block":    {[]resources.Op{monitor("block")}, 0},
		"a failed stop":    {[]resources.Op{monitor(""), {Resource: "r", Action: resources.ActionStop}}, 0},
	} {
		a := newDeviceWaits(Config{OCF: ocf.Config{RscTmp: t.TempDir()}})
		for _, op := range c.ops {
			a.execute(t.Context(), restoring{Agent: failing{}}, op)
		}
		if notes, _ := os.ReadDir(a.dir); len(notes) != c.notes {
			t.Errorf("%s: %d resources wait for their device, want %d", name, len(notes), c.notes)
		}
	}
}
