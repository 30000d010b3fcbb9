package drain

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestAddressesOfOneMoveShareTheLimit(t *testing.T) {
	const limit = 5 * time.Second
	type stop struct {
		after            time.Duration // the previous one has ended
		host             byte
		transition       string
		wantOld, wantNew time.Duration
		lasts            time.Duration
	}
	first := stop{0, 1, "7", limit, limit, limit}
	for name, stops := range map[string][]stop{
		"group":           {first, {0, 2, "7", 0, 750 * ms, 750 * ms}, {0, 3, "7", 0, 375 * ms, 0}},
		"slow member":     {{0, 1, "7", limit, limit, 1000 * ms}, {time.Minute, 2, "7", 4000 * ms, 4000 * ms, 0}},
		"planned again":   {first, {50 * ms, 2, "8", 0, 750 * ms, 0}, {time.Second, 3, "8", 0, 750 * ms, 0}},
		"later move":      {first, {300 * ms, 2, "8", limit, limit, 0}},
		"nothing known":   {{0, 1, "", limit, limit, limit}, {time.Second, 2, "", limit, limit, 0}},
		"address is back": {first, {0, 1, "8", limit, limit, 0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var m Moves
			for i, s := range stops {
				time.Sleep(s.after)
				turn, done := m.Join(netip.AddrFrom4([4]byte{192, 0, 2, s.host}), s.transition, limit)
				old := time.Until(turn.endFor(connection{sinceReceived: time.Hour}, time.Now()))
				fresh := time.Until(turn.endFor(connection{}, time.Now().Add(ms)))
				if old != s.wantOld || fresh != s.wantNew {
					t.Errorf("%s: stop %d waits %v for old requests and %v for new ones", name, i, old, fresh)
				}
				time.Sleep(s.lasts)
				done()
			}
		})
	}
}

func TestDrainsSideBySideCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Moves
		first, _ := m.Join(address, "7", 5*time.Second)
		for other, i := address.Next(), 0; i < 2; other, i = other.Next(), i+1 {
			time.Sleep(time.Second)
			if turn, _ := m.Join(other, "7", 5*time.Second); !turn.End.Equal(first.End) {
				t.Errorf("%v ends %v after the first", other, turn.End.Sub(first.End))
			}
		}
	})
}
