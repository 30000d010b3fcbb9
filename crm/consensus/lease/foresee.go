package lease

import "time"

// Foresee predicts the detector's events, with their times in Event.Silent, if a node with this record falls silent for good. If
// the node is the DC, its successor produces them, which is elected within detect-within (rule I12).
func Foresee(t Timing, r Record, fencing, isDC bool) (events []Event) {
	const node = "silent"
	d := NewDetector(t, "dc", 1, 0, "")
	if isDC {
		d = NewDetector(t, "dc", 1, t.DetectWithin, node)
	}
	d.SetFencing(fencing)
	d.Expect(node, r, false)
	var now time.Duration
	for next, ok := d.Next(); ok; next, ok = d.Next() {
		now = max(now, next)
		d.lastTick = now // this DC is never held up
		for _, e := range d.Tick(now) {
			e.Silent = now
			events = append(events, e)
		}
	}
	return events
}
