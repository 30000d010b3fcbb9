package fencing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/resources"
)

// power is a rack of outlets: what devices did to whom, in order.
type power struct {
	calls []string
	fail  map[string]int // "device action" → how often it fails first
	list  map[string]string
	began time.Time
	lies  bool // does nothing and says it did; its status is correct
	// offers are the actions in a device's metadata, "list status" if it is not here; outlets are
	// the names its status knows, any if it is not here.
	offers, outlets map[string]string
}

func (p *power) run(_ context.Context, c Call) (resources.Result, string) {
	switch c.Action {
	case "metadata":
		offers, ok := p.offers[c.Device.ID]
		if !ok {
			offers = "list status"
		}
		doc := `<resource-agent name="fence_x"><actions><action name="off"/>`
		for _, a := range strings.Fields(offers) {
			doc += `<action name="` + a + `"/>`
		}
		return resources.Result{Stdout: []byte(doc + `</actions></resource-agent>`)}, "a"
	case "list":
		return resources.Result{Stdout: []byte(p.list[c.Device.ID])}, "a"
	case "status":
		if known, ok := p.outlets[c.Device.ID]; ok && !slices.Contains(strings.Fields(known), c.Port) {
			return resources.Result{Code: resources.ErrGeneric, Reason: "no such outlet"}, "a"
		}
		if c.Port == "no-such-node" && p.fail["status"] > 0 {
			p.fail["status"]--
			return resources.Result{Code: resources.ErrGeneric, Reason: "busy"}, "a"
		}
		if p.lies {
			return resources.Result{}, "a"
		}
		return resources.Result{Code: 2}, "a"
	}
	call := fmt.Sprintf("%s %s %s", c.Device.ID, c.Action, c.Port)
	if !p.began.IsZero() {
		call += fmt.Sprintf(" +%v", time.Since(p.began))
	}
	p.calls = append(p.calls, call)
	key := c.Device.ID + " " + c.Action
	if p.fail[key] > 0 {
		p.fail[key]--
		return resources.Result{Code: resources.ErrGeneric, Reason: "unreachable"}, "a"
	}
	return resources.Result{}, "a"
}

func parse(t testing.TB, devices, topology string) *cib.CIB {
	t.Helper()
	c, err := cib.ParseCIB([]byte(`<cib><configuration><crm_config/><nodes><node id="1" uname="n1"/><node id="2" uname="n2"><instance_attributes id="x"><nvpair id="y" name="rack" value="r1"/></instance_attributes></node></nodes><resources>` +
		devices + `</resources><constraints/>` + topology + `</configuration><status/></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// fence carries out a request as the DC n1 would.
func fence(t *testing.T, c *cib.CIB, r Request, p *power) (delegate string, err error) {
	return Fence(t.Context(), Read(effective.Read(c.Root(), time.Now()), r.Target, []string{"n1"}), r, p.run)
}

// device is a primitive with parameters "name=value".
func device(id string, params ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `<primitive id="%s" class="stonith" type="fence_x"><instance_attributes id="%s-i">`, id, id)
	for i, p := range params {
		name, value, _ := strings.Cut(p, "=")
		fmt.Fprintf(&b, `<nvpair id="%s-%d" name="%s" value="%s"/>`, id, i, name, value)
	}
	b.WriteString(`</instance_attributes></primitive>`)
	return b.String()
}

func TestAnyDeviceThatKnowsTheTarget(t *testing.T) {
	c := parse(t, device("other", "pcmk_host_list=n1")+device("mine", "pcmk_host_map=n2:port7"), "")
	p := &power{}
	delegate, err := fence(t, c, Request{Target: "n2", Action: "reboot"}, p)
	if err != nil || delegate != "a" || !slices.Equal(p.calls, []string{"mine reboot port7"}) {
		t.Errorf("got %v by %q, calls %v", err, delegate, p.calls)
	}
}

func TestDynamicList(t *testing.T) {
	c := parse(t, device("d1")+device("d2"), "")
	p := &power{list: map[string]string{"d1": "n1,\n", "d2": "17,n2\n"}}
	if _, err := fence(t, c, Request{Target: "n2", Action: "off"}, p); err != nil || !slices.Equal(p.calls, []string{"d2 off n2"}) {
		t.Errorf("got %v, calls %v", err, p.calls)
	}
}

// What a "list" prints, by agent: a name, with an alias, or with what fence_virt says besides.
func TestNamesInAList(t *testing.T) {
	for _, list := range []string{"n1\nn2\n", "17,n2", "n1,\nn2,", "n2 6f5f3c1e-0000-0000-0000-000000000000 on\n", "n1;n2"} {
		p := &power{list: map[string]string{"d": list}}
		if _, err := fence(t, parse(t, device("d"), ""), Request{Target: "n2", Action: "off"}, p); err != nil {
			t.Errorf("list %q: %v", list, err)
		}
	}
}

// Without pcmk_host_list it depends on what the agent offers: fence_ipmilan has no list, fence_kdump not even a status.
func TestDeviceWithoutHostList(t *testing.T) {
	third := `<node id="3" uname="n3"/>`
	for _, c := range []struct {
		name, offers, outlets, nodes, banned string
		want                                 bool
	}{
		{name: "two nodes", offers: "status", want: true},
		{name: "neither list nor status", offers: "", want: true},
		{name: "outlets", offers: "status", outlets: "n2 n3", nodes: third, want: true},
		{name: "outlets of others", offers: "status", outlets: "n1 n3", nodes: third},
		{name: "one machine, whose nobody knows", offers: "status", nodes: third},
		{name: "one machine, kept from its own node", offers: "status", nodes: third, banned: "n2", want: true},
		{name: "one machine, kept from another node", offers: "status", nodes: third, banned: "n3"},
		{name: "of two nodes, kept from the other", offers: "status", banned: "n1"},
	} {
		p := &power{offers: map[string]string{"bmc": c.offers}, fail: map[string]int{"status": 1}}
		if c.outlets != "" {
			p.outlets = map[string]string{"bmc": c.outlets}
		}
		doc := string(parse(t, device("bmc"), "").Root().AppendXML(nil))
		doc = strings.Replace(doc, "</nodes>", c.nodes+"</nodes>", 1)
		if c.banned != "" {
			doc = strings.Replace(doc, "<constraints/>", `<constraints><rsc_location id="l" rsc="bmc" node="`+c.banned+`" score="-infinity"/></constraints>`, 1)
		}
		conf, err := cib.ParseCIB([]byte(doc))
		if err != nil {
			t.Fatal(err)
		}
		_, err = fence(t, conf, Request{Target: "n2", Action: "off"}, p)
		if c.want && err != nil || !c.want && !errors.Is(err, ErrNoDevice) {
			t.Errorf("%s: %v", c.name, err)
		}
		if c.outlets == "" && !c.want && !strings.Contains(err.Error(), "bmc: the device cannot list") {
			t.Errorf("%s: no remedy in %q", c.name, err)
		}
	}
}

func TestHostMapSpellings(t *testing.T) {
	for m, want := range map[string]string{
		"n1:1;n2:2": "2", "n1=1 n2=2": "2", "n2:2,3": "2,3", "n1:1;\n n2:2;": "2", `n1:x;n2:Second\ rack\;left`: "Second rack;left", "n1:1,n3:2": "n2",
	} {
		if got := (Device{Params: map[string]string{"pcmk_host_map": m}}).Port("n2"); got != want {
			t.Errorf("map %q: port %q, want %q", m, got, want)
		}
	}
	if got := (Device{Params: map[string]string{"pcmk_delay_base": "n1=1s;n2=5s"}}).Delay("n2", 0); got != 5*time.Second {
		t.Errorf("delay %v", got)
	}
}

func TestNoDeviceIsNoProof(t *testing.T) {
	for _, devices := range []string{"", device("d", "pcmk_host_list=n1"), device("silent")} {
		if _, err := fence(t, parse(t, devices, ""), Request{Target: "n2", Action: "reboot"}, &power{}); !errors.Is(err, ErrNoDevice) {
			t.Errorf("devices %q: got %v", devices, err)
		}
	}
}

func TestLevelsInOrderAndAllOfALevel(t *testing.T) {
	devices := device("ipmi", "pcmk_host_check=none") + device("left", "pcmk_host_check=none") + device("right", "pcmk_host_check=none")
	topology := `<fencing-topology><fencing-level id="2" target="n2" index="2" devices="left,right"/><fencing-level id="1" target="n2" index="1" devices="ipmi"/></fencing-topology>`
	p := &power{fail: map[string]int{"ipmi reboot": 2}}
	if _, err := fence(t, parse(t, devices, topology), Request{Target: "n2", Action: "reboot"}, p); err != nil {
		t.Fatal(err)
	}
	want := []string{"ipmi reboot n2", "ipmi reboot n2", "left off n2", "right off n2", "left on n2", "right on n2"}
	if !slices.Equal(p.calls, want) {
		t.Errorf("calls %v, want %v", p.calls, want)
	}
}

// Half a power cut is none.
func TestHalfALevelFails(t *testing.T) {
	devices := device("left", "pcmk_host_check=none") + device("right", "pcmk_host_check=none")
	topology := `<fencing-topology><fencing-level id="1" target-attribute="rack" target-value="r1" index="1" devices="left,right"/></fencing-topology>`
	p := &power{fail: map[string]int{"right off": 9}}
	_, err := fence(t, parse(t, devices, topology), Request{Target: "n2", Action: "reboot"}, p)
	if err == nil || !strings.Contains(err.Error(), "unreachable") {
		t.Errorf("got %v", err)
	}
	if slices.Contains(p.calls, "left on n2") {
		t.Error("switched on again what was only half switched off")
	}
}

// A device that says "off" and then "on" has not fenced anybody.
func TestLyingDevice(t *testing.T) {
	c := parse(t, device("liar", "pcmk_host_check=none"), "")
	_, err := fence(t, c, Request{Target: "n2", Action: "off"}, &power{lies: true})
	if err == nil || !strings.Contains(err.Error(), "now reports that the node is on") {
		t.Errorf("got %v", err)
	}
}

func TestDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := parse(t, device("d", "pcmk_host_check=none", "pcmk_delay_base=n1:1s;n2:5s", "pcmk_delay_max=9s"), "")
		p := &power{began: time.Now()}
		if _, err := fence(t, c, Request{Target: "n2", Action: "off", Delay: 2 * time.Second, Share: 0.5}, p); err != nil {
			t.Fatal(err)
		}
		if want := []string{"d off n2 +9s"}; !slices.Equal(p.calls, want) { // 2 + 5 + half of 4
			t.Errorf("calls %v, want %v", p.calls, want)
		}
	})
}

func TestHistory(t *testing.T) {
	var h History
	at := time.Unix(100, 0)
	h.Begin(Event{Target: "n1", Action: "off"})("a", nil, at)
	end := h.Begin(Event{Target: "n2", Action: "reboot"})
	if l := h.List("n2"); len(l) != 1 || l[0].State != Pending {
		t.Errorf("while it runs: %+v", l)
	}
	h.Forget("")
	end("", errors.New("no power"), at)
	if l := h.List(""); len(l) != 1 || l[0].State != Failed || l[0].Reason != "no power" {
		t.Errorf("afterwards: %+v", l)
	}
}

// FuzzHostMap: whatever is configured, reading it never panics and a node's port is never empty.
func FuzzHostMap(f *testing.F) {
	f.Add("n1:1;n2:2,3", "n1")
	f.Add(":;;a", "a")
	f.Fuzz(func(t *testing.T, m, node string) {
		d := Device{Params: map[string]string{"pcmk_host_map": m, "pcmk_delay_base": m, "pcmk_host_list": m}}
		if node != "" && d.Port(node) == "" {
			t.Errorf("map %q: no port for %q", m, node)
		}
		if d.Delay(node, 0.5) < 0 {
			t.Errorf("base %q: negative delay", m)
		}
		d.Knows(node)
	})
}
