package executor

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"systole/resources"
)

// This file saves the state for the next run of the daemon, and takes it over from the last one.

// recordVersion must be raised when the saved state changes so that an older daemon would misunderstand it.
const recordVersion = 1

// record is the content of the state file. It is always saved before an operation begins, so it has everything that may be
// active here.
type record struct {
	Version     int
	Incarnation string
	Call        int    // the number of the last report
	Seq         int    // the number of the last start
	Owner       string `json:",omitempty"` // the prefix of the marks by which agents' processes are found
	Blind       bool   `json:",omitempty"` // machine.incomplete: a resource that is not listed may be running
	Resources   []resourceRecord
	Undelivered []Report `json:",omitempty"`
}

type resourceRecord struct {
	ID          string
	Op          resources.Op
	Role        Role
	Seq         int
	Unpromoted  bool      `json:",omitempty"`
	Expected    time.Time `json:",omitzero"`
	StopTimeout time.Duration
	Last        resources.Result
	Monitors    []monitorRecord `json:",omitempty"`
	Jobs        []jobRecord     `json:",omitempty"`
}

type monitorRecord struct {
	Order    Order
	Reported bool             `json:",omitempty"`
	Last     resources.Result `json:"Last"`
	Since    time.Time        `json:",omitzero"`
}

// jobRecord is an operation that has no result yet. Recurring operations are not among them.
type jobRecord struct {
	Order  Order
	Queued time.Time
	Began  time.Time `json:",omitzero"`
	Cause  string    `json:",omitempty"`
}

// pending is a report that is not delivered yet.
type pending struct {
	Report
	saved     []byte        // its part of the saved state
	delivered chan struct{} // closed when it is delivered
}

// encode returns the state as the JSON of a [record], valid until the next call. It assembles that from cached parts, because the
// state is saved many times a second while the resources of a node start.
func (m *machine) encode() ([]byte, error) {
	b := &m.encoded
	b.Reset()
	incarnation, err := json.Marshal(m.incarnation)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(b, `{"Version":%d,"Incarnation":%s,"Call":%d,"Seq":%d,"Owner":%q,"Blind":%t,"Resources":[`,
		recordVersion, incarnation, m.call, m.seq, m.owner, m.incomplete)
	for i, r := range m.ordered() {
		if r.saved == nil {
			saved, err := json.Marshal(m.recordOf(r))
			if err != nil {
				return nil, fmt.Errorf("cannot encode the saved state of %s: %w", r.id, err)
			}
			r.saved = saved
		}
		comma(b, i)
		b.Write(r.saved)
	}
	b.WriteString(`],"Undelivered":[`)
	for i := range m.out {
		p := &m.out[i]
		if p.saved == nil {
			saved, err := json.Marshal(p.Report)
			if err != nil {
				return nil, fmt.Errorf("cannot encode the result of call %d: %w", p.Call, err)
			}
			p.saved = saved
		}
		comma(b, i)
		b.Write(p.saved)
	}
	b.WriteString("]}")
	return b.Bytes(), nil
}

func comma(b *bytes.Buffer, i int) {
	if i > 0 {
		b.WriteByte(',')
	}
}

func (m *machine) recordOf(r *resource) resourceRecord {
	rr := resourceRecord{ID: r.id, Op: r.op, Role: r.role, Seq: r.seq, Expected: r.expected, StopTimeout: r.stopTimeout, Last: r.last,
		Unpromoted: r.unpromoted}
	for _, mon := range r.monitors {
		rr.Monitors = append(rr.Monitors, monitorRecord{Order: mon.order, Reported: mon.reported, Last: mon.last, Since: mon.since})
	}
	if r.current != nil {
		rr.Jobs = r.current.record(rr.Jobs)
	}
	for _, j := range m.queue {
		if j.res == r {
			rr.Jobs = j.record(rr.Jobs)
		}
	}
	return rr
}

// record appends the job to jobs, unless the next run of the daemon need not know of it.
func (j *job) record(jobs []jobRecord) []jobRecord {
	switch {
	case j.interruptedJob != nil:
		return append(jobs, *j.interruptedJob)
	case j.monitor != nil || j.adopting || j.reload:
		return jobs
	}
	return append(jobs, jobRecord{Order: j.order, Queued: j.queued, Began: j.began, Cause: j.cause})
}

// adopt takes over the state of an earlier run. Every resource in it is checked, by its recurring monitors or by a
// probe. Nothing is started.
func (m *machine) adopt(data []byte, now time.Time) error {
	var rec record
	if err := json.Unmarshal(data, &rec); err != nil {
		return fmt.Errorf("cannot read the saved list of active resources: %w", err)
	}
	if rec.Version > recordVersion {
		return fmt.Errorf("the list of active resources was saved by a newer systoled (in format %d, but this version reads format %d); start the newer systoled", rec.Version, recordVersion)
	}
	m.call, m.seq, m.owner, m.incomplete, m.dirty = rec.Call, rec.Seq, rec.Owner, rec.Blind, true
	for _, rep := range rec.Undelivered {
		m.out = append(m.out, pending{Report: rep, delivered: make(chan struct{})})
		m.keys.add(instanceID(rep.Op), rep.Key)
	}
	for _, rr := range rec.Resources {
		r := m.resource(rr.ID, rr.Op)
		rr.Op.Params = Order{Op: rr.Op}.resourceParams() // older releases have saved all parameters
		r.runState = runState{op: rr.Op, role: rr.Role, seq: rr.Seq, expected: rr.Expected, unpromoted: rr.Unpromoted}
		r.stopTimeout, r.last = rr.StopTimeout, rr.Last
		// Exempt a promotable instance without monitors: the report of its probe could overwrite a newly ordered promotion in the
		// CIB.
		r.mustReport = m.vouches != nil && m.vouches(r.op.Agent) && (len(rr.Monitors) > 0 || !promotable(r.op))
		for _, mr := range rr.Monitors {
			r.monitors = append(r.monitors, &monitor{
				order: mr.Order, due: now, reported: mr.Reported, last: mr.Last, since: mr.Since,
			})
			m.keys.add(r.id, mr.Order.Key)
		}
		for _, jr := range rr.Jobs {
			m.keys.add(r.id, jr.Order.Key)
			m.adoptJob(r, jr, now)
		}
		if r.role != RoleStopped && len(r.monitors) == 0 && !m.waiting(r) { // jobs that are repeated give a report themselves
			m.queue = append(m.queue, r.adoptingProbe(now))
		}
		m.forget(r)
	}
	return nil
}

// adoptJob handles an operation that the restart has interrupted. Stops, demotions and monitors are repeated. After a
// start or a promotion a probe finds out whether it took effect. Everything else is reported as failed, and the DC
// decides what to do.
func (m *machine) adoptJob(r *resource, jr jobRecord, now time.Time) {
	rep := jr.report(now)
	switch a := jr.Order.Op.Action; {
	case a == resources.ActionStop, !jr.Began.IsZero() && (a == resources.ActionDemote || a == resources.ActionMonitor):
		m.queue = append(m.queue, &job{res: r, order: jr.Order, cause: jr.Cause, queued: jr.Queued})
		return
	case jr.Began.IsZero():
		rep.Result = resources.Result{Status: resources.StatusCancelled, Code: resources.CodeNone, Reason: "not run: the daemon was restarted"}
	case a == resources.ActionStart || a == resources.ActionPromote:
		r.role = RoleUnknown
		probe := r.adoptingProbe(now)
		probe.interruptedJob = &jr
		m.queue = append(m.queue, probe)
		return
	default:
		r.role = RoleUnknown
		rep.interrupted("")
	}
	m.report(rep)
}

func (jr jobRecord) report(now time.Time) Report {
	return Report{Key: jr.Order.Key, Extra: jr.Order.Extra, Op: jr.Order.Op, Cause: jr.Cause, Queued: jr.Queued, Began: jr.Began, Ended: now}
}

// interrupted makes r report an operation with an unknown outcome. found is appended to the reason.
func (r *Report) interrupted(found string) {
	r.Interrupted = true
	r.Result = resources.Result{
		Status: resources.StatusError, Code: resources.ErrGeneric,
		Reason: "interrupted by a restart of the daemon; the operation may or may not have taken effect" + found,
	}
}

// tookEffect reports whether an interrupted start or promotion was successful. role is what the probe found.
func (jr jobRecord) tookEffect(role Role) bool {
	if jr.Order.Op.Action == resources.ActionPromote {
		return role == RolePromoted
	}
	return role >= RoleStarted
}

// conclude reports an interrupted operation after its probe. The operation's own result is lost, so the probe's result
// decides. It returns whether the probe must be reported too.
func (m *machine) conclude(j *job, probed resources.Result, now time.Time) bool {
	rep := j.interruptedJob.report(now)
	found := j.interruptedJob.tookEffect(j.res.role)
	if found {
		rep.Result = resources.Result{Status: resources.StatusCancelled, Code: resources.CodeNone, Reason: "the daemon was restarted during the operation; a probe found that the operation had taken effect"}
	} else {
		rep.interrupted(strings.TrimSuffix(fmt.Sprintf("; a later probe returned %d: %s", probed.Code, probed.Reason), ": "))
	}
	m.report(rep)
	return found
}

// drop reports an interrupted operation whose probe is not run, or does not count.
func (m *machine) drop(j *job, why string, now time.Time) {
	if j.interruptedJob != nil {
		rep := j.interruptedJob.report(now)
		rep.Result = resources.Result{Status: resources.StatusCancelled, Code: resources.CodeNone, Reason: why}
		m.report(rep)
	}
}

// adoptingProbe returns a probe that checks whether the saved state is still true.
func (r *resource) adoptingProbe(now time.Time) *job {
	op := r.op
	op.Action, op.Interval, op.Timeout, op.CheckLevel = resources.ActionMonitor, 0, resources.DefaultTimeout, 0
	return &job{res: r, order: Order{Op: op}, adopting: true, queued: now}
}

// undelivered returns the next reports for Config.Sink.
func (m *machine) undelivered() []Report {
	batch := make([]Report, min(len(m.out), MaxBatch))
	for i := range batch {
		batch[i] = m.out[i].Report
	}
	return batch
}
