package planner_test

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"systole/crm/control/audit"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/integration/scheduler/world"
	_ "systole/integration/structure/seeded"
	"systole/resources"
)

// site has a replica on b and c. The tests say what a has done.
const site = `property stonith-enabled=false
primitive db ocf:pacemaker:Stateful
clone dbs db meta promotable=true notify=true
primitive fs ocf:pacemaker:Dummy
colocation with inf: fs dbs:Promoted
order after Mandatory: dbs:promote fs:start
primitive other ocf:pacemaker:Dummy
location here other inf: b
@op b db start 0
@op c db start 0
@op a fs stop 0
@op b fs stop 0
@op c fs stop 0
@op a other stop 0
@op b other stop 0
@op c other stop 0
@attr a standby on
@attr b master-db 10
@attr c master-db 5
`

const fencing = "property stonith-enabled=true\nprimitive f stonith:fence_ipmilan\n" +
	"location l f inf: b\n@op b f start 0\n@op c f stop 0\n"

// siteWith adds lines to the site. They replace its definitions that begin alike.
func siteWith(text string) string {
	var kept strings.Builder
	for line := range strings.Lines(site) {
		replaces := func(head string) bool { return strings.HasPrefix(line, head) && strings.Contains(text, head) }
		if !replaces("clone dbs") && !replaces("property stonith-enabled") {
			kept.WriteString(line)
		}
	}
	if strings.Contains(text, "@node") { // before the first fact about that node
		return text + "\n" + kept.String()
	}
	return kept.String() + text
}

// begun carries out a graph, except that the actions on one node never end. It returns what is started, promoted or
// demoted on the others, and whether the graph would end at all.
func begun(g *transition.Graph, silent string) (done []string, completes bool) {
	run := transition.NewRun(g)
	walk := func() {
		for started := true; started; {
			started = false
			for a := range run.Ready(world.Now) {
				started = true
				switch {
				case a.Node == silent && a.Kind != transition.KindPseudo:
					continue
				case a.Is(resources.ActionStart, resources.ActionPromote, resources.ActionDemote):
					done = append(done, a.Task+" "+a.Resource.ID+" "+a.Node)
				case a.Is(resources.ActionNotify) && a.Meta("notify_operation") == "promote" && a.Node == "b":
					done = append(done, "notify")
				}
				run.Confirm(a.ID, transition.Succeeded)
			}
		}
	}
	walk()
	early := slices.Compact(slices.Sorted(slices.Values(done)))
	silent = "nobody"
	for _, p := range run.InFlight() {
		run.Confirm(p.Action.ID, transition.Succeeded)
	}
	walk()
	return early, run.State() == transition.Complete
}

func TestSchedule(t *testing.T) {
	const (
		takeover = "notify, promote db b, start fs b, start other b"
		nothing  = "start other b"
		two      = "clone dbs db meta promotable=true promoted-max=2\n"
	)
	for name, c := range map[string]struct {
		text string
		// early is what begins while a does not answer.
		early string
		// withheld says that the promotion was taken out of the scheduler's plan.
		withheld bool
	}{
		"stopped":              {"@op a db stop 0", takeover, false},
		"not installed":        {"@op a db monitor 5", takeover, false},
		"left":                 {"@node a left", takeover, false},
		"never probed there":   {"location l dbs resource-discovery=never -inf: a", takeover, false},
		"probed elsewhere":     {"location l dbs resource-discovery=exclusive rule 0: #uname ne a", takeover, false},
		"no probes":            {"property enable-startup-probes=false", takeover, false},
		"a witness":            {"node a attributes witness=true resource-discovery-enabled=false", takeover, false},
		"unprobed":             {"", nothing, false},
		"unprobed and banned":  {"location l dbs -inf: a", nothing, false},
		"unprobed and lost":    {fencing + "@node a lost", "notify", false},
		"a failed demote":      {"@op a db demote 1", nothing, false},
		"a failed probe":       {"@op a db monitor 1", nothing, false},
		"a failed stop":        {"@op a db stop 1", nothing, true},
		"an ignored stop":      {"op_defaults on-fail=ignore\n@op a db stop 1", nothing, true},
		"unprobed, unproven":   {"@node a unproven", nothing, false},
		"failed, unproven":     {"@node a unproven\n@op a db demote 1", nothing, true},
		"failed, maintenance":  {"@attr a maintenance true\n@op a db demote 1", nothing, true},
		"the primary stays":    {"@op a db stop 1\n@op c db promote 0", "start fs c, start other b", true},
		"room for another one": {two + "@op a db stop 1", "promote db b, start fs b, start other b", true},
	} {
		t.Run(name, func(t *testing.T) {
			root, err := world.Parse(siteWith(c.text))
			if err != nil {
				t.Fatal(err)
			}
			plan := planner.Make(status.Unpack(root, world.Now), scheduler.Options{})
			waits := plan.Waits
			early, completes := begun(plan.Graph, "a")
			if got := strings.Join(early, ", "); got != c.early || !completes {
				t.Errorf("before a answers: %q, want %q; the graph completes: %v", got, c.early, completes)
			}
			if got := slices.ContainsFunc(waits, func(w planner.Wait) bool { return w.Withheld }); got != c.withheld {
				t.Errorf("withheld: %v, want %v", waits, c.withheld)
			}
			if objections := audit.Check(plan.Status, plan.Graph); objections != nil {
				t.Error(objections)
			}
		})
	}
}

// Whatever the cluster, the plan passes the audit, and stalls no more than the scheduler's. Only a node that is lost
// withholds a promotion, since no demote or stop has failed in these clusters.
func TestPropPlansAreSafeAndEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := world.Draw(t)
		root, err := world.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		s := status.Unpack(root, world.Now)
		plan := planner.Make(s, scheduler.Options{})
		waits := plan.Waits
		if objections := audit.Check(plan.Status, plan.Graph); objections != nil {
			t.Fatalf("%v in\n%s", objections, text)
		}
		_, could := begun(scheduler.ScheduleStatus(s, scheduler.Options{}).Graph, "")
		if _, completes := begun(plan.Graph, ""); could && !completes {
			t.Fatalf("the transition stalls in\n%s", text)
		}
		for _, w := range waits {
			if w.Withheld && w.Node.Online && !w.Node.Unclean {
				t.Fatalf("%v for ever in\n%s", w, text)
			}
		}
	})
}

// The status takes such a node for cleanly shut down, and its ignored stop for a success.
func TestNodeThatHasLeftAnInstanceBehind(t *testing.T) {
	root, err := world.Parse(siteWith("@node a lost\n@attr a shutdown 1\n@op a db stop 1\nop_defaults on-fail=ignore\n" + fencing))
	if err != nil {
		t.Fatal(err)
	}
	states := root.Child("status")
	root = root.WithChildren(root.Child("configuration"), states.ReplaceChild(0, states.Children()[0].With("left-behind", "true")))
	plan := planner.Make(status.Unpack(root, world.Now), scheduler.Options{})
	waits := plan.Waits
	if early, _ := begun(plan.Graph, "a"); slices.Contains(early, "promote db b") || len(waits) != 1 {
		t.Errorf("the plan has %q, and the waits are %v", early, waits)
	}
}
