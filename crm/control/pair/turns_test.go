package pair

import (
	"slices"
	"testing"
	"time"
)

func TestTurnsNeverOverlap(t *testing.T) {
	const s = time.Second
	for _, delays := range [][2]time.Duration{{5 * s, 5 * s}, {12 * s, 5 * s}, {5 * s, 9 * s}} {
		first := turns{ownLength: delays[0], peerLength: delays[1], opening: 2 * s, timeout: time.Minute}
		second := turns{ownLength: delays[1], peerLength: delays[0], opening: 2 * s, timeout: time.Minute}
		var longest [2]time.Duration
		for phase := time.Duration(0); phase < first.cycle(); phase += s / 2 {
			later := (phase + first.opening) % second.cycle()
			now := [2]time.Duration{first.remainingInTurn(phase, Order{GoesFirst: true}), second.remainingInTurn(phase, Order{})}
			soon := [2]time.Duration{first.remainingInTurn(later, Order{GoesFirst: true}), second.remainingInTurn(later, Order{})}
			for i := range 2 {
				longest[i] = max(longest[i], now[i])
				if now[i] > 0 && now[1-i]+soon[1-i] > 0 {
					t.Fatalf("%v: at %v the turns last for %v, and an opening later for %v", delays, phase, now, soon)
				}
			}
		}
		if min(longest[0], longest[1]) < time.Minute {
			t.Errorf("%v: the longest turns are %v", delays, longest)
		}
	}
}

var slowLayouts = map[string]layout{
	"a quick device": {links: 1, fencing: true, deviceTime: 2 * tick, timeout: 6 * tick, rideOut: fourTicks, tieBreaker: true},
	"a slow device":  {links: 1, fencing: true, deviceTime: 2 * tick, timeout: 6 * tick, login: 5 * tick},
}

func TestEveryStoryWithDevicesThatHang(t *testing.T) {
	some := slices.Concat(
		ofEach("is unplugged", setPort(unplugged)),
		ofEach("goes deaf", setPort(deaf)),
		ofEach("loses its power", (*site).powerOff),
		[]event{
			{"the link is cut", func(s *site) { s.cutLinks = s.links }},
			{"the devices answer", func(s *site) { s.devicesHang = false }},
		},
	)
	for name, l := range slowLayouts {
		for l.active = range 2 {
			s := newSite(l)
			s.devicesHang = true
			s.events = 2
			if _, story := exploreInTime(s, some); story != "" {
				t.Fatalf("%s, the site on %s:\n%s", name, siteNames[l.active], story)
			}
		}
	}
}

func TestUnpluggedMachineLosesWithASlowDevice(t *testing.T) {
	s := newSite(slowLayouts["a slow device"])
	s.play(s.active, setPort(unplugged))
	if !s.hosts[1-s.active].runs[database] {
		t.Error("the machine that has a network does not serve")
	}
}
