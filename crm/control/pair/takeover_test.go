package pair

import "testing"

func TestMaskedAddressSparesNoData(t *testing.T) {
	for _, masked := range []bool{false, true} {
		o := Observation{Settings: Settings{Takeover: Everything}, Runs: Rank{HasAddress: true}, Survey: Survey{Neighbour: Answered, Unrecognizable: masked}}
		k := takeover{answeredSincePeerLeft: true}
		if got := k.mayKeepServices(o); got == masked {
			t.Errorf("masked %v: spared %v", masked, got)
		}
	}
}
