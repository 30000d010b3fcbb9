package pair

import (
	"os"
	"slices"
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

var onTwoNetworks = map[string]layout{
	"addresses":          {lan: true, links: 1, takeover: Addresses},
	"addresses, fencing": {lan: true, links: 1, takeover: Addresses, fencing: true, deviceTime: tick},
	"a device":           {lan: true, links: 1, fencing: true, deviceTime: 2 * tick},
	"everything":         {lan: true, links: 1, takeover: Everything, tieBreaker: true},

	"a device, riding out":   {lan: true, links: 1, fencing: true, deviceTime: 2 * tick, rideOut: alike(3 * tick)},
	"everything, riding out": {lan: true, links: 1, takeover: Everything, tieBreaker: true, rideOut: alike(8 * tick)},
}

func alike(span time.Duration) [2]time.Duration { return [2]time.Duration{span, span} }

func (s *site) pullLAN(i int) { s.hosts[i].noLAN = true }

func (s *site) plugLAN(i int) { s.hosts[i].noLAN = false }

func TestEveryStoryOnTwoNetworks(t *testing.T) {
	if testing.Short() {
		t.Skip("a slow test: make suites runs it")
	}
	all := slices.Concat(events, ofEach("loses its LAN", (*site).pullLAN), ofEach("gets its LAN back", (*site).plugLAN))
	for name, l := range onTwoNetworks {
		for l.active = range 2 {
			s := newSite(l)
			s.pullLAN(l.active)
			s.events = 1
			if os.Getenv("SYSTOLE_LONG") != "" || (name == "everything" && l.active == 0) {
				s.events = 2
			}
			if _, story := exploreInTime(s, all); story != "" {
				t.Fatalf("%s, %s has the site and no LAN:\n%s", name, siteNames[l.active], story)
			}
		}
	}
}

func TestWhoServesOnTwoNetworks(t *testing.T) {
	const active, idle = 0, 1
	dies := func(who int) func(*site, int) {
		return func(s *site, a int) {
			s.powerOff(a ^ who)
			s.pullLAN(1 - a ^ who)
		}
	}
	takerDies := func(s *site, a int) {
		s.devicesFail = true
		s.play(a, (*site).pullLAN)
		s.powerOff(1 - a)
	}
	switchFails := func(s *site, _ int) {
		s.devicesFail = true
		s.pullLAN(0)
		s.pullLAN(1)
	}
	switchReboots := func(s *site, a int) {
		s.play(a, switchFails)
		s.plugLAN(1 - a)
		for range 3 {
			s.tick()
		}
		s.repair()
	}
	for name, c := range map[string]struct {
		fault  func(s *site, active int)
		serves int
	}{
		"the active one loses its LAN":      {(*site).pullLAN, idle},
		"the idle one does":                 {func(s *site, a int) { s.pullLAN(1 - a) }, active},
		"both do":                           {switchFails, active},
		"the idle one has it back first":    {switchReboots, active},
		"the idle one dies on a crossover":  {dies(idle), active},
		"the active one dies on crossover":  {dies(active), idle},
		"the other one dies after it takes": {takerDies, active},
	} {
		for layoutName, l := range onTwoNetworks {
			for l.active = range 2 {
				s := newSite(l)
				s.play(l.active, c.fault)
				winner, loser := s.hosts[l.active^c.serves], s.hosts[1-l.active^c.serves]
				hasData := winner.runs[database] || l.takeover == Addresses
				if !winner.runs[address] || !hasData || loser.runs[address] {
					t.Errorf("%s, %s, the site on %s: the one that should serve runs %v, the other %v",
						name, layoutName, siteNames[l.active], winner.runs, loser.runs)
				}
			}
		}
	}
}

// judged lets a machine that is apart observe the same for a while.
func judged(c *comparison, span time.Duration, o Observation) Facts {
	var f Facts
	for range span / tick {
		f = Facts{Takeover: Addresses}
		c.update(tick, 0, Waiting, o, &f, coarse)
	}
	return f
}

func TestWhoGivesWay(t *testing.T) {
	const lan, wan, dmz, all = AddressSet(1), AddressSet(2), AddressSet(4), AddressSet(7)
	sees := func(b Beacon) PeerBeacon { return PeerBeacon{Seen: true, Beacon: b} }
	for name, c := range map[string]struct {
		lacks, movable    AddressSet
		its               PeerBeacon
		outdone, givesWay bool
	}{
		"the peer has all":           {lan, all, sees(Beacon{Ready: true}), true, true},
		"both lack a third":          {lan | dmz, all, sees(Beacon{Ready: true, Lacks: dmz}), true, true},
		"both lack the same":         {lan, all, sees(Beacon{Ready: true, Lacks: lan}), false, false},
		"each lacks another":         {lan, all, sees(Beacon{Ready: true, Lacks: dmz}), false, false},
		"nothing is lacking":         {0, all, sees(Beacon{Ready: true}), false, false},
		"the peer is not ready":      {lan, all, sees(Beacon{}), false, false},
		"no beacon":                  {lan, all, PeerBeacon{}, false, false},
		"an old beacon":              {lan, all, PeerBeacon{true, 2 * tick, Beacon{Ready: true}}, false, false},
		"the peer holds the address": {lan, all, sees(Beacon{Ready: true, Holds: lan}), true, false},
		"the address cannot move":    {lan, wan, sees(Beacon{Ready: true}), true, false},
	} {
		survey := Survey{PeerAddresses: Unanswered, Lacks: c.lacks, Holds: wan, Movable: c.movable}
		o := Observation{Survey: survey, PeerBeacon: c.its}
		if f := judged(&comparison{}, time.Minute, o); f.PeerBetterConnected != c.outdone || f.GivesWay != c.givesWay {
			t.Errorf("%s: outdone %v, gives way %v", name, f.PeerBetterConnected, f.GivesWay)
		}
	}
}

func TestAddressesThatThePeerDoesNotTakeComeBack(t *testing.T) {
	for answer, want := range map[Answer]bool{Answered: true, Unanswered: false} {
		var c comparison
		survey := Survey{PeerAddresses: answer, Lacks: 1, Movable: 3}
		o := Observation{Survey: survey, PeerBeacon: PeerBeacon{true, 0, Beacon{Ready: true}}}
		if !judged(&c, coarse.NoProgressTimeout, o).GivesWay {
			t.Error("the peer gets no time")
		}
		for range 20 {
			if judged(&c, tick, o).GivesWay != want {
				t.Fatalf("the peer answers for an address: %v, and it gives way: %v", want, !want)
			}
		}
	}
}

func TestPinnedMachineIsNotReady(t *testing.T) {
	f := Facts{Takeover: Addresses, Survey: Survey{TieBreaker: Answered}}
	for _, pinned := range []bool{false, true} {
		if b := new(comparison).beacon(false, Observation{Settings: Settings{FailoverMayBeBlocked: pinned}}, f); b.Ready == pinned {
			t.Errorf("pinned %v, ready %v", pinned, b.Ready)
		}
	}
}

func TestBeaconsOfOthersAreIgnored(t *testing.T) {
	virtual := []string{"192.0.2.10", "2001:db8::10"}
	sent := Beacon{Ready: true, Lacks: 2, Holds: 1}
	padded := append(sent.Encode(SenderIDOf("a", virtual)), 0, 0, 0)
	if got, ok := DecodeBeacon(padded, SenderIDOf("a", virtual)); !ok || got != sent {
		t.Errorf("got %+v, %v", got, ok)
	}
	for _, other := range []SenderID{SenderIDOf("b", virtual), SenderIDOf("a", virtual[:1])} {
		if _, ok := DecodeBeacon(padded, other); ok {
			t.Error("another call sign is accepted")
		}
	}
	if every := BeaconEvery(lease.Timing{DetectWithin: time.Minute}); !(PeerBeacon{Seen: true, Age: 2 * every}).recent() {
		t.Errorf("beacons every %v are too rare", every)
	}
}

func FuzzDecodeBeacon(f *testing.F) {
	from := SenderIDOf("a", nil)
	f.Add(Beacon{Ready: true, Lacks: 5}.Encode(from))
	f.Add(from[:])
	f.Fuzz(func(t *testing.T, payload []byte) {
		b, ok := DecodeBeacon(payload, from)
		if again, _ := DecodeBeacon(b.Encode(from), from); ok && again != b {
			t.Errorf("%+v comes back as %+v", b, again)
		}
	})
}
