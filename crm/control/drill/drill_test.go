package drill

import (
	"maps"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/control/catalog"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
)

const threeNodes = `<cib admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1"><configuration><crm_config/>
<nodes><node id="1" uname="a"/><node id="2" uname="b"/><node id="3" uname="c"/></nodes><resources/><constraints/></configuration><status>
<node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="2" uname="b" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="3" uname="c" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>`

const stack = `property stonith-enabled=false
node 1: a attributes master-disk=30
node 2: b attributes master-disk=20
node 3: c attributes master-disk=10
primitive disk ocf:systole:Stateful
clone disks disk meta promotable=true
primitive web ocf:systole:Dummy
primitive vip ocf:systole:Dummy
group site web vip
colocation with inf: site disks:Promoted
order after Mandatory: disks:promote site:start
`

var now = time.Unix(1e9, 0).UTC()

// after is the cluster at rest after some changes.
func after(t *testing.T, root *cib.Element, changes ...string) *cib.Element {
	t.Helper()
	for _, text := range changes {
		d := clitext.NewDraft(root.Child("configuration"))
		if err := d.Load(text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		root = simulateToIdle(root.WithChildren(d.Configuration(), root.Child("status")), now).Source
	}
	return root
}

func empty(t *testing.T) *cib.Element {
	root, err := cib.Parse([]byte(threeNodes))
	if err != nil {
		t.Fatal(err)
	}
	return root
}

func TestPlans(t *testing.T) {
	const mail = "primitive mail ocf:systole:Dummy\n"
	const fixed = mail + "location l mail rule -inf: #uname ne a"
	const stale = "node 2: b attributes master-disk=-1\n"
	for _, row := range []struct{ change, fenceFrom, want string }{
		{"", "", "Move disks, site to b|Check disks, site on b|Wait until a can take over|Move disks, site back to a|Check disks, site on a|"},
		{"rsc_defaults resource-stickiness=INFINITY\nlocation l site inf: a", "", "Move disks, site back to a|"},
		{stale, "", "Move disks, site to c|"},
		{stale + "node 3: c attributes master-disk=-1", "", "disks would not keep running"},
		{mail + "location l mail 9: c\nlocation m mail 5: b", "", "Check disks, site on a|Move mail to b|"},
		{mail + "location l mail 1: b\nlocation m mail -inf: a\ncolocation apart -inf: mail site", "", "Move disks, site to b and mail to c|"},
		{fixed, "", "mail stays on a, because no other node may run it"},
		{"rsc_defaults is-managed=false", "", "nothing to move: disks stays on a, because it is not managed"},
		{"", "b", "|Reset a with its fence device|"},
		{"", "a", "run the drill on b"},
		{fixed, "b", "a cannot be fenced, because it would not be empty"},
	} {
		plan, err := Make(after(t, empty(t), stack, row.change), now, Options{Fence: row.fenceFrom != "", Node: row.fenceFrom})
		got := strings.Join(plan.Notes, "|")
		for _, step := range plan.Steps() {
			got += step.Title + "|"
		}
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, row.want) {
			t.Errorf("%+v: got %s", row, got)
		}
	}
}

func TestPinsYieldToAFailover(t *testing.T) {
	root := after(t, empty(t), stack)
	plan, err := Make(root, now, Options{})
	if err != nil {
		t.Fatal(err)
	}
	round := plan.Rounds[0]
	if Try(Pinned(after(t, root, "node 2: b attributes master-disk=-1"), round.Away), now, round.Away) == nil {
		t.Error("a pin promotes a stale replica")
	}
	away := after(t, Emptied(simulateToIdle(Pinned(root, round.Away), now), round), "")
	if err := Try(away, now, round.Away); err != nil {
		t.Fatal(err)
	}
	states := away.Child("status")
	down := states.Children()[1].With("in_ccm", "false").With("crmd", "offline").With("expected", "down").WithChildren()
	got := round.Home.Locations(simulateToIdle(away.WithChildren(away.Child("configuration"), states.ReplaceChild(1, down)), now))
	if strings.Contains(got, "not running") {
		t.Errorf("without b: %s", got)
	}
}

func TestPinsYieldToTheSurvivorOfAPair(t *testing.T) {
	root := after(t, empty(t), "property stonith-enabled=false\nprimitive vip ocf:systole:IPaddr2 params ip=192.0.2.1")
	taken := Pinned(root.WithChildren(root.Child("configuration"), empty(t).Child("status")), Services{{ID: "vip", Node: "b"}})
	branch, err := cib.FromRoot(taken)
	if err != nil {
		t.Fatal(err)
	}
	input := pair.Scope{Self: "a", Peer: "b", Takes: pair.Addresses}.Input(branch, now)
	if err := Try(input.Root(), now, Services{{ID: "vip", Node: "a", Members: []string{"vip"}}}); err != nil {
		t.Error(err)
	}
}

func TestRecordEndsTheConstraints(t *testing.T) {
	root := after(t, empty(t), stack)
	want := Record{State: Failed, Node: "a", Began: now, Detail: "Move site to b"}
	ended := want.Into(Pinned(Record{State: InProgress, Began: now}.Into(root, nil), Services{{ID: "site", Node: "b"}}), nil)
	if Last(ended) != want || !cib.Equal(ended.Path("configuration", "constraints"), root.Path("configuration", "constraints")) {
		t.Errorf("got %s", ended.Child("configuration"))
	}
}

func TestBasis(t *testing.T) {
	day := time.Date(2026, 12, 18, 9, 0, 0, 0, time.UTC)
	for want, r := range map[string]Record{
		"checks alone":          {State: Interrupted, Began: day},
		"drill of 2026-12-18.":  {State: Passed, Began: day, Services: "mail site"},
		"did not include mail.": {State: Passed, Began: day, Services: "site"},
	} {
		if got := resultsAfter(t, r, nil).Basis(catalog.Index{}, []string{"site", "mail"}); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func resultsAfter(t *testing.T, r Record, results Results) Results {
	root := after(t, empty(t), stack+"primitive mail ocf:systole:Dummy")
	return ResultsIn(status.Unpack(r.Into(root, results), now))
}

func TestResults(t *testing.T) {
	passed := Result{Passed, "2001-09-09"}
	moved, reset := Result{Failed, "Move disks, site to b"}, Result{Failed, "Reset a"}
	for name, row := range map[string]struct {
		last         Result
		stored, want Results
	}{
		"a pass leaves another's failure": {passed, Results{"site": moved, "mail": passed}, Results{"site": moved, "mail": passed}},
		"the failed service was deleted":  {reset, Results{"gone": reset}, nil},
		"1.2.0 failed in a move":          {moved, nil, Results{"disks": moved, "site": moved}},
		"1.2.0 failed in a fencing":       {reset, nil, Results{"disks": reset, "site": reset, "mail": reset}},
		"1.1.0 passed":                    {passed, nil, Results{"disks": passed, "site": passed, "mail": passed}},
	} {
		got := resultsAfter(t, Record{State: row.last.State, Detail: row.last.Detail, Began: now}, row.stored)
		if !maps.Equal(got, row.want) {
			t.Errorf("%s: got %v, want %v", name, got, row.want)
		}
	}
}

func TestOneServiceAtATime(t *testing.T) {
	const mail = "primitive mail ocf:systole:Dummy\n"
	const both = stack + mail + "location l mail 9: a\nlocation m mail 5: b\n"
	const balanced = "property stonith-enabled=false\nnode 3: c attributes standby=on\n" + mail + "primitive dns ocf:systole:Dummy\n"
	for _, row := range []struct {
		text string
		o    Options
		want string
	}{
		{both, Options{}, "disks, site to b|mail to b|"},
		{both, Options{Service: "mail"}, "mail to b|"},
		{both, Options{Service: "vip"}, "disks, site to b|"},
		{both, Options{Service: "male"}, `there is no service "male"; choose one of: site, mail`},
		{both, Options{Fence: true}, "disks, site to b|mail to b|disks, site, mail to b|fence|"},
		{both, Options{Service: "mail", Fence: true}, "a cannot be fenced, because it would not be empty; leave out --fence or the name"},
		{both + "rsc_defaults target-role=Stopped", Options{Service: "mail"}, "there is nothing to move: mail is not running, or runs on several nodes"},
		{balanced, Options{Service: "mail"}, "mail to b|"},
		{balanced, Options{Service: "mail", Fence: true}, "mail to b|fence|"},
		{balanced + "colocation apart -inf: dns mail", Options{Service: "mail"}, "mail to b and dns to a|"},
	} {
		plan, err := Make(after(t, empty(t), row.text), now, row.o)
		got := ""
		for _, r := range plan.Rounds {
			got += r.Away.Phrase("to") + "|"
			if r.Fence {
				got += "fence|"
			}
		}
		if err != nil {
			got = err.Error()
		}
		if got != row.want {
			t.Errorf("%+v: got %s, want %s", row.o, got, row.want)
		}
	}
}
