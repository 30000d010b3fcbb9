package controller

// This file has the state machine of one node, as the DC sees it within a term. A failure usually goes ready,
// suspected, lost, and then fenced or proven. Only then, or when excused, may all the node's resources start elsewhere.

// memberState is the state of a node. It changes only by the table transitions.
type memberState uint8

const (
	unheard    memberState = iota // nothing is known in this term: what the CIB says holds
	ready                         // it has acknowledged the term and takes orders
	leaving                       // it was ordered to shut down, after everything had stopped there
	dismissed                     // it was ordered to shut down and is gone, whether or not it confirmed that
	left                          // it has stopped everything by itself and reported that
	claimed                       // it left unmanaged resources behind, and a plan wants to start one of them elsewhere
	suspected                     // it does not answer, and the DC waits for a grace period, the ride-out
	lapsed                        // it is suspected, and its lease has ended
	lost                          // it does not answer or does not work, and may still run everything
	silenced                      // it is lost, and its kernel guard (an nftables rule) blocks its virtual IPs
	proven                        // it is lost, and has had the time to stop everything after its lease expired
	fenced                        // a fence device, its watchdog or an administrator has confirmed that it is off
	excused                       // it is lost, and runs nothing that needs proof of a stop
	stateCount                    // the number of states
)

type memberEvent uint8

const (
	joins            memberEvent = iota // [NodeReady]
	isOrderedToLeave                    // the transition has reached its shutdown
	stays                               // it withdraws its request to leave
	leaves                              // [NodeLeft]
	isClaimed                           // a plan starts an unmanaged resource that it left running
	isSuspected                         // [NodeSuspect]
	lapses                              // [NodeLapsed]
	isLost                              // [NodeLost]
	isSilenced                          // [NodeSilenced]
	silenceRefused                      // the log refused the record of the presumed stops, so those wait for proof too
	isProven                            // [NodeProven]
	isFenced                            // a successful [FenceDone] for its current boot
	isExcused                           // the DC finds that it runs nothing that needs proof of a stop
	eventCount                          // the number of events
)

// transitions has the next state for each state and event. An event that is not listed changes nothing.
var transitions = [stateCount]map[memberEvent]memberState{
	unheard:   {joins: ready, isFenced: fenced, leaves: left, isLost: lost, isClaimed: claimed, isSuspected: suspected},
	ready:     {joins: ready, isFenced: fenced, leaves: left, isLost: lost, isOrderedToLeave: leaving, isSuspected: suspected},
	leaving:   {joins: ready, isFenced: fenced, leaves: dismissed, isLost: dismissed, stays: ready, isSuspected: dismissed},
	dismissed: {joins: ready, isFenced: fenced, isClaimed: claimed},
	left:      {joins: ready, isFenced: fenced, isLost: lost, isClaimed: claimed},
	claimed:   {joins: ready, isFenced: fenced},
	suspected: {joins: ready, isFenced: fenced, leaves: left, isLost: lost, lapses: lapsed},
	lapsed:    {joins: ready, isFenced: fenced, leaves: left, isLost: lost, silenceRefused: suspected},
	lost:      {joins: ready, isFenced: fenced, leaves: left, isClaimed: claimed, isSilenced: silenced, isProven: proven, isExcused: excused},
	silenced:  {joins: ready, isFenced: fenced, leaves: left, isClaimed: claimed, isLost: lost, silenceRefused: lost, isProven: proven, isExcused: excused},
	proven:    {joins: ready, isFenced: fenced, leaves: left, isClaimed: claimed, isExcused: excused},
	fenced:    {joins: ready},
	excused:   {joins: ready, isFenced: fenced},
}

func (l memberState) after(e memberEvent) memberState {
	if next, listed := transitions[l][e]; listed {
		return next
	}
	return l
}

// isOnline reports whether the member takes orders.
func (l memberState) isOnline() bool { return l == ready || l == leaving }

// isSuspect reports whether the member is silent, and not lost yet.
func (l memberState) isSuspect() bool { return l == suspected || l == lapsed }

func (l memberState) mayStillRun() bool { return l == lost || l == silenced }

// isExpectedDown reports whether the DC expects the node to go down, so that its going offline needs no new plan.
func (l memberState) isExpectedDown() bool {
	return l == leaving || l == dismissed || l == fenced || l == excused
}

func (l memberState) String() string {
	return [stateCount]string{"unheard", "ready", "leaving", "dismissed", "left", "claimed", "suspected", "lapsed", "lost", "silenced", "proven", "fenced", "excused"}[l]
}
