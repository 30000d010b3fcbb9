package pair

import "time"

// This file collects the evidence that this machine's copy of the services' data is stale: it was restored from a
// snapshot, or its peer may have gone on without it. The pair's own decisions do not depend on that; the agent drbd
// acts on it.

// StaleWatch follows the heartbeats, each of which has a Stamp that grows, and echoes the newest stamp that its sender
// has received. It detects two things: a rollback (the peer remembers more of this machine than it does itself), and a
// pause after which the peer has not answered yet. Make it with [NewStaleWatch].
type StaleWatch struct {
	startIndex  uint64        // the last index of the log when the daemon started; 0 once it has been compared
	beforePause Stamp         // the last heartbeat sent before a pause; zero once a later one is echoed
	pausedAt    time.Duration // when that pause began
}

// NewStaleWatch returns the watch of a daemon whose log ends at lastIndex.
func NewStaleWatch(lastIndex uint64) StaleWatch { return StaleWatch{startIndex: lastIndex} }

// Hear takes a heartbeat of the peer, and reports whether it proves a rollback. sent is this machine's last heartbeat.
func (w *StaleWatch) Hear(sent Stamp, peer Heartbeat) (rolledBack bool) {
	// peer.Echo is the newest heartbeat of this machine that the peer has received.
	if w.beforePause.before(peer.Echo) {
		w.beforePause = Stamp{}
	}
	// The peer remembers log entries or heartbeats of this machine that this machine does not.
	lostEntries := w.startIndex != 0 && w.startIndex < peer.History.Shared
	lostHeartbeats := sent != (Stamp{}) && sent.before(peer.Echo) // its memory was restored too
	// Only the first heartbeat can be compared with it, because the shared log grows afterwards.
	w.startIndex = 0
	return lostEntries || lostHeartbeats
}

// longPause is shorter than the time after which DRBD gives up on a silent peer.
const longPause = 5 * time.Second

// Resume notes a pause of this machine if the last step was long ago. sent is this machine's last heartbeat.
func (w *StaleWatch) Resume(now, elapsed time.Duration, sent Stamp) {
	if elapsed > longPause && w.beforePause == (Stamp{}) { // of several pauses, the first counts
		w.pausedAt, w.beforePause = now-elapsed, sent
	}
}

// PausedAt returns when this machine was paused, if the peer has not been in touch since.
func (w *StaleWatch) PausedAt() (at time.Duration, paused bool) {
	return w.pausedAt, w.beforePause != Stamp{}
}

// PeerMayServe reports whether a silent peer may be serving clients: it answers for a virtual IP, or this machine has
// lost its network. together is the last survey from before the silence, since a host that never answers proves
// nothing.
func (s Survey) PeerMayServe(together Survey) bool {
	// A tie-breaker (a configured host) is trusted until it is found silent; a neighbouring router only once it
	// answers.
	lostTieBreaker := s.TieBreaker == Unanswered && together.TieBreaker != Unanswered
	lostNeighbour := s.Neighbour == Unanswered && together.Neighbour == Answered
	lostThirdHost := lostTieBreaker || lostNeighbour
	lostNetwork := lostThirdHost && !s.thirdHostAnswers()
	return s.PeerAddresses == Answered || s.NoCarrier || lostNetwork
}
