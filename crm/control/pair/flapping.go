package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file turns many short outages of one machine into a failover (rule P23). Each outage ends within the ride-out,
// the grace period for a silent peer, so none moves a service, but together they keep clients out. The healthy machine
// adds them up, and sets PeerFlaps in its heartbeats. The flapping one then withdraws: it acts as if its network had
// stayed down.

// flapping adds up the peer's absences during which clients lost the service.
type flapping struct {
	now      time.Duration // the sum of all steps, as a clock
	peerBoot uint64        // the peer's boot to which the absences belong
	absences lease.Absences
	current  absence
}

// absence describes a loss of contact. It is zero while the two machines hear each other. Each flag says what was seen
// at some moment of it.
type absence struct {
	lasted           time.Duration
	peerServedNobody bool // nobody answered for the peer's addresses
	ownNetworkWorked bool
	ownNetworkFailed bool
}

// update advances by one step, and reports whether the peer has been absent too much.
func (p *flapping) update(elapsed time.Duration, o Observation, f Facts, t lease.Timing) bool {
	couldTakeOver := f.Armed && !f.Withdrawn        // it has every committed change, and is not flapping itself
	if !couldTakeOver || o.PeerBoot != p.peerBoot { // a reboot of the peer clears its record
		*p = flapping{peerBoot: o.PeerBoot}
		return false
	}
	rideOut := o.PeerPromise.RideOut.Span
	p.now += elapsed
	if o.Contact == InTouch {
		if p.current.isPeersFault(o) {
			lastHeard := p.now - p.current.lasted - t.DetectWithin // it was missed only after DetectWithin
			p.absences = p.absences.With(lastHeard, p.now, rideOut)
		}
		p.current = absence{}
	} else {
		p.current.update(elapsed, o)
	}
	// The current absence does not count yet. Old ones fade only when one is added, so an empty one is added to a copy,
	// to judge the record as it was when the current absence began.
	began := p.now - p.current.lasted
	excessive := p.absences.With(began, began, rideOut).Excessive(rideOut)
	// An absence that lasts far beyond the ride-out is no further flap: the blamed peer stays away on purpose.
	peerHasWithdrawn := excessive && p.current.lasted > t.DetectWithin+2*rideOut
	if peerHasWithdrawn { // it returns with a clean record
		p.absences = lease.Absences{}
	}
	return excessive
}

func (a *absence) update(elapsed time.Duration, o Observation) {
	a.lasted += elapsed
	thirdHost := o.Survey.Neighbour // the answer of a router, unless a host is configured for this test
	if len(o.Settings.TieBreakers) > 0 {
		thirdHost = o.Survey.TieBreaker
	}
	a.ownNetworkWorked = a.ownNetworkWorked || thirdHost == Answered
	a.ownNetworkFailed = a.ownNetworkFailed || thirdHost == Unanswered || o.Survey.NoCarrier
	a.peerServedNobody = a.peerServedNobody || o.Survey.PeerAddressesVacant
}

// isPeersFault reports whether the peer's services were down while this machine's network worked throughout. A peer
// that runs more than this machine, and returns as Isolated (it has found its own network down), admits that itself.
func (a absence) isPeersFault(o Observation) bool {
	peerRunsMore := o.PeerHeartbeat.RunsServices && !o.Order.Heavier && !o.Order.PeerMayDisagree
	peerAdmitsIt := peerRunsMore && o.PeerHeartbeat.State == Isolated
	servicesWereDown := a.peerServedNobody || peerAdmitsIt
	return servicesWereDown && a.ownNetworkWorked && !a.ownNetworkFailed
}

// mustWithdraw reports whether this machine must withdraw because the peer reports it as flapping. It stays if each
// machine blames the other, or if no resource would fail over.
func (o Observation) mustWithdraw(own Assessments) bool {
	hearsPeer := o.Contact == InTouch && !o.InTouchByGrant // not merely excused while its daemon restarts
	isBlamed := hearsPeer && o.PeerHeartbeat.PeerFlaps && !own.PeerFlaps
	failoverIsAutomatic := o.Settings.Fencing || o.Settings.Takeover > Nothing
	wouldFailOver := failoverIsAutomatic && !o.Settings.FailoverMayBeBlocked && o.Runs.Active > 0
	return isBlamed && wouldFailOver && o.Armed && o.VoteRole == Voter
}

// withdrawsFor returns how long a withdrawal lasts: long enough for a takeover, but finite, because that may fail.
func (o Observation) withdrawsFor(t lease.Timing) time.Duration {
	// One ride-out passes until this machine's addresses fall silent, and then one of the peer's.
	span := 2*(t.DetectWithin+o.peerRideOut()) + t.NoProgressTimeout
	if o.Settings.Takeover == Everything {
		span += o.Promise.GiveUp // the time in which it stops its data resources
	}
	if o.Settings.Fencing {
		span += (unsureRounds + 2) * o.Settings.turns(t).round() // the peer's longest wait, and two turns to fence
	}
	return span
}
