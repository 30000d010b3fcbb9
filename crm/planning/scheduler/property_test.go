package scheduler_test

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/integration/scheduler/world"
	_ "systole/integration/structure/seeded"
)

func TestPropPlans(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := world.Draw(t)
		root := parseWorld(t, text)
		r := scheduler.Schedule(root, now, scheduler.Options{})
		t.Logf("world:\n%s\nplan:\n%s", text, lines(r))
		acyclic(t, r)
		safe(t, "", r)
		sameAgain(t, root, r)
		neverBanned(t, root, r)
		cloneMax(t, r)
		nothingTwice(t, r)
		anyOrder(t, root, r)
		for i := range r.Status.Resources {
			if _, ok := scheduler.NewExplainer(r).Explain(r.Status.Resources[i].ID); !ok {
				t.Fatalf("%s cannot be explained", r.Status.Resources[i].ID)
			}
		}
	})
}

// acyclic: every action of the graph can be reached, and waits only for actions of the graph or such as are blocked.
func acyclic(t *rapid.T, r *scheduler.Result) {
	const (
		unseen = iota
		open
		done
	)
	state := make([]int, len(r.Plan.Actions)+1)
	var path []string
	var visit func(id transition.ActionID)
	visit = func(id transition.ActionID) {
		a := &r.Plan.Actions[id-1]
		name := a.Key
		if a.Node != status.NoNode {
			name += "@" + r.Status.Nodes[a.Node].Name
		}
		path = append(path, name)
		switch state[id] {
		case open:
			t.Fatalf("the graph has a loop: %s", strings.Join(path[slices.Index(path, name):], " after "))
		case unseen:
			state[id] = open
			for _, first := range a.Before {
				if b := &r.Plan.Actions[first-1]; b.InGraph {
					visit(first)
				} else if b.Runnable {
					t.Fatalf("%s waits for %s, which could run and is not in the graph", a.Key, b.Key)
				}
			}
			state[id] = done
		}
		path = path[:len(path)-1]
	}
	for i := range r.Plan.Actions {
		if r.Plan.Actions[i].InGraph {
			visit(transition.ActionID(i + 1))
		}
	}
}

// sameAgain: the same CIB gives the same graph, byte for byte, and the same plan when no graph is wanted.
func sameAgain(t *rapid.T, root *cib.Element, r *scheduler.Result) {
	if a, b := graphText(t, r), graphText(t, scheduler.Schedule(root, now, scheduler.Options{})); a != b {
		t.Fatalf("another run gives another graph:\n%s\nfirst:\n%s", b, a)
	}
	if alone := scheduler.Schedule(root, now, scheduler.Options{PlanOnly: true}); alone.Graph != nil || !reflect.DeepEqual(alone.Plan, r.Plan) {
		t.Fatalf("without a graph the plan is another:\n%+v\nfirst:\n%+v", alone.Plan, r.Plan)
	}
}

func graphText(t *rapid.T, r *scheduler.Result) string {
	var b bytes.Buffer
	if err := transition.WriteXML(&b, r.Graph); err != nil {
		t.Fatalf("%v", err)
	}
	return b.String()
}

// neverBanned: no managed resource is placed where its score is -INFINITY, unless a lost ticket freezes it where it is.
func neverBanned(t *rapid.T, root *cib.Element, r *scheduler.Result) {
	freezes := strings.Contains(root.String(), `loss-policy="freeze"`)
	last := map[status.ResID]map[status.NodeID]int32{}
	for _, s := range r.Placement.Scores() {
		if s.Stage != "pcmk__primitive_assign" {
			continue
		}
		if last[s.Resource] == nil {
			last[s.Resource] = map[status.NodeID]int32{}
		}
		last[s.Resource][s.Node] = s.Score
	}
	for i := range r.Status.Resources {
		rsc, n := &r.Status.Resources[i], r.Placement.Node[i]
		if n == status.NoNode || !rsc.Managed || rsc.Kind != model.Primitive || rsc.Orphan || freezes && rsc.ActiveOn(n) {
			continue
		}
		if points, shown := last[rsc.Index][n]; shown && score.Score(points) <= score.MinusInfinity {
			t.Fatalf("%s is placed on %s in spite of -INFINITY", rsc.ID, r.Status.Nodes[n].Name)
		}
	}
}

// cloneMax: no more instances than configured are placed, but for those that a lost ticket freezes where they are.
func cloneMax(t *rapid.T, r *scheduler.Result) {
	for i := range r.Status.Resources {
		rsc := &r.Status.Resources[i]
		if rsc.Kind != model.Clone {
			continue
		}
		placed := 0
		for _, c := range rsc.Children {
			if r.Placement.Node[c] != status.NoNode && !r.Placement.Frozen[c] {
				placed++
			}
		}
		if placed > rsc.Clone.Max {
			t.Fatalf("%d instances of %s are placed, at most %d may be", placed, rsc.ID, rsc.Clone.Max)
		}
	}
}

// nothingTwice: what may still run on an unclean node starts nowhere else before that node has been fenced.
func nothingTwice(t *rapid.T, r *scheduler.Result) {
	for i := range r.Plan.Actions {
		a := &r.Plan.Actions[i]
		if !a.InGraph || a.Task != "start" || a.Resource == status.NoRes || a.Node == status.NoNode {
			continue
		}
		rsc := &r.Status.Resources[a.Resource]
		if r.Status.Options.Fencing && !rsc.NeedsFencing {
			continue // the device that fences cannot wait for fencing
		}
		for _, n := range rsc.Active {
			node := &r.Status.Nodes[n]
			if !node.Unclean || n == a.Node || activeElsewhere(r, rsc) {
				continue
			}
			// a remote node may also be reached again, and the resource stopped there
			if !follows(r, a, "stonith", n) && (node.Kind == status.Member || !follows(r, a, "stop", n)) {
				t.Fatalf("%s starts on %s although it may run on unclean %s", rsc.ID, r.Status.Nodes[a.Node].Name, node.Name)
			}
		}
	}
}

func activeElsewhere(r *scheduler.Result, rsc *status.Resource) bool {
	return slices.ContainsFunc(rsc.Active, func(n status.NodeID) bool { return !r.Status.Nodes[n].Unclean })
}

// follows reports whether an action waits, directly or not, for a task on a node.
func follows(r *scheduler.Result, a *scheduler.Action, task string, n status.NodeID) bool {
	for _, id := range a.Before {
		first := &r.Plan.Actions[id-1]
		if first.Task == task && first.Node == n || follows(r, first, task, n) {
			return true
		}
	}
	return false
}

// anyOrder: in which order nodes, attributes and operations stand in the CIB means nothing for what is planned. The order of
// node states and of their resources does: what is active twice counts as active where it is found first, and the first
// reason found is the one reported.
func anyOrder(t *rapid.T, root *cib.Element, r *scheduler.Result) {
	shuffled := shuffle(t, root)
	if a, b := sorted(lines(r)), sorted(lines(scheduler.Schedule(shuffled, now, scheduler.Options{}))); !slices.Equal(a, b) {
		t.Fatalf("in another order:\n%s", strings.Join(b, ""))
	}
}

func sorted(text string) []string { return slices.Sorted(strings.Lines(text)) }

func shuffle(t *rapid.T, e *cib.Element) *cib.Element {
	children := slices.Clone(e.Children())
	for i, c := range children {
		switch c.Name() {
		case "configuration", "nodes", "status", "node_state", "lrm", "lrm_resources", "lrm_resource", "transient_attributes", "instance_attributes":
			children[i] = shuffle(t, c)
		}
	}
	switch e.Name() {
	case "nodes", "node_state", "lrm_resource", "instance_attributes":
		if len(children) > 1 {
			children = rapid.Permutation(children).Draw(t, "order of "+e.Name())
		}
	}
	if len(children) == 0 {
		return e
	}
	return e.WithChildren(children...)
}
