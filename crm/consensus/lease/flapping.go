package lease

import (
	"time"

	"systole/crm/consensus/quorum"
)

// This file detects flapping: a node that keeps losing contact, but returns within the grace period (the ride-out) each time, is
// eventually treated as failed (rule W7 in DESIGN.md).

// steadyFor is how long a flapping node must stay in contact before it gets leases again. With the default ride-out, absences
// that are further apart do not add up.
const steadyFor = 30 * time.Second

// flapState is what Health knows about the absences of one node.
type flapState struct {
	absences Absences
	contact  time.Duration // when datagrams last got through in both directions
	returned time.Duration // when its last absence ended
	flapping bool
}

func (n *nodeHealth) rideOut() time.Duration { return n.beat.Record.RideOut.Span }

// noteContact records a contact with a node, which may end an absence.
func (h *Health) noteContact(n *nodeHealth, at time.Duration) {
	if sum, absent := h.absentUntil(n, at); absent {
		n.absences = sum
		n.returned = at
	}
	n.contact = max(n.contact, at)
}

// absentUntil reports whether the time since the last contact counts as an absence, and returns the sum with it included. It does
// not count if the node has announced it, or if it may be the fault of this leader or of the whole network.
func (h *Health) absentUntil(n *nodeHealth, at time.Duration) (Absences, bool) {
	from := max(n.contact, h.cutOff)
	announced := n.beat.Leaving || n.beat.Record.Restart > 0
	absent := at-from >= h.timing.DetectWithin && !announced && !h.heldUp(at)
	return n.absences.With(from, at, n.rideOut()), absent
}

func (h *Health) heldUp(now time.Duration) bool { return now-h.judged > h.timing.DetectWithin/2 }

// judgeFlapping marks the nodes that flap, and clears those that are steady again. A node that the majority needs is never
// marked.
func (h *Health) judgeFlapping(now time.Duration, voters quorum.Voters, works func(node string) bool) {
	if h.heldUp(now) || !voters.Met(works) {
		h.cutOff = now
	}
	h.judged = now
	for name, n := range h.nodes {
		sum, absent := h.absentUntil(n, now)
		steady := h.recent(now, n.contact) && now-n.returned >= steadyFor
		switch {
		case n.flapping:
			n.flapping = !steady && voters.MetWithout(name, works)
		case absent && sum.Excessive(n.rideOut()):
			n.flapping = voters.MetWithout(name, works)
		}
	}
}

// ForgetAbsences forgets the absences of a node whose resources were taken over. One that flaps must still become steady first.
func (h *Health) ForgetAbsences(node string) { h.node(node).absences = Absences{} }
