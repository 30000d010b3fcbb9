package builtin

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/control/catalog"
	"systole/crm/control/planner"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/crm/service/lvs"
	"systole/crm/setup/template/frozen"
	cases "systole/integration/scheduler/world"
)

// This file checks in which order the scheduler moves a farm from a to b.

// runningFarm has the machines a, b and c, with all roles that the changes give them.
func runningFarm(t *testing.T, changes string) *cib.Element {
	u, _, err := farmUpdate(grownPair(t), changes)
	if err != nil {
		t.Fatal(err)
	}
	rounds := planner.Settle(coldFarm(t, u.To.Script(), changes), cases.Now, 5)
	return rounds[len(rounds)-1].CIB
}

// coldFarm has started nothing yet.
func coldFarm(t *testing.T, script, changes string) *cib.Element {
	_, text, _ := strings.Cut(script, "configure\n")
	text, _, _ = strings.Cut(text, "\nproperty ")
	webs, _, _ := strings.Cut(strings.TrimPrefix(changes, "webs="), " ")
	text += "\nproperty stonith-enabled=true\nprimitive power stonith:fence_dummy\n"
	for node, attributes := range map[string]string{"a": pairRoles, "b": pairRoles, "c": "rack=1"} {
		if strings.Contains(webs, node) {
			attributes += " lamp-web=prepared"
		}
		text = strings.Replace(text, "node "+node+" attributes lamp-pair=prepared\n", "", 1)
		text += "node " + node + " attributes " + attributes + "\n"
	}
	text += "@node a\n@node b\n@node c\n@attr a master-disk 100\n@attr b master-disk 100\n@attr c master-lvs 100\n"
	root, err := cases.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return root
}

const pairRoles = "lamp-pair=prepared lamp-share=prepared"

// plan names its actions like "vip stop a".
type plan struct {
	t     *testing.T
	graph *transition.Graph
}

func planFor(t *testing.T, root *cib.Element) plan {
	round := planner.Run(root, cases.Now)
	if len(round.Waiting) > 0 {
		t.Fatalf("the plan is stuck before %s", round.Waiting[0].Key)
	}
	return plan{t, round.Plan.Graph}
}

func (p plan) find(name string) (transition.ActionID, bool) {
	for _, s := range p.graph.Synapses {
		if a := s.Action; a.Resource != nil && a.Resource.ID+" "+a.Task+" "+a.Node == name {
			return a.ID, true
		}
	}
	return 0, false
}

func (p plan) waits(later, earlier string) bool {
	p.t.Helper()
	from, hasLater := p.find(later)
	to, hasEarlier := p.find(earlier)
	if !hasLater || !hasEarlier {
		p.t.Fatalf("the plan has %q: %t, and %q: %t", later, hasLater, earlier, hasEarlier)
	}
	awaited := []transition.ActionID{from}
	for i := 0; i < len(awaited); i++ {
		at := slices.IndexFunc(p.graph.Synapses, func(s transition.Synapse) bool { return s.Action.ID == awaited[i] })
		if at < 0 {
			continue
		}
		for _, input := range p.graph.Synapses[at].Inputs {
			if !slices.Contains(awaited, input) {
				awaited = append(awaited, input)
			}
		}
	}
	return slices.Contains(awaited, to)
}

func (p plan) inOrder(names ...string) {
	p.t.Helper()
	for i := 1; i < len(names); i++ {
		if !p.waits(names[i], names[i-1]) {
			p.t.Errorf("%q does not wait for %q", names[i], names[i-1])
		}
	}
}

func (p plan) without(names ...string) {
	p.t.Helper()
	for _, name := range names {
		if _, there := p.find(name); there {
			p.t.Errorf("the plan has %q", name)
		}
	}
}

// withoutFirstDisk keeps a from having the mirror.
func withoutFirstDisk(root *cib.Element) *cib.Element {
	text := strings.Replace(root.String(), `name="master-disk" value="100"`, `name="master-disk" value="-INFINITY"`, 1)
	changed, _ := cib.Parse([]byte(text))
	return changed
}

func TestPlannedMoveOfAFarm(t *testing.T) {
	for _, changes := range []string{"webs=a,b,c", "webs=c", "webs=a,b,c directors=b,c"} {
		t.Run(changes, func(t *testing.T) {
			p := planFor(t, withoutFirstDisk(runningFarm(t, changes)))
			p.inOrder("entrance stop a", "db stop a", "db start b", "entrance start b")
			p.inOrder("entrance stop a", "web stop a")
			p.inOrder("entrance stop a", "share-sessions stop a")
			p.without("real stop c", "farm-web stop c")
			if changes != "webs=c" {
				p.inOrder("real stop b", "farm-web stop b", "farm-files stop b", "entrance stop a")
				p.inOrder("share-ip start b", "farm-web start a", "real start a")
				p.inOrder("entrance stop a", "farm-gate start a")
			}
			switch {
			case strings.Contains(changes, "directors"):
				p.inOrder("entrance stop a", "site-real stop a", "web stop a")
				p.inOrder("web start b", "site-real start b", "entrance start b")
				p.without("vip stop c")
			case changes != "webs=c":
				p.inOrder("vip start b", "real start a")
				fallthrough
			default:
				p.inOrder("entrance stop a", "vip stop a", "lvs stop a", "lvs start b", "vip start b")
				p.inOrder("vip start b", "share-root start b")
			}
		})
	}
}

func TestUpdateOfAReleasedFarmRestartsNoServer(t *testing.T) {
	for _, changes := range []string{"webs=a,b,c", "webs=a,b,c directors=b,c"} {
		t.Run(changes, func(t *testing.T) {
			u, _, err := farmUpdate(grownPair(t), changes)
			if err != nil {
				t.Fatal(err)
			}
			old, known := frozen.Release12.Render(catalog.LampTemplate, u.To.Answers.Text)
			if !known {
				t.Fatal("the last release does not know the answers")
			}
			rounds := planner.Settle(coldFarm(t, old.Configuration, changes), cases.Now, 5)
			configuration := coldFarm(t, u.To.Script(), changes).Child("configuration")
			updated := rounds[len(rounds)-1].CIB.ReplaceChild(0, configuration)
			rounds = planner.Settle(updated, cases.Now, 5)
			if !rounds[len(rounds)-1].Idle() {
				t.Fatal("the cluster does not come to rest")
			}
			p := planFor(t, updated)
			p.without("db stop a", "web stop a", "farm-web stop b", "farm-web stop c")
			p.inOrder("real stop c", "real start c")
			if !strings.Contains(changes, "directors") {
				p.inOrder("real stop a", "vip stop a", "vip start a", "real start c")
			}
		})
	}
}

func TestAddressMakesWayForSeparateDirectors(t *testing.T) {
	const apart = "webs=a,b,c directors=b,c"
	u, _, err := farmUpdate(grownPair(t), apart)
	if err != nil {
		t.Fatal(err)
	}
	configuration := coldFarm(t, u.To.Script(), apart).Child("configuration")
	planFor(t, runningFarm(t, "webs=a,b,c").ReplaceChild(0, configuration)).inOrder("vip stop a", "site-real start a")
}

func TestEveryWebMachineGetsVisitors(t *testing.T) {
	root := runningFarm(t, "webs=a,b,c")
	for _, w := range lvs.Weights(root, cases.Now) {
		if w.Drain {
			t.Errorf("%s is drained: %s", w.Node, w.Why)
		}
	}
	s := status.Unpack(root, cases.Now)
	directing, serving := lvs.DirectorNodes(s), lvs.RealServerNodes(s)
	if !slices.Equal(directing, []string{"a"}) || !slices.Equal(serving, []string{"b", "c"}) || !lvs.Runs(s, "data") {
		t.Errorf("orders go to the directors %v and the real servers %v", directing, serving)
	}
}

func TestOnlyTheMountWaitsForTheSubstitutesAfterACrash(t *testing.T) {
	crash := []simulate.Change{{Kind: simulate.NodeFail, Value: "a"}}
	root, _, err := simulate.Inject(runningFarm(t, "webs=a,b,c"), crash, cases.Now)
	if err != nil {
		t.Fatal(err)
	}
	if lvs.Runs(status.Unpack(root, cases.Now), "data") {
		t.Error("the standby would drain, although its backend is lost")
	}
	p := planFor(t, root)
	p.inOrder("farm-files stop b", "data start b")
	p.inOrder("lvs start b", "vip start b")
	p.without("real stop c", "farm-web stop c")
	for _, action := range []string{"disk promote b", "lvs start b"} {
		if p.waits(action, "real stop b") || p.waits(action, "farm-web stop b") {
			t.Errorf("%q waits for the standby's substitutes", action)
		}
	}
}
