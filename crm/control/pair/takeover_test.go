package pair

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

func TestMaskedAddressSparesNoData(t *testing.T) {
	for _, masked := range []bool{false, true} {
		o := Observation{Settings: Settings{Takeover: Everything}, Runs: Rank{HasAddress: true}, Survey: Survey{Neighbour: Answered, Unrecognizable: masked}}
		k := takeover{answeredSincePeerLeft: true}
		if got := k.mayKeepServices(o); got == masked {
			t.Errorf("masked %v: spared %v", masked, got)
		}
	}
}

// The other machine may release an address before this one has seen the conflict, and its clients must not stay behind.
func TestMachineThatKeepsAnAddressAnnouncesIt(t *testing.T) {
	timing, err := lease.Derive(500 * time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	const step = 50 * time.Millisecond
	lower, higher := Names{Self: "a", Peer: "b"}, Names{Self: "b", Peer: "a"}
	calm := Survey{PeerAddresses: Unanswered}
	conflict := Survey{PeerAddresses: Unanswered, OwnAddressClaimed: true}
	for _, c := range []struct {
		name        string
		names       Names
		before, now Survey
		span        time.Duration
		want        int
	}{
		{"no survey", lower, Survey{}, Survey{}, time.Minute, 0},
		{"an unseen conflict", lower, calm, calm, 3 * timing.NoProgressTimeout, 3},
		{"a conflict", lower, calm, conflict, 2 * timing.DetectWithin, 4},
		{"the higher name in a conflict", higher, calm, conflict, time.Minute, 0},
		{"the higher name has outlasted a conflict", higher, conflict, calm, time.Minute, 1},
	} {
		var k takeover
		k.updateAnnounceTimer(0, Observation{Names: c.names, Survey: c.before}, timing)
		announcements := 0
		for range c.span / step {
			if k.updateAnnounceTimer(step, Observation{Names: c.names, Survey: c.now}, timing) {
				announcements++
			}
		}
		if announcements != c.want {
			t.Errorf("%s: %d announcements in %v, want %d", c.name, announcements, c.span, c.want)
		}
	}
}
