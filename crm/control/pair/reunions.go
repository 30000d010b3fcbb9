package pair

// This file counts how often a pair has recovered from being apart. No decision of the pair depends on it.

// Reunions has counters for crm/service/vipclaim, which polls too seldom to see every state. The zero value is ready.
type Reunions struct {
	// All counts the times when the two have come together, or the peer was proven off after they had parted.
	All uint64
	// Splits counts the reunions before which both machines may have served: the peer went on by itself while this
	// daemon was at work too. This one need not have noticed the parting, as when it was paused. A daemon that starts,
	// and at once finds a peer that has worked alone, has served nothing, so that is no split.
	Splits uint64

	hasWorked bool // this daemon has finished starting: it has worked with its peer or without it

	// These describe the time since the last reunion.
	wereSeparate   bool // the two were not together at some moment
	workedCutOff   bool // this machine has scheduled resources while it was cut off from its peer
	peerWorkedSolo bool // the peer has been heard to do so too
}

// After returns the counts after a decision.
func (r Reunions) After(d Decision) Reunions {
	f := d.Facts
	// The peer works without this machine (Apart), or has just done so: it is now negotiating the rejoin (Meeting), or
	// discarding the log that it wrote meanwhile (Overruled).
	peerStateIsSolo := f.PeerState.Apart() || f.PeerState == Meeting || f.PeerState == Overruled
	peerWorksSolo := f.Contact != Silent && peerStateIsSolo
	together := d.State == Together && f.peerIs(Together)
	// A machine becomes Alone when it has proof that the peer is off, such as a fencing. That ends a separation only if
	// there was one, which there is not after an orderly shutdown, and only if no heartbeat contradicts the proof.
	peerWasProvenOff := d.State == Alone && r.workedCutOff && !peerWorksSolo
	switch {
	case d.State == Unpaired: // the cluster is no pair, so nothing changes
	case together && r.wereSeparate, peerWasProvenOff:
		next := Reunions{All: r.All + 1, Splits: r.Splits, hasWorked: true}
		if r.peerWorkedSolo && r.hasWorked {
			next.Splits++
		}
		return next
	case together:
		r.hasWorked = true
	default: // the two are separate: note what each does meanwhile
		r.wereSeparate = true
		r.workedCutOff = r.workedCutOff || d.State.Apart()
		r.hasWorked = r.hasWorked || r.workedCutOff || d.State == Alone
		r.peerWorkedSolo = r.peerWorkedSolo || peerWorksSolo
	}
	return r
}
