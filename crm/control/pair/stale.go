package pair

import "time"

// This file collects the evidence that this machine's copy of the services' data is stale: it was restored from a snapshot, or
// its peer may have gone on without it. The pair's own decisions do not depend on that; the agent drbd acts on it.

// StaleWatch follows the heartbeats. Make it with [NewStaleWatch].
type StaleWatch struct {
	startIndex uint64 // the last index of the log when the daemon started; 0 once it has been compared
	pausedAt   time.Duration
	afterPause Stamp // the last heartbeat before a pause; zero once the peer has heard a later one
}

// NewStaleWatch returns the watch of a daemon whose log ends at lastIndex.
func NewStaleWatch(lastIndex uint64) StaleWatch { return StaleWatch{startIndex: lastIndex} }

// Hear takes a heartbeat of the peer, and reports whether it proves a rollback. sent is this machine's last heartbeat.
func (w *StaleWatch) Hear(sent Stamp, peer Heartbeat) (rolledBack bool) {
	if w.afterPause.before(peer.Echo) {
		w.afterPause = Stamp{}
	}
	lostEntries := w.startIndex != 0 && w.startIndex < peer.History.Shared
	lostHeartbeats := sent != Stamp{} && sent.before(peer.Echo) // its memory was restored too
	w.startIndex = 0
	return lostEntries || lostHeartbeats
}

// longPause is shorter than the time after which a mirror gives up on a silent peer.
const longPause = 5 * time.Second

// Resume takes the time that has elapsed since the last step.
func (w *StaleWatch) Resume(now, elapsed time.Duration, sent Stamp) {
	if elapsed > longPause && w.afterPause == (Stamp{}) {
		w.pausedAt, w.afterPause = now-elapsed, sent
	}
}

// PausedAt returns when this machine was paused, if the peer has not been in touch since.
func (w *StaleWatch) PausedAt() (at time.Duration, paused bool) {
	return w.pausedAt, w.afterPause != Stamp{}
}

// PeerMayServe reports whether a silent peer may be serving clients: it answers for a virtual IP, or this machine has lost its
// network. together is the last survey from before the silence, since a host that never answers proves nothing.
func (s Survey) PeerMayServe(together Survey) bool {
	reachesSome := s.TieBreaker == Answered || s.Neighbour == Answered
	lostTieBreaker := s.TieBreaker == Unanswered && together.TieBreaker != Unanswered
	lostNeighbour := s.Neighbour == Unanswered && together.Neighbour == Answered
	return s.PeerAddresses == Answered || s.NoCarrier || !reachesSome && (lostTieBreaker || lostNeighbour)
}
