package drbd

import (
	"context"
	"time"

	"systole/resources"
)

// This file sets the promotion score, by which the cluster chooses the primary of a mirror: the node with the highest
// score is promoted, and one without a score never is.
// The score follows from DRBD's state, and from the agent's [trust] in the disk.

// These are the indexes into the four scores of the parameter adjust_master_score, by the state of the local disk.
const (
	scoreConsistent   = iota // consistent, but possibly outdated
	scorePeerUpToDate        // not up to date, but connected to a disk that is
	scorePeerUnknown         // up to date, but this node is secondary and cannot see its peer
	scoreUpToDate            // up to date, and this node is primary or sees its peer
)

// infinity is the score that no preference for another node outweighs. A ban still does.
const infinity = 1_000_000

// scoreDelay postpones changes of the score that are not urgent. Each change makes the cluster plan again, which would
// delay the failover after a stop or the loss of the peer.
const scoreDelay = 10 * time.Second

// noScore removes the score, so that this instance is not promoted.
const noScore = -1

// updateScore publishes the score for the mirror's state.
func (m mirror) updateScore(ctx context.Context, s State) {
	score, delay := m.score(s), atOnce
	if score <= 0 {
		m.setScore(ctx, noScore, delay)
		return
	}
	// This node is probably about to be promoted, and the lower score must not hold that up.
	secondaryLostPeer := s.Current() && !s.Promoted() && s.peerUnknown()
	isStart := m.op.Action == resources.ActionStart
	if !isStart && secondaryLostPeer && score < m.scoreOf(m.op.Node) {
		delay = scoreDelay
	}
	m.setScore(ctx, score, delay)
}

// setScore sets the score, or removes it if it is negative. An error is only logged, because a node that has lost the
// cluster must still be able to stop its resources.
func (m mirror) setScore(ctx context.Context, score int, delay time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	if err := m.cfg.Score(ctx, m.op, score, delay); err != nil {
		m.cfg.Log.Warn("cannot set the promotion score", "rsc", m.op.Resource, "err", err)
	}
}

// score returns the promotion score, which the worst volume determines. 0 means that this side must not be promoted.
func (m mirror) score(s State) int {
	yieldToPrimary, _ := resources.ParseBool(m.values.String("remove_master_score_if_peer_primary"))
	isUpToDate, isPrimaryOrSeesPeer := s.Current(), s.Promoted() || !s.peerUnknown()
	switch { // the first case that matches decides
	case m.lossAccepted(s): // an administrator overrules all that follows
		return m.scores[scoreUpToDate]
	case yieldToPrimary && s.peerPromoted(), s.promotionBlocker() != nil, m.withholdsScore(s):
		return 0
	case m.blocksPlannedMoves(s):
		return infinity
	case isUpToDate && isPrimaryOrSeesPeer:
		return m.scores[scoreUpToDate]
	case isUpToDate:
		return m.scores[scorePeerUnknown]
	case s.each(Volume.reachesUpToDateData):
		return m.scores[scorePeerUpToDate]
	}
	return m.scores[scoreConsistent]
}

// blocksPlannedMoves reports whether this side should be the primary until an untrusted disk has been compared. It then
// gets the score infinity.
func (m mirror) blocksPlannedMoves(s State) bool {
	switch {
	case !s.Current() || !s.Connected():
		return false
	case m.record.Trust == trusted: // a trusted disk is preferred to an untrusted one
		return m.peerFacts().untrusted
	}
	return s.Promoted() // an untrusted disk that is already in use stays in use
}

// withholdsScore reports whether a standby with an untrusted disk must not offer itself for promotion. One that was
// rolled back never does. An unverified one yields to an up-to-date peer that is primary or trusted: it offers itself
// only after that peer has published the score infinity, so that it is promoted only if the peer fails or is banned.
func (m mirror) withholdsScore(s State) bool {
	if s.Promoted() || m.record.Trust == trusted {
		return false
	}
	peerIsPreferred := s.seesUpToDatePeer() && (s.peerPromoted() || !m.peerFacts().untrusted)
	if m.record.Trust == rolledBack {
		return true
	}
	return peerIsPreferred && m.peerFacts().score < infinity
}
