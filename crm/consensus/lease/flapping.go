package lease

import (
	"time"

	"systole/crm/consensus/quorum"
)

// This file lets the leader detect a flapping node: one that keeps losing contact, but returns each time within the
// ride-out, the grace period before a failover. When its [Absences] have added up, the node gets no more leases until
// its contact has been steady for a while (rule W7 in DESIGN.md).

// steadyFor is how long a flapping node must stay in contact before it gets leases again. With the default ride-out,
// absences that are further apart do not add up.
const steadyFor = 30 * time.Second

// flapState is what Health knows about the absences of one node.
type flapState struct {
	absences   Absences
	contactAt  time.Duration // when datagrams last got through in both directions
	returnedAt time.Duration // when its last absence ended
	flapping   bool
}

// rideOut returns the length of the node's ride-out, according to its last lease request.
func (n *nodeHealth) rideOut() time.Duration { return n.beat.Record.RideOut.Span }

// noteContact records a contact with a node, which may end an absence.
func (h *Health) noteContact(n *nodeHealth, at time.Duration) {
	if sum, isAbsence := h.absencesUntil(n, at); isAbsence {
		n.absences = sum
		n.returnedAt = at
	}
	n.contactAt = max(n.contactAt, at)
}

// absencesUntil reports whether the time since the last contact counts as an absence, and returns the sum with it
// included. It does not count if the node has announced it, or if it may be the fault of this leader or of the whole
// network.
func (h *Health) absencesUntil(n *nodeHealth, at time.Duration) (sum Absences, isAbsence bool) {
	from := max(n.contactAt, h.leaderImpairedAt)             // the time in which the leader was impaired is left out
	announced := n.beat.Leaving || n.beat.Record.Restart > 0 // it is shutting down, or restarting its daemon
	longEnoughToBeMissed := at-from >= h.timing.DetectWithin
	isAbsence = longEnoughToBeMissed && !announced && !h.leaderWasPaused(at)
	return n.absences.With(from, at, n.rideOut()), isAbsence
}

// leaderWasPaused reports whether the periodic call of [Health.Judge] is overdue.
func (h *Health) leaderWasPaused(now time.Duration) bool {
	return now-h.judgedAt > h.timing.DetectWithin/2
}

// judgeFlapping marks the nodes that flap, and clears those that are steady again. A node is marked only while a
// majority of the voters works without it: a flapping node is better than no quorum.
func (h *Health) judgeFlapping(now time.Duration, voters quorum.Voters, works func(node string) bool) {
	if h.leaderWasPaused(now) || !voters.Met(works) { // Met: it is true of a majority
		h.leaderImpairedAt = now
	}
	h.judgedAt = now
	for name, n := range h.nodes {
		sum, isAbsent := h.absencesUntil(n, now)
		isSteady := h.isRecent(now, n.contactAt) && now-n.returnedAt >= steadyFor
		switch {
		case n.flapping:
			n.flapping = !isSteady && voters.MetWithout(name, works)
		case isAbsent && sum.Excessive(n.rideOut()):
			n.flapping = voters.MetWithout(name, works)
		}
	}
}

// ForgetAbsences is called for a node whose resources were taken over. One that flaps must still become steady first.
func (h *Health) ForgetAbsences(node string) { h.node(node).absences = Absences{} }
