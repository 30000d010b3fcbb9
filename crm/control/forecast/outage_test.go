package forecast_test

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/quorum"
	"systole/crm/control/division"
	"systole/crm/control/fencing"
	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/crm/view/health"
)

// farm makes c and d auxiliaries, and keeps vip on the pair.
const farm = `property voting-nodes=data
node 3: c attributes needs-fencing=false
node 4: d attributes needs-fencing=false
location on-pair vip resource-discovery=exclusive rule 0: #uname eq a or #uname eq b
`

const director = `primitive front IPaddr2 meta requires=quorum
location on-directors front resource-discovery=exclusive rule 0: #uname eq c or #uname eq d
location not-on-pair front rule -inf: #uname eq a or #uname eq b
`

func down(nodes string) (changes []simulate.Change) {
	for node := range strings.FieldsSeq(nodes) {
		changes = append(changes, simulate.Change{Kind: simulate.NodeDown, Value: node})
	}
	return changes
}

// promising records for each node what its daemon would have promised.
func promising(t *testing.T, s *status.Status) *status.Status {
	doc, err := cib.FromRoot(s.Source)
	if err != nil {
		t.Fatal(err)
	}
	rideOut := division.RideOut(effective.Read(s.Source, now), division.Majority).Record()
	for _, n := range s.Nodes {
		if !n.Online {
			continue
		}
		u := command.NodeUpdate{
			Node: n.Name, NodeID: command.NodeID(doc, n.Name), Standing: command.Standing{Online: true, Expected: true},
			Promise: lease.Record{Policy: lease.PolicyStop, RideOut: rideOut},
		}
		for _, e := range u.Entries(command.OwnEntry(command.KindNode, n.Name, now)) {
			doc, _ = command.Apply(doc, e)
		}
	}
	return status.Unpack(doc.Root(), now)
}

func TestAuxiliariesLeaveAPair(t *testing.T) {
	for _, c := range []struct{ text, off, want string }{
		{"", "", "vip manual b"},
		{addresses, "", "vip ready b"},
		{addresses, "c d", "vip ready b"},
		{fenced + "a,b", "c d", "vip ready b"},
		{addresses, "b", "vip blocked "},
		{director, "", "vip manual b, front ready d"},
		{director + fenced + "a,b", "", "vip ready b, front ready d"},
		{director + addresses, "b", "vip blocked , front ready d"},
		{addresses + "property voting-nodes=all", "c", "vip blocked b"},
	} {
		s := promising(t, running(t, "a b c d", farm+c.text, down(c.off)...))
		askers := map[string]forecast.Facts{"a file": {}}
		if auxiliaries := pair.Auxiliaries(s.Source, now); auxiliaries != nil {
			askers["an auxiliary"] = forecast.Facts{Voters: quorum.Voters{"a", "b"}, Auxiliaries: auxiliaries}
		}
		for asker, f := range askers {
			f.Status, f.Devices = s, fencing.Ways
			var got []string
			for _, v := range forecast.Make(f).Services {
				got = append(got, fmt.Sprint(v.Name, " ", v.Verdict, " ", v.To))
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("%q without %q, on %s: got %q, want %q", c.text, c.off, asker, got, c.want)
			}
		}
	}
}

func TestHealthNamesWhatCannotBeLost(t *testing.T) {
	for _, c := range []struct{ nodes, text, off, want string }{
		{"a", "", "", ""},
		{"a b", "", "", ""},
		{"a b c", "", "", ""},
		{"a b c", "", "c", "Losing a or b would now stop all services."},
		{"a b c", "clone vips vip", "c", "Losing a or b would now stop all services."},
		{"a b c", "property no-quorum-policy=freeze", "c", "Losing a would now stop vip."},
		{"a b c d e", "", "e", ""},
		{"a b", addresses, "b", "Losing a would now stop all services."},
		{"a b", addresses + "node 2: b attributes standby=on", "", "Losing a would now stop vip."},
		{"a b c d", farm + addresses, "c d", ""},
		{"a b c d", farm + addresses + director, "d", "Losing c would now stop front."},
	} {
		s := running(t, c.nodes, c.text, down(c.off)...)
		f := of(s)
		output := fmt.Sprint(health.Find(health.Facts{Status: s, Now: now, Forecast: f}))
		if f.Losses() != c.want || !strings.Contains(output, c.want) {
			t.Errorf("%s, %q without %q: got %q, and the problems %s; want %q",
				c.nodes, c.text, c.off, f.Losses(), output, c.want)
		}
	}
}

func TestDepart(t *testing.T) {
	const noQuorum = "the cluster has no quorum, and stops vip"
	for _, c := range []struct {
		nodes, text, off, voters string
		how                      forecast.Departure
		going, want              string
	}{
		{nodes: "a", going: "a"},
		{nodes: "a b", going: "a"},
		{nodes: "a b", off: "b", going: "a", want: noQuorum},
		{nodes: "a b", text: "location l vip -inf: b", going: "a", want: "without a, no node can run vip"},
		{nodes: "a b", text: "location l vip -inf: b\nproperty maintenance-mode=true", going: "a"},
		{nodes: "a b c", going: "a"},
		{nodes: "a b c", going: "b c", want: noQuorum},
		{nodes: "a b c", off: "c", going: "b", want: "without b, " + noQuorum},
		{nodes: "a b c", off: "c", text: "property no-quorum-policy=freeze", going: "b"},
		{nodes: "a b c d", off: "d", going: "b", want: noQuorum},
		{nodes: "a b c d", off: "d", how: forecast.Leave, going: "b"},
		{nodes: "a b c d", voters: "a b c", off: "c", going: "b"},
		{nodes: "a b c d", text: farm, off: "c d", going: "a"},
		{nodes: "a b c d", text: farm, going: "b c d"},
		{nodes: "a b c d", text: farm, going: "a b", want: noQuorum},
		{nodes: "a b c d", text: farm + director, going: "c d", want: "without c, d, no node can run front"},
	} {
		f := forecast.Facts{Status: running(t, c.nodes, c.text, down(c.off)...)}
		if c.voters != "" {
			f.Voters = strings.Fields(c.voters)
		}
		got := forecast.Depart(f, c.how, strings.Fields(c.going)...).String()
		if !strings.HasSuffix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
