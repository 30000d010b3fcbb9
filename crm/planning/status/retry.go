package status

import (
	"slices"
	"time"

	"systole/crm/config/score"
	"systole/resources"
)

// This file implements the failure-retry meta attribute: after a pause, it lifts the ban that a resource's failures have caused
// on a node, so that the resource is started there again. The pause doubles with each further failure.

// mostDoublings limits the back-off to 16 times failure-retry.
const mostDoublings = 4

// ClockTolerance is how far the clocks of two nodes may differ before one of them counts as wrong.
const ClockTolerance = time.Minute

// retry is a ban of a primitive from a node that failure-retry may lift.
type retry struct {
	res   ResID
	node  NodeID
	wants []int  // the indexes of its bans in Status.Wants; valid only during Unpack
	bans  []Want // the bans that liftBans has removed from Status.Wants
	stage retryStage
	at    time.Time // when the pause ends
}

// retryStage is how far a primitive's recovery has come since its failure.
type retryStage uint8

const (
	held     retryStage = iota // no retry: on-fail is not "restart", or [Status.WithOnly] has refused it
	stopping                   // its stop has not succeeded yet
	pausing                    // it has stopped, and waits for the retry
	retried                    // it runs again
)

func stageOf(state *replayState) retryStage {
	switch {
	case state.onFail == OnFailRestart:
		return stopping
	case state.onFail != OnFailIgnore:
		return held
	case state.role > RoleStopped:
		return retried
	}
	return pausing
}

// NextRetry returns when failure-retry has the cluster start a failed primitive again on a node, or with NoNode on any. The time is in the
// past if the retry is due; constraints may still prevent the start. It is zero if no retry is planned.
func (s *Status) NextRetry(r ResID, n NodeID) (at time.Time) {
	for _, x := range s.retries {
		matches := s.alike(r, x.res) && (n == NoNode || n == x.node)
		if matches && s.planned(x) && (at.IsZero() || x.at.Before(at)) {
			at = x.at
		}
	}
	return at
}

// BanLifted reports whether failure-retry lets a primitive run on a node in spite of its failures there.
func (s *Status) BanLifted(r ResID, n NodeID) bool {
	return slices.ContainsFunc(s.retries, func(x retry) bool { return x.node == n && s.alike(r, x.res) && s.lifted(x) })
}

// MayRetry reports whether a ban is in force that failure-retry may lift once something has stopped.
func (s *Status) MayRetry() bool {
	return slices.ContainsFunc(s.retries, func(x retry) bool { return !s.lifted(x) })
}

// Retry is a new attempt to start a failed primitive on a node.
type Retry struct {
	Res  ResID
	Node NodeID
}

// DueRetries returns the retries whose pause is over. Their bans are lifted, but the scheduler may restore some with
// [Status.WithOnly].
func (s *Status) DueRetries() (due []Retry) {
	for _, x := range s.retries {
		if s.due(x) {
			due = append(due, Retry{x.res, x.node})
		}
	}
	return due
}

// WithOnly returns a copy of the status in which only the allowed due retries are made. The bans of the others stay in force.
func (s *Status) WithOnly(allowed []Retry) *Status {
	only := *s
	only.retries = slices.Clone(s.retries)
	only.Wants = slices.Clip(s.Wants)
	for i, x := range s.retries {
		if s.due(x) && !slices.Contains(allowed, Retry{x.res, x.node}) {
			only.retries[i].stage = held
			only.Wants = append(only.Wants, x.bans...)
		}
	}
	return &only
}

// alike reports whether two primitives share their failures, as the instances of an anonymous clone do.
func (s *Status) alike(a, b ResID) bool {
	return a == b || !s.Resources[a].Unique && s.Resources[a].BaseID == s.Resources[b].BaseID
}

func (s *Status) lifted(x retry) bool {
	return x.stage == retried || s.due(x)
}

func (s *Status) due(x retry) bool { return s.pauses(x) && !s.Now.Before(x.at) }

func (s *Status) pauses(x retry) bool { return x.stage == pausing && s.planned(x) }

func (s *Status) planned(x retry) bool {
	rsc := &s.Resources[x.res]
	wanted := rsc.Managed && !rsc.Orphan && rsc.roleLimit() != RoleStopped
	waits := x.stage == stopping || x.stage == pausing
	return waits && wanted && s.Nodes[x.node].acceptsResources() && !s.servedElsewhere(x)
}

func (n *Node) acceptsResources() bool {
	return n.usable() && !n.Standby && !n.Shutdown && !n.Maintenance
}

// servedElsewhere reports whether the resource, or enough instances of its clone, run on other nodes, so that no retry is needed.
func (s *Status) servedElsewhere(x retry) bool {
	top := &s.Resources[s.Top(x.res)]
	others := 0
	for _, n := range top.Active {
		if n != x.node && s.Nodes[n].acceptsResources() {
			others++
		}
	}
	if top.Clone != nil && !top.Promotable {
		return others >= int(top.Clone.Max)
	}
	return others > 0
}

// noteRetry records a retry if failures have banned r from n. Wants[firstWant:] are the requests from this history.
func (h *historyReader) noteRetry(r ResID, n NodeID, state *replayState, firstWant int) {
	rsc := &h.Resources[r]
	if rsc.FailureRetry <= 0 || state.failed == nil || rsc.FenceDevice || rsc.RemoteConnection || h.Bundled(r) {
		return
	}
	x := retry{res: r, node: n, stage: stageOf(state)}
	for i := firstWant; i < len(h.Wants); i++ {
		if h.Wants[i].Origin == PermanentError {
			x.wants = append(x.wants, i)
		}
	}
	count, last := h.ev.FailCount(r, n, true, false, nil)
	tooOften := rsc.MigrationThreshold > 0 && count >= rsc.MigrationThreshold
	stopFailed := state.failed.task == resources.ActionStop || h.ev.TimesFailed(r, n, resources.ActionStop) > 0
	if stopFailed || !tooOften && x.wants == nil {
		return
	}
	doublings := h.ev.TimesFailed(r, n, state.failed.task)
	if state.failed.task != resources.ActionStart && x.wants == nil {
		doublings -= rsc.MigrationThreshold // the back-off begins only when the threshold is reached
	}
	pause := max(WholeSeconds(rsc.FailureRetry), time.Second) << min(max(doublings, 0), mostDoublings)
	x.at = time.Unix(max(last.Unix(), state.failed.changed), 0).In(h.Now.Location()).Add(pause)
	if x.at.Sub(h.Now) > pause+ClockTolerance { // a wrong clock has dated the failure, so its age is unknown
		x.at = undatedRetry(h.Now)
	}
	h.retries = append(h.retries, x)
}

// undatedRetry returns when to retry a failure of unknown age: in the first seconds of each minute. "Now" would retry without a pause
// for as long as the clock is wrong.
func undatedRetry(now time.Time) time.Time {
	const window = 2 * time.Second
	minute := now.Truncate(time.Minute)
	if now.Sub(minute) < window {
		return minute
	}
	return minute.Add(time.Minute)
}

// TimesFailed returns the fail count of one action.
func (ev *Evaluator) TimesFailed(r ResID, n NodeID, task resources.Action) int32 {
	var total score.Score
	for f := range ev.failuresOf(r, n) {
		if f.task == task {
			total = total.Add(f.count)
		}
	}
	return int32(total)
}

// liftBans removes the bans for permanent errors whose pause is over, and requests a recheck at the end of the other pauses.
func (m *builder) liftBans() {
	for at, x := range slices.Backward(m.retries) {
		switch {
		case m.lifted(x):
			for _, i := range slices.Backward(x.wants) {
				m.retries[at].bans = append(m.retries[at].bans, m.Wants[i])
				m.Wants = slices.Delete(m.Wants, i, i+1)
			}
		case m.pauses(x):
			m.ev.Recheck(x.at)
		}
	}
}
