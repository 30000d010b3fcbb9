package pair

import "testing"

func TestReunions(t *testing.T) {
	type step struct{ own, peer State }
	const silent = stateCount
	both := step{Together, Together}
	for name, c := range map[string]struct {
		steps       []step
		all, splits uint64
	}{
		"nothing happens":      {[]step{both, both}, 0, 0},
		"a split":              {[]step{{Waiting, silent}, {Meeting, Provisional}, {Together, Meeting}, both}, 1, 1},
		"the peer still stops": {[]step{{Waiting, silent}, {Meeting, Provisional}, {Together, Meeting}}, 0, 0},
		"this one stood still": {[]step{both, {Together, Provisional}, both}, 1, 1},
		"this one reboots":     {[]step{{Newcomer, Alone}, {Together, Alone}, both}, 1, 0},
		"the peer reboots":     {[]step{{Provisional, silent}, {Meeting, Newcomer}, both}, 1, 0},
		"the peer is fenced":   {[]step{{Waiting, silent}, {Proven, silent}, {Alone, silent}, {Alone, silent}}, 1, 0},
		"the peer leaves":      {[]step{{Together, Resigned}, {Proven, Resigned}, {Alone, silent}}, 0, 0},
		"both were alone":      {[]step{{Alone, silent}, {Alone, Overruled}, {Inviting, Newcomer}, both}, 1, 1},
	} {
		var r Reunions
		for _, s := range c.steps {
			f := Facts{Contact: InTouch, PeerState: s.peer}
			if s.peer == silent {
				f = Facts{Contact: Silent, PeerState: Together}
			}
			r = r.After(Decision{State: s.own, Facts: f})
		}
		if r.All != c.all || r.Splits != c.splits {
			t.Errorf("%s: %+v, want %d reunions and %d splits", name, r, c.all, c.splits)
		}
	}
}
