package pair

import (
	"time"

	"systole/crm/lease"
)

// This file turns observations and the time between them into facts, and those into a decision.

// Observation is what a machine sees at one moment. It holds no conclusions.
type Observation struct {
	Names
	Settings Settings

	VoteRole VoteRole
	// Armed and Dirty are the marks as they are on the disk.
	Armed, Dirty bool
	History      History
	// Since is [Pulse.Since].
	Since uint64
	// Applied and LastIndex are places in the log. Committed says that all of it is known to be committed.
	Applied, LastIndex uint64
	Committed          bool
	// WriteAge is how long the oldest unfinished write to the disk has taken.
	WriteAge time.Duration
	// UnrecordedFailure says that a resource has failed here, and that the log has not taken the result.
	UnrecordedFailure bool

	// Leased says that a DC has granted a lease, for this Policy. MustSettle says that the end of the last one is not carried out yet.
	Leased, MustSettle bool
	Policy             lease.Policy
	// Held says that the daemon holds the lease itself, Unspared that something runs which its end stops, StopFailed that this has failed.
	Held, Unspared, StopFailed bool
	// Promise and PeerPromise are those in the log.
	Promise, PeerPromise lease.Record
	Runs                 Rank
	Leaving              bool
	// ForceAfter is the time that a deadline leaves for stops in good order; 0 without one.
	ForceAfter time.Duration

	ContactState
	MeetResult     MeetResult
	Links          int
	AllLinksSilent bool
	Revoked        bool
	Survey         Survey
	Ping           Ping
	PeerBeacon     PeerBeacon
	// Precheck is what the third hosts answered while the two were together.
	Precheck Survey

	// Proof has come since the last step. PeerBoot is the peer's newest boot that a pulse or the log has told of.
	Proof    Proof
	PeerBoot uint64
	// AttemptEnded says that the attempt of [Duties.Fence] is over, DeviceBusy that any fencing of the peer is running here.
	AttemptEnded, DeviceBusy bool
	Power                    Power
}

// Source is who says that the peer is off.
type Source uint8

// The sources.
const (
	Nobody Source = iota
	Device
	Administrator
)

// Proof is the word that the peer is off (rule P3).
type Proof struct {
	From Source
	// Boot is the peer's newest boot that was known when the source was asked.
	Boot uint64
}

// Decision is the outcome of a step.
type Decision struct {
	State   State
	Facts   Facts
	Actions Actions
	// DataWaitOver says that the peer has had its time to stop what this machine takes.
	DataWaitOver bool
	// TakesIn is how long it is until it takes data; 0 unless that wait is running.
	TakesIn time.Duration
	// FenceWithin is how soon an attempt to fence must reach the device; after that the turn is too far gone.
	FenceWithin time.Duration
	// TurnLasts is for how much longer a fence agent of this machine may run; 0 outside its turns.
	TurnLasts time.Duration
	// RideOutCap is for [Duties.Hold].
	RideOutCap RideOutCap
	// Hiccup is one to report now, unless its length is 0.
	Hiccup Hiccup
	// Announce asks for telling the network again that the addresses are here.
	Announce bool
	// Waited is History.Waited if the machine goes alone now. Shared is the new History.Shared.
	Waited time.Duration
	Shared uint64
	// Beacon is for [Duties.Beacon].
	Beacon Beacon
	// Heartbeat is the one to send, before [Detector.Next] has numbered it.
	Heartbeat Heartbeat
}

// countdown is the time that is left of a wait.
type countdown time.Duration

// run lets time pass, or begins the wait again.
func (c *countdown) run(elapsed time.Duration, restart bool, span time.Duration) {
	*c = max(0, *c-countdown(elapsed))
	if restart {
		*c = countdown(span)
	}
}

func (c countdown) over() bool { return c == 0 }

// Machine is the state machine of one half of a pair. Make it with [Start], and send [Machine.StartupHeartbeat] until the log has been read. From
// then on, call [Machine.Step] at least once in each beat interval, carry out the decision's [Actions], and send its pulse.
//
// It never acts or reads a clock, and belongs to one goroutine. Copies of it are independent, and can be compared.
type Machine struct {
	timing       *lease.Timing
	disabledRule Rule

	state    State
	peer     State // as last heard
	rank     Rank
	peerBoot uint64 // when the two parted
	compared bool
	parted   time.Duration // for how long it has been secluded

	boot        countdown     // the peer may be booting too
	invitation  countdown     // the peer may say what it runs
	branchLease countdown     // a lease may be the rest of a branch's
	firstLease  countdown     // a DC that has waited for the end of being dirty may grant one
	stalled     time.Duration // for how long the shared log has not worked
	applied     uint64        // its index when it last did
	ordered     countdown     // the peer's silence may be the work of a fencing that was ordered
	withdrawal  countdown     // rule P23
	reunion     countdown     // the last meeting is too recent for this machine to have overslept since

	disk         diskStall
	stops        peerStops
	parting      parting
	takeover     takeover
	vacancy      vacancyTimer
	soloRideOut  soloRideOut
	comparison   comparison
	reachability reachabilityMeter
	flapping     flapping
	assessments  Assessments
	race         race
}

// Start makes the machine of a daemon that finds this seat and mark on its disk, and its decision until the first step.
func Start(t lease.Timing, role VoteRole, armed bool, disabledRule Rule) (Machine, Decision) {
	m := Machine{timing: &t, disabledRule: disabledRule, state: initial(role, armed), boot: countdown(bootWait(t)), race: newRace()}
	actions := Actions{Arm: armed, Ignore: armed || role == OnlyVoter, Withhold: role == OnlyVoter}
	return m, Decision{State: m.state, Actions: actions}
}

// bootWait is how long a daemon that has just started listens for its peer before it serves alone.
func bootWait(t lease.Timing) time.Duration { return max(3*time.Second, 2*t.DetectWithin) }

// StartupHeartbeat is the pulse of a daemon that has not read its log yet, and so cannot make a step.
func (m *Machine) StartupHeartbeat(o Observation) Heartbeat {
	p := m.heartbeat(o)
	p.Rank = o.Runs
	p.RideOut = o.Promise.RideOut.Span
	p.Echo = Stamp{} // it has acted on nothing
	if p.State == Unpaired {
		p.State = Newcomer
	}
	return p
}

// Step decides, some time after the last step. If the state has changed, the next step should follow at once.
func (m *Machine) Step(elapsed time.Duration, o Observation) Decision {
	was := m.state
	f := Facts{
		VoteRole: o.VoteRole, Armed: o.Armed, Dirty: o.Dirty, Busy: o.Runs.Active > 0, Leaving: o.Leaving, MeetResult: o.MeetResult,
		Fencing: o.Settings.Fencing, Takeover: o.Settings.Takeover, Stops: o.stops(), DisabledRule: m.disabledRule,
	}
	m.updateFlapping(elapsed, o, &f)
	f.PeerMayCount = o.peerMayCount()
	grantIsVoid := f.PeerMayCount && o.Survey.TieBreaker == Unanswered
	if grantIsVoid || f.Withdrawn {
		o.Contact = Silent
	}
	m.updateLog(elapsed, o, &f)
	m.updatePeer(elapsed, o, &f)
	m.takeover.updateNetwork(elapsed, o, &f, *m.timing)
	m.soloRideOut.update(elapsed, was, o, f, *m.timing)
	f.Spared = (m.takeover.spared(o) || m.soloRideOut.active) && !f.Withdrawn
	f.LostAddressConflict = m.takeover.losesConflict(elapsed, m.assessments.Reachability, o, *m.timing)
	m.comparison.update(elapsed, m.takeover.dataWait(o, *m.timing), was, o, &f, *m.timing)
	f.Vacancy = m.vacancy.update(elapsed, was, o, f, *m.timing)
	m.state = was.After(f)
	dataWaitOver := m.takeover.waitForData(elapsed, m.state, f, o, *m.timing)
	m.reunion.run(elapsed, was == Meeting && m.state == Together, max(0, o.noticesWithin(*m.timing)-elapsed))

	if !was.Secluded() {
		m.rank = o.Runs
		m.rank.HasThirdHost = o.Settings.hasThirdHost(o.Links > 1 && o.Precheck.Neighbour == Answered)
		m.rank.RideOut = o.Promise.RideOut.Span
		m.peerBoot = o.PeerBoot
		m.ordered.run(elapsed, o.DeviceBusy, 2*m.timing.DetectWithin)
		m.race = newRace()
		m.race.ordered = !m.ordered.over()
		m.parted, elapsed = 0, 0
	}
	m.parted += elapsed
	peerHasRebooted := o.PeerBoot > m.peerBoot // it is not armed, so it takes no turns
	if peerHasRebooted {
		o.Order.RideOut = 0
	}
	m.race.justMet = !m.reunion.over()
	m.race.unopposed = peerHasRebooted || (o.Contact == InTouch && o.PeerHeartbeat.Stops != NoStops)
	f.Limit = m.takeover.limit(elapsed, m.state, f, o, *m.timing)
	m.assessments.Reachability = m.reachability.update(elapsed, m.state, m.takeover.cedesAll, o, *m.timing)
	peerIsStopping := m.stops.tolerated(elapsed, o, *m.timing)
	mustNotFence := f.DiskStalls || peerIsStopping || m.comparison.listens()
	f.Due = m.race.step(elapsed, m.state.mayFence(f) && !mustNotFence, o.forFencing(f), *m.timing)

	d := Decision{State: m.state, Facts: f, Actions: m.state.Actions(f), DataWaitOver: dataWaitOver, Waited: m.parted, Shared: o.History.Shared, Heartbeat: m.heartbeat(o)}
	d.FenceWithin = o.Settings.turns(*m.timing).opening
	d.TurnLasts = m.race.turn
	d.Beacon = m.comparison.beacon(dataWaitOver, o, f)
	d.Actions.AskPower = m.race.ridingOut && m.state.mayFence(f) && f.Contact == Silent && !f.Due
	d.Actions.Force = m.takeover.forces(elapsed, o, *m.timing)
	d.TakesIn = m.takeover.takesIn(m.state, f, o, *m.timing)
	d.RideOutCap = m.state.rideOutCap(m.soloRideOut, o, *m.timing)
	moved := f.Limit.OnlyQuick && o.Promise.RideOut.Quick != 0 && o.Runs.Weight != m.rank.Weight
	m.parting.update(elapsed, was, moved, o, &d, *m.timing)
	d.Heartbeat.RidingOut = d.Facts.RidingOut
	if !f.Armed {
		d.Waited = afterABoot
	}
	if m.state == Together && f.Covered && f.peerIs(Together) {
		d.Shared = max(d.Shared, o.Applied)
	}
	peerHasStopped := f.Peer != m.peer && (m.peer == Meeting || m.peer == Overruled)
	d.Announce = peerHasStopped || m.takeover.reclaims(elapsed, o, *m.timing)
	m.peer = f.Peer
	return d
}

// updateLog finds out whether the shared log works for this machine.
func (m *Machine) updateLog(elapsed time.Duration, o Observation, f *Facts) {
	m.boot.run(elapsed, false, 0)
	m.branchLease.run(elapsed, m.state.Apart(), m.timing.NodeLease)
	leased := o.Leased && !m.state.Secluded() && m.branchLease.over()
	f.Covered = leased && o.Committed && o.Policy == lease.PolicyIgnore
	f.Idle = m.boot.over() && !leased && !o.MustSettle
	m.firstLease.run(elapsed, o.Dirty && m.state == Newcomer, m.timing.NodeLease)
	f.JustClean = !m.firstLease.over()

	shouldWork := m.state == Together || (m.state == Newcomer && o.Contact == InTouch)
	upToDate := o.Committed && !o.eitherDiskHangs(*m.timing) // an entry that the leader cannot write is in nobody's log
	works := leased && (upToDate || o.Applied != m.applied)
	m.stalled += min(elapsed, m.timing.Patience/2) // a pause of this machine says nothing about the log
	if works || !shouldWork {
		m.stalled, m.applied = 0, o.Applied
	}
	f.DiskStalls = m.disk.tolerated(elapsed, works, o, *m.timing)
	repairWaits := o.UnrecordedFailure && !o.diskHangs(*m.timing) // a branch needs only this machine's disk
	f.Stuck = (!f.DiskStalls || repairWaits) && m.stalled > m.timing.Patience+lease.Stretch(o.PeerPromise.Restart)
}

// updatePeer weighs what the peer says, and what others say of it.
func (m *Machine) updatePeer(elapsed time.Duration, o Observation, f *Facts) {
	if o.VoteRole == NoPair {
		m.compared = true // whoever joins now brings no history
		return
	}
	f.Contact, f.Revoked = o.Contact, o.Revoked
	f.Current, f.PeerTooOld = o.Current, o.PeerTooOld
	f.Peer, f.PeerBusy = o.PeerHeartbeat.stateFor(o.History), o.PeerHeartbeat.Busy
	f.PeerStops = o.PeerHeartbeat.Stops

	knowsBoth := o.PeerHeartbeat.Seq > 0 && (o.VoteRole != OnlyVoter || o.History.Fork != 0)
	m.compared = m.compared || o.PeerTooOld || (knowsBoth && o.Contact != Silent)
	f.Compared = m.compared
	f.Superseded = o.superseded(m.heartbeat(o))

	m.invitation.run(elapsed, m.state == Listening, m.timing.Patience)
	unrecorded := f.Peer.Secluded() || o.PeerHeartbeat.Dirty
	f.PeerReturns = o.Contact != Silent && unrecorded && !m.invitation.over()

	if o.PeerBoot <= o.Proof.Boot || m.disabledRule == VoidProof {
		f.Fenced = o.Proof.From == Device
		f.Confirmed = o.Proof.From == Administrator
	}
}

// updateFlapping is both sides of rule P23.
func (m *Machine) updateFlapping(elapsed time.Duration, o Observation, f *Facts) {
	m.withdrawal.run(elapsed, o.mustWithdraw(m.assessments), o.withdrawsFor(*m.timing))
	f.Withdrawn = !m.withdrawal.over() && o.VoteRole == Voter
	m.assessments.PeerFlaps = m.flapping.update(elapsed, o, *f, *m.timing)
}

func (m *Machine) heartbeat(o Observation) Heartbeat {
	return Heartbeat{
		State: m.state, Rank: m.rank, Busy: o.Runs.Active > 0, Dirty: o.Dirty, History: o.History, Since: o.Since,
		NoTieBreaker: o.Precheck.TieBreaker == Unanswered, DiskHangs: o.diskHangs(*m.timing), Stops: o.stops(), Echo: o.PeerHeartbeat.Stamp,
		Assessments: m.assessments,
	}
}
