package fencing

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/resources"
)

// rack is the node n1 with its agents.
type rack struct {
	*Switchboard
	agentType, method string
	off               map[string]bool // by device
	refuses, hangs    string          // an action
	targetAnswers     bool

	mu    sync.Mutex
	calls []string
}

func (r *rack) start(t *testing.T) {
	r.Switchboard = NewSwitchboard(r.runAgent, func(context.Context, Call) bool { return r.targetAnswers })
	go r.Run(t.Context())
}

func (r *rack) runAgent(ctx context.Context, c Call) resources.Result {
	if c.Action == actionMetadata {
		return resources.Result{Stdout: fmt.Appendf(nil, `<resource-agent name="x"><parameters><parameter name="method"><content type="string" default=%q/></parameter></parameters>
			<actions><action name="on"/><action name="off"/><action name="reboot"/></actions></resource-agent>`, r.method)}
	}
	r.mu.Lock()
	r.calls = append(r.calls, c.Action)
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	switch {
	case c.Action == r.hangs:
		<-ctx.Done()
		return resources.Result{Status: resources.StatusTimeout, Reason: "no answer"}
	case c.Action == r.refuses, ctx.Err() != nil:
		return resources.Result{Code: resources.ErrGeneric, Reason: "refused"}
	case c.Action == "off" && r.off != nil:
		r.off[c.Device.ID] = true
	case c.Action == "status" && r.off[c.Device.ID]:
		return resources.Result{Code: 2}
	}
	return resources.Result{}
}

func (r *rack) run(ctx context.Context, c Call) (resources.Result, string) {
	return r.Use(ctx, c), "n1"
}

// fence must return at once. Its context ends then.
func (r *rack) fence(t *testing.T, devices, topology string, request Request) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	c := parse(t, strings.ReplaceAll(devices, "fence_x", cmp.Or(r.agentType, "fence_ipmilan")), topology)
	_, err := Fence(ctx, Read(effective.Read(c.Root(), time.Now()), request.Target, []string{"n1"}), request, r.run)
	return cmp.Or(err, ctx.Err())
}

func (r *rack) expect(t *testing.T, want string) {
	t.Helper()
	time.Sleep(time.Hour)
	synctest.Wait()
	if got := strings.Join(r.calls, " "); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRebootEndsWhenTheTargetIsOff(t *testing.T) {
	off := map[string]bool{"d": true}
	for name, c := range map[string]struct {
		rack          *rack
		param         string
		purpose       Purpose
		want, outcome string
	}{
		"healthy":           {rack: &rack{}, want: "off on"},
		"found off":         {rack: &rack{off: off}, want: "off on"},
		"on hangs":          {rack: &rack{hangs: "on"}, want: "off on on", outcome: "could not power it on: no answer"},
		"on is refused":     {rack: &rack{refuses: "on"}, want: "off on on", outcome: "could not power it on: refused"},
		"off is refused":    {rack: &rack{refuses: "off"}, want: "off off", outcome: "cannot fence"},
		"cycle":             {rack: &rack{}, param: "method=cycle", want: "reboot"},
		"cycle by default":  {rack: &rack{method: "cycle"}, want: "reboot"},
		"explicit reboot":   {rack: &rack{}, param: "pcmk_reboot_action=reboot", want: "reboot"},
		"explicit off":      {rack: &rack{}, param: "pcmk_reboot_action=off", want: "off"},
		"off is disarmed":   {rack: &rack{}, param: "pcmk_off_action=monitor", want: "off on"},
		"sbd":               {rack: &rack{agentType: "fence_sbd"}, want: "reboot"},
		"guest":             {rack: &rack{agentType: "fence_pve"}, want: "status off on"},
		"guest found off":   {rack: &rack{agentType: "fence_vmware_rest", off: off}, want: "status", outcome: "already off"},
		"guest, on request": {rack: &rack{agentType: "fence_pve", off: off}, purpose: Requested, want: "status off on"},
		"guest, no status":  {rack: &rack{agentType: "fence_pve", refuses: "status"}, want: "status off", outcome: "did not start it"},
		"guest has moved":   {rack: &rack{agentType: "fence_virsh", off: off, targetAnswers: true}, purpose: Requested, want: "status status", outcome: "that node is running"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := c.rack
				r.start(t)
				err := r.fence(t, device("d", "pcmk_host_list=n2", cmp.Or(c.param, "ip=x")), "", Request{Target: "n2", Action: "reboot", Purpose: c.purpose})
				r.expect(t, c.want)
				offline := func(string) bool { return true }
				problems := r.Problems("n1", offline)
				if got := fmt.Sprint(err, problems); !strings.Contains(got, cmp.Or(c.outcome, "<nil> []")) || err != nil && problems != nil {
					t.Errorf("got %s, want %q", got, c.outcome)
				}
				r.Problems("n1", func(string) bool { return false })
				if left := r.Problems("n1", offline); left != nil {
					t.Errorf("after the node's return: %v", left)
				}
			})
		})
	}
}

const bothDevices = `<fencing-topology><fencing-level id="l" target="n2" index="1" devices="d,e"/></fencing-topology>`

func TestLevelDoesNotWaitForOn(t *testing.T) {
	for agent, want := range map[string]string{"fence_apc": "off status off status on on on on", "fence_virsh": "status off status status off status on on"} {
		synctest.Test(t, func(t *testing.T) {
			r := &rack{agentType: agent, hangs: "on", off: map[string]bool{"d": true}}
			r.start(t)
			if err := r.fence(t, device("d")+device("e"), bothDevices, Request{Target: "n2", Action: "reboot"}); err != nil {
				t.Error(err)
			}
			r.expect(t, want)
		})
	}
}

// The next fencing interrupts an "on" that hangs. That is repeated only if it is for another node.
func TestOnYieldsToFencing(t *testing.T) {
	for next, want := range map[string]string{"n2": "off on off", "n3": "off on off on on"} {
		synctest.Test(t, func(t *testing.T) {
			r := &rack{hangs: "on"}
			r.start(t)
			r.Use(t.Context(), Call{Action: "reboot", Target: "n2", Timeout: time.Minute})
			synctest.Wait()
			r.Use(t.Context(), Call{Action: "off", Target: next, Timeout: time.Minute})
			r.expect(t, want)
		})
	}
}

func TestMisreportIsNoProof(t *testing.T) {
	for _, c := range []struct {
		name, agent, ip, topology string
		proves                    bool
	}{
		{"alone", "fence_virsh", "old", "", false},
		{"corrected", "fence_virsh", "new", "", true},
		{"one of two outlets", "fence_apc", "old", bothDevices, false},
		{"one of two hosts", "fence_virsh", "old", bothDevices, true},
	} {
		name, value := Device{ID: "d", Agent: c.agent, Params: map[string]string{"ip": "old"}}.MisreportAttribute("n2")
		state := cib.New("node_state", "id", "1", "uname", "n1").Append(cib.New("transient_attributes", "id", "1").Append(
			cib.New("instance_attributes", "id", "s").Append(cib.New("nvpair", "id", "m", "name", name, "value", value))))
		devices := device("d", "pcmk_host_list=n2", "ip="+c.ip) + device("e", "pcmk_host_list=n1")
		doc := parse(t, strings.ReplaceAll(devices, "fence_x", c.agent), c.topology).WithStatus(cib.New("status").Append(state))
		view := effective.Read(doc.Root(), time.Now())
		p := &power{}
		_, err := fence(t, doc, Request{Target: "n2", Action: "off"}, p)
		ways, _ := Ways(view, "n2", []string{"n1"}, true)
		if (err == nil) != c.proves || (p.calls != nil) != c.proves || (ways[0].Discredited == "") != c.proves {
			t.Errorf("%s: got %v after %v, and the forecast has %+v", c.name, err, p.calls, ways)
		}
		if early := SeenOff(t.Context(), Read(view, "n2", []string{"n1"}), "n2", p.run); early != (c.ip == "new") {
			t.Errorf("%s: seen off is %v", c.name, early)
		}
	}
}

func TestTooSlow(t *testing.T) {
	view := effective.Read(parse(t, "", "").Root(), time.Now())
	if got := TooSlow(view, "n2", 3300*time.Millisecond); got != "" {
		t.Error(got)
	}
	if got := TooSlow(view, "n2", 3400*time.Millisecond); !strings.Contains(got, "priority-fencing-delay=7s") {
		t.Errorf("got %q", got)
	}
}
