package pair

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"
)

// This file lets every few events happen to the model of site_test.go, in every order and at every distance in time.

// event changes a site, unless it cannot happen there.
type event struct {
	name string
	do   func(*site)
}

// ofEach makes an event for either machine.
func ofEach(name string, do func(s *site, i int)) []event {
	return []event{{"a " + name, func(s *site) { do(s, 0) }}, {"b " + name, func(s *site) { do(s, 1) }}}
}

func setPort(p port) func(*site, int) { return func(s *site, i int) { s.hosts[i].port = p } }

func (s *site) repair() {
	s.hosts[0].port, s.hosts[1].port = forwarding, forwarding
	s.hosts[0].noLAN, s.hosts[1].noLAN = false, false
	s.cutLinks, s.segregated = 0, false
	s.gatewayMute, s.devicesFail = false, false
}

func (s *site) switchOn(i int) {
	if !s.hosts[i].on && s.commands[i] == 0 {
		s.boot(i)
	}
}

func (s *site) shutDown(i int) {
	if me := &s.hosts[i]; s.shared() && !s.hosts[1-i].leaving {
		clear(me.runs[:])
		me.leaving = true
	}
}

// failToStop ends the daemon while the database runs on.
func (s *site) failToStop(i int) {
	if me := &s.hosts[i]; me.runs[database] {
		me.session = session{on: true}
		me.runs[database] = true
		s.excused = s.excused || s.takeover == Everything || s.hosts[1-i].voteRole == OnlyVoter
	}
}

func (s *site) confirm(i int) {
	if s.hosts[i].daemon && !s.hosts[1-i].on {
		s.hosts[i].proof = Administrator
		s.tick()
	}
}

func (s *site) restore() {
	me := &s.hosts[s.active]
	if s.snapshot.voteRole != NoPair && s.commands[s.active] == 0 {
		me.disk, me.restored = s.snapshot, true
		s.snapshot = disk{}
		s.boot(s.active)
	}
}

var events = slices.Concat(
	ofEach("is unplugged", setPort(unplugged)),
	ofEach("has a port that does not forward", setPort(blocked)),
	ofEach("goes deaf", setPort(deaf)),
	ofEach("loses its power", (*site).powerOff),
	ofEach("boots", (*site).switchOn),
	ofEach("shuts down", (*site).shutDown),
	ofEach("shuts down, and a stop fails", (*site).failToStop),
	ofEach("is told, truly, that its peer is off", (*site).confirm),
	[]event{
		{"a link is cut", func(s *site) { s.cutLinks = min(s.cutLinks+1, s.links) }},
		{"no frame passes between the two", func(s *site) {
			s.segregated = true
			s.excused = s.excused || s.takeover == Everything
		}},
		{"the switch goes, and the devices with it", func(s *site) {
			s.hosts[0].port, s.hosts[1].port = unplugged, unplugged
			s.devicesFail = s.fencing
		}},
		{"the gateway drops pings", func(s *site) { s.gatewayMute = s.tieBreaker }},
		{"the devices fail or recover", func(s *site) { s.devicesFail = s.fencing && !s.devicesFail }},
		{"the active machine is put in maintenance", func(s *site) { s.maintenance = s.maintenance || (s.shared() && s.takeover > Nothing) }},
		{"the snapshot is restored", (*site).restore},
		{"the network is mended", (*site).repair},
	},
)

// unsafe says which claim of DESIGN.md does not hold; "" if all do.
func (s *site) unsafe() string {
	a, b := s.hosts[0], s.hosts[1]
	switch {
	case a.shot && b.shot && !s.drifted:
		return "they have switched each other off"
	case a.runs[database] && b.runs[database] && !s.excused:
		return "the database runs twice"
	case s.mixed:
		return "a restored log is joined with the other"
	}
	return ""
}

// idle says what is wrong with a site that has come to rest; "" if nothing is.
func (s *site) idle() string {
	for i, me := range s.hosts {
		peer := s.hosts[1-i]
		mustTake := s.state(1-i) == Isolated && me.armed && s.pings(i)
		mustFence := s.fencing && !s.devicesFail && !s.devicesHang && me.armed && s.pings(i) && !peer.daemon
		for v := address; v <= s.takeover; v++ {
			if mustTake && peer.own[v] && !peer.runs[v] && !me.runs[v] {
				return "one has given up what the other does not take"
			}
		}
		if mustFence && !me.runs[database] {
			return "the survivor does not take over"
		}
		if s.inTouch() && (s.state(i) != Together || me.runs[address] == peer.runs[address] || me.runs[database] == peer.runs[database]) {
			return "they hear each other, but do not run the site together"
		}
	}
	return ""
}

// mostSites limits time and memory: beyond it no third event is tried. Those that follow soonest upon the first two come first.
const mostSites = 60_000

// exploreInTime returns how many sites there are, and a story that ends badly if there is one.
func exploreInTime(first site, events []event) (int, string) {
	type visit struct {
		site
		from, later int // later is the site after a tick
		what        string
	}
	seen, index := []*visit{{site: first}}, map[site]int{first: 0}
	reach := func(s site, from int, what string) int {
		at, known := index[s]
		if !known {
			at = len(seen)
			index[s] = at
			seen = append(seen, &visit{site: s, from: from, what: what})
		}
		return at
	}
	story := func(at int, end string) string {
		for ; at > 0; at = seen[at].from {
			end = fmt.Sprintf("%-12v %-12v %s\n%s", seen[at].state(0), seen[at].state(1), seen[at].what, end)
		}
		return end
	}
	for at := 0; at < len(seen); at++ {
		now := seen[at].site
		if why := now.unsafe(); why != "" {
			return len(seen), story(at, why)
		}
		later := now
		later.tick()
		seen[at].later = reach(later, at, "")
		third := first.events-now.events >= 2
		mayHappen := now.events > 0 && (!third || len(seen) < mostSites)
		for i := 0; mayHappen && i < len(events); i++ {
			next := now
			events[i].do(&next)
			if next != now {
				next.events--
				reach(next, at, events[i].name)
			}
		}
	}
	for at := range seen {
		end := seen[at]
		for range restTicks {
			end = seen[end.later]
		}
		if why := end.idle(); why != "" {
			return len(seen), story(at, fmt.Sprintf("%-12v %-12v in the end, %s", end.state(0), end.state(1), why))
		}
	}
	return len(seen), ""
}

var layouts = map[string]layout{
	"no device":             {links: 1},
	"a device":              {links: 1, fencing: true, deviceTime: 2 * tick},
	"a device with a delay": {links: 1, fencing: true, deviceTime: tick, deviceDelay: [2]time.Duration{3 * tick, 0}},
	"two links":             {links: 2, fencing: true, deviceTime: 2 * tick},
	"a tie-breaker":         {links: 1, fencing: true, deviceTime: 2 * tick, tieBreaker: true},
	"addresses":             {links: 1, takeover: Addresses, tieBreaker: true},
	"addresses, fencing":    {links: 1, takeover: Addresses, fencing: true, deviceTime: tick},
	"everything":            {links: 1, takeover: Everything, tieBreaker: true},
}

// play lets things happen with a long time between them.
func (s *site) play(i int, steps ...func(*site, int)) {
	for _, step := range steps {
		step(s, i)
		s.rest()
	}
}

func (s *site) takeSnapshot(i int) { s.snapshot = s.hosts[i].disk }

// beginnings are pasts that would take too many events.
var beginnings = map[string]func(s *site, active, idle int){
	"together":       func(*site, int, int) {},
	"devices failed": func(s *site, _, _ int) { s.devicesFail = s.fencing },
	"confirmed while the only voter is off": func(s *site, active, idle int) {
		s.play(idle, (*site).shutDown)
		s.play(active, (*site).powerOff)
		s.play(idle, (*site).boot, (*site).confirm)
	},
	"a snapshot of the only voter": func(s *site, active, idle int) {
		s.play(idle, (*site).shutDown)
		s.play(active, (*site).takeSnapshot)
		s.play(idle, (*site).boot)
	},
}

func TestEveryStoryInTime(t *testing.T) {
	if testing.Short() {
		t.Skip("a slow test: make suites runs it")
	}
	total := 0
	for layoutName, l := range layouts {
		for past, begin := range beginnings {
			if past == "devices failed" && !l.fencing { // the same as "together"
				continue
			}
			for l.active = range 2 {
				s := newSite(l)
				begin(&s, l.active, 1-l.active)
				s.events = 2
				if os.Getenv("SYSTOLE_LONG") != "" && past == "together" && l.active == 1 {
					s.events = 3
				}
				sites, story := exploreInTime(s, events)
				if story != "" {
					t.Fatalf("%s, %s, the site on %s:\n%s", layoutName, past, siteNames[l.active], story)
				}
				total += sites
			}
		}
	}
	t.Logf("%d states", total)
}

// The exploration allows either machine to win. These are the faults in which it matters.
func TestWhoSurvives(t *testing.T) {
	cut := func(s *site, _ int) { s.cutLinks = s.links }
	ofIdle := func(p port) func(*site, int) { return func(s *site, active int) { s.hosts[1-active].port = p } }
	switchReboots := func(s *site, _ int) {
		s.hosts[0].port, s.hosts[1].port = unplugged, unplugged
		s.devicesFail = true
	}
	for name, c := range map[string]struct {
		fault            func(s *site, active int)
		repaired         bool
		activeOn, idleOn bool
	}{
		"all links are cut":            {fault: cut, activeOn: true},
		"the idle one is unplugged":    {fault: ofIdle(unplugged), activeOn: true},
		"its port does not forward":    {fault: ofIdle(blocked), activeOn: true},
		"the active one is unplugged":  {fault: setPort(unplugged), idleOn: true},
		"the switch is away, and back": {fault: switchReboots, repaired: true, activeOn: true, idleOn: true},
	} {
		for layoutName, l := range layouts {
			for l.active = 0; l.fencing && l.active < 2; l.active++ {
				s := newSite(l)
				s.play(l.active, c.fault)
				for range restTicks { // at each moment of the turns
					s.tick()
					end := s
					if c.repaired {
						end.repair()
						end.rest()
					}
					if active, idle := end.hosts[l.active].on, end.hosts[1-l.active].on; active != c.activeOn || idle != c.idleOn {
						t.Fatalf("%s, %s, the site on %s: the active one is on: %v, the idle one: %v", name, layoutName, siteNames[l.active], active, idle)
					}
				}
			}
		}
	}
}

func TestLastMachineOutlastsItsGateway(t *testing.T) {
	for _, l := range []layout{layouts["addresses"], layouts["everything"]} {
		for l.active = range 2 {
			for dead := range 2 {
				s := newSite(l)
				s.play(dead, (*site).powerOff)
				before := s.hosts[1-dead].runs
				s.gatewayMute = true
				s.rest()
				if after := s.hosts[1-dead].runs; after != before || !after[address] {
					t.Errorf("%+v, %s is dead: the other ran %v, and runs %v", l, siteNames[dead], before, after)
				}
			}
		}
	}
}

func TestAddressStaysWhenTheOnlyVoterBoots(t *testing.T) {
	for first := range 2 {
		s := newSite(layouts["addresses"])
		s.play(first, (*site).shutDown)
		s.play(1-first, (*site).powerOff)
		s.play(first, (*site).boot)
		s.boot(1 - first)
		for range restTicks {
			s.tick()
			if !s.hosts[first].runs[address] || s.hosts[1-first].runs[address] {
				t.Fatalf("the address has left %s in the states %v and %v", siteNames[first], s.state(0), s.state(1))
			}
		}
	}
}
