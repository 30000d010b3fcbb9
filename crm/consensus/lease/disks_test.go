package lease

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestDiskFieldsTravel(t *testing.T) {
	sent := []Message{
		Renew{Leader: "a/1", Term: 3, Lease: time.Second, Stalled: true},
		Renewed{Voter: "b/1", Leader: "a/1", Term: 3, Since: 1, Writable: time.Second},
		Beat{Node: "b", Stalled: true, Record: Record{RideOut: RideOut{Supported: true}}},
	}
	if got, err := Decode(Encode(sent...)); !slices.Equal(got, sent) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// A broken node may be unable to report that its quick resources have stopped.
func TestBrokenNodeLapsesBeforeItIsLost(t *testing.T) {
	timing := Default()
	d := NewDetector(timing, "a", 1, 0, "")
	d.Expect("b", Record{Policy: PolicyStop, RideOut: RideOut{Supported: true, Span: 6 * time.Second, Quick: 1}}, false)
	d.SetVerdict("b", Broken)
	var got []EventKind
	for now := time.Duration(0); now < 2*timing.DetectWithin; now += timing.Beat {
		for _, e := range d.Tick(now) {
			got = append(got, e.Kind)
		}
	}
	if !slices.Equal(got, []EventKind{NodeSuspect, NodeLapsed, NodeLost}) {
		t.Errorf("got %v", got)
	}
}

func TestWarningKnowsTheRideOut(t *testing.T) {
	for pause, want := range map[time.Duration]string{2 * time.Second: "stood still for 2s. That is within ride-out = 6s", 12 * time.Second: "longer than ride-out = 6s"} {
		if got := TooSlow(Default(), Measured{Pause: pause, RideOut: 6 * time.Second}); !strings.Contains(got, want) {
			t.Errorf("after a pause of %v: %q", pause, got)
		}
	}
}
