package ipvs

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/fullnat"
	"systole/agents/ipvs/table"
)

// fakeFirewall holds rules in memory, and notes each change in the log of the kernel's table.
type fakeFirewall struct {
	sync.Mutex
	kernel *fakeKernel
	rules  map[fullnat.Firewall][]fullnat.Rule
	own    []netip.Addr
	unable bool
}

func (f *fakeFirewall) Choose(string, table.Family) (fullnat.Backend, error) {
	if f.unable {
		return "", errors.New("no NAT here")
	}
	return fullnat.Nftables, nil
}

func (f *fakeFirewall) Read(place fullnat.Firewall) ([]string, error) {
	f.Lock()
	defer f.Unlock()
	return fullnat.Names(f.rules[place]), nil
}

func (f *fakeFirewall) Write(place fullnat.Firewall, rules []fullnat.Rule) error {
	f.Lock()
	defer f.Unlock()
	if f.unable {
		return errors.New("no NAT here")
	}
	f.rules[place] = rules
	f.kernel.mu.Lock()
	defer f.kernel.mu.Unlock()
	f.kernel.log = append(f.kernel.log, "rules")
	return nil
}

func (f *fakeFirewall) Assigned([]netip.Addr) ([]netip.Addr, error) {
	f.Lock()
	defer f.Unlock()
	return f.own, nil
}

// meddle changes the machine, and gives the reconciler the time to notice.
func (d *desk) meddle(change func(*fakeFirewall)) {
	d.firewall.Lock()
	change(d.firewall)
	d.firewall.Unlock()
	time.Sleep(2 * maxPollInterval)
	synctest.Wait()
}

func (d *desk) areRules(want string) {
	d.Helper()
	d.firewall.Lock()
	defer d.firewall.Unlock()
	var got []string
	for _, rules := range d.firewall.rules {
		for _, r := range rules {
			got = append(got, fmt.Sprint(r.Server.Addr(), r.Local))
		}
	}
	if got := strings.Join(got, ", "); got != want {
		d.Fatalf("the rules are %q, want %q", got, want)
	}
}

const vsConntrack = "net/ipv4/vs/conntrack"

var translated = control.Setup{Services: "virtual tcp 192.0.2.10:80 forward=fullnat local=10.1.0.1-10.1.0.2; real 10.0.0.1; real 10.0.0.2 forward=masq"}

func TestFullNAT(t *testing.T) {
	keep(t, func(d *desk) {
		d.put(vsConntrack, "0")
		st := d.become(control.Active, translated)
		if did := d.kernel.did(); !strings.HasPrefix(did, "rules; ") {
			t.Errorf("the rules must come before the servers: %s", did)
		}
		d.areRules("10.0.0.1 [10.1.0.1 10.1.0.2]") // it has none of the pool: they are yet to come
		if d.setting(vsConntrack) != "1" || d.setting(forwarding4) != "1" {
			t.Errorf("settings: %v", st.Settings)
		}
		if v := st.Services[0]; v.Servers[0].Forward != "fullnat" || v.FullNAT == nil || len(v.FullNAT.Local) != 2 {
			t.Errorf("status: %+v", v)
		}
		d.meddle(func(f *fakeFirewall) { f.own = []netip.Addr{netip.MustParseAddr("10.1.0.2")} })
		d.areRules("10.0.0.1 [10.1.0.2]")
		entries, _ := d.kernel.Services()
		for _, s := range entries[0].Servers {
			if s.Forward != table.Masquerade {
				t.Errorf("IPVS was given %s for %v", s.Forward, s.Addr)
			}
		}
		d.kernel.did()
		if d.meddle(func(*fakeFirewall) {}); d.kernel.did() != "" {
			t.Error("something was written although nothing has changed")
		}

		d.meddle(func(f *fakeFirewall) { clear(f.rules) })
		d.areRules("10.0.0.1 [10.1.0.2]")
		if st := d.must(control.Request{Do: control.Show}); st.Repairs != 1 {
			t.Errorf("%d repairs, want 1", st.Repairs)
		}

		d.end()
		d.begin() // a process that only cleans up has no configuration
		d.must(control.Request{Do: control.Stop})
		d.areRules("")
		if d.setting(vsConntrack) != "0" {
			t.Error("the setting is left")
		}
	})
}

func TestFullNATServerLeaves(t *testing.T) {
	keep(t, func(d *desk) {
		d.put(vsConntrack, "0")
		d.become(control.Active, control.Setup{Services: "virtual tcp 192.0.2.10:80 forward=fullnat drain-timeout=20s; real 10.0.0.1"})
		d.kernel.mu.Lock()
		d.kernel.entries[0].Servers[0].Active = 1
		d.kernel.mu.Unlock()
		d.become(control.Active, control.Setup{Services: "virtual tcp 192.0.2.10:80 drain-timeout=20s; real 10.0.0.2"})
		time.Sleep(10 * time.Second)
		d.areRules("10.0.0.1 []")
		time.Sleep(20 * time.Second)
		d.areRules("")
	})
}

// A machine that cannot translate must fail as a standby already, and its stop must succeed: a failed stop is fenced.
func TestFullNATImpossible(t *testing.T) {
	keep(t, func(d *desk) {
		d.put(vsConntrack, "0")
		d.firewall.unable = true
		d.must(control.Request{Do: control.Configure, Setup: &translated})
		if _, err := d.ask(control.Request{Do: control.SetRole, Role: control.Standby}); err == nil || !strings.Contains(err.Error(), "no NAT here") {
			t.Errorf("the start says %v", err)
		}
		d.must(control.Request{Do: control.Stop})
	})
}
