package pair

import (
	"testing"
	"time"

	"systole/crm/lease"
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
		h.follow(s, Provisional, o, f, lease.Default())
		var lasted time.Duration
		for h.holds && lasted < never {
			lasted += pace
			o.Ping.Age += pace
			if c.answers(lasted) {
				o.Ping.Age = 0
			}
			h.follow(pace, Provisional, o, f, lease.Default())
			if curfew := Provisional.curfew(h, Observation{Settings: Settings{Takeover: Everything}}, lease.Default()); curfew.Set != h.holds {
				t.Fatalf("%s: after %v the curfew is %+v", name, lasted, curfew)
			}
		}
		if lasted.Truncate(s) != c.want {
			t.Errorf("%s: it lasted for %v, want %v", name, lasted, c.want)
		}
	}
}
