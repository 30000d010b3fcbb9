package doctor

import (
	"net/netip"
	"slices"
	"testing"

	"systole/agents/ipvs/director"
	"systole/agents/ipvs/table"
	"systole/agents/realserver/survey"
)

// translated is a healthy site with fullnat, whose web nodes have a gateway that is not the director.
func translated(rules ...string) Site {
	s := healthy(table.Masquerade)
	d := s.of("dir-1")
	d.Settings[conntrack], d.Settings[conntrackCount], d.Settings[conntrackMax] = "1", "100", "1000"
	reported := director.Virtual{FullNAT: &director.FullNAT{Local: []netip.Addr{addr("10.0.0.9")}},
		Servers: []director.Server{{Server: "10.0.0.11:80", Forward: "fullnat"}}} // the other one is leaving
	d.Services[0].FullNAT = translationOf(d.Services[0], reported, rules)
	for _, web := range []string{"web-1", "web-2"} {
		n := s.of(web)
		n.Routes[0].Gateway = addr("10.0.0.254")
		n.Routes = append(n.Routes, survey.Route{To: addr("10.0.0.9"), Device: "eth0"})
	}
	return s
}

func TestFullNAT(t *testing.T) {
	rules := []string{"tcp 192.0.2.10:80 to 10.0.0.11:80", "tcp 192.0.2.10:80 to 10.0.0.12:80"}
	for name, c := range map[string]struct {
		broken func(Site)
		want   []string
	}{
		"nothing":           {func(Site) {}, nil},
		"no rule":           {func(s Site) { copy(s.Nodes, translated(rules[1]).Nodes) }, []string{"dir-1: fullnat-rules"}},
		"one server by NAT": {func(s Site) { copy(s.Nodes, translated(rules[0]).Nodes) }, []string{"web-2: nat-gateway"}},
		"conntrack off":     {func(s Site) { s.of("dir-1").Settings[conntrack] = "0" }, []string{"dir-1: fullnat-rules"}},
		"conntrack full":    {func(s Site) { s.of("dir-1").Settings[conntrackCount] = "950" }, []string{"dir-1: conntrack-full"}},
		"ip_forward":        {func(s Site) { s.of("dir-1").Settings["net.ipv4.ip_forward"] = "0" }, []string{"dir-1: ip-forward"}},
		"no local address":  {func(s Site) { s.of("dir-1").lose("10.0.0.9") }, []string{"dir-1: fullnat-local"}},
		"no route back":     {func(s Site) { s.of("web-2").Routes[3].Device = "" }, []string{"web-2: fullnat-local"}},
		// With NAT alone, a neighbour of the servers would be no witness.
		"path dead": {func(s Site) { s.of("store").Trials[0].Failed = 2 }, []string{"dir-1: path-dead"}},
	} {
		s := translated(rules...)
		c.broken(s)
		var got []string
		for _, f := range Diagnose(s) {
			got = append(got, f.Node+": "+string(f.Fault))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
	if q := FollowUpQuestions(translated(rules...).Nodes); !slices.Contains(q.Toward, addr("10.0.0.9")) {
		t.Errorf("nobody is asked for the way to the local address: %v", q.Toward)
	}
}
