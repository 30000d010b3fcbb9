package actions

import (
	"time"

	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// This file defines steps, the candidate actions from which a plan is made, and the ways to look them up.

// stepID is an index into planner.steps, which are in order of creation.
type stepID int32

const noStep stepID = -1

// verb is what a step does.
type verb uint8

const (
	start verb = iota
	stop
	promote
	demote
	running // this and the next three are milestones: all parts of a group, clone or bundle have started, stopped, …
	stopped
	promoted
	demoted
	migrateTo   // first half of a live migration, on the old node
	migrateFrom // second half, on the new one
	probe
	recurring
	cancel
	reload
	clearFailures
	deleteHistory // deletes the resource's history on the node
	unlock        // the same, to end a shutdown lock
	notify        // notifies one instance of what happens to the others
	fence
	unfence
	shutdown
	milestone // any other pseudo-action, such as load_stopped
)

var tasks = [...]string{start: "start", stop: "stop", promote: "promote", demote: "demote",
	running: "running", stopped: "stopped", promoted: "promoted", demoted: "demoted",
	migrateTo: "migrate_to", migrateFrom: "migrate_from", probe: "monitor", recurring: "monitor",
	cancel: transition.TaskCancel, reload: "reload-agent", clearFailures: transition.TaskClearFailCount, deleteHistory: transition.TaskDelete, unlock: "lrm_delete",
	notify: "notify", fence: transition.TaskFence, unfence: transition.TaskFence, shutdown: transition.TaskShutdown}

// end returns the milestone that closes the verb: running for start, stopped for stop, and so on.
func (v verb) end() verb { return v + running }

// opposite swaps start with stop, and promote with demote.
func (v verb) opposite() verb { return v ^ 1 }

// closing reports whether v is running, stopped, promoted or demoted.
func (v verb) closing() bool { return v >= running && v <= demoted }

// up reports whether v is start or promote.
func (v verb) up() bool { return v == start || v == promote }

func (v verb) down() bool { return v == stop || v == demote || v == stopped || v == demoted }

// step is one candidate action. It enters the graph if it is needed (or underway) and not impossible.
type step struct {
	verb     verb
	task     string // the operation's name, such as "start"
	key      string // RESOURCE_TASK_INTERVAL
	interval uint32 // in milliseconds
	res      status.ResID
	node     status.NodeID

	needed     bool
	impossible bool

	underway          bool         // it is repeated although nothing needs it, because its result is unknown
	pseudo            bool         // a pseudo-action (milestone): it runs nothing, and exists only so that others can wait for it
	atLeast, possible int32        // for a milestone: how many counted steps must be possible, and how many are
	notification      notification // the notification that the step belongs to, if any
	awaits            status.ResID // the failed, unmanaged resource that blocks the step, or NoRes
	cause             cause        // why it first became needed or impossible
}

// down reports whether the step belongs to a stop or demotion, or notifies of one.
func (s *step) down() bool {
	return s.verb.down() || s.notification.operation == tasks[stop] || s.notification.operation == tasks[demote]
}

// notification identifies a notification. when is "pre", "post", "confirmed-pre" or "confirmed-post". operation is the task,
// such as "start", and key its name in the action's key, such as "running" after a start.
type notification struct{ when, operation, key string }

// cause is why a step is needed or impossible. from is the step that caused it, or noStep if the resource's own state did.
type cause struct {
	text string
	from stepID
	with string // the primary of the colocation that makes the step impossible
}

func (p *planner) addStep(s step) stepID {
	n := stepID(len(p.steps))
	if s.task == "" {
		s.task = tasks[s.verb]
	}
	if s.key == "" {
		s.key = transition.OpKey(p.s.Resources[s.res].ID, s.task, time.Duration(s.interval)*time.Millisecond)
	}
	s.cause.from, s.awaits = noStep, status.NoRes
	p.steps = append(p.steps, s)
	if s.res != status.NoRes {
		p.stepsOf[s.res] = append(p.stepsOf[s.res], n)
	}
	return n
}

// find returns the step of r with verb v on node n, or noStep. NoNode matches any node.
func (p *planner) find(r status.ResID, v verb, n status.NodeID) stepID {
	for _, x := range p.stepsOf[r] {
		if s := &p.steps[x]; s.verb == v && (n == status.NoNode || s.node == n) {
			return x
		}
	}
	return noStep
}

// findAny returns the first step of r with verb v on any node, or noStep.
func (p *planner) findAny(r status.ResID, v verb) stepID { return p.find(r, v, status.NoNode) }

// findByKey returns the step of r with the given key on node n, or noStep.
func (p *planner) findByKey(r status.ResID, key string, n status.NodeID) stepID {
	for _, x := range p.stepsOf[r] {
		if s := &p.steps[x]; s.key == key && s.node == n {
			return x
		}
	}
	return noStep
}

// ensure returns a resource's step on a node, and creates it if necessary.
func (p *planner) ensure(r status.ResID, v verb, n status.NodeID) stepID {
	if x := p.find(r, v, n); x != noStep {
		return x
	}
	return p.addStep(step{verb: v, res: r, node: n})
}

// findAll returns a resource's steps of a verb on every node. A collective has one: the milestone at which it begins.
func (p *planner) findAll(r status.ResID, v verb) (out []stepID) {
	if r == status.NoRes {
		return nil
	}
	for _, x := range p.stepsOf[r] {
		if p.steps[x].verb == v {
			out = append(out, x)
		}
	}
	return out
}
