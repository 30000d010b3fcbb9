package executor

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"systole/resources"
)

// machine decides what runs next. It has no side effects: loop.go hands it events with their time. Then loop.go saves
// the state if dirty is set, begins the jobs in launch, ends those in interrupt, and delivers the reports in out.
type machine struct {
	parallel    int    // Config.Parallel
	incarnation string // Config.Incarnation
	owner       string // first part of the marks of all operations on this node since the boot
	incomplete  bool   // the saved state may be incomplete: something may run that is not in it

	call       int // number of the last report
	seq        int // number of the last start, for the order of stops
	resources  map[string]*resource
	sorted     []*resource                  // the same resources, as last sorted by ordered; new ones at the end
	queue      []*job                       // accepted and not begun yet, in order
	inFlight   int                          // number of running operations, without those that the node began on its own
	out        []pending                    // reports that are not delivered yet, oldest first
	keys       keyRing                      // of recent orders, to ignore repetitions
	frozen     bool                         // see Executor.Freeze
	restarting bool                         // see Executor.Retire
	policy     *policyRun                   // the StopAll or DemoteAll under way; nil if none
	idle       chan struct{}                // callers of Settled wait for it; nil without any
	vouches    func(resources.AgentID) bool // Config.Vouches
	spared     func(instance string) bool   // Config.Spared

	launch    []*job    // to begin
	interrupt []*job    // to end early
	dirty     bool      // the state must be saved before anything else is done
	stale     time.Time // since when the saved state has reports that are delivered already; zero if it has none
	encoded   bytes.Buffer
}

// resource is one instance on this node.
type resource struct {
	id string
	runState
	stopTimeout time.Duration
	last        resources.Result // its latest result
	monitors    []*monitor       // its recurring operations
	current     *job             // the operation that is running; nil if none
	failed      time.Time        // when its latest reported result arrived, if that was a failure; else zero
	watchAfter  time.Time        // after a false alarm the next watch begins at this time
	noticed     bool             // a watch has reported something; the monitor has not answered yet
	mustReport  bool             // this run of the daemon has not reported it yet, and must (see Config.Vouches)
	sentTo      string           // the target, if its last operation was a successful migrate_to
	saved       []byte           // its part of the saved state; nil when it has changed (see touch)
	published   *Active          // what Executor.Active says of it; nil when it has changed
}

// monitor is one recurring operation.
type monitor struct {
	order    Order
	due      time.Time
	again    bool // it must run again, because a watch reported something while it ran
	job      *job // waiting or running
	reported bool // the result in last has been reported
	last     resources.Result
	since    time.Time // when the result changed to last
}

// job is one execution of an operation.
type job struct {
	res            *resource
	order          Order
	run            resources.Op // what is really run, once it has begun (see asRun)
	oldStopped     bool         // a stop or probe with the old parameters has run; the order itself is next
	monitor        *monitor     // nil for a one-shot operation
	cause          string       // why this node does it without an order; "" if it was ordered
	adopting       bool         // a probe after a restart of the daemon: reported only if something has changed
	interruptedJob *jobRecord   // the operation that the restart has interrupted; this probe finds out what it did
	queued         time.Time
	due            time.Time // it begins no earlier
	began          time.Time
	before         runState               // the resource's state before, needed if the operation was not run after all
	abandoned      string                 // why its result is ignored; "" if it counts
	failReason     string                 // why it was made to fail; "" if it was not
	answer         func(resources.Result) // gets the result of a try, which has no report; must not wait
	reload         bool                   // a try by Executor.Reload
	lapsed         bool                   // the node was without a lease for some of its time
}

// runState is what the executor knows about the state of a resource.
type runState struct {
	op   resources.Op // the operation that may have started it, with the agent and parameters that it runs with
	role Role
	seq  int // its place in the order of starts; 0 if nothing has started or found it here
	// unpromoted means that it has not been promoted since it was last started, demoted or probed. Unlike the role,
	// that outlasts a failure.
	unpromoted bool
	// expected is until when a live migration may bring it here (see Expect); zero if none is announced.
	expected time.Time
}

func newMachine(incarnation string, parallel int) *machine {
	return &machine{
		parallel: parallel, incarnation: incarnation, spared: noneSpared,
		resources: map[string]*resource{}, keys: keyRing{known: map[string]bool{}},
	}
}

// submit accepts an order or returns why not. An order with a known key is accepted and ignored, because it is a repetition.
func (m *machine) submit(o Order, leased bool, now time.Time) error {
	if err := o.check(); err != nil {
		return err
	}
	id := instanceID(o.Op)
	if m.keys.has(id, o.Key) {
		return nil
	}
	if err := m.may(o.Op.Action, leased); err != nil {
		return err
	}
	if m.policyUnreported() {
		return ErrStopping
	}
	if len(m.out) >= MaxUndelivered {
		return ErrBusy
	}
	m.keys.add(id, o.Key)
	r := m.resource(id, o.Op)
	m.touch(r)
	if o.StopTimeout > 0 {
		r.stopTimeout = o.StopTimeout
	}
	switch {
	case o.Op.Action == resources.ActionCancel:
		m.cancel(r, o, now)
	case o.Op.Interval > 0:
		m.repeat(r, o, now)
	default:
		if endsRecurring(o.Op.Action) {
			m.dropMonitors(r)
		}
		m.queue = append(m.queue, &job{res: r, order: o, queued: now, due: now.Add(o.StartDelay)})
	}
	return nil
}

// may returns an error if an action must not be run now.
func (m *machine) may(a resources.Action, leased bool) error {
	switch {
	case m.policy != nil:
		return ErrStopping
	case m.restarting:
		return ErrRestarting
	case a.MayActivate() && !leased:
		return ErrLease
	case a.MayActivate() && m.frozen:
		return ErrFrozen
	}
	return nil
}

// try accepts a one-shot operation that is not an order; answer gets its result.
func (m *machine) try(o Order, leased bool, now time.Time, answer func(resources.Result)) error {
	op := o.Op
	if err := o.check(); err != nil {
		return err
	}
	if op.Interval > 0 || op.Action == resources.ActionCancel {
		return fmt.Errorf("%w: a recurring operation cannot be run as a one-off test", ErrInvalid)
	}
	if err := m.may(op.Action, leased); err != nil {
		return err
	}
	r := m.resource(instanceID(op), op)
	r.stopTimeout = cmp.Or(o.StopTimeout, r.stopTimeout)
	m.touch(r)
	m.queue = append(m.queue, &job{res: r, order: o, queued: now, answer: answer})
	return nil
}

func (o Order) check() error {
	switch {
	case instanceID(o.Op) == "" || o.Op.Action == "":
		return fmt.Errorf("%w: it must name both a resource and an action", ErrInvalid)
	case o.Op.Interval < 0 || o.Op.Timeout < 0 || o.StartDelay < 0 || o.StopTimeout < 0:
		return fmt.Errorf("%w: %s of %s has a negative interval, timeout or delay", ErrInvalid, o.Op.Action, instanceID(o.Op))
	}
	return nil
}

// touch notes that the saved state of a resource is out of date.
func (m *machine) touch(r *resource) {
	r.saved, r.published = nil, nil
	m.dirty = true
}

// resource returns the entry of a resource, and makes one if there is none.
func (m *machine) resource(id string, op resources.Op) *resource {
	r := m.resources[id]
	if r == nil {
		r = &resource{id: id, runState: runState{op: op}, stopTimeout: resources.DefaultTimeout}
		m.resources[id] = r
		m.sorted = append(m.sorted, r)
	}
	return r
}

// repeat begins a recurring operation. It replaces one with the same action and interval.
func (m *machine) repeat(r *resource, o Order, now time.Time) {
	m.dropMonitor(r, o.Op.Action, o.Op.Interval)
	mon := &monitor{order: o, due: now.Add(o.StartDelay)}
	if !o.Origin.IsZero() {
		mon.due = onGrid(o.Origin, o.Op.Interval, mon.due)
	}
	r.monitors = append(r.monitors, mon)
}

// cancel ends a recurring operation and reports that, even if there was none.
func (m *machine) cancel(r *resource, o Order, now time.Time) {
	action := resources.Action(cmp.Or(o.Op.Meta["operation"], string(resources.ActionMonitor)))
	m.dropMonitor(r, action, o.Op.Interval)
	op := o.Op
	op.Action = action
	m.report(Report{
		Key: o.Key, Extra: o.Extra, Op: op, Queued: now, Ended: now,
		Result: resources.Result{Status: resources.StatusCancelled, Code: resources.OK},
	})
	m.forget(r)
}

func (m *machine) dropMonitor(r *resource, a resources.Action, interval time.Duration) {
	r.monitors = slices.DeleteFunc(r.monitors, func(mon *monitor) bool {
		if mon.order.Op.Action != a || mon.order.Op.Interval != interval {
			return false
		}
		m.endMonitor(r, mon)
		return true
	})
}

func (m *machine) dropMonitors(r *resource) {
	for _, mon := range r.monitors {
		m.endMonitor(r, mon)
	}
	r.monitors = nil
}

// endMonitor removes a waiting run from the queue. A monitor that is running is not interrupted, because it might leave
// something behind; its result is ignored.
func (m *machine) endMonitor(r *resource, mon *monitor) {
	m.touch(r)
	if mon.job == nil {
		return
	}
	mon.job.abandoned = "cancelled"
	m.queue = slices.DeleteFunc(m.queue, func(j *job) bool { return j == mon.job })
}

// tick queues the monitors that are due, then begins every operation that may begin.
func (m *machine) tick(now time.Time) {
	if !m.stale.IsZero() && now.Sub(m.stale) >= maxStale {
		m.dirty = true
	}
	if len(m.out) < MaxUndelivered && m.policy == nil {
		for _, r := range m.ordered() {
			m.expireArrival(r, now)
			for _, mon := range r.monitors {
				if mon.job == nil && !mon.due.After(now) {
					mon.job = &job{res: r, order: mon.order, monitor: mon, queued: now}
					m.queue = append(m.queue, mon.job)
				}
			}
		}
	}
	var dropped []*resource                                  // resources whose queued reload was dropped
	var delayed []*resource                                  // resources with a delayed job, which their later jobs must wait for
	m.queue = slices.DeleteFunc(m.queue, func(j *job) bool { // removes the jobs that begin
		if j.due.After(now) {
			delayed = append(delayed, j.res)
		} else {
			j.due = time.Time{}
		}
		mustWait := j.res.current != nil || slices.Contains(delayed, j.res)
		atLimit := j.cause == "" && m.inFlight >= m.parallel // the node's own stops are exempt
		if mustWait || atLimit {
			return false
		}
		if j.reload && !j.reloadable() {
			dropped = append(dropped, j.res)
			return true
		}
		j.began = now
		j.run = j.order.Op
		if !j.oldStopped {
			j.run = j.res.asRun(j.order)
		}
		j.before = j.res.runState
		j.res.current = j
		if j.cause == "" {
			m.inFlight++
		}
		if j.monitor == nil {
			m.touch(j.res)
		}
		if activatesHere(j.run.Action) {
			m.seq++
			unpromoted := j.run.Action == resources.ActionStart && (j.before.role == RoleStopped || j.before.unpromoted)
			j.res.runState = runState{op: j.runsWith(), role: RoleUnknown, seq: m.seq, unpromoted: unpromoted}
		}
		m.launch = append(m.launch, j)
		return true
	})
	for _, r := range dropped {
		m.forget(r)
	}
}

// next returns when tick or watched will have something to do.
func (m *machine) next() (at time.Time, ok bool) {
	consider := func(t time.Time) {
		if !ok || t.Before(at) {
			at, ok = t, true
		}
	}
	if !m.stale.IsZero() {
		consider(m.stale.Add(maxStale))
	}
	for _, j := range m.queue {
		if !j.due.IsZero() {
			consider(j.due)
		}
	}
	paused := len(m.out) >= MaxUndelivered || m.policy != nil
	for _, r := range m.resources {
		for _, mon := range r.monitors {
			if mon.job == nil && !paused {
				consider(mon.due)
			}
		}
		if r.mayArrive() && !paused {
			consider(r.expected)
		}
		if !r.watchAfter.IsZero() {
			consider(r.watchAfter)
		}
	}
	return at, ok
}

// done handles the result of a job. unleased says that the lease had ended by then. In that case a resource that was
// just started is stopped again, and the result of a monitor is not reported.
func (m *machine) done(j *job, res resources.Result, unleased bool, now time.Time) {
	if j.failReason != "" && !succeeded(res) {
		res = resources.Result{Status: resources.StatusError, Code: resources.ErrGeneric, Reason: "interrupted: " + j.failReason}
	}
	activated := activatesHere(j.run.Action) && res.Status != resources.StatusCancelled
	startedWithoutLease := activated && unleased && !m.spared(j.res.id)
	r := j.res
	r.current = nil
	if j.cause == "" {
		m.inFlight--
	}
	if mon := j.monitor; mon != nil {
		mon.job = nil
		mon.due = mon.nextDue(now)
		if mon.again {
			mon.again, mon.due = false, now
		}
	}
	if j.abandoned != "" && (j.monitor != nil || j.adopting) { // a cancelled monitor or probe: ignore its result
		m.drop(j, j.abandoned, now)
		m.policyStep(now)
		m.forget(r)
		return
	}
	// An agent that is not installed cannot stop anything. If the resource never ran here, count the stop as a success.
	if j.run.Action == resources.ActionStop && refused(res) && !m.incomplete && r.neverRan() {
		res = resources.Result{Reason: "no stop is needed, because the resource has not been started on this node since boot or since its last successful stop; the agent reported: " + res.Reason, Output: res.Output}
	}
	was := r.role
	switch {
	case j.abandoned != "":
		res = resources.Result{Status: resources.StatusCancelled, Code: resources.CodeNone, Reason: j.abandoned}
		r.role = RoleUnknown
	case res.Status == resources.StatusCancelled || neverBegun(res):
		r.runState = j.before // it was not run
	default:
		r.role = roleAfter(r.role, j.run, res)
		r.unpromoted = unpromotedAfter(r.unpromoted, j.run, res)
		r.sentTo = ""
		if succeeded(res) {
			r.sentTo = destination(j.run)
		}
		if reloaded(j.run, res) {
			r.op.Params = j.order.resourceParams()
		}
	}
	if j.interruptedJob != nil && !j.interruptedJob.tookEffect(r.role) {
		r.role = RoleUnknown // parts of it may be running
	}
	if r.role == RoleStopped {
		r.seq = 0
	}
	if j.abandoned == "" && j.orderStillDue(r.role) { // queue the job again, now for the ordered operation
		j.began, j.oldStopped = time.Time{}, true
		m.queue = slices.Insert(m.queue, 0, j)
		m.touch(r)
		return
	}
	r.noticed = false
	if j.monitor == nil {
		r.watchAfter = time.Time{}
	}
	if r.role != was || r.unpromoted != j.before.unpromoted || j.monitor == nil {
		m.touch(r)
	}
	if r.role > RoleUnknown {
		r.expected = time.Time{} // it has arrived
	}
	if r.role > RoleUnknown && r.seq == 0 { // found running by a probe
		m.seq++
		r.seq, r.op = m.seq, j.runsWith()
		m.touch(r)
	}
	if j.interruptedJob == nil || m.conclude(j, res, now) {
		m.record(j, res, was, unleased, now)
	}
	if startedWithoutLease && r.role != RoleStopped && m.policy == nil {
		m.dropMonitors(r)
		m.queue = slices.Insert(m.queue, 0, m.policyJob(r, resources.ActionStop, "the node lease (this node's permission to run resources) expired during "+string(j.order.Op.Action), now))
	}
	m.policyStep(now)
	m.forget(r)
}

// record reports a result. It skips a monitor whose result is unchanged, or which ran without a lease: the kernel guard blocks
// addresses then, so its failure would say nothing about the resource.
func (m *machine) record(j *job, res resources.Result, was Role, unleased bool, now time.Time) {
	rep := Report{
		Key: j.order.Key, Extra: j.order.Extra, Op: j.run, Result: res, Cause: j.cause,
		Queued: j.queued, Began: j.began, Ended: now,
	}
	// A spared resource keeps running without a lease, but the kernel guard may have blocked an address that it needs.
	hitByLapse := j.lapsed && j.run.Action != resources.ActionStop && m.spared(j.res.id)
	rep.Interrupted = res.Failed(j.run) && (hitByLapse || j.failReason != "")
	rep.Unpromoted = j.res.unpromoted && res.Failed(j.run) && promotable(j.run)
	if j.run.Action != j.order.Op.Action { // the stop that had to precede the order has failed
		rep.Op = j.order.Op
		rep.Result.Reason = "the resource is running on this node with different parameters and could not be stopped: " + res.Reason
	}
	forceReport := j.res.mustReport && !unleased // the first result after a daemon restart is reported even if unchanged
	mon := j.monitor
	switch {
	case j.reload:
		m.notice(j.res.id, now)
		j.answer(res)
		return
	case j.answer != nil:
		j.res.last = res
		j.answer(res)
		return
	case j.cause != "" && j.res.mayArrive() && j.res.role == RoleStopped:
		return // a live migration may still arrive, so the DC must not hear that the resource is stopped
	case j.adopting:
		if j.res.role == was && res.Status == resources.StatusDone && !forceReport {
			return
		}
	case mon != nil:
		if mon.reported && (unleased || j.lapsed || sameResult(mon.last, res) && !forceReport) {
			return
		}
		mon.reported, mon.last, mon.since = true, res, now
	}
	j.res.last, j.res.mustReport = res, false
	j.res.noteOutcome(j.run, res, now)
	m.touch(j.res)
	m.report(rep)
}

// sameResult reports whether a monitor's result is unchanged. For a degraded resource the reason counts too: the status
// shows it.
func sameResult(a, b resources.Result) bool {
	degraded := a.Code == resources.Degraded || a.Code == resources.DegradedPromoted
	return a.Code == b.Code && a.Status == b.Status && a.Impact == b.Impact && (!degraded || a.Reason == b.Reason)
}

func (m *machine) report(r Report) {
	m.call++
	r.Incarnation, r.Call = m.incarnation, m.call
	r.Result.Stdout = nil
	r.Result.Output = clip(r.Result.Output)
	r.Result.Reason = clip(r.Result.Reason)
	m.out = append(m.out, pending{Report: r, delivered: make(chan struct{})})
	m.dirty = true
}

// maxStale is how long the saved state may still contain delivered reports. At worst, a restart delivers them once more.
const maxStale = 50 * time.Millisecond

// delivered drops the n oldest reports.
func (m *machine) delivered(n int, now time.Time) {
	for _, p := range m.out[:n] {
		close(p.delivered)
	}
	m.out = slices.Delete(m.out, 0, n)
	if m.stale.IsZero() {
		m.stale = now
	}
}

// forget removes the entry of a resource that is stopped and has no operations.
func (m *machine) forget(r *resource) {
	if r.role != RoleStopped || r.current != nil || len(r.monitors) > 0 || r.mayArrive() || m.waiting(r) {
		return
	}
	delete(m.resources, r.id)
	m.sorted = slices.DeleteFunc(m.sorted, func(o *resource) bool { return o == r })
	m.dirty = true
}

// waiting reports whether something accepted for the resource has not begun.
func (m *machine) waiting(r *resource) bool {
	return slices.ContainsFunc(m.queue, func(j *job) bool { return j.res == r })
}

// settled reports whether nothing is running or waiting and all reports are delivered.
func (m *machine) settled() bool {
	if len(m.queue) > 0 || len(m.out) > 0 || m.policy != nil {
		return false
	}
	for _, r := range m.resources {
		if r.current != nil {
			return false
		}
	}
	return true
}

// ordered returns all resources in the order in which they were started, then by id.
func (m *machine) ordered() []*resource {
	slices.SortFunc(m.sorted, func(a, b *resource) int {
		if a.seq != b.seq {
			return cmp.Compare(a.seq, b.seq)
		}
		return cmp.Compare(a.id, b.id)
	})
	return slices.Clone(m.sorted)
}

// nextDue returns when the monitor runs again if it has ended now.
func (mon *monitor) nextDue(now time.Time) time.Time {
	if o := mon.order; !o.Origin.IsZero() {
		return onGrid(o.Origin, o.Op.Interval, now.Add(1))
	}
	return now.Add(mon.order.Op.Interval)
}

// onGrid returns the first time origin + n·step that is not before t, for a whole number n.
func onGrid(origin time.Time, step time.Duration, t time.Time) time.Time {
	past := t.Sub(origin) % step
	if past < 0 {
		past += step
	}
	if past == 0 {
		return t
	}
	return t.Add(step - past)
}

// instanceID returns the id of the resource on this node. An instance of an anonymous clone always has the same id,
// whatever number the scheduler gives it.
func instanceID(op resources.Op) string { return cmp.Or(op.Instance, op.Resource) }

// clip shortens a text to MaxText bytes and never cuts a character.
func clip(s string) string {
	if len(s) <= MaxText {
		return s
	}
	cut := MaxText
	for cut > 0 && s[cut]&0xC0 == 0x80 {
		cut--
	}
	return s[:cut]
}
