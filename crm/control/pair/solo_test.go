package pair

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

func TestHowLongASoloRideOutLasts(t *testing.T) {
	const s, pace = time.Second, 50 * time.Millisecond
	for name, c := range map[string]struct {
		answers func(at time.Duration) bool
		want    time.Duration
	}{
		"the network stays away":      {func(time.Duration) bool { return false }, usualRideOut},
		"it is back just in time":     {func(at time.Duration) bool { return at > usualRideOut }, never},
		"it returns for moments only": {func(at time.Duration) bool { return at%(2*s) == s }, usualRideOut},
	} {
		var h soloRideOut
		var o Observation
		o.Promise.RideOut.Span = usualRideOut
		o.PeerPromise = o.Promise
		o.Ping.Answered = true
		f := Facts{Takeover: Everything}
		h.update(s, Provisional, o, f, lease.Default())
		var lasted time.Duration
		for h.active && lasted < never {
			lasted += pace
			o.Ping.Age += pace
			if c.answers(lasted) {
				o.Ping.Age = 0
			}
			h.update(pace, Provisional, o, f, lease.Default())
			if rideOutCap := Provisional.rideOutCap(h, Observation{Settings: Settings{Takeover: Everything}}, lease.Default()); rideOutCap.Set != h.active {
				t.Fatalf("%s: after %v the curfew is %+v", name, lasted, rideOutCap)
			}
		}
		if lasted.Truncate(s) != c.want {
			t.Errorf("%s: it lasted for %v, want %v", name, lasted, c.want)
		}
	}
}
