package lease

import (
	"testing"
	"time"
)

func TestAbsencesAddUp(t *testing.T) {
	const s, never = time.Second, 0
	for _, c := range []struct {
		name                   string
		away, present, rideOut time.Duration
		excessive              int // the first absence that is too much
	}{
		{"mostly away", 3900 * time.Millisecond, 1500 * time.Millisecond, 6 * s, 5},
		{"away half of the time", s, s, 6 * s, 23},
		{"long absences", time.Hour, s, 6 * s, 4},
		{"a pause every half minute", 5 * s, 25 * s, 6 * s, never},
		{"no ride-out", 5 * s, s, 0, never},
	} {
		var a Absences
		now, got := hour, never
		for i := 1; i <= 1000; i++ {
			a = a.With(now, now+c.away, c.rideOut)
			now += c.away + c.present
			if got == never && a.Excessive(c.rideOut) {
				got = i
			}
		}
		if got != c.excessive {
			t.Errorf("%s: absence %d is the first that is too much, want %d", c.name, got, c.excessive)
		}
		now += time.Minute
		if a.With(now, now+c.rideOut, c.rideOut).Excessive(c.rideOut) {
			t.Errorf("%s: a hiccup is too much a minute after the repair", c.name)
		}
	}
}
