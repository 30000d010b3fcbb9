package simulate

import (
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/planning/transition"
	"systole/resources"
)

// Step is one action that a simulated transition executed.
type Step struct {
	Action *transition.Action
	// Resource is the name that crm_simulate prints: the history name if any node has one, else the instance's; "" for none.
	Resource string
	// Failed is set where a failure was asked for; RC is then the return code it gave.
	Failed bool
	RC     resources.Code
	// Notes say what else was written because of it (fail counts).
	Notes []Note
}

// Execution is the result of a simulated transition.
type Execution struct {
	Steps []Step
	// CIB is the document afterwards.
	CIB *cib.Element
	// State is how the run ended.
	State transition.State
	// Waiting are the actions that a stalled transition never reached, without pseudo-actions.
	Waiting []*transition.Action
}

// ExecuteOptions control [Execute].
type ExecuteOptions struct {
	// At is the time recorded in results. It should not precede the times in the CIB, because the newest result wins.
	At time.Time
	// Fail are the operations that shall fail when the transition comes to them.
	Fail []OpSpec
	// KeepGuests keeps a guest node's history when its container is stopped, as Pacemaker's crm_simulate does. Every later
	// plan then fences the guest again.
	KeepGuests bool
}

// Execute simulates a transition. Every action succeeds at once unless o.Fail lists it, and leaves the same history in the
// CIB as it would in a real cluster.
func Execute(root *cib.Element, g *transition.Graph, o ExecuteOptions) Execution {
	w := newMutableCIB(root, o.At)
	w.keepGuests = o.KeepGuests
	run := transition.NewRun(g)
	names := w.historyNames()
	var steps []Step
	for again := true; again; {
		again = false
		for a := range run.Ready(o.At) {
			again = true
			step := w.perform(a, names.of(a), o.Fail)
			steps = append(steps, step)
			result := transition.Succeeded
			if step.Failed {
				result = transition.ActionFailed
			}
			run.Confirm(a.ID, result)
		}
	}
	done := Execution{Steps: steps, CIB: w.finish(), State: run.State()}
	if done.State == transition.Stalled {
		done.Waiting = waiting(g, steps)
	}
	return done
}

func waiting(g *transition.Graph, steps []Step) (actions []*transition.Action) {
	ran := map[*transition.Action]bool{}
	for _, s := range steps {
		ran[s.Action] = true
	}
	for _, s := range g.Synapses {
		if s.Action.Kind != transition.KindPseudo && !ran[s.Action] {
			actions = append(actions, s.Action)
		}
	}
	return actions
}

// historyNames are the resource names in any node's history.
type historyNames map[string]bool

func (w *mutableCIB) historyNames() historyNames {
	names := historyNames{}
	for _, s := range w.states {
		for id := range s.index {
			names[id] = true
		}
	}
	return names
}

func (h historyNames) of(a *transition.Action) string {
	switch {
	case a.Resource == nil:
		return ""
	case h[a.Resource.ID] || a.Resource.LongID == "" || a.Kind != transition.KindResource:
		return a.Resource.ID
	}
	return a.Resource.LongID
}

func (w *mutableCIB) perform(a *transition.Action, name string, fail []OpSpec) Step {
	switch {
	case a.Kind == transition.KindResource:
		return w.operate(a, name, fail)
	case a.Kind == transition.KindCluster && a.Task == transition.TaskFence:
		w.fence(a)
	case a.Kind == transition.KindPseudo && a.Task == transition.TaskFence:
		if guest := w.byName[a.Node]; guest != nil && !w.keepGuests {
			guest.forget() // its container was stopped, and with it all that ran inside
		}
	case a.Kind == transition.KindCluster && a.Task == transition.TaskClearFailCount:
		w.clearFailures(a)
	}
	return Step{Action: a, Resource: name}
}

// operate simulates an agent's operation. It records the result under name if the node's history has such an entry, and otherwise
// under the resource id in the graph.
func (w *mutableCIB) operate(a *transition.Action, name string, fail []OpSpec) Step {
	step := Step{Action: a, Resource: name}
	s := w.node(a.Node, a.NodeID)
	if s == nil || a.Resource == nil {
		return step
	}
	id := a.Resource.ID
	if s.known(name) {
		id = name
	}
	emptyEntry := cib.New("lrm_resource", "id", id, "class", a.Resource.Class)
	if a.Resource.Provider != "" {
		emptyEntry = emptyEntry.With("provider", a.Resource.Provider)
	}
	emptyEntry = emptyEntry.With("type", a.Resource.Type)
	switch a.Task {
	case transition.TaskDelete:
		s.remove(id)
		return step
	case transition.TaskCancel:
		if s.known(id) {
			s.put(dropOp(s.resource(emptyEntry), a.Key))
		}
		return step
	}
	o := outcome{
		resource: emptyEntry,
		task:     a.Task,
		interval: a.Interval(),
		rc:       a.TargetRC(),
		target:   a.TargetRC(),
		digest:   transition.Digest(a.Attributes, a.Interval() > 0),
		notify:   a.Meta("notify_key_type") + "_notify_" + a.Meta("notify_key_operation"),
	}
	if a.Task == string(resources.ActionMigrateTo) || a.Task == string(resources.ActionMigrateFrom) {
		o.source, o.dest = a.Meta("migrate_source"), a.Meta("migrate_target")
	}
	if f, ok := requestedFailure(fail, a); ok {
		o.rc, o.reason = f.RC, "User-injected result"
		step.Failed, step.RC = true, f.RC
		step.Notes = w.countFailure(s, id, a.Task, a.Interval(), f.RC)
	}
	w.record(s, o)
	return step
}

// requestedFailure finds the failure that was requested for an action. The resource's instance number is optional.
func requestedFailure(fail []OpSpec, a *transition.Action) (OpSpec, bool) {
	for _, f := range fail {
		sameOperation := f.Task == a.Task && f.Interval == a.Interval() && f.Node == a.Node
		if sameOperation && f.RC != a.TargetRC() && (f.Resource == a.Resource.ID || f.Resource == a.Resource.LongID) {
			return f, true
		}
	}
	return OpSpec{}, false
}

// fence marks a node as down and clears its history. For an unfencing (action "on"), it only sets the node's attributes.
func (w *mutableCIB) fence(a *transition.Action) {
	s := w.node(a.Node, a.NodeID)
	if s == nil {
		return
	}
	if a.Meta("stonith_action") == "on" {
		for _, attr := range a.Unfenced(w.now) {
			s.attribute(attr.Name, func(string) string { return attr.Value })
		}
		return
	}
	s.forget()
	s.set("in_ccm", "false", "crmd", "offline", "join", "down", "expected", "down", "crm-debug-origin", origin)
}

func (w *mutableCIB) clearFailures(a *transition.Action) {
	s := w.byName[a.Node]
	if s == nil || a.Resource == nil {
		return
	}
	s.dropAttributes(func(name string) bool {
		f, ok := model.ParseFailureAttr(name)
		return ok && (f.Resource == a.Resource.ID || f.Resource == a.Resource.LongID)
	})
}
