package lvs

import (
	"net/netip"
	"testing"

	"systole/agents/ipvs/config"
	"systole/crm/setup/template/form"
)

func TestEditsOfTheServicesAreKept(t *testing.T) {
	v := Values{Port: 80, Check: "tcp", Scheduler: "rr"}
	v.Address = netip.MustParseAddr("192.0.2.10")
	v.Servers = []netip.Addr{netip.MustParseAddr("192.0.2.21"), netip.MustParseAddr("192.0.2.23")}
	const virtual = "virtual tcp 192.0.2.10:80"
	for _, c := range []struct{ name, variable, text, want string }{{
		"a server's own check goes and stays with it", serversVariable,
		virtual + "; real 192.0.2.22; check none; real 192.0.2.21 weight=2; check tcp; sorry 192.0.2.99",
		virtual + " drain-timeout=1h; real 192.0.2.21 weight=2; check tcp; real 192.0.2.23:80; sorry 192.0.2.99",
	}, {
		"the owner's drain-timeout and other services", serversVariable,
		virtual + " drain-timeout=5s; real 192.0.2.21; real 192.0.2.22; virtual tcp 192.0.2.10:443; real 192.0.2.22",
		virtual + " drain-timeout=5s; real 192.0.2.21; real 192.0.2.23:80; virtual tcp 192.0.2.10:443; real 192.0.2.22",
	}, {
		"comments", serversVariable,
		"# the shop's\n" + virtual + "\n  # real 192.0.2.23\n  real 192.0.2.21 # old; real 192.0.2.22",
		"# the shop's\n" + virtual + "\n  # real 192.0.2.23\n  real 192.0.2.21 # old; real 192.0.2.22\n  real 192.0.2.23:80",
	}, {
		"a semicolon in quotes", "check",
		virtual + `; check http regex="a\";b"; real 192.0.2.22; check none`,
		virtual + "; check tcp interval=1s timeout=1s; real 192.0.2.22; check none",
	}, {
		"a scheduler that was left out", schedulerVariable,
		virtual + " persistent=50; real 192.0.2.22",
		virtual + " scheduler=rr persistent=50; real 192.0.2.22",
	}} {
		got, err := v.editServices(c.text, form.Answers{c.variable: "given"})
		if err != nil || got != c.want {
			t.Errorf("%s: %v\ngot  %q\nwant %q", c.name, err, got, c.want)
		}
		if _, err := config.Parse(got, config.Defaults{}); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
