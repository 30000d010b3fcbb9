package pair

import (
	"maps"
	"slices"
	"testing"
	"time"

	"systole/crm/config/effective"
	"systole/crm/consensus/lease"
)

func TestReachabilityWithoutAThirdHost(t *testing.T) {
	for firstPacket, want := range map[int]Reachability{0: Reachable, 90: Unreachable} {
		var e reachabilityMeter
		var got Reachability
		o := Observation{Settings: Settings{Takeover: Everything}, Survey: Survey{PeerAddresses: Unanswered, Received: 1000}}
		for step := range 100 {
			if step >= firstPacket && step%10 == 0 {
				o.Survey.Received++
			}
			got = e.update(100*time.Millisecond, Provisional, false, o, lease.Default())
		}
		if got != want {
			t.Errorf("packets from step %d on: got %d, want %d", firstPacket, got, want)
		}
	}
}

func TestWhoKeepsItsCopy(t *testing.T) {
	lighter := Heartbeat{State: Meeting, Assessments: Assessments{Reachability: Reachable}}
	for peers, want := range map[Reachability]Settlement{Unreachable: AskAgain, Reachable: StopDuplicates, Unrated: StopDuplicates} {
		heavier := Heartbeat{State: Meeting, Rank: Rank{Weight: Weight{Active: 2}}, Assessments: Assessments{Reachability: peers}}
		if got := eitherName[0].Settle(lighter, heavier, true); got != want {
			t.Errorf("the heavier one's verdict is %d: got %d, want %d", peers, got, want)
		}
	}
}

func TestUsersStopBeforeTheirData(t *testing.T) {
	v := effective.Read(onPaper(t, "a", "primitive db ocf:own:db\ngroup g vip db app").Root(), paperTime)
	for twice, want := range map[string][]string{"db": {"app"}, "vip": nil} {
		if got := slices.Sorted(maps.Keys(UsersOf(v, []string{twice}))); !slices.Equal(got, want) {
			t.Errorf("%s runs twice: got %v, want %v", twice, got, want)
		}
	}
}
