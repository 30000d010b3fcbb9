package transition

import (
	"cmp"
	"container/heap"
	"iter"
	"slices"
	"time"

	"systole/resources"
)

// Infinity is the highest priority. After an abort with this priority, only actions that also have it are still started.
const Infinity = 1_000_000

// State says how far a run has come.
type State uint8

// The states of a run. All but Active are final: nothing is in flight and nothing
// more will be started.
const (
	Active   State = iota // actions are in flight or may be started
	Complete              // every action was confirmed
	Aborted               // ended early because somebody asked, after what was in flight had ended
	Failed                // ended early because an action failed
	Stalled               // nothing can go on although nothing failed: inputs are missing or wait for each other
)

// String returns the word used in logs.
func (s State) String() string {
	return [...]string{"active", "complete", "aborted", "failed", "stalled"}[s]
}

// Pending is an action in flight.
type Pending struct {
	Action   *Action
	Since    time.Time
	Deadline time.Time // when to call [Run.Expire]
}

// Abort says why a run is to end early. The abort with the highest priority counts, and
// among equals the first.
type Abort struct {
	Priority int    // synapses of at least this priority are still started; [Infinity] for most causes
	Cause    string // one phrase for the log: "node b lost"
}

// Outcome is what came of an action.
type Outcome uint8

// The outcomes. An expected "not running" of a probe is Succeeded: the caller compares
// with the target return code.
const (
	Succeeded Outcome = iota
	ActionFailed
)

// Run tracks the execution of one graph. It is a state machine without clock or goroutine: callers start the actions that
// [Run.Ready] yields, pass each outcome to [Run.Confirm], and call [Run.Expire] at [Run.Deadline]. A synapse is an action with
// its inputs, the actions that it waits for. A Run is not safe for concurrent use.
type Run struct {
	graph      *Graph
	position   map[ActionID]int // index of the synapse
	dependents [][]int          // synapses that have this one as an input
	unmet      []int            // inputs not yet confirmed; an input that is not in the graph never is
	progress   []progress

	thisPass, nextPass queue // synapses with all inputs met, by position
	inPass             bool
	cursor             int // the synapse that this pass has examined last

	pending      []Pending
	migrations   map[string]int   // node → migrations in flight
	jobs         map[string]int   // node → resource actions in flight
	bounds       map[string]int   // node → the limit on jobs; a node without an entry has no limit
	held         map[string]queue // node → synapses that wait only because of its bound
	otherRunJobs int              // resource actions of other runs that count against batch-limit
	counts       Counts
	abort        *Abort
	failed       bool
}

type progress uint8

const (
	waiting progress = iota
	inFlight
	confirmed
	failed
)

// Counts says how many actions are confirmed, failed, in flight and not started.
type Counts struct{ Confirmed, Failed, InFlight, Waiting int }

// NewRun begins a run. Nothing is started until Ready is called.
func NewRun(g *Graph) *Run {
	n := len(g.Synapses)
	r := &Run{
		graph:      g,
		position:   make(map[ActionID]int, n),
		dependents: make([][]int, n),
		unmet:      make([]int, n),
		progress:   make([]progress, n),
		migrations: map[string]int{},
		jobs:       map[string]int{},
		bounds:     map[string]int{},
		held:       map[string]queue{},
		counts:     Counts{Waiting: n},
	}
	for i := range g.Synapses {
		r.position[g.Synapses[i].Action.ID] = i
	}
	for i := range g.Synapses {
		inputs := g.Synapses[i].Inputs
		r.unmet[i] = len(inputs)
		for _, id := range inputs {
			if p, ok := r.position[id]; ok {
				r.dependents[p] = append(r.dependents[p], i)
			}
		}
		if len(inputs) == 0 {
			r.nextPass.push(i)
		}
	}
	return r
}

// Ready makes one pass over the graph in synapse order, and yields each action that may start now, marking it as in flight. If
// the caller confirms an action inside the loop, dependents later in the graph are yielded in the same pass, and earlier ones in
// the next. The simulator's output order relies on this. The caller must confirm pseudo-actions at once.
func (r *Run) Ready(now time.Time) iter.Seq[*Action] {
	return func(yield func(*Action) bool) {
		r.thisPass, r.nextPass = r.nextPass, r.thisPass[:0]
		r.inPass, r.cursor = true, -1
		defer r.endPass()
		for len(r.thisPass) > 0 {
			i := r.thisPass.pop()
			r.cursor = i
			s := &r.graph.Synapses[i]
			if !r.mayStart(s) {
				r.nextPass.push(i)
				continue
			}
			if node := s.Action.worker(); r.full(node) {
				q := r.held[node]
				q.push(i)
				r.held[node] = q
				continue
			}
			r.start(i, now)
			if !yield(s.Action) {
				return
			}
		}
	}
}

// refill is how many slots must be free before a node with a large bound gets more actions. Actions that start together
// are recorded together, which matters because every node of the cluster applies each record.
const refill = 8

// Bound limits how many resource actions may be in flight on a node; below 1 there is no limit. Running actions continue.
func (r *Run) Bound(node string, jobs int) {
	old := r.bounds[node]
	if jobs < 1 {
		delete(r.bounds, node)
	} else {
		r.bounds[node] = jobs
	}
	if jobs < 1 || jobs > old {
		r.release(node)
	}
}

// Held reports whether the node has actions that wait only because of its bound.
func (r *Run) Held(node string) bool { return len(r.held[node]) > 0 }

// Working returns how many nodes have resource actions in flight or held.
func (r *Run) Working() int {
	count := 0
	for node, jobs := range r.jobs {
		if node != "" && (jobs > 0 || r.Held(node)) {
			count++
		}
	}
	return count
}

// worker returns the cluster node that executes a resource action, or "" for other kinds of action.
func (a *Action) worker() string {
	if a.Kind != KindResource {
		return ""
	}
	return cmp.Or(a.Router, a.Node)
}

func (r *Run) full(node string) bool {
	bound, bounded := r.bounds[node]
	return bounded && r.jobs[node] >= bound
}

// release queues as many of a node's held synapses as it has free slots.
func (r *Run) release(node string) {
	q := r.held[node]
	bound, bounded := r.bounds[node]
	for free := bound - r.jobs[node]; len(q) > 0 && (free > 0 || !bounded); free-- {
		r.ready(q.pop())
	}
	r.held[node] = q
}

// ready queues a synapse whose inputs are met: for the current pass, or for the next if the cursor has already passed it.
func (r *Run) ready(i int) {
	if r.inPass && i > r.cursor {
		r.thisPass.push(i)
	} else {
		r.nextPass.push(i)
	}
}

// endPass moves the synapses that were not reached, because the caller left the loop early, to the next pass.
func (r *Run) endPass() {
	r.inPass = false
	for _, i := range r.thisPass {
		r.nextPass.push(i)
	}
	r.thisPass = r.thisPass[:0]
}

// mayStart applies aborts and the limits on parallel actions, which do not count pseudo-actions. No promotion starts after
// an abort: the next plan decides which instance to promote.
func (r *Run) mayStart(s *Synapse) bool {
	if r.abort != nil && (s.Priority < r.abort.Priority || s.Action.Task == string(resources.ActionPromote)) {
		return false
	}
	if s.Action.Kind == KindPseudo {
		return true
	}
	if limit := r.graph.BatchLimit; limit > 0 && r.batch(s.Action) >= limit {
		return false
	}
	if limit := r.graph.MigrationLimit; limit >= 0 {
		for _, node := range s.Action.migrationNodes() {
			if r.migrations[node] >= limit {
				return false
			}
		}
	}
	return true
}

// batch returns how many actions in flight count against batch-limit. Those of other runs never hold up a fencing.
func (r *Run) batch(next *Action) int {
	if next.Fences() {
		return r.counts.InFlight
	}
	return r.counts.InFlight + r.otherRunJobs
}

// Beside counts an action of another run against the limits of this one, for as long as this one lasts.
func (r *Run) Beside(a *Action) {
	if a.Kind != KindResource {
		return
	}
	r.otherRunJobs++
	r.jobs[a.worker()]++
	for _, node := range a.migrationNodes() {
		r.migrations[node]++
	}
}

// Action finds an action of the graph.
func (r *Run) Action(id ActionID) *Action { return r.graph.Synapses[r.position[id]].Action }

// migrationNodes returns the two ends of a live migration, nil for any other action.
func (a *Action) migrationNodes() []string {
	switch resources.Action(a.Task) {
	case resources.ActionMigrateTo, resources.ActionMigrateFrom:
		return []string{a.Meta("migrate_source"), a.Meta("migrate_target")}
	}
	return nil
}

func (r *Run) start(i int, now time.Time) {
	a := r.graph.Synapses[i].Action
	r.progress[i] = inFlight
	r.counts.Waiting--
	r.counts.InFlight++
	r.jobs[a.worker()]++
	for _, node := range a.migrationNodes() {
		r.migrations[node]++
	}
	r.pending = append(r.pending, Pending{Action: a, Since: now, Deadline: now.Add(r.graph.Patience(a))})
}

// Confirm records the outcome of an action in flight. It reports false, and changes
// nothing, for an action that is not in flight. A failure aborts the run with priority
// [Infinity]: actions already in flight go on, actions behind the failed one never start.
func (r *Run) Confirm(id ActionID, o Outcome) bool {
	i, ok := r.position[id]
	if !ok || r.progress[i] != inFlight {
		return false
	}
	a := r.graph.Synapses[i].Action
	r.pending = slices.DeleteFunc(r.pending, func(p Pending) bool { return p.Action == a })
	r.counts.InFlight--
	for _, node := range a.migrationNodes() {
		r.migrations[node]--
	}
	node := a.worker()
	r.jobs[node]--
	if free := r.bounds[node] - r.jobs[node]; r.bounds[node] < 2*refill || free >= refill {
		r.release(node)
	}
	if o != Succeeded {
		r.progress[i] = failed
		r.counts.Failed++
		r.failed = true
		r.Abort(Abort{Priority: Infinity, Cause: "action " + DrawnName(a.UniqueKey(), a.Node) + " failed"})
		return true
	}
	r.progress[i] = confirmed
	r.counts.Confirmed++
	for _, d := range r.dependents[i] {
		r.unmet[d]--
		if r.unmet[d] == 0 {
			r.ready(d)
		}
	}
	return true
}

// Abort asks for an early end. What is in flight must still be confirmed.
func (r *Run) Abort(a Abort) {
	if r.abort == nil || a.Priority > r.abort.Priority {
		r.abort = &a
	}
}

// Aborting returns the abort in force, if any.
func (r *Run) Aborting() (Abort, bool) {
	if r.abort == nil {
		return Abort{}, false
	}
	return *r.abort, true
}

func (r *Run) State() State {
	switch {
	case r.counts.InFlight > 0 || r.canStart():
		return Active
	case r.counts.Waiting == 0 && !r.failed:
		return Complete
	case r.failed:
		return Failed
	case r.abort != nil:
		return Aborted
	}
	return Stalled
}

// canStart reports whether another pass would start something.
func (r *Run) canStart() bool {
	for _, q := range [...]queue{r.thisPass, r.nextPass} {
		if slices.ContainsFunc(q, func(i int) bool { return r.mayStart(&r.graph.Synapses[i]) }) {
			return true
		}
	}
	return false
}

// Awaits reports whether an action is in flight.
func (r *Run) Awaits(id ActionID) bool {
	i, ok := r.position[id]
	return ok && r.progress[i] == inFlight
}

// InFlight returns the actions started and not confirmed, in the order they were started.
func (r *Run) InFlight() []Pending { return slices.Clone(r.pending) }

// Counts sums up the run for the log.
func (r *Run) Counts() Counts { return r.counts }

// Deadline returns the earliest deadline of an action in flight.
func (r *Run) Deadline() (time.Time, bool) {
	if len(r.pending) == 0 {
		return time.Time{}, false
	}
	return slices.MinFunc(r.pending, func(a, b Pending) int { return cmp.Compare(a.Deadline.UnixNano(), b.Deadline.UnixNano()) }).Deadline, true
}

// Prolong restarts the timeout of an action in flight.
func (r *Run) Prolong(id ActionID, now time.Time) {
	for i, p := range r.pending {
		if p.Action.ID == id {
			r.pending[i].Deadline = now.Add(r.graph.Patience(p.Action))
		}
	}
}

// Expire fails every action whose deadline is not after now, and returns them.
func (r *Run) Expire(now time.Time) []*Action {
	var late []*Action
	for _, p := range slices.Clone(r.pending) {
		if !p.Deadline.After(now) {
			late = append(late, p.Action)
			r.Confirm(p.Action.ID, ActionFailed)
		}
	}
	return late
}

// queue is a binary heap of synapse positions, smallest first.
type queue []int

func (q *queue) push(position int) { heap.Push(q, position) }
func (q *queue) pop() int          { return heap.Pop(q).(int) }

// These implement heap.Interface.

func (q *queue) Len() int           { return len(*q) }
func (q *queue) Less(i, j int) bool { return (*q)[i] < (*q)[j] }
func (q *queue) Swap(i, j int)      { (*q)[i], (*q)[j] = (*q)[j], (*q)[i] }
func (q *queue) Push(position any)  { *q = append(*q, position.(int)) }

func (q *queue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
