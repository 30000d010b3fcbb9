package vrrp

import (
	"context"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/nstest"
	"systole/resources"
)

func TestMain(m *testing.M) {
	if os.Getenv("SYSTOLE_CHILD") == ChildName {
		os.Exit(Child())
	}
	os.Exit(m.Run())
}

// rig is an agent with a real speaker on the near end of a wire. The far end plays another router.
type rig struct {
	*testing.T
	agent *Agent
	op    resources.Op
	c     config
	far   *socket
	heard chan received

	attribute string
}

func newRig(t *testing.T) *rig {
	w := nstest.NewWire(t)
	r := &rig{T: t, op: resources.Op{Params: settingsWith("interval=50ms")}, c: configured(t, "interval=50ms"), heard: make(chan received, 10_000)}
	r.agent = New(Config{Dir: t.TempDir(), Attribute: func(_ context.Context, _ resources.Op, _, value string) error {
		r.attribute = value
		return nil
	}})
	w.Do(t, func() {
		c := r.c
		c.nic = w.Far
		link, err := netlink.LinkByName(w.Far)
		if err == nil {
			r.far, err = c.open(link.Attrs().Index)
		}
		if err != nil {
			t.Error(err)
		}
	})
	go r.far.receive(r.c, r.heard)
	r.do(resources.ActionMonitor, resources.NotRunning)
	r.do(resources.ActionStart, resources.OK)
	t.Cleanup(func() { r.do(resources.ActionStop, resources.OK); r.far.Close() })
	r.await("ready")
	return r
}

const testTimeout = time.Minute

func (r *rig) do(action resources.Action, want resources.Code) {
	r.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	op := r.op
	op.Action = action
	if res := r.agent.Execute(ctx, op); res.Code != want {
		r.Fatalf("%s: %+v, want code %d", action, res, want)
	}
}

// await monitors whenever the watch asks for it, as the executor does.
func (r *rig) await(attribute string) {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.Context(), testTimeout)
	defer cancel()
	for r.attribute != attribute {
		if !r.agent.Watch(ctx, r.op) {
			r.Fatalf("the attribute is %q, want %q", r.attribute, attribute)
		}
		r.do(resources.ActionMonitor, resources.OK)
	}
}

func (r *rig) hears(priority uint8) {
	r.Helper()
	for end := time.After(testTimeout); ; {
		select {
		case h := <-r.heard:
			if h.priority == priority {
				return
			}
		case <-end:
			r.Fatalf("no advertisement with priority %d", priority)
		}
	}
}

func (r *rig) address(change func(netlink.Link, *netlink.Addr) error, device string) error {
	link, err := netlink.LinkByName(device)
	if err != nil {
		r.Fatal(err)
	}
	addr, _ := netlink.ParseAddr("192.0.2.11/32")
	return change(link, addr)
}

func (r *rig) claim() (func(), error) {
	return Claim(r.Context(), r.agent.cfg.Dir, netip.MustParseAddr("192.0.2.11"))
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func TestSpeaker(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	r.must(r.address(netlink.AddrAdd, "lo")) // a real server's, which does not count
	release, err := r.claim()
	r.must(err)
	r.hears(128)
	release() // a start that has failed
	r.hears(resigning)

	r.must(r.address(netlink.AddrAdd, "near0"))
	r.hears(128)
	r.must(r.address(netlink.AddrDel, "near0"))
	r.hears(resigning)

	r.must(r.address(netlink.AddrAdd, "near0"))
	r.hears(128)
	other := r.c.advert
	other.priority, other.interval = 200, 40*time.Second
	r.far.send(other, self, r.c.peers)
	r.await("backup")
	if r.address(netlink.AddrDel, "near0") == nil {
		t.Error("the address has stayed beside a master of higher priority")
	}
	if _, err := r.claim(); err == nil || !strings.Contains(err.Error(), "192.0.2.2 is master with priority 200") {
		t.Errorf("a claim beside that master: %v", err)
	}

	link, err := netlink.LinkByName("near0")
	r.must(err)
	r.must(netlink.LinkSetDown(link))
	r.await("fault")
	r.must(netlink.LinkSetUp(link))
	r.await("ready")

	r.do(resources.ActionStop, resources.OK)
	if release, err := r.claim(); release != nil || err != nil || r.attribute != "" {
		t.Errorf("after the stop a claim says %v, and the attribute is %q", err, r.attribute)
	}
}

func TestNoClaimWithoutTheSpeaker(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	l, err := dial(r.agent.socket(r.c))
	r.must(err)
	pid, err := l.pid()
	r.must(err)
	r.must(syscall.Kill(pid, syscall.SIGKILL))
	if _, err := l.next(t.Context()); err == nil || !r.agent.Watch(t.Context(), r.op) {
		t.Error("the death of the speaker is not noticed")
	}
	if _, err := r.claim(); err == nil {
		t.Error("an address may be added although nobody would advertise it")
	}
}
