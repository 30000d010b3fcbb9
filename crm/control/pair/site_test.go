package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file is the model that timed_test.go explores: two whole Machines, with their networks, fence devices, log, an address and a
// database. Time passes in ticks, and a heartbeat takes one.

const tick = time.Second

var (
	coarse    = lease.Timing{DetectWithin: tick, NodeLease: tick, NoProgressTimeout: 5 * tick}
	siteNames = [2]string{"a", "b"}
	gateway   = []string{"gateway"}
)

// layout is what does not change.
type layout struct {
	fencing     bool
	takeover    Reach
	tieBreaker  bool
	links       int
	deviceDelay [2]time.Duration // before each machine's attempt reaches the device
	deviceTime  time.Duration    // from then until the power goes, whatever happens meanwhile
	login       time.Duration    // for how long an agent must run before it sends its command
	timeout     time.Duration
	active      int              // the machine that has the site at first
	rideOut     [2]time.Duration // in each machine's record
	quick       bool             // the address
	lan         bool             // the links are on a second network, which has an address too
}

// port is the state of a machine's network card, which carries all its links.
type port uint8

const (
	forwarding port = iota
	unplugged
	blocked // it has a carrier
	deaf    // a firewall lets nothing in but ARP
)

// service is one of two. Each is within the Reach of its number and above.
type service = Reach

const (
	address  service = Addresses
	database service = Everything
)

// disk is what outlasts a boot.
type disk struct {
	voteRole VoteRole
	end      uint64 // of the log
	history  History
}

type host struct {
	disk
	port     port
	noLAN    bool
	restored bool // its log lacks entries that it once had
	shot     bool // a device has switched it off
	session
}

// session is what a power cut ends.
type session struct {
	on, daemon, leaving bool
	armed, dirty        bool
	machine             Machine
	actions             Actions
	sent, heard         Heartbeat
	beacon              PeerBeacon // the one that it sends
	talk                MeetResult
	proof               Source
	attempt             time.Duration // for how long it has been fencing
	attemptEnded        bool
	agent               time.Duration // for how long its agent has been running
	unheard             time.Duration
	pause, slept        time.Duration // how long it will stand still, and how far its clock will have moved then
	runs, own           [database + 1]bool
}

type site struct {
	*layout
	hosts       [2]host
	commands    [2]time.Duration // until a device cuts each machine's power; 0 for never
	cutLinks    int
	segregated  bool // both reach the gateway, but no frame passes between them
	gatewayMute bool // it drops pings
	devicesFail bool
	devicesHang bool    // agents wait for them
	saysOff     [2]bool // the devices' status, even of a machine that is on
	drifted     bool    // a clock has stood still
	maintenance bool
	snapshot    disk // of the active machine
	excused     bool // something has happened after which docs/safety.md allows the database to run twice
	mixed       bool // a restored log has been joined with the other
	events      int  // that may still happen
}

func newSite(l layout) site {
	s := site{layout: &l}
	for i := range s.hosts {
		s.hosts[i].disk = disk{voteRole: Voter, end: 1}
		s.boot(i)
	}
	s.rest()
	return s
}

func (s *site) boot(i int) {
	h := &s.hosts[i]
	machine, first := Start(coarse, h.voteRole, false)
	machine.timing = &coarse
	h.session = session{on: true, daemon: true, machine: machine, actions: first.Actions, unheard: s.longestUnheard()}
	h.shot, h.history.Fresh = false, false
}

// longestUnheard is where the model stops counting.
func (s *site) longestUnheard() time.Duration {
	longest := max(s.rideOut[0], s.rideOut[1])
	return longest + min(longest, tick)
}

func (s *site) powerOff(i int) { s.hosts[i].session = session{} }

// restTicks is longer than any wait.
const restTicks = 60

func (s *site) rest() {
	for range restTicks {
		s.tick()
	}
}

func (s *site) state(i int) State { return s.hosts[i].machine.state }

func (s *site) passesFrames(i int) bool {
	h := &s.hosts[i]
	return h.pause == 0 && (h.port == forwarding || h.port == deaf)
}

func (s *site) adjacent() bool { return s.passesFrames(0) && s.passesFrames(1) && !s.segregated }

func (s *site) hears(i int) bool {
	running := s.hosts[i].daemon && s.hosts[1-i].sent.Seq > 0
	return running && s.adjacent() && s.cutLinks < s.links && s.hosts[i].port != deaf && s.lanWorks()
}

func (s *site) lanWorks() bool { return !s.hosts[0].noLAN && !s.hosts[1].noLAN }

func (s *site) inTouch() bool { return s.hears(0) && s.hears(1) }

func (s *site) pings(i int) bool { return s.hosts[i].port == forwarding && !s.gatewayMute }

// connected reports whether raft's messages pass.
func (s *site) connected() bool {
	return s.inTouch() && !s.state(0).Disconnected() && !s.state(1).Disconnected()
}

func (s *site) shared() bool {
	return s.connected() && s.hosts[0].voteRole == Voter && s.hosts[1].voteRole == Voter
}

func answer(yes bool) Answer {
	if yes {
		return Answered
	}
	return Unanswered
}

func (s *site) survey(i int) Survey {
	me := s.hosts[i]
	peerAnswers := s.adjacent() && s.hosts[1-i].runs[address]
	v := Survey{
		Neighbour:           answer(s.passesFrames(i)),
		NoCarrier:           me.port == unplugged,
		PeerAddresses:       answer(peerAnswers && !me.runs[address]),
		PeerAddressesVacant: me.heard.HasAddress && !peerAnswers && me.port != unplugged,
		OwnAddressClaimed:   peerAnswers && me.runs[address],
	}
	if s.tieBreaker {
		v.TieBreaker = answer(s.pings(i))
	}
	if s.lan {
		const onLAN, both = AddressSet(1), AddressSet(3)
		v.Movable = both
		switch {
		case me.port == unplugged:
			v.Lacks = both
		case me.noLAN:
			v.Lacks = onLAN
		}
		if me.runs[address] {
			v.Holds = both &^ v.Lacks
		}
	}
	return v
}

func (s *site) observe(i int) Observation {
	me := s.hosts[i]
	o := Observation{
		Names:    Names{siteNames[i], siteNames[1-i]},
		Settings: Settings{Fencing: s.fencing, Takeover: s.takeover, Delay: 3 * tick, DeviceDelay: s.deviceDelay[i], PeerDeviceDelay: s.deviceDelay[1-i]},
		VoteRole: me.voteRole, Armed: me.armed, Dirty: me.dirty, History: me.history, Applied: me.end, LastIndex: me.end, Committed: true,
		Leased: s.shared() || s.state(i) == Alone, Policy: lease.PolicyIgnore, PeerPromise: lease.Record{GiveUp: 2 * tick}, ShuttingDown: me.leaving,
		ContactState: ContactState{PeerHeartbeat: me.heard, PeerKnowsWeStay: true}, MeetResult: me.talk, Links: s.links, AllLinksSilent: s.links > 1 && !s.hears(i),
		Precheck: Survey{Neighbour: Answered}, Proof: Proof{From: me.proof}, AttemptEnded: me.attemptEnded,
	}
	o.Settings.DeviceTimeout = s.timeout
	if s.tieBreaker {
		o.Settings.TieBreakers = gateway
	}
	if s.maintenance {
		o.Settings = o.Settings.withNodeInMaintenance()
	}
	if s.hears(i) {
		o.PeerHeartbeat, o.Contact = s.hosts[1-i].sent, OneWay
	}
	if s.inTouch() {
		o.Contact = InTouch
	}
	if me.actions.Survey {
		o.Survey = s.survey(i)
	}
	o.Promise.RideOut.Span, o.PeerPromise.RideOut.Span = s.rideOut[i], s.rideOut[1-i]
	o.EchoAge = me.unheard
	if s.adjacent() {
		o.PeerBeacon = s.hosts[1-i].beacon
	}
	o.Ping.Answered = me.actions.Ping && s.tieBreaker && s.pings(i)
	if me.actions.AskPower {
		o.Power = Power{PeerOff: s.saysOff[1-i], SelfOn: !s.saysOff[i]}
	}
	o.Order = o.order(me.sent.Rank, o.PeerHeartbeat.Rank)
	if acknowledged := s.hosts[1-i].heard; acknowledged.Seq > 0 && o.Order != o.order(acknowledged.Rank, o.PeerHeartbeat.Rank) {
		o.Order = Order{PeerMayDisagree: true, GoesFirst: o.hasLowerName(), RideOut: o.Order.RideOut}
	}
	o.Runs.HasAddress = me.runs[address]
	for _, runs := range me.runs {
		if runs {
			o.Runs.Active++
		}
	}
	return o
}

// tick lets both machines work at the same time, each on what the other was at its beginning.
func (s *site) tick() {
	s.runDevices()
	before := *s
	for i := range s.hosts {
		if view := before; view.hosts[i].daemon {
			view.work(i)
			s.hosts[i] = view.hosts[i]
			s.excused = s.excused || view.excused
		}
	}
	for i := range s.hosts {
		s.askDevice(i)
		s.replicate(i)
	}
	s.schedule()
}

// work makes steps until the state stays, and there has been a survey.
func (s *site) work(i int) {
	me := &s.hosts[i]
	if me.pause > 0 {
		me.pause -= tick
		return
	}
	passed := tick + me.slept
	me.slept = 0
	me.unheard = min(me.unheard+passed, s.longestUnheard())
	if s.inTouch() {
		me.unheard = 0
	}
	for elapsed, again := passed, true; again && me.daemon; elapsed = 0 {
		o, was := s.observe(i), s.state(i)
		d := me.machine.Step(elapsed, o)
		again = d.State != was || d.Actions.Survey != me.actions.Survey || (d.Actions.AskPower && !me.actions.AskPower)
		me.machine.disconnectedFor = 0 // they would grow for ever
		me.machine.outage = outage{}
		me.machine.flapping = flapping{}
		d.Heartbeat.RidingOut = false
		me.machine.logStalledFor = min(me.machine.logStalledFor, coarse.NoProgressTimeout+tick)
		me.heard, me.sent = o.PeerHeartbeat, d.Heartbeat
		me.sent.Seq, me.sent.Echo = 1, Stamp{}
		me.actions, me.armed = d.Actions, d.Actions.Arm
		me.beacon = PeerBeacon{}
		if s.lan && d.Actions.Beacon {
			me.beacon = PeerBeacon{Seen: true, Beacon: d.Beacon}
		}
		me.history.Shared = d.SharedIndex
		me.proof, me.attemptEnded = Nobody, false
		me.talk = Untried
		s.act(i, was, d)
	}
	if me.actions.Meet {
		me.talk = s.meet(i)
	}
}

func (s *site) act(i int, was State, d Decision) {
	me := &s.hosts[i]
	switch {
	case d.State.Apart():
		if !was.Apart() {
			me.own = me.runs
		}
		unnoticeable := me.runs[database] && !me.runs[address] && s.pings(i) && !s.hears(1-i) // the price of everything
		s.excused = s.excused || (s.takeover == Everything && unnoticeable)
		s.runBranch(i, d.State.Scope(Scope{}, d.Facts, d.DataWaitOver))
	case d.State == Proven:
		me.voteRole = OnlyVoter
		me.history = History{Shared: me.history.Shared, Fork: me.end, Waited: d.ProofDelay, Fresh: true}
		me.end++
	case d.ResignationIsOver():
		s.powerOff(i)
	case d.Actions.DiscardLog:
		me.disk, me.restored = disk{voteRole: Nonvoter}, false
		s.boot(i)
	case d.Actions.StopAll:
		clear(me.runs[:])
	case was == Listening && d.State == Alone:
		blind := !s.adjacent() && me.port != unplugged && (!s.tieBreaker || s.passesFrames(i))
		peer := s.hosts[1-i]
		hidden := !s.hears(i) && peer.runs[database] && !peer.runs[address]
		s.excused = s.excused || blind || hidden
	}
}

func (s *site) runBranch(i int, scope Scope) {
	me := &s.hosts[i]
	if s.maintenance && i == s.active {
		return
	}
	for _, v := range []service{address, database} {
		runs := scope.GivesUp < v && (me.runs[v] || me.own[v] || scope.Takes >= v)
		if scope.OnlyQuick && (v == database || !s.quick) {
			runs = me.runs[v] || me.own[v]
		}
		me.dirty = me.dirty || runs != me.runs[v]
		me.runs[v] = runs
	}
}

func (s *site) meet(i int) MeetResult {
	me, peer := &s.hosts[i], s.hosts[1-i]
	rest := me.runs
	for v := range rest {
		rest[v] = rest[v] && !peer.runs[v]
	}
	switch (Names{siteNames[i], siteNames[1-i]}).Settle(me.sent, peer.sent, rest != me.runs) {
	case StopEverything:
		clear(me.runs[:])
		return Settled
	case ShareTheLog:
		return Settled
	case StopDuplicates:
		me.runs, me.dirty = rest, true
	}
	return Unsettled
}

func (s *site) askDevice(i int) {
	me := &s.hosts[i]
	switch {
	case !me.actions.Fence:
		me.attempt, me.agent = 0, 0
	case me.attempt < s.deviceDelay[i]:
		me.attempt += tick
	case s.commands[1-i] > 0, me.pause > 0:
	case me.machine.race.turnLeft == 0: // it tries again in its next turn
		me.agent = 0
	case s.devicesFail:
		me.attemptEnded = true
	case s.devicesHang:
	case me.agent < s.login:
		me.agent += tick
	default:
		s.commands[1-i] = s.deviceTime
	}
}

func (s *site) runDevices() {
	for i, left := range s.commands {
		s.commands[i] = max(0, left-tick)
		if left != tick {
			continue
		}
		s.hosts[i].shot = s.hosts[i].on
		s.powerOff(i)
		if by := &s.hosts[1-i]; by.actions.Fence {
			by.proof, by.attemptEnded = Device, true
		}
	}
}

// replicate is what raft does if machine i leads.
func (s *site) replicate(i int) {
	me, peer := &s.hosts[i], &s.hosts[1-i]
	if s.shared() || s.state(i).isOnlyVoter() {
		me.dirty = false
	}
	switch {
	case !s.connected(), me.voteRole == Nonvoter, me.actions.WithholdLog, peer.voteRole == OnlyVoter:
	case me.voteRole == Voter:
		if me.end > peer.end {
			peer.voteRole, peer.end = Voter, me.end
			peer.restored = false
		}
	case peer.voteRole == Voter || peer.end != me.end:
		s.mixed = s.mixed || me.restored
		peer.voteRole, peer.end = Nonvoter, me.end
		peer.restored, peer.dirty = false, false
	case peer.leaving:
	default:
		me.voteRole, peer.voteRole = Voter, Voter
		me.end++
		peer.end++
		me.history.Fork = 0
	}
}

// schedule is the DC: it starts what it does not know to run.
func (s *site) schedule() {
	for _, i := range []int{s.active, 1 - s.active} {
		me, peer := &s.hosts[i], s.hosts[1-i]
		together := s.shared() && s.state(i) == Together && !me.leaving
		for _, v := range []service{address, database} {
			probed := s.connected() && peer.runs[v]
			me.runs[v] = me.runs[v] || ((together || s.state(i) == Alone) && !probed)
		}
	}
}
