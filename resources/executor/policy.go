package executor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/resources"
)

var errNotStopped = errors.New("the resource may still be running")

// This file stops everything on this node without orders of the DC, because the node's lease has ended or the daemon leaves.

// policyRun is one StopAll or DemoteAll. It stops the resources one at a time, in the reverse order of their starts, because each
// may need the earlier ones. Once the lease has ended, IP addresses that the kernel guard blocks are removed in a second,
// parallel lane: they serve nobody any more, and must be gone before anything unblocks them.
type policyRun struct {
	reason  string
	demote  bool                          // it is a DemoteAll
	sparing bool                          // it leaves the resources of Config.Spared running
	lanes   [2][]string                   // the resources that are left, by lane
	tried   map[string][]resources.Action // the actions already run, by resource
	errs    []error
	reply   []func(error) // the callers that wait for its end
}

const guardedLane, mainLane = 0, 1

// stopAll begins a policyRun, or merges p with the one under way; the stricter of the two counts. blocked reports which
// resources the kernel guard has blocked; nil means none.
func (m *machine) stopAll(p policyRun, blocked func(resources.AgentID) bool, now time.Time, reply func(error)) {
	p.tried = map[string][]resources.Action{}
	if m.policy != nil {
		p.reply = m.policy.reply
		p.demote = p.demote && m.policy.demote
		p.sparing = p.sparing && m.policy.sparing
	}
	p.reply = append(p.reply, reply)
	m.policy = &p
	for _, r := range slices.Backward(m.ordered()) {
		if m.skips(r) {
			continue
		}
		lane := mainLane
		if blocked != nil && blocked(r.op.Agent) {
			lane = guardedLane
		}
		p.lanes[lane] = append(p.lanes[lane], r.id)
	}
	m.dropQueue("not run: "+p.reason, now)
	for _, id := range slices.Concat(p.lanes[:]...) {
		r := m.resources[id]
		if r == nil {
			continue
		}
		if policyAction(r, p.demote) == "" && r.current == nil && r.role != RoleStopped {
			continue // an unpromoted instance under demote keeps its monitors
		}
		m.dropMonitors(r)
		if j := r.current; j != nil && j.cause == "" && j.order.Op.Action != resources.ActionStop {
			j.abandoned = "interrupted: " + p.reason
			m.interrupt = append(m.interrupt, j)
		}
	}
	m.policyStep(now)
}

// policyUnreported reports whether a stop or demotion that this node did on its own is not in the log yet, and so
// unknown to the DC.
func (m *machine) policyUnreported() bool {
	return slices.ContainsFunc(m.out, func(p pending) bool { return p.Cause != "" })
}

// skips reports whether the policyRun leaves a resource alone.
func (m *machine) skips(r *resource) bool { return m.policy.sparing && m.spared(r.id) }

func noneSpared(string) bool { return false }

// dropQueue removes the waiting operations of the policyRun's resources, and reports them as cancelled.
func (m *machine) dropQueue(why string, now time.Time) {
	waiting := m.queue
	m.queue = nil
	for _, j := range waiting {
		m.touch(j.res)
		switch {
		case m.skips(j.res):
			m.queue = append(m.queue, j)
		case j.monitor != nil:
			j.monitor.job = nil
		case j.answer != nil:
			j.answer(resources.Result{Status: resources.StatusCancelled, Code: resources.CodeNone, Reason: why})
		case j.adopting:
			m.drop(j, why, now)
		case j.cause == "":
			m.report(Report{
				Key: j.order.Key, Extra: j.order.Extra, Op: j.order.Op, Queued: j.queued, Ended: now,
				Result: resources.Result{Status: resources.StatusCancelled, Code: resources.CodeNone, Reason: why},
			})
		}
	}
	for _, j := range waiting {
		m.forget(j.res)
	}
}

// policyStep begins the next stops, and ends the policyRun when nothing is left.
func (m *machine) policyStep(now time.Time) {
	p := m.policy
	if p == nil {
		return
	}
	for i := range p.lanes {
		for len(p.lanes[i]) > 0 && m.policyDone(m.resources[p.lanes[i][0]], now) {
			p.lanes[i] = p.lanes[i][1:]
		}
	}
	if len(p.lanes[guardedLane])+len(p.lanes[mainLane]) > 0 {
		return
	}
	m.policy = nil
	for _, reply := range p.reply {
		reply(errors.Join(p.errs...))
	}
}

// policyDone reports whether the policyRun has done what it can for a resource. If not, the next operation is under way.
func (m *machine) policyDone(r *resource, now time.Time) bool {
	if r == nil {
		return true
	}
	if r.current != nil || m.waiting(r) {
		return false
	}
	p := m.policy
	if action := p.next(r); action != "" {
		p.tried[r.id] = append(p.tried[r.id], action)
		m.queue = append(m.queue, m.policyJob(r, action, p.reason, now))
		return false
	}
	if r.role != RoleStopped && policyAction(r, p.demote) != "" {
		p.errs = append(p.errs, fmt.Errorf("%s: %s: %w", r.id, cmp.Or(r.last.Reason, "the stop failed"), errNotStopped))
	}
	return true
}

// next returns the operation that the policyRun tries next on a resource; "" if it is done or gives up. Some agents refuse to stop
// a promoted instance, so an instance whose stop is refused is demoted and stopped again.
func (p *policyRun) next(r *resource) resources.Action {
	action, tried := policyAction(r, p.demote), p.tried[r.id]
	if len(tried) == 0 || tried[len(tried)-1] != action {
		return action
	}
	stopRefused := r.role != RoleStopped && r.last.Status == resources.StatusDone
	if stopRefused && promotable(r.op) && !slices.Contains(tried, resources.ActionDemote) {
		return resources.ActionDemote
	}
	return ""
}

// unstopped returns the resources that a policyRun would still have to stop or demote.
func (m *machine) unstopped(demote bool) []*Active {
	return slices.DeleteFunc(m.active(), func(a *Active) bool { return m.spared(a.ID) || policyAction(m.resources[a.ID], demote) == "" })
}

// policyAction returns what a policyRun must do with a resource; "" for nothing.
func policyAction(r *resource, demote bool) resources.Action {
	switch {
	case r.role == RoleStopped && !r.mayArrive(): // a live migration may have arrived since the stop
		return ""
	case demote && promotable(r.op) && r.role == RoleStarted:
		return ""
	case demote && promotable(r.op) && r.role == RolePromoted:
		return resources.ActionDemote
	default:
		return resources.ActionStop
	}
}

// policyJob returns a stop or demotion that the node runs on its own; cause says why.
func (m *machine) policyJob(r *resource, a resources.Action, cause string, now time.Time) *job {
	m.touch(r)
	op := r.ownStop()
	op.Action = a
	return &job{res: r, order: Order{Op: op}, cause: cause, queued: now}
}

// promotable reports whether a resource is an instance of a promotable clone.
func promotable(op resources.Op) bool {
	return op.Meta["promoted_max"] != "" || op.Meta["master_max"] != ""
}
