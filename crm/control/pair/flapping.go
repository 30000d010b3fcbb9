package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file turns many short outages of one machine into a failover (rule P23). The healthy machine adds them up, and sets
// PeerFlaps in its heartbeats. The flapping one then withdraws: it acts as if its network had stayed down.

// flapping adds up the peer's absences during which clients lost the service.
type flapping struct {
	now      time.Duration // the sum of all steps, as a clock
	peerBoot uint64
	absences lease.Absences
	absence  absence
}

// absence describes the current loss of contact. It is zero while the two machines hear each other.
type absence struct {
	lasted time.Duration
	// vacant: nobody answered for the peer's addresses. connected, disconnected: this machine's network worked, or failed.
	vacant, connected, disconnected bool
}

// update advances by one step, and reports whether the peer has been absent too much.
func (a *flapping) update(elapsed time.Duration, o Observation, f Facts, t lease.Timing) bool {
	span := o.PeerPromise.RideOut.Span
	if !f.Armed || f.Withdrawn || o.PeerBoot != a.peerBoot {
		*a = flapping{peerBoot: o.PeerBoot}
		return false
	}
	a.now += elapsed
	if o.Contact == InTouch {
		if a.absence.isPeersFault(o) {
			a.absences = a.absences.With(a.now-a.absence.lasted-t.DetectWithin, a.now, span)
		}
		a.absence = absence{}
	} else {
		a.absence.update(elapsed, o)
	}
	began := a.now - a.absence.lasted
	excessive := a.absences.With(began, began, span).Excessive(span)
	if excessive && a.absence.lasted > t.DetectWithin+2*span { // the peer has withdrawn, and starts with a clean record
		a.absences = lease.Absences{}
	}
	return excessive
}

func (a *absence) update(elapsed time.Duration, o Observation) {
	a.lasted += elapsed
	thirdHost := o.Survey.Neighbour
	if len(o.Settings.TieBreakers) > 0 {
		thirdHost = o.Survey.TieBreaker
	}
	a.connected = a.connected || thirdHost == Answered
	a.disconnected = a.disconnected || thirdHost == Unanswered || o.Survey.NoCarrier
	a.vacant = a.vacant || o.Survey.PeerAddressesVacant
}

// isPeersFault reports whether the peer's services were down while this machine's network worked throughout.
func (a absence) isPeersFault(o Observation) bool {
	admitted := o.PeerHeartbeat.State == Isolated && o.PeerHeartbeat.RunsServices && !o.Order.Heavier && !o.Order.Unsure
	return a.connected && !a.disconnected && (a.vacant || admitted)
}

// mustWithdraw reports whether this machine must withdraw because the peer reports it as flapping. It stays if each machine
// blames the other, or if no resource would fail over.
func (o Observation) mustWithdraw(own Assessments) bool {
	blamed := o.Contact == InTouch && !o.InTouchByGrant && o.PeerHeartbeat.PeerFlaps && !own.PeerFlaps
	failsOver := (o.Settings.Fencing || o.Settings.Takeover > Nothing) && !o.Settings.FailoverMayBeBlocked
	return blamed && failsOver && o.Armed && o.VoteRole == Voter && o.Runs.Active > 0
}

// withdrawsFor returns how long a withdrawal lasts: long enough for a takeover, but finite, because that may fail.
func (o Observation) withdrawsFor(t lease.Timing) time.Duration {
	span := 2*(t.DetectWithin+o.peerRideOut()) + t.Patience // one ride-out until the addresses fall silent, and one of the peer's
	if o.Settings.Takeover == Everything {
		span += o.Promise.GiveUp
	}
	if o.Settings.Fencing {
		span += (unsureRounds + 2) * o.Settings.turns(t).round()
	}
	return span
}
