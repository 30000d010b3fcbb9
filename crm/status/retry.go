package status

import (
	"slices"
	"time"

	"systole/crm/score"
	"systole/resources"
)

// This file decides when failure-retry lifts the ban that failures have caused (DESIGN.md, "Retries").

// mostDoublings bounds the back-off: a repair that nobody reports is found after 16 times failure-retry at the latest.
const mostDoublings = 4

// ClockTolerance is how far the clocks of two nodes may differ before one of them counts as wrong.
const ClockTolerance = time.Minute

// retry is a ban of a primitive from a node that failure-retry may lift.
type retry struct {
	res   ResID
	node  NodeID
	wants []int  // the bans in Wants that belong to it, while the status is being made
	bans  []Want // those that were taken out of Wants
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

func stageOf(b *replayState) retryStage {
	switch {
	case b.onFail == OnFailRestart:
		return stopping
	case b.onFail != OnFailIgnore:
		return held
	case b.role > RoleStopped:
		return retried
	}
	return pausing
}

// NextRetry returns when failure-retry has the cluster start a failed primitive again on a node, or with NoNode on any. The time is in the
// past if the retry is due; constraints may still prevent the start. It is zero if no retry is planned.
func (s *Status) NextRetry(r ResID, n NodeID) (at time.Time) {
	for _, x := range s.retries {
		meant := s.alike(r, x.res) && (n == NoNode || n == x.node)
		if meant && s.planned(x) && (at.IsZero() || x.at.Before(at)) {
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

// DueRetries returns those whose pause is over. Their bans are lifted, but the scheduler may keep some with [Status.WithOnly].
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
	return waits && wanted && s.Nodes[x.node].keepsResources() && !s.servedElsewhere(x)
}

func (n *Node) keepsResources() bool {
	return n.usable() && !n.Standby && !n.Shutdown && !n.Maintenance
}

// servedElsewhere reports whether a retry could pull something that works away from another node.
func (s *Status) servedElsewhere(x retry) bool {
	top := &s.Resources[s.Top(x.res)]
	others := 0
	for _, n := range top.Active {
		if n != x.node && s.Nodes[n].keepsResources() {
			others++
		}
	}
	if top.Clone != nil && !top.Promotable {
		return others >= int(top.Clone.Max)
	}
	return others > 0
}

// noteRetry remembers a ban by failures. The wants from firstWant on come from this resource's history on the node.
func (h *historyReader) noteRetry(r ResID, n NodeID, b *replayState, firstWant int) {
	rsc := &h.Resources[r]
	if rsc.FailureRetry <= 0 || b.failed == nil || rsc.FenceDevice || rsc.RemoteConnection || h.Bundled(r) {
		return
	}
	x := retry{res: r, node: n, stage: stageOf(b)}
	for i := firstWant; i < len(h.Wants); i++ {
		if h.Wants[i].Origin == PermanentError {
			x.wants = append(x.wants, i)
		}
	}
	count, last := h.ev.FailCount(r, n, true, false, nil)
	tooOften := rsc.MigrationThreshold > 0 && count >= rsc.MigrationThreshold
	stopFailed := b.failed.task == resources.ActionStop || h.ev.TimesFailed(r, n, resources.ActionStop) > 0
	if stopFailed || !tooOften && x.wants == nil {
		return
	}
	doublings := h.ev.TimesFailed(r, n, b.failed.task)
	if b.failed.task != resources.ActionStart && x.wants == nil {
		doublings -= rsc.MigrationThreshold
	}
	pause := max(WholeSeconds(rsc.FailureRetry), time.Second) << min(max(doublings, 0), mostDoublings)
	x.at = time.Unix(max(last.Unix(), b.failed.changed), 0).In(h.Now.Location()).Add(pause)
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

// liftBans drops the bans by exit codes whose pause is over, and asks for a recheck at the end of the other pauses.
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
