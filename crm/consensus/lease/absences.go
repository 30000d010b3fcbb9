package lease

import "time"

// Absences detects a flapping node: one that keeps losing contact, but returns each time within the ride-out, the grace
// period before a failover. It adds up the time without contact, and lets that sum decay during contact. A sum of more
// than three ride-outs counts as a failure (rule W7 in DESIGN.md).
//
// When an absence ends, store the result of [Absences.With]. During one, call With and Excessive without storing the
// result.
type Absences struct {
	sum   time.Duration // the sum when the last absence ended
	ended time.Duration // when that was
}

const (
	// rideOutsInARow is how many whole ride-outs a node may use without a break.
	rideOutsInARow = 3
	// contactPerAbsence seconds of contact make up for one second of absence. So the sum grows only for a node that is
	// away for more than a sixth of the time.
	contactPerAbsence = 5
)

// With returns the sum after one more absence. However long that was, it counts as one ride-out at most.
// The sum is bounded too, so that a node soon counts as healthy after a repair.
func (a Absences) With(from, to, rideOut time.Duration) Absences {
	contact := max(from-a.ended, 0)
	decayed := max(a.sum-contact/contactPerAbsence, 0)
	length := min(max(to-from, 0), rideOut)
	return Absences{sum: min(decayed+length, (rideOutsInARow+1)*rideOut), ended: to}
}

// Excessive reports whether the absences amounted to a failure at the end of the last one.
func (a Absences) Excessive(rideOut time.Duration) bool { return a.sum > rideOutsInARow*rideOut }
