package pair

// This file counts how often a pair has recovered from being apart. No decision of the pair depends on it.

// Reunions has counters for crm/service/vipclaim, which polls too seldom to see every state. The zero value is ready.
type Reunions struct {
	// All counts the times when the two have come together, or the peer was proven off after they had parted.
	All uint64
	// Splits counts the reunions before which both machines had been acting independently. A return after a reboot is no split.
	Splits uint64

	acted     bool // this daemon has finished starting: it has worked with its peer or without it
	absent    bool // they have not been together since the last reunion
	parted    bool // this machine has worked while cut off from its peer since then
	peerActed bool // the peer has been heard to act on its own since then
}

// After returns the counts after a decision.
func (r Reunions) After(d Decision) Reunions {
	f := d.Facts
	peerActs := f.Contact != Silent && (f.PeerState.Apart() || f.PeerState == Meeting || f.PeerState == Overruled)
	together := d.State == Together && f.peerIs(Together)
	switch {
	case d.State == Unpaired:
	case together && r.absent, d.State == Alone && r.parted && !peerActs:
		next := Reunions{All: r.All + 1, Splits: r.Splits, acted: true}
		if r.peerActed && r.acted {
			next.Splits++
		}
		return next
	case !together:
		r.absent = true
		r.parted = r.parted || d.State.Apart()
		r.acted = r.acted || r.parted || d.State == Alone
		r.peerActed = r.peerActed || peerActs
	default:
		r.acted = true
	}
	return r
}
