package actions

import (
	"time"

	"systole/crm/status"
	"systole/crm/transition"
)

// id numbers the steps of a plan, in the order in which they came into being; none is no step.
type id int32

const none id = -1

// verb is what a step does.
type verb uint8

const (
	start verb = iota
	stop
	promote
	demote
	running // the four milestones that end what a collective does
	stopped
	promoted
	demoted
	leave  // first half of a live migration, on the old node
	arrive // second half, on the new one
	probe
	recurring
	cancel
	reload
	clearFailures
	forget // the resource's history on the node
	unlock // the same, to end a shutdown lock
	tell   // one instance what happens to the others
	fence
	unfence
	shutdown
	milestone // any other
)

var tasks = [...]string{start: "start", stop: "stop", promote: "promote", demote: "demote",
	running: "running", stopped: "stopped", promoted: "promoted", demoted: "demoted",
	leave: "migrate_to", arrive: "migrate_from", probe: "monitor", recurring: "monitor",
	cancel: transition.TaskCancel, reload: "reload-agent", clearFailures: transition.TaskClearFailCount, forget: transition.TaskDelete, unlock: "lrm_delete",
	tell: "notify", fence: transition.TaskFence, unfence: transition.TaskFence, shutdown: transition.TaskShutdown}

// end is the milestone at which a collective has done what the verb began.
func (v verb) end() verb { return v + running }

// opposite is what undoes the verb.
func (v verb) opposite() verb { return v ^ 1 }

// up tells whether the verb makes a resource do more.
func (v verb) up() bool { return v == start || v == promote }

// down tells whether the verb, or milestone, is of a resource that does less.
func (v verb) down() bool { return v == stop || v == demote || v == stopped || v == demoted }

// step is one thing that could be done. Its three facts only ever go from no to yes.
type step struct {
	verb     verb
	task     string
	key      string
	interval uint32
	res      status.ResID
	node     status.NodeID

	needed     bool
	impossible bool

	underway bool // it happens again, though nothing needs it: nobody knows how it ends
	pseudo   bool // runs nothing: only others wait for it
	// quorum of a milestone: how many of the steps counted must be possible, and how many are.
	atLeast, possible int32
	// told says which notification it is part of.
	told notice
	// awaits is the abandoned resource that an impossible step waits for, NoRes for none.
	awaits status.ResID
	// cause says what set the first fact.
	cause cause
}

// down tells whether the step, or what it tells of, makes a resource do less.
func (s *step) down() bool {
	return s.verb.down() || s.told.operation == tasks[stop] || s.told.operation == tasks[demote]
}

// notice is a notification: "pre" or "post" (with "confirmed-" when all know), of which operation, and that under the name of
// the milestone before it.
type notice struct{ when, operation, key string }

// cause is why a step is needed or impossible: a fact about the resource itself, or the relation that carried one over.
type cause struct {
	text string
	from id
	with string // the primary of the colocation that makes the step impossible
}

// new adds a step.
func (p *planner) new(s step) id {
	n := id(len(p.steps))
	if s.task == "" {
		s.task = tasks[s.verb]
	}
	if s.key == "" {
		s.key = transition.OpKey(p.s.Resources[s.res].ID, s.task, time.Duration(s.interval)*time.Millisecond)
	}
	s.cause.from, s.awaits = none, status.NoRes
	p.steps = append(p.steps, s)
	if s.res != status.NoRes {
		p.of[s.res] = append(p.of[s.res], n)
	}
	return n
}

// find is a resource's step on a node (NoNode: on any), none without one.
func (p *planner) find(r status.ResID, v verb, n status.NodeID) id {
	for _, x := range p.of[r] {
		if s := &p.steps[x]; s.verb == v && (n == status.NoNode || s.node == n) {
			return x
		}
	}
	return none
}

// at is a resource's step wherever it may be, none without one.
func (p *planner) at(r status.ResID, v verb) id { return p.find(r, v, status.NoNode) }

// keyed is a resource's step with a key on a node, none without one.
func (p *planner) keyed(r status.ResID, key string, n status.NodeID) id {
	for _, x := range p.of[r] {
		if s := &p.steps[x]; s.key == key && s.node == n {
			return x
		}
	}
	return none
}

// get is a resource's step on a node, made if need be.
func (p *planner) get(r status.ResID, v verb, n status.NodeID) id {
	if x := p.find(r, v, n); x != none {
		return x
	}
	return p.new(step{verb: v, res: r, node: n})
}

// all are a resource's steps of a verb on every node. A collective has one: the milestone at which it begins.
func (p *planner) all(r status.ResID, v verb) (out []id) {
	if r == status.NoRes {
		return nil
	}
	for _, x := range p.of[r] {
		if p.steps[x].verb == v {
			out = append(out, x)
		}
	}
	return out
}
