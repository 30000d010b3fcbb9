package pair

import (
	"fmt"
	"strings"
)

// This file words the state of a two-node cluster for "crm status" and alerts. Most functions return a format string,
// in which %[1]s is this node, %[2]s the peer, %[3]s the last fencing error and %[4]s the tie-breakers (the third hosts
// that a node pings to test its network). state.go has the table of states.

// Sentence says where the pair stands, and what happens next or what a person can do.
func (r Report) Sentence() string {
	const useAllArguments = "%.0[3]s%.0[4]s" // prints nothing, but keeps fmt from reporting unused arguments
	fenceError := strings.TrimPrefix(r.FenceError, "cannot fence "+r.Peer+": ")
	text := fmt.Sprintf(r.sentenceFormat()+useAllArguments, r.Node, r.Peer, fenceError, r.TieBreakers)
	return text + r.proxyNote() + r.blockerNote()
}

// sentenceFormat picks the most important thing to say. Here and below, the first case that applies wins.
func (r Report) sentenceFormat() string {
	f := r.Facts
	switch state := r.State; {
	case state == Together:
		return "%[1]s and %[2]s are in contact with each other. " + r.outlookFormat()
	case state == Listening:
		return r.listeningFormat()
	case r.Shown() == ShownJoining && f.LogStuck:
		return "%[1]s receives heartbeats from %[2]s but cannot join it, so nothing would fail over to %[1]s. " +
			"Check the TCP connection between them, and the disks of both nodes."
	case r.Shown() == ShownJoining:
		return "%[1]s is joining %[2]s, and cannot take over until it has caught up."
	case state == Removed:
		return "%[1]s runs nothing, because %[2]s has removed it from the cluster. " + joinAgain
	case state.Sole():
		return "%[1]s is running alone, and accepts configuration changes. " +
			"If it fails before %[2]s is back, all services go down."
	case f.Withdrawn:
		return "%[1]s has broken off contact so that %[2]s takes over, because %[1]s keeps dropping off the network. " +
			"Check its cable, switch port and host."
	case r.stoppingFormat() != "":
		return r.stoppingFormat()
	case state == Yielded && f.GivesWay:
		return "%[1]s has lost contact with %[2]s, and the network of a virtual IP. It has stopped " +
			reachInWords[f.Takeover] + ", so that %[2]s can take over. Check the cables of %[1]s first. " + r.nextStep()
	case r.TakesIn > 0:
		return r.dataWaitFormat()
	case state.Apart() && f.RidingOut:
		return "%[1]s has lost contact with %[2]s, which may still return within ride-out. " + refusesChanges + " " +
			r.unlessPeerAnswers(`If %[2]s has died, make sure that it is off `+
				`and run "stonith_admin --confirm %[2]s" on %[1]s, unless the cluster fences it.`)
	case state == Provisional:
		const dataWaitOver = true // name all that it will take
		takes := state.Scope(Scope{}, f, dataWaitOver).Takes
		return "%[1]s is running alone, and has no proof that %[2]s is off. %[1]s takes over " + reachInWords[takes] +
			", and refuses configuration changes. " + r.nextStep()
	case state == Resigning, state == Resigned:
		return "%[1]s is leaving, and %[2]s will keep running without it."
	case state == Meeting:
		return "%[1]s is in contact with %[2]s again. Before normal operation resumes, " +
			"any resource that is running on both nodes will be stopped on one of them."
	case state == Overruled:
		return "%[1]s will stop its resources, save a copy of its configuration and rejoin %[2]s, " +
			"which has the newer cluster state. " +
			"Either each has been running without the other, or %[1]s was restored from a snapshot."
	case state == Isolated, state == Waiting && f.reachesNobody():
		return r.cutOffFormat()
	}
	return r.waitingFormat()
}

const (
	refusesChanges = "%[1]s refuses configuration changes."
	confirmAdvice  = `make sure that %[2]s is off and run "stonith_admin --confirm %[2]s" on %[1]s`
	joinAgain      = "To use this machine again, stop systoled, move the contents of the cluster directory elsewhere, and join with a new token."
)

// outlookFormat says what a failure would do to a healthy pair.
func (r Report) outlookFormat() string {
	switch {
	case r.Maintenance:
		return "The cluster is in maintenance mode, so nothing fails over."
	case r.TieBreakersSilent:
		return "If %[2]s fails, %[1]s will not take over, because %[1]s cannot reach a tie-breaker."
	}
	return Settings{Fencing: r.Facts.Fencing, Takeover: r.Facts.Takeover}.Outlook(r.Means)
}

// listeningFormat says why a machine that was alone before its boot starts nothing yet.
func (r Report) listeningFormat() string {
	const waits = "%[1]s starts nothing, because %[2]s may have taken over while %[1]s was off: "
	switch f := r.Facts; {
	case !f.PeerMissing():
		return "%[1]s has just booted, and is checking whether %[2]s has taken over in the meantime."
	case f.peerServesElsewhere():
		return "%[1]s starts nothing, because %[2]s has taken over while %[1]s was off, " +
			"and the cluster's members have changed since. " + joinAgain
	case f.PeerAddresses == Answered:
		return waits + "a virtual IP is in use on the network. Check the links between the two nodes first. " +
			r.nextStep()
	case f.TieBreaker == Unanswered:
		return waits + "neither %[2]s nor a tie-breaker (%[4]s) answers. Check the network on %[1]s first. " +
			r.nextStep()
	}
	return waits + "the network on %[1]s is not up. " + r.nextStep()
}

// stoppingFormat describes a rejoin that waits until a machine has stopped resources. It is "" if there is none.
func (r Report) stoppingFormat() string {
	const failed = " is back, but could not stop a resource. " +
		"Unless the cluster fences that node, stop the resource by hand or reboot the machine."
	const stopping = " is back, and is stopping the resources that its peer was allowed to take over. " +
		"Normal operation resumes after that."
	switch f := r.Facts; {
	case f.Contact != InTouch, !r.State.wantsToMeet():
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

// dataWaitFormat describes a machine that counts down to taking its peer's data.
func (r Report) dataWaitFormat() (text string) {
	if r.Facts.RidingOut {
		text = "%[2]s may still return within ride-out. "
	}
	text += "%[1]s takes over everything in " + r.TakesIn.String() + ", unless %[2]s responds. " +
		"Until then, %[2]s has time to stop its resources. " +
		r.unlessPeerAnswers("To take over sooner, "+confirmAdvice+".")
	if r.FenceError != "" {
		text += " Fencing has failed (%[3]s) and is being retried."
	}
	return text
}

// cutOffFormat describes a machine that reaches nobody.
func (r Report) cutOffFormat() string {
	text := "%[1]s can reach neither %[2]s nor a tie-breaker (%[4]s), " +
		"so it will not fence %[2]s, take over resources or accept configuration changes. "
	if r.State == Isolated && r.Facts.Takeover > Nothing {
		text += "%[1]s stops " + reachInWords[r.Facts.Takeover] + ". "
	}
	advice := "Check the network on %[1]s. If that network is working, "
	if r.Facts.Fencing {
		advice += `fence %[2]s by running "stonith_admin --reboot %[2]s" on %[1]s. If fencing fails, `
	}
	return text + r.unlessPeerAnswers(advice+confirmAdvice+".")
}

// waitingFormat describes a machine whose network works, and that waits for its peer.
func (r Report) waitingFormat() string {
	const noProof = "%[1]s has lost contact with %[2]s, and has no proof that %[2]s is off. "
	switch f := r.Facts; {
	case r.State == Yielded && f.Takeover > Nothing:
		return "%[1]s has lost contact with %[2]s, and has stopped " + reachInWords[f.Takeover] +
			", because %[2]s may have taken over. Check the links between the two nodes first. " + r.nextStep()
	case !f.Armed:
		return "%[1]s has not synchronized with %[2]s since booting, so %[2]s may have newer data. %[1]s is waiting. " +
			r.nextStep()
	case f.Contact == InTouch:
		return "%[1]s receives heartbeats from %[2]s, but the two nodes cannot replicate the CIB: " +
			"check the TCP connection between them, and the disks of both nodes. " + refusesChanges
	case f.Vacancy.any(): // blockerNote says what it takes
		return noProof + refusesChanges + " " + r.nextStep()
	case f.Takeover > Nothing:
		return noProof + "%[1]s takes over " + reachInWords[f.Takeover] +
			" unless %[2]s makes contact or answers on a virtual IP. " + refusesChanges + " " + r.nextStep()
	}
	return "%[1]s has lost contact with %[2]s. Until %[2]s is known to be off, " +
		"%[1]s does not take over its services, and refuses configuration changes. " + r.nextStep()
}

// nextStep is the format of what happens next while the pair waits, or what a person can do.
func (r Report) nextStep() string {
	resolve := r.unlessPeerAnswers("To resolve this, bring %[2]s back, " +
		`or make sure that it is off and run "stonith_admin --confirm %[2]s" on %[1]s.`)
	switch {
	case r.FenceError != "":
		return "Fencing has failed (%[3]s) and is being retried. " + resolve
	case r.State.mayFence(r.Facts):
		return "%[1]s will fence %[2]s. " +
			r.unlessPeerAnswers("If the fence device has lost power too, "+confirmAdvice+".")
	case r.Facts.Fencing:
		return `To resolve this, bring %[2]s back, or run "stonith_admin --reboot %[2]s" on %[1]s. ` +
			r.unlessPeerAnswers("If fencing fails, "+confirmAdvice+".")
	}
	return resolve
}

// unlessPeerAnswers returns the given advice to confirm that the peer is off, or advises a repair if the peer answers.
func (r Report) unlessPeerAnswers(advice string) string {
	if r.PeerAnswers {
		return "%[2]s is still running, so repair the connection: open the cluster's port (7737 by default) " +
			"for TCP and UDP in the firewalls on %[1]s and %[2]s, and check the addresses of both."
	}
	return advice
}
