package lease

import "time"

// Foresee predicts how long a failover would take. It runs a [Detector] in simulated time, for a node with this record
// that falls silent for good at time 0. It returns the detector's events, each with its time in Event.Silent.
//
// fencing says whether the cluster fences. isDC says whether the silent node is the coordinator itself. In that case
// the events are those of its successor, which is elected within detect-within.
func Foresee(t Timing, r Record, fencing, isDC bool) (events []Event) {
	const (
		observer, node = "dc", "silent" // any two names will do
		term           = 1
		isGone         = false
	)
	var electedAt time.Duration
	var formerDC string
	if isDC {
		electedAt, formerDC = t.DetectWithin, node
	}
	d := NewDetector(t, observer, term, electedAt, formerDC)
	d.SetFencing(fencing)
	d.Expect(node, r, isGone)

	var now time.Duration
	for next, ok := d.Next(); ok; next, ok = d.Next() {
		now = max(now, next)
		d.lastTick = now // otherwise Tick would take the jump in time for a pause of the observer
		for _, e := range d.Tick(now) {
			e.Silent = now
			events = append(events, e)
		}
	}
	return events
}
