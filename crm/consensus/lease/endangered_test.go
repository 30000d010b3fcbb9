package lease

import (
	"testing"
	"time"
)

func TestEndangered(t *testing.T) {
	timing, err := Derive(350 * time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		worst, usual time.Duration
		want         bool
	}{
		"a quick machine":      {time.Millisecond, 0, false},
		"a hiccup":             {2 * time.Second, 0, false},
		"longer than ride-out": {12 * time.Second, 0, true},
		"hiccups all the time": {2 * time.Second, time.Second, true},
	} {
		worst := Measured{Pause: c.worst, RideOut: 6 * time.Second, Voters: 2}
		if got := Endangered(timing, worst, Measured{Pause: c.usual}); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
