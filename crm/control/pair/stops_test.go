package pair

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

func TestHowLongStopsPutOffTheFencing(t *testing.T) {
	for then, want := range map[Stops]time.Duration{StopFailed: 20 * time.Second, NoStops: 25 * time.Second, Stopping: 106 * time.Second} {
		var s peerStops
		var o Observation
		o.Contact = InTouch
		o.PeerHeartbeat.Stops = Stopping
		o.PeerPromise.GiveUp = 100 * time.Second
		var waited time.Duration
		for waited < time.Hour && s.update(time.Second, o, lease.Timing{NoProgressTimeout: 6 * time.Second}) {
			waited += time.Second
			if waited == 20*time.Second {
				o.PeerHeartbeat.Stops = then
			}
		}
		if waited != want {
			t.Errorf("stage %d after 20s: waited %v, want %v", then, waited, want)
		}
	}
}

func TestOwnPauseIsNoFaultOfTheLog(t *testing.T) {
	o := atRest(eitherName[0])
	m, _ := Start(lease.Default(), o.VoteRole, true)
	m.Step(0, o)
	o.Leased = false
	if d := m.Step(12*time.Second, o); d.Facts.LogStuck {
		t.Errorf("it is stuck, and %s", d.State)
	}
}
