package controller

// This file has the life of a member as a DC sees it within one term: its states, and the only ways from one to another.

// memberState is the state of a member.
type memberState uint8

const (
	unheard    memberState = iota // nothing is known in this term: what the CIB says holds
	ready                         // it has acknowledged the term and takes orders
	leaving                       // it was told to leave, after everything had stopped there
	dismissed                     // it was told to leave and is gone, with or without a last word
	left                          // it has stopped everything by itself and said so
	claimed                       // it left unmanaged resources behind, and a plan wants to start one of them elsewhere
	suspected                     // it does not answer, and the DC waits for its ride-out
	lapsed                        // it is suspected, and its lease has ended
	lost                          // it does not answer or does not work, and may still run everything
	silenced                      // it is lost, and the addresses that its kernel guard silences are silent
	proven                        // it is lost, and its lease and its give-up bound are over
	fenced                        // a fence device, its watchdog or an administrator has confirmed that it is off
	excused                       // it is lost, and nothing has to wait for its end
	stateCount                    // the number of states
)

// memberEvent is something that happens to a member.
type memberEvent uint8

const (
	joins            memberEvent = iota // [NodeReady]
	isOrderedToLeave                    // the transition has reached its shutdown
	stays                               // it withdraws its request to leave
	leaves                              // [NodeLeft]
	isClaimed                           // see leftbehind.go
	isSuspected                         // [NodeSuspect]
	lapses                              // [NodeLapsed]
	isLost                              // [NodeLost]
	isSilenced                          // [NodeSilenced]
	silenceRefused                      // the log did not take the record of what is silenced: that waits for the proof too
	isProven                            // [NodeProven]
	isFenced                            // a successful [FenceDone] for its present boot
	isExcused                           // see proof.go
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

// after is the state that follows an event.
func (l memberState) after(e memberEvent) memberState {
	if next, listed := transitions[l][e]; listed {
		return next
	}
	return l
}

// present says whether the member takes orders.
func (l memberState) present() bool { return l == ready || l == leaving }

// ridesOut says whether the member is silent, and not lost yet.
func (l memberState) ridesOut() bool { return l == suspected || l == lapsed }

// unproven says whether the member is lost and may still run something.
func (l memberState) unproven() bool { return l == lost || l == silenced }

// takenDown says whether the DC itself takes the member down, so that its going is no news.
func (l memberState) takenDown() bool {
	return l == leaving || l == dismissed || l == fenced || l == excused
}

func (l memberState) String() string {
	return [stateCount]string{"unheard", "ready", "leaving", "dismissed", "left", "claimed", "suspected", "lapsed", "lost", "silenced", "proven", "fenced", "excused"}[l]
}
