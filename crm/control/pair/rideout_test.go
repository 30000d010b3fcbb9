package pair

import (
	"slices"
	"testing"
	"time"

	"systole/crm/config/effective"
	"systole/crm/consensus/lease"
	"systole/crm/control/division"
)

var fourTicks = [2]time.Duration{4 * tick, 4 * tick}

var rideOutLayouts = map[string]layout{
	"a device":        {links: 1, rideOut: fourTicks, fencing: true, deviceTime: 2 * tick},
	"unequal records": {links: 1, rideOut: [2]time.Duration{4 * tick, tick}, fencing: true, deviceTime: 2 * tick},
	"a tie-breaker":   {links: 1, rideOut: fourTicks, fencing: true, deviceTime: 2 * tick, tieBreaker: true},
	"addresses":       {links: 1, rideOut: fourTicks, takeover: Addresses, tieBreaker: true},
	"everything":      {links: 1, rideOut: fourTicks, takeover: Everything, tieBreaker: true, quick: true},
}

// standStill pauses a machine for just under the ride-out.
func (s *site) standStill(i int) {
	if s.shared() {
		s.hosts[i].pause, s.hosts[i].slept = 3*tick, 3*tick
	}
}

func (s *site) standStillWithItsClock(i int) {
	if s.shared() {
		s.hosts[i].pause = 3 * tick
		s.drifted = true
		s.excused = s.excused || s.takeover == Everything
	}
}

func TestEveryStoryWithARideOut(t *testing.T) {
	if testing.Short() {
		t.Skip("a slow test: make suites runs it")
	}
	all := slices.Concat(events,
		ofEach("stands still", (*site).standStill),
		ofEach("stands still, and so does its clock", (*site).standStillWithItsClock),
		ofEach("is reported to be off", func(s *site, i int) { s.saysOff[i] = s.fencing }),
		[]event{{"both are reported to be off", func(s *site) { s.saysOff = [2]bool{s.fencing, s.fencing} }}},
	)
	total := 0
	for name, l := range rideOutLayouts {
		for l.active = range 2 {
			s := newSite(l)
			s.events = 2
			sites, story := exploreInTime(s, all)
			if story != "" {
				t.Fatalf("%s, the site on %s:\n%s", name, siteNames[l.active], story)
			}
			total += sites
		}
	}
	t.Logf("%d states", total)
}

func TestHiccupsDoNoHarm(t *testing.T) {
	for name, fault := range map[string]func(*site, int){
		"pause": (*site).standStill, "pause of the clock too": (*site).standStillWithItsClock,
		"unplugged": setPort(unplugged), "blocked": setPort(blocked), "deaf": setPort(deaf),
	} {
		for layoutName, l := range rideOutLayouts {
			for story := range 4 {
				l.active = story % 2
				s := newSite(l)
				fault(&s, story/2)
				for at := range restTicks {
					if at == 3 {
						s.repair()
					}
					s.tick()
					active, idle := s.hosts[l.active], s.hosts[1-l.active]
					stays := func(v service) bool { return active.runs[v] && !idle.runs[v] }
					if active.actions.Fence || idle.actions.Fence || !stays(database) || !(l.quick || stays(address)) {
						t.Fatalf("%s, %s, story %d, tick %d:\n%+v\n%+v", name, layoutName, story, at, active, idle)
					}
				}
			}
		}
	}
}

const usualRideOut = 6 * time.Second

func TestWhoFencesWhenWithARideOut(t *testing.T) {
	const s = time.Second
	first := Order{Heavier: true, GoesFirst: true}
	for name, c := range map[string]struct {
		order                      Order
		power                      Power
		answers, rebooted, ordered bool
		want                       time.Duration
	}{
		"the first":                {order: first, want: 6 * s},
		"the second":               {want: 11 * s},
		"off, says the first":      {order: first, power: Power{PeerOff: true}},
		"but an address answers":   {order: first, power: Power{PeerOff: true}, answers: true, want: 6 * s},
		"off, says the second":     {power: Power{PeerOff: true, SelfOn: true}},
		"but it may be called off": {power: Power{PeerOff: true}, want: 11 * s},
		"a new boot":               {order: first, rebooted: true},
		"on an order":              {ordered: true},
	} {
		o := atRest(eitherName[0])
		o.Order, o.DeviceBusy = c.order, c.ordered
		o.Order.RideOut = usualRideOut
		m, _ := Start(lease.Default(), Voter, true)
		m.Step(0, o)
		o.Contact, o.DeviceBusy = Silent, false
		m.Step(lease.DefaultDetectWithin, o)
		o.Survey.PeerAddresses, o.Power = answer(c.answers), c.power
		if c.rebooted {
			o.PeerBoot++
		}
		took := time.Duration(0)
		for d := m.Step(0, o); !d.Actions.Fence && took < never; d = m.Step(s/10, o) {
			took += s / 10
		}
		if took != c.want {
			t.Errorf("%s: it fences after %v, want %v", name, took, c.want)
		}
	}
}

func TestWhenDataIsTaken(t *testing.T) {
	got := after(eitherName[0], func(o *Observation) {
		o.Settings.Takeover = Everything
		o.PeerPromise = lease.Record{GiveUp: 20 * time.Second, RideOut: lease.RideOut{Span: 9 * time.Second}}
	}, func(d Decision) bool { return d.DataWaitOver })
	if got.Truncate(time.Second) != 31*time.Second {
		t.Errorf("after %v", got)
	}
}

func TestOnlyQuickResourcesMoveAtOnce(t *testing.T) {
	const mirror = "clone apps app meta promotable=true\nprimitive db ocf:own:db\ngroup g db vip\n" +
		"colocation c inf: g apps:Promoted\norder o Mandatory: apps:promote g:start"
	for text, want := range map[string][2]string{"": {"+vip", "-vip"}, "group g vip app": {}, "group g app vip": {}, mirror: {}} {
		doc := onPaper(t, "a", "property two-node-takeover=everything\n"+text)
		digest := division.RideOut(effective.Read(doc.Root(), paperTime), division.Pair).Quick.Digest()
		f := Facts{Takeover: Everything, Armed: true, Limit: Limit{OnlyQuick: true, PeersQuick: digest}}
		taker, giver := Provisional.Scope(scopeOn(doc, "b"), f, false), Isolated.Scope(scopeOn(doc, "a"), f, false)
		got := [2]string{played(t, taker, doc), played(t, giver, doc)}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
		taker.PeersQuick++
		if played(t, taker, doc) != "" {
			t.Errorf("%q: it takes from a peer with other quick resources", text)
		}
	}
}

func TestUnheard(t *testing.T) {
	const s = time.Second
	e := NewDetector(lease.Default(), 9, 0)
	unheard := func(now time.Duration, echo Heartbeat) time.Duration {
		e.Receive(now, Heartbeat{Stamp: Stamp{5, e.Last.Seq + 1}, Echo: echo.Stamp})
		return e.ContactState(now, 0, Names{}).EchoAge
	}
	first := e.Next(s, Heartbeat{State: Together})
	got := []time.Duration{unheard(s, Heartbeat{}), unheard(5*s, first), unheard(7*s, e.Next(6*s, Heartbeat{State: Isolated})), unheard(9*s, e.Next(8*s, Heartbeat{State: Yielded}))}
	if !slices.Equal(got, []time.Duration{noEcho, 4 * s, 6 * s, s}) {
		t.Errorf("got %v", got)
	}
}

func TestStalledDisk(t *testing.T) {
	for name, c := range map[string]struct {
		own, rideOut, want time.Duration
		peers              bool
	}{
		"its own":     {own: time.Second, rideOut: usualRideOut, want: time.Minute},
		"the peer's":  {peers: true, rideOut: usualRideOut, want: time.Minute},
		"no ride-out": {peers: true, want: 6 * time.Second},
		"an error":    {rideOut: usualRideOut, want: 6 * time.Second},
	} {
		o := atRest(eitherName[0])
		m, _ := Start(lease.Default(), Voter, true)
		m.Step(0, o)
		o.Committed, o.Order.RideOut = false, c.rideOut
		o.WriteAge, o.PeerHeartbeat.DiskHangs = c.own, c.peers
		took := time.Second
		for m.Step(time.Second, o).State == Together && took < time.Hour {
			took += time.Second
		}
		if took != c.want {
			t.Errorf("%s: they part after %v, want %v", name, took, c.want)
		}
	}
}

func TestForeseenFencingAfterAQuickAddress(t *testing.T) {
	s := Settings{Fencing: true, Takeover: Addresses, TieBreakers: []string{"192.0.2.1"}, Delay: defaultDelay}
	for quick, want := range map[uint64]time.Duration{0: usualRideOut, 1: usualRideOut + 2*defaultDelay} {
		promise := lease.Record{RideOut: lease.RideOut{Span: usualRideOut, Quick: quick}}
		dead := Side{Name: "a", Promise: promise, Runs: Rank{HasAddress: true}}
		if got := Foresee(lease.Default(), s, Side{Name: "b", Promise: promise}, dead).Fences; got.Truncate(time.Second) != want {
			t.Errorf("digest %d: after %v, want %v", quick, got, want)
		}
	}
}

// The newest echo is from before the first outage in both cases.
func TestOutageRightAfterAMeeting(t *testing.T) {
	for pause, overslept := range map[time.Duration]bool{time.Second / 2: false, 5 * time.Second: true} {
		o := atRest(eitherName[0])
		o.Order.RideOut, o.EchoAge = usualRideOut, 10*time.Second
		m, _ := Start(lease.Default(), Voter, true)
		m.state, o.MeetResult = Meeting, Settled
		if d := m.Step(0, o); d.State != Together {
			t.Fatalf("after the meeting: %s", d.State)
		}
		o.Contact, o.Leased = Silent, false
		m.Step(pause, o)
		if m.race.noticedLate != overslept {
			t.Errorf("a step of %s: overslept is %t", pause, m.race.noticedLate)
		}
	}
}
