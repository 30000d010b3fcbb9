package drbd

import (
	"context"
	"time"

	"systole/resources"
)

// This file sets the promotion score, by which the cluster chooses the primary.

// The positions in adjust_master_score, by the state of the local disk.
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

func (m mirror) updateScore(ctx context.Context, s State) {
	score, delay := m.score(s), time.Duration(0)
	secondaryLostPeer := s.Current() && !s.Promoted() && s.peerUnknown()
	if m.op.Action != resources.ActionStart && score > 0 && secondaryLostPeer && score < m.scoreOf(m.op.Node) {
		delay = scoreDelay
	}
	if score <= 0 {
		score = -1 // remove the score, so that this instance is not promoted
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

// score returns the promotion score, which the worst volume determines.
func (m mirror) score(s State) int {
	yieldToPrimary, _ := resources.ParseBool(m.values.String("remove_master_score_if_peer_primary"))
	switch {
	case m.lossAccepted(s):
		return m.scores[scoreUpToDate]
	case yieldToPrimary && s.peerPromoted(), s.promotionBlocker() != nil, m.standsBack(s):
		return 0
	case m.holdsOffMoves(s):
		return infinity
	case s.Current() && (s.Promoted() || !s.peerUnknown()):
		return m.scores[scoreUpToDate]
	case s.Current():
		return m.scores[scorePeerUnknown]
	case s.each(Volume.reachesUpToDateData):
		return m.scores[scorePeerUpToDate]
	}
	return m.scores[scoreConsistent]
}

// holdsOffMoves reports whether this side should be the primary until a comparison has ended.
func (m mirror) holdsOffMoves(s State) bool {
	switch {
	case !s.Current() || !s.Connected():
		return false
	case m.record.Trust == trusted:
		return m.peer().unverified
	}
	return s.Promoted()
}

// standsBack reports whether this side must not offer itself: it was rolled back, or its peer has yet to hold off moves.
func (m mirror) standsBack(s State) bool {
	if s.Promoted() || m.record.Trust == trusted {
		return false
	}
	peerComesFirst := s.besideCurrentPeer() && (s.peerPromoted() || !m.peer().unverified)
	return m.record.Trust == rolledBack || peerComesFirst && m.peer().score < infinity
}
