package pair

import (
	"fmt"
	"strings"
	"time"
)

// This file words the state of a pair for "crm status" and alerts, and decides which changes are worth an alert. In its
// format strings, %[1]s is this node, %[2]s the peer, %[3]s the last fencing error and %[4]s the tie-breakers.

// Report is one machine's view of the pair.
type Report struct {
	Node, Peer        string
	State             State
	Facts             Facts
	TakesIn           time.Duration // the time until data is taken over, in [WholeSeconds]
	FenceError        string        // why the last attempt to fence the peer failed; "" if none has
	TieBreakers       string        // the configured ones, as one text
	TieBreakersSilent bool          // none of them answered when the two were last together
	OwnTieBreaker     string        // a tie-breaker that is an address of this machine; "" if none is
	Proxied           string        // the virtual IPs that a proxy answers for, as one text
	Exposure          Exposure      // what one cable would cut off
	Means             Means         // whether fencing would work at the next failure
	Maintenance       bool          // the cluster is in maintenance mode
	PeerAnswers       bool          // the peer's daemon runs although the pair is apart, so a confirmation would be refused
	Uncovered         bool          // two-node-takeover does not cover all resources
}

// Means is what a pair that has fencing enabled can fence with.
type Means uint8

// The means, the best first.
const (
	PowerDevices Means = iota // each machine has a device that cuts its power
	FailedDevice              // those of a machine have failed, and are not running
	NoProof                   // a machine has none: a watchdog or a device that blocks storage proves nothing in a pair
	NoDevice                  // there is no device at all, so the scheduler starts nothing
)

// The states that people see.
const (
	ShownTogether    = "together"
	ShownJoining     = "joining"
	ShownWaiting     = "waiting"
	ShownAlone       = "alone"
	ShownProvisional = "alone without proof"
	ShownLeaving     = "leaving"
)

// Shown is the state that people see.
func (r Report) Shown() string {
	switch s := r.State; {
	case s == Together:
		return ShownTogether
	case s == Newcomer && r.Facts.Contact == InTouch, s == Listening && !r.Facts.PeerMissing():
		return ShownJoining
	case s.Sole():
		return ShownAlone
	case s == Provisional && !r.Facts.RidingOut:
		return ShownProvisional
	case s == Resigning || s == Resigned:
		return ShownLeaving
	}
	return ShownWaiting
}

// Describe is a shown state for screens that have no room for [Report.Sentence].
func Describe(shown, peer string) string {
	switch shown {
	case ShownWaiting:
		return "waiting for " + peer
	case ShownProvisional:
		return "alone; " + peer + " is unreachable, and not known to be off"
	}
	return shown
}

// Waits reports whether a machine that shows this state goes on only with its peer, or with proof that the peer is off.
func Waits(shown string) bool { return shown == ShownWaiting || shown == ShownProvisional }

// ShouldAlert reports whether the change since an earlier decision is worth an event and an alert.
func (r Report) ShouldAlert(before Decision) bool {
	was := before.State
	switch {
	case r.Facts.RidingOut, r.Facts.RejoinedQuietly:
		return false
	case before.Facts.RidingOut && r.State.Apart():
		return r.Facts.Contact != InTouch || r.Facts.MeetResult == Unreached
	case r.State == was:
		booted := was == Newcomer || was == Listening
		return booted && r.Facts.PeerMissing() && !before.Facts.PeerMissing()
	}
	switch r.State {
	case Waiting:
		return was == Together
	case Isolated, Yielded, Provisional, Overruled, Removed:
		return true
	case Alone:
		return was == Proven || before.Facts.PeerMissing()
	case Together:
		return was == Alone || (was == Meeting && r.Node < r.Peer)
	}
	return false
}

// NeedsAttention reports whether an administrator should be warned of this state.
func (r Report) NeedsAttention() bool {
	switch r.Shown() {
	case ShownTogether, ShownLeaving:
		return false
	case ShownJoining:
		return r.Facts.LogStuck
	}
	return !r.Facts.peerIs(Resigned) && !r.Facts.RidingOut
}

// Replaced reports whether the peer is known to run without this machine, so that nobody must confirm that it is off.
func (r Report) Replaced() bool {
	return r.State == Removed || (r.State == Overruled && r.Facts.Contact != Silent) || (r.State == Listening && r.Facts.peerServesElsewhere())
}

// PeerKeepsServices reports whether the peer's heartbeats report active services, and a state in which it gives none of them up.
func (r Report) PeerKeepsServices() bool {
	f := r.Facts
	return f.PeerRunsServices && f.PeerStops != Stopping && (f.peerIs(Together) || f.peerIs(Waiting) || f.peerIs(Provisional))
}

// ByItself reports whether a machine that waits will go on without a person.
func (r Report) ResolvesByItself() bool {
	if r.Facts.Stops == StopFailed && !r.Facts.Fencing {
		return false
	}
	takesMore := r.TakesIn > 0 || (r.State == Provisional && r.Facts.Limit.OnlyQuick && r.Facts.MayTake())
	rejoins := r.State == Meeting || (r.State == Overruled && r.Facts.Contact != Silent)
	return r.Facts.RidingOut || r.Facts.Withdrawn || takesMore || rejoins || r.State.mayFence(r.Facts)
}

// WholeSeconds rounds a wait up.
func WholeSeconds(d time.Duration) time.Duration { return (d + time.Second - 1).Truncate(time.Second) }

// stoppingSentence returns the format for a rejoin that waits until a machine has stopped resources; otherwise "".
func (r Report) stoppingSentence() string {
	f := r.Facts
	const failed = " is back, but could not stop a resource. Unless the cluster fences that node, stop the resource by hand or reboot the machine."
	const stopping = " is back, and is stopping the resources that its peer was allowed to take over. Normal operation resumes after that."
	switch {
	case f.Contact != InTouch, !r.State.Apart() && r.State != Meeting:
		return ""
	case f.Stops == StopFailed:
		return "%[1]s" + failed
	case f.PeerStops == StopFailed:
		return "%[2]s" + failed
	case f.Stops == Stopping:
		return "%[1]s" + stopping
	case f.PeerStops == Stopping:
		return "%[2]s" + stopping
	}
	return ""
}

const confirmAdvice = `make sure that %[2]s is off and run "stonith_admin --confirm %[2]s" on %[1]s`

// confirmOrRepairAdvice returns the given advice to confirm that the peer is off, or advises a repair if the peer answers.
func (r Report) confirmOrRepairAdvice(advice string) string {
	if r.PeerAnswers {
		return "%[2]s is still running, so repair the connection: " +
			"open the cluster's port (7737 by default) for TCP and UDP in the firewalls on %[1]s and %[2]s, and check the addresses of both."
	}
	return advice
}

// nextStep is the format of what happens next while the pair waits, or what a person can do.
func (r Report) nextStep() string {
	resolve := r.confirmOrRepairAdvice(`To resolve this, bring %[2]s back, or make sure that it is off and run "stonith_admin --confirm %[2]s" on %[1]s.`)
	switch {
	case r.FenceError != "":
		return "Fencing has failed (%[3]s) and is being retried. " + resolve
	case r.State.mayFence(r.Facts):
		return "%[1]s will fence %[2]s. " + r.confirmOrRepairAdvice("If the fence device has lost power too, "+confirmAdvice+".")
	case r.Facts.Fencing:
		return `To resolve this, bring %[2]s back, or run "stonith_admin --reboot %[2]s" on %[1]s. ` +
			r.confirmOrRepairAdvice("If fencing fails, "+confirmAdvice+".")
	}
	return resolve
}

// Sentence says where the pair stands, and what happens next or what a person can do.
func (r Report) Sentence() string {
	f := r.Facts
	next := r.nextStep()
	var text string
	switch s := r.State; {
	case r.Shown() == ShownTogether && r.Maintenance:
		text = "%[1]s and %[2]s are in contact with each other. The cluster is in maintenance mode, so nothing fails over."
	case r.Shown() == ShownTogether && r.TieBreakersSilent:
		text = "%[1]s and %[2]s are in contact with each other. If %[2]s fails, %[1]s will not take over, because %[1]s cannot reach a tie-breaker."
	case r.Shown() == ShownTogether:
		text = "%[1]s and %[2]s are in contact with each other. " + Settings{Fencing: f.Fencing, Takeover: f.Takeover}.Outlook(r.Means)
	case s == Listening:
		text = r.whyListening(next)
	case r.Shown() == ShownJoining && f.LogStuck:
		text = "%[1]s receives heartbeats from %[2]s but cannot join it, so nothing would fail over to %[1]s. " +
			"Check the TCP connection between them, and the disks of both nodes."
	case r.Shown() == ShownJoining:
		text = "%[1]s is joining %[2]s, and cannot take over until it has caught up."
	case s == Removed:
		text = "%[1]s runs nothing, because %[2]s has removed it from the cluster. " + joinAgain
	case s.Sole():
		text = "%[1]s is running alone, and accepts configuration changes. If it fails before %[2]s is back, all services go down."
	case f.Withdrawn:
		text = "%[1]s has broken off contact so that %[2]s takes over, because %[1]s keeps dropping off the network. Check its cable, switch port and host."
	case r.stoppingSentence() != "":
		text = r.stoppingSentence()
	case s == Yielded && f.GivesWay:
		text = "%[1]s has lost contact with %[2]s, and the network of a virtual IP. It has stopped " +
			takes[f.Takeover] + ", so that %[2]s can take over. Check the cables of %[1]s first. " + next
	case r.TakesIn > 0:
		if f.RidingOut {
			text = "%[2]s may still return within ride-out. "
		}
		text += "%[1]s takes over everything in " + r.TakesIn.String() + ", unless %[2]s responds. Until then, %[2]s has time to stop its resources. " +
			r.confirmOrRepairAdvice("To take over sooner, "+confirmAdvice+".")
		if r.FenceError != "" {
			text += " Fencing has failed (%[3]s) and is being retried."
		}
	case s.Apart() && f.RidingOut:
		text = "%[1]s has lost contact with %[2]s, which may still return within ride-out. %[1]s refuses configuration changes. " +
			r.confirmOrRepairAdvice(`If %[2]s has died, make sure that it is off and run "stonith_admin --confirm %[2]s" on %[1]s, unless the cluster fences it.`)
	case s == Provisional:
		text = "%[1]s is running alone, and has no proof that %[2]s is off. %[1]s takes over " + takes[s.Scope(Scope{}, f, true).Takes] + ", and refuses configuration changes. " + next
	case s == Resigning || s == Resigned:
		text = "%[1]s is leaving, and %[2]s will keep running without it."
	case s == Meeting:
		text = "%[1]s is in contact with %[2]s again. Before normal operation resumes, any resource that is running on both nodes will be stopped on one of them."
	case s == Overruled:
		text = "%[1]s will stop its resources, save a copy of its configuration and rejoin %[2]s, which has the newer cluster state. " +
			"Either each has been running without the other, or %[1]s was restored from a snapshot."
	case s == Isolated, s == Waiting && f.cutOff():
		text = "%[1]s can reach neither %[2]s nor a tie-breaker (%[4]s), so it will not fence %[2]s, take over resources or accept configuration changes. "
		if s == Isolated && f.Takeover > Nothing {
			text += "%[1]s stops " + takes[f.Takeover] + ". "
		}
		advice := "Check the network on %[1]s. If that network is working, "
		if f.Fencing {
			advice += `fence %[2]s by running "stonith_admin --reboot %[2]s" on %[1]s. If fencing fails, `
		}
		text += r.confirmOrRepairAdvice(advice + confirmAdvice + ".")
	case s == Yielded && f.Takeover > Nothing:
		text = "%[1]s has lost contact with %[2]s, and has stopped " + takes[f.Takeover] + ", because %[2]s may have taken over. Check the links between the two nodes first. " + next
	case !f.Armed:
		text = "%[1]s has not synchronized with %[2]s since booting, so %[2]s may have newer data. %[1]s is waiting. " + next
	case f.Contact == InTouch:
		text = "%[1]s receives heartbeats from %[2]s, but the two nodes cannot replicate the CIB: check the TCP connection between them, and the disks of both nodes. %[1]s refuses configuration changes."
	case f.Vacancy.Vacant != "": // blockerNote says what it takes
		text = "%[1]s has lost contact with %[2]s, and has no proof that %[2]s is off. " +
			"%[1]s refuses configuration changes. " + next
	case f.Takeover > Nothing:
		text = "%[1]s has lost contact with %[2]s, and has no proof that %[2]s is off. %[1]s takes over " + takes[f.Takeover] +
			" unless %[2]s makes contact or answers on a virtual IP. %[1]s refuses configuration changes. " + next
	default:
		text = "%[1]s has lost contact with %[2]s. Until %[2]s is known to be off, " +
			"%[1]s does not take over its services, and refuses configuration changes. " + next
	}
	failure := strings.TrimPrefix(r.FenceError, "cannot fence "+r.Peer+": ")
	return fmt.Sprintf(text+"%.0[3]s%.0[4]s", r.Node, r.Peer, failure, r.TieBreakers) + r.proxyNote() + r.blockerNote()
}

const joinAgain = "To use this machine again, stop systoled, empty the cluster directory, and join with a new token."

// whyListening is the format of the sentence of a machine that was alone before its boot. next is what a person can do.
func (r Report) whyListening(next string) string {
	const waits = "%[1]s starts nothing, because %[2]s may have taken over while %[1]s was off: "
	switch f := r.Facts; {
	case !f.PeerMissing():
		return "%[1]s has just booted, and is checking whether %[2]s has taken over in the meantime."
	case f.peerServesElsewhere():
		return "%[1]s starts nothing, because %[2]s has taken over while %[1]s was off, and the cluster's members have changed since. " + joinAgain
	case f.PeerAddresses == Answered:
		return waits + "a virtual IP is in use on the network. Check the links between the two nodes first. " + next
	case f.TieBreaker == Unanswered:
		return waits + "neither %[2]s nor a tie-breaker (%[4]s) answers. Check the network on %[1]s first. " + next
	}
	return waits + "the network on %[1]s is not up. " + next
}

// Warnings are sentences about tie-breakers that would prevent a takeover, although nothing has failed yet.
func (r Report) Warnings() []string {
	switch {
	case r.OwnTieBreaker != "":
		return []string{fmt.Sprintf("The tie-breaker %[3]s is an address of node %[1]s, so pinging it does not test %[1]s's network, and %[2]s cannot reach the address when %[1]s fails. "+
			"Set the cluster option two-node-tiebreaker to the address of a third host, such as the gateway.", r.Node, r.Peer, r.OwnTieBreaker)}
	case r.TieBreakersSilent:
		return []string{fmt.Sprintf("Node %[1]s gets no answer when it pings the tie-breaker (%[3]s), so it will not take over automatically if %[2]s fails. "+
			"Check the network and the firewall, or correct the cluster option two-node-tiebreaker.", r.Node, r.Peer, r.TieBreakers)}
	}
	return nil
}

var takes = [...]string{Nothing: "nothing", Addresses: "the virtual IPs and the resources that hold no shared data", Everything: "everything"}

// Outlook says what the failure of a machine would do.
func (s Settings) Outlook(m Means) string {
	fails := "If one fails, "
	if s.Fencing && m == NoProof {
		s.Fencing, fails = false, "At least one node has no fence device that can cut its power. If such a node fails, "
	}
	switch {
	case s.Fencing && m == FailedDevice:
		return `A fence device has failed. Until it is repaired, a node that fails may not get fenced, and the other node would then wait for "stonith_admin --confirm".`
	case s.Fencing && m == NoDevice && s.Takeover == Nothing:
		return "No fence device is configured, so nothing starts or fails over until you add one. To run without fencing, set stonith-enabled=false and choose a value for two-node-takeover."
	case s.Fencing && m == NoDevice:
		return "No fence device is configured, so nothing starts or fails over until you add one or set stonith-enabled=false."
	case s.Fencing && s.Takeover == Nothing:
		return fails + "the other fences it and takes over."
	case s.Takeover == Nothing:
		return fails + `the other keeps its own resources running, but takes over only after you run "stonith_admin --confirm".`
	case s.Fencing:
		return fails + "the other fences it, and meanwhile takes over " + takes[s.Takeover] + "; " + s.Takeover.Price() + "."
	}
	return fails + "the other takes over " + takes[s.Takeover] + "; " + s.Takeover.Price() + "."
}

// Price describes, for users, the drawback of this value of two-node-takeover.
func (r Reach) Price() string {
	return [...]string{
		Nothing:    "without a fence device, an administrator must confirm each failure",
		Addresses:  "a virtual IP may be active on both nodes if they lose contact on every network, including the one that the virtual IP is on",
		Everything: "if all links between the two nodes fail, both may run everything, which destroys shared data",
	}[r]
}
