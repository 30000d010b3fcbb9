package pair

// This file decides how a meeting goes on. In a meeting, two machines that were cut off from each other repeatedly
// exchange their states and what they run. Before they share one raft log again, one of them stops the duplicates: the
// resources that run on both (rule P8).
//
// A machine takes part in the state Meeting, in which it schedules nothing. Before that it is Apart, and schedules by
// itself. Together is normal operation, and Alone is a machine that has had proof that the other was off. Stops in a
// heartbeat says that the sender's lease has ended, and that it is still stopping its resources.

// Settlement is what a machine does after one exchange.
type Settlement uint8

const (
	AskAgain       Settlement = iota // nothing yet; repeat the exchange
	StopDuplicates                   // stop them here, and repeat the exchange
	StopEverything                   // stop all resources here, and then share the log
	ShareTheLog                      // the meeting is over
	StayApart                        // go on scheduling without the peer, and remain able to fence it
)

// Settle decides the next step from the exchanged heartbeats. The first case that applies wins.
func (n Names) Settle(mine, theirs Heartbeat, hasDuplicates bool) Settlement {
	peer := theirs.stateFor(mine.History) // its reported state, unless its log turns out to be an old snapshot
	onlyPeerIsStopping := theirs.Stops != NoStops && mine.Stops == NoStops
	peerMissedTheParting := mine.State.Apart() && peer == Together // it was paused
	peerIsNotMeetingYet := peer.Disconnected() && peer != Meeting
	switch {
	case onlyPeerIsStopping && !peer.isOnlyVoter(): // if one of its stops fails, it must be fenced (rule P19)
		return StayApart
	case peerMissedTheParting && hasDuplicates: // this machine keeps its copies until the peer has noticed
		return StayApart
	case mine.State != Meeting, peerIsNotMeetingYet: // one of them may still start something
		return AskAgain
	case peer == Alone: // the peer has planned as if this machine were off
		return StopEverything
	case mine.Stops != NoStops: // this machine's lease has ended, and it must finish stopping first (rule P19)
		return AskAgain
	case !hasDuplicates:
		return ShareTheLog
	case peer == Meeting && n.keepsItsCopy(mine, theirs): // wait until the peer has stopped its copies
		return AskAgain
	}
	return StopDuplicates
}

// keepsItsCopy reports whether this machine, and not its peer, keeps the duplicates. The machine that clients could
// reach keeps them. If that decides nothing, the one that runs more does.
func (n Names) keepsItsCopy(mine, theirs Heartbeat) bool {
	if theirs.Reachability == Unrated || theirs.Reachability == mine.Reachability { // Unrated: it sent no estimate
		return n.runsMore(mine.Weight, theirs.Weight)
	}
	return mine.Reachability == Reachable
}
