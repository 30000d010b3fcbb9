package pair

import "testing"

func TestMaskedAddressSparesNoData(t *testing.T) {
	for _, masked := range []bool{false, true} {
		o := Observation{Settings: Settings{Takeover: Everything}, Runs: Rank{HasAddress: true}, Survey: Survey{Neighbour: Answered, Masked: masked}}
		k := takeover{answeredSince: true}
		if got := k.spared(o); got == masked {
			t.Errorf("masked %v: spared %v", masked, got)
		}
	}
}
