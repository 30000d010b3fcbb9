package pair

import (
	"cmp"
	"time"
)

// This file compares the histories of the two before their logs are joined (rules P10 and P12).

// History is what a machine says about its log, and about the proof with which it last went alone.
type History struct {
	// Shared is the last entry that it knows to have been on both disks.
	Shared uint64
	// Fork is the last entry before it became the only voter; 0 if it is not, or does not know yet.
	Fork uint64
	// Waited is how long after the two had parted it got the proof. Fresh says that this was in its present boot.
	Waited time.Duration
	Fresh  bool
}

// afterABoot is History.Waited for a machine that was not armed: its proof is later than any that its peer got while it was.
const afterABoot = 100 * 365 * 24 * time.Hour

// restored says that a machine is alone with a log that lacks entries which its disk once had.
func (h History) restored(peer History) bool { return h.Fork != 0 && h.Fork < peer.Shared }

// stateFor is the sender's state as a machine with a history must take it: one that is about to be overruled leads nobody.
func (p Heartbeat) stateFor(own History) State {
	if p.State.leads() && p.History.restored(own) {
		return Listening
	}
	return p.State
}

// superseded says whether this machine must give up its log. mine is what it says about itself.
func (o Observation) superseded(mine Heartbeat) bool {
	theirs := o.PeerHeartbeat
	lostEntries := o.Armed && o.VoteRole == Voter && o.LastIndex < theirs.History.Shared
	bothAlone := o.VoteRole == OnlyVoter && (theirs.State.leads() || theirs.State == Listening)
	switch {
	case o.Contact == Silent, theirs.State.evicted():
		return false
	case o.Outlived != 0, lostEntries, mine.History.restored(theirs.History):
		return true
	case !bothAlone, theirs.History.restored(mine.History):
		return false
	case theirs.Legacy: // it goes by the time of day, and both must come to the same result
		return cmp.Or(cmp.Compare(theirs.Since, mine.Since), cmp.Compare(o.Self, o.Peer)) > 0
	case mine.History.Fork == 0, theirs.History.Fork == 0:
		return false
	case mine.State.leads() != theirs.State.leads():
		return theirs.State.leads()
	case mine.History.Fresh != theirs.History.Fresh:
		return theirs.History.Fresh
	}
	return cmp.Or(cmp.Compare(theirs.History.Waited, mine.History.Waited), cmp.Compare(o.Self, o.Peer)) > 0
}
