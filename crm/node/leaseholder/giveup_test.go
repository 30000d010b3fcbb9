package leaseholder

import (
	"testing"
	"time"
)

// A stop has made the bound shorter, and the next start comes before that is committed.
func TestBoundOnItsWayDown(t *testing.T) {
	b := bound{promised: 20}
	for _, step := range []struct {
		recorded, active, wanted, promised time.Duration
		covers                             bool // a need of 20
	}{
		{20, 0, 0, 0, false},
		{20, 0, 20, 0, false}, // the CIB will say 0 next
		{0, 0, 20, 20, false},
		{0, 0, 0, 20, false}, // the CIB will say 20 next
		{20, 0, 40, 40, true},
		{20, 60, 60, 60, true}, // a probe has found more
	} {
		promised := b.promise(step.recorded, step.active, step.wanted)
		if covers := b.covers(step.recorded, 20); promised != step.promised || covers != step.covers {
			t.Fatalf("%+v: promised %v, covers %t", step, promised, covers)
		}
	}
}

func TestCoarse(t *testing.T) {
	for _, c := range []struct{ d, want time.Duration }{
		{0, 0}, {1, time.Second}, {4 * time.Second, 4 * time.Second}, {5 * time.Second, 6 * time.Second},
		{20 * time.Second, 24 * time.Second}, {40 * time.Second, 48 * time.Second},
	} {
		if got := roundUp(c.d); got != c.want || got < c.d {
			t.Errorf("coarse(%v) = %v, want %v", c.d, got, c.want)
		}
	}
	values := map[time.Duration]bool{}
	for n := range 100 {
		values[roundUp(time.Duration(n)*20*time.Second)] = true
	}
	if len(values) > 40 {
		t.Errorf("%d different bounds while 100 resources start", len(values))
	}
}
