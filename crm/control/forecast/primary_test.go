package forecast_test

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/drill"
	"systole/crm/control/forecast"
	"systole/crm/control/planner"
	"systole/crm/planning/status"
	"systole/crm/view/health"
)

const (
	checks  = "clone checks check\nrsc_defaults resource-stickiness=200\n"
	checker = "primitive check ocf:systole:check params check=/role attribute=check"
	primary = checker + " primary=true\n" + checks + "location l vip rule -inf: not_defined check or check ne pass\n"
	anyNode = checker + "\n" + checks +
		"location l vip rule -inf: not_defined check or check eq fail rule 10000: check eq pass\n"
)

// checking is the cluster at rest after its nodes, from a on, have had some results. "-" is none.
func checking(t *testing.T, text string, rounds ...string) *status.Status {
	t.Helper()
	nodes := strings.Fields("a b c")[:len(strings.Fields(rounds[0]))]
	root := running(t, strings.Join(nodes, " "), addresses+text).Source
	for _, results := range rounds {
		doc, err := cib.FromRoot(root)
		if err != nil {
			t.Fatal(err)
		}
		for i, value := range strings.Fields(results) {
			e := command.OwnEntry(command.KindAttrs, nodes[i], now)
			change := command.AttrChange{Name: "check", Value: value, Delete: value == "-"}
			e.Attrs = &command.Attrs{Node: nodes[i], Changes: []command.AttrChange{change}}
			doc, _ = command.Apply(doc, e)
		}
		settled := planner.Settle(doc.Root(), now, 5)
		root = settled[len(settled)-1].CIB
	}
	return status.Unpack(root, now)
}

func TestAddressesThatACheckPlaces(t *testing.T) {
	const (
		follows = "follows the primary (goes wherever its check passes)"
		helper  = "primitive app Dummy\ncolocation with inf: app vip\n"
	)
	for _, c := range []struct{ text, results, outlook, problems string }{
		{primary, "fail pass fail", "vip on b: " + follows, ""},
		{primary, "fail pass", "vip on b: " + follows, ""},
		{primary + helper, "fail pass fail", "app on b: " + follows, ""},
		{primary, "pass fail fail,fail fail pass", "vip on c: " + follows, ""},
		{primary, "pass fail fail,fail fail fail", "", "critical no-primary:vip"},
		{primary, "fail pass fail,pass pass fail", "vip on b: " + follows, "warning primaries:vip"},
		{primary + "node 2: b attributes standby=on", "pass -", "b is in standby", "warning no-failover:standby/b"},
		{primary + "rsc_defaults target-role=Stopped", "fail fail", "", ""},
		{anyNode, "pass pass pass", "vip on a: ready, to b", ""},
		{anyNode, "pass fail pass", "vip on a: ready, to c", "warning not-ready:vip"},
		{anyNode, "pass fail", "vip on a: not possible", "warning not-ready:vip"},
		{anyNode, "pass pass,silent pass", "vip on b: at risk", "warning not-ready:vip"},
		{anyNode, "fail pass,fail silent", "vip on b", "critical busy:vip"},
		{anyNode, "fail pass,silent silent", "vip on b", "critical busy:vip"},
		{anyNode, "pass pass,fail fail", "", "critical down:vip"},
	} {
		s := checking(t, c.text, strings.Split(c.results, ",")...)
		f := of(s)
		found := health.Find(health.Facts{Status: s, Now: now, Forecast: f})
		var outlook string
		for _, v := range f.Given(found).Services {
			if v.Name != "checks" {
				outlook += v.Name + " on " + v.Node + ": " + v.Outlook() + "\n"
			}
		}
		var problems []string
		for _, p := range found {
			problems = append(problems, string(p.Severity)+" "+p.ID())
		}
		if !strings.Contains(outlook, c.outlook) || c.outlook == "" && outlook != "" {
			t.Errorf("%q with %s: the forecast is %q, want %q", c.text, c.results, outlook, c.outlook)
		}
		if got := strings.Join(problems, ", "); got != c.problems {
			t.Errorf("%q with %s: the problems are %q, want %q", c.text, c.results, got, c.problems)
		}
	}
}

func TestFollowingPromisesNoNode(t *testing.T) {
	all := of(checking(t, primary, "pass fail fail")).With(forecast.Follows)
	if len(all) != 1 || all[0].To != "" || all[0].WaitMS != 0 {
		t.Errorf("got %+v", all)
	}
}

func TestDrillLeavesAFollowerAlone(t *testing.T) {
	const others = "primitive app Dummy\ncolocation with inf: app vip\nprimitive mail Dummy\n"
	plan, err := drill.Make(checking(t, primary+others, "pass fail fail").Source, now, drill.Options{})
	if err != nil || len(plan.Rounds) != 1 || plan.Rounds[0].Away.Phrase("to") != "mail to b" {
		t.Fatalf("got %+v, %v; want only mail to move", plan, err)
	}
	notes := strings.Join(plan.Notes, "\n")
	if !strings.Contains(notes, "vip stays on a, because it follows a primary") {
		t.Errorf("the notes do not say why: %s", notes)
	}
}
