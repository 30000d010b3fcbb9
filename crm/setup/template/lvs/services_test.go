package lvs

import (
	"net/netip"
	"strings"
	"testing"

	"systole/agents/ipvs/config"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/crm/service/lvs/directorstate"
)

func TestEditsOfTheServicesAreKept(t *testing.T) {
	v := Values{Port: 80, Check: "tcp", Scheduler: "rr"}
	v.Address = netip.MustParseAddr("192.0.2.10")
	v.Servers = []netip.Addr{netip.MustParseAddr("192.0.2.21"), netip.MustParseAddr("192.0.2.23")}
	const virtual = "virtual tcp 192.0.2.10:80"
	for _, c := range []struct {
		name       string
		changes    serviceChanges
		text, want string
	}{{
		"a server's own check goes and stays with it", serviceChanges{servers: true},
		virtual + "; real 192.0.2.22; check none; real 192.0.2.21 weight=2; check tcp; sorry 192.0.2.99",
		virtual + " drain-timeout=1h; real 192.0.2.21 weight=2; check tcp; real 192.0.2.23:80; sorry 192.0.2.99",
	}, {
		"the owner's drain-timeout and other services", serviceChanges{servers: true},
		virtual + " drain-timeout=5s; real 192.0.2.21; real 192.0.2.22; virtual tcp 192.0.2.10:443; real 192.0.2.22",
		virtual + " drain-timeout=5s; real 192.0.2.21; real 192.0.2.23:80; virtual tcp 192.0.2.10:443; real 192.0.2.22",
	}, {
		"comments", serviceChanges{servers: true},
		"# the shop's\n" + virtual + "\n  # real 192.0.2.23\n  real 192.0.2.21 # old; real 192.0.2.22",
		"# the shop's\n" + virtual + "\n  # real 192.0.2.23\n  real 192.0.2.21 # old; real 192.0.2.22\n  real 192.0.2.23:80",
	}, {
		"a semicolon in quotes", serviceChanges{check: true},
		virtual + `; check http regex="a\";b"; real 192.0.2.22; check none`,
		virtual + "; check tcp interval=1s timeout=1s; real 192.0.2.22; check none",
	}, {
		"a scheduler that was left out", serviceChanges{scheduler: true},
		virtual + " persistent=50; real 192.0.2.22",
		virtual + " scheduler=rr persistent=50; real 192.0.2.22",
	}, {
		"another address", serviceChanges{formerAddresses: []netip.Addr{netip.MustParseAddr("192.0.2.9")}},
		"virtual tcp 192.0.2.9:80 persistent=50; real 192.0.2.22 weight=2; virtual tcp 192.0.2.8:80; real 192.0.2.22",
		virtual + " persistent=50; real 192.0.2.22 weight=2; virtual tcp 192.0.2.8:80; real 192.0.2.22",
	}} {
		got, err := v.editServices(c.text, c.changes, nil)
		if err != nil || got != c.want {
			t.Errorf("%s: %v\ngot  %q\nwant %q", c.name, err, got, c.want)
		}
		if _, err := config.Parse(got, config.Defaults{}); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestLastLiveServerStays(t *testing.T) {
	const virtual, refused = "virtual tcp 192.0.2.10:80 drain-timeout=5s", ""
	up, down := director.Server{State: director.StateUp, Weight: 1}, director.Server{State: director.StateDown}
	drained, unchecked := director.Server{State: director.StateUp}, director.Server{State: director.StateUnknown}
	downInPanic := director.Server{State: director.StateDown, Weight: 1}
	for name, c := range map[string]struct {
		first, second director.Server
		role          string
		server, want  string
	}{
		"both are up":             {up, up, "active", "192.0.2.22", "192.0.2.22"},
		"the dead one goes":       {down, up, "active", "192.0.2.22", "192.0.2.22"},
		"only a dead one stays":   {up, down, "active", "192.0.2.22", refused},
		"a drained one stays":     {up, drained, "active", "192.0.2.22", refused},
		"an unchecked one stays":  {up, unchecked, "active", "192.0.2.22", refused},
		"live ones are replaced":  {up, up, "active", "192.0.2.23", refused},
		"dead ones are replaced":  {downInPanic, downInPanic, "active", "192.0.2.23", "192.0.2.23:80"},
		"no state, and one stays": {down, down, "standby", "192.0.2.22", "192.0.2.22"},
		"no state, and all go":    {down, down, "standby", "192.0.2.23", refused},
	} {
		v := Values{Port: 80}
		v.Address, v.Servers = netip.MustParseAddr("192.0.2.10"), []netip.Addr{netip.MustParseAddr(c.server)}
		c.first.Server, c.second.Server = "192.0.2.21:80", "192.0.2.22:80"
		st := control.Status{Services: []director.Virtual{
			{Service: "tcp 192.0.2.10:443", Servers: []director.Server{{Server: "192.0.2.22:443", State: up.State, Weight: 1}}},
			{Service: "tcp 192.0.2.10:80", Servers: []director.Server{c.first, c.second}},
		}}
		if c.role == "active" {
			st.Role = control.Active
		}
		got, err := v.editServices(virtual+"; real 192.0.2.21; real 192.0.2.22; sorry 192.0.2.99",
			serviceChanges{servers: true}, []directorstate.Node{{Directors: []control.Status{st}}})
		if c.want == refused {
			if err == nil || !strings.Contains(err.Error(), "crm lvs status") {
				t.Errorf("%s: got %q, %v", name, got, err)
			}
		} else if got != virtual+"; real "+c.want+"; sorry 192.0.2.99" {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
