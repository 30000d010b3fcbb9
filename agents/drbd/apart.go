package drbd

import (
	"context"
	"slices"
	"time"

	"systole/agents/internal/retry"
	"systole/resources"
)

// This file keeps a standby that its peer has left behind from being promoted, until an administrator accepts the loss.

// noteApart records that the disks may differ since a time, unless an earlier one is known.
func (m mirror) noteApart(since time.Time) {
	if r := m.record; r.Apart.IsZero() || since.Before(r.Apart) {
		r.Apart = since.UTC().Truncate(time.Second)
	}
}

// followConnection records since when the mirror is apart, and whether the peer may be writing meanwhile.
func (m mirror) followConnection(ctx context.Context, s State) {
	r := m.record
	if s.Connected() || s.Promoted() {
		r.Follows = s.peerPromoted()
	}
	if s.Connected() {
		r.Broke = time.Time{}
	} else if r.Broke.IsZero() {
		r.Broke = time.Now().UTC().Round(0)
	}
	switch {
	case s.Whole():
		r.noteInSync()
	case r.Apart.IsZero() && !s.Connected():
		unnoticed, _ := m.Notice(ctx, m.name) // the last monitor may have seen a connection that was already dead
		m.noteApart(r.lastSeen.Add(-unnoticed))
	}
}

// noticeSkew is how much earlier than this side the peer may have noticed that the connection is lost.
const noticeSkew = 2 * time.Second

// mayBeLeftBehind reports whether this is a standby that has lost its primary, and still takes its disk for current.
func (m mirror) mayBeLeftBehind(s State) bool {
	return m.record.Follows && !m.record.Broke.IsZero() && !s.Promoted() && s.peerUnknown() && s.Current()
}

// leftBehind reports whether the peer may have served clients after the mirror broke. What it served before is on both disks.
func (m mirror) leftBehind(s State) (since time.Time, is bool) {
	from, until := m.cfg.LeftBehind()
	return from, m.mayBeLeftBehind(s) && until.After(m.record.Broke.Add(-noticeSkew))
}

// awaitLeftBehind returns true when [mirror.leftBehind] holds, and false when ctx is done.
func (m mirror) awaitLeftBehind(ctx context.Context, s State) bool {
	for retry.Sleep(ctx, 5*pollInterval) {
		if _, is := m.leftBehind(s); is {
			return true
		}
	}
	return false
}

// outdateIfLeftBehind outdates a disk whose peer may have gone on writing. It reports whether it has done so.
func (m mirror) outdateIfLeftBehind(ctx context.Context, s State) bool {
	since, leftBehind := m.leftBehind(s)
	if !leftBehind {
		return false
	}
	live, _ := m.settings(ctx, m.name)
	if peerWaits := slices.Contains(live.values("fencing"), "resource-and-stonith"); peerWaits {
		m.record.Follows = false
		return false
	}
	if err := m.adm(ctx, "outdate", m.name); err != nil {
		m.cfg.Log.Warn("cannot outdate the mirror's disk", "rsc", m.op.Resource, "err", err)
		return false
	}
	m.cfg.Log.Warn("the mirror's disk is now outdated, because its peer may have gone on writing", "rsc", m.op.Resource)
	m.noteApart(since)
	m.record.Follows = false // an administrator who forces a promotion must not be overruled
	return true
}

// lossAccepted reports whether an administrator wants this disk promoted, although it may lack its peer's last writes.
func (m mirror) lossAccepted(s State) bool {
	mayBeForced := s.intact() && !s.Promoted() && !s.besideCurrentPeer() && !m.record.Apart.IsZero()
	return mayBeForced && m.ownAttribute(resources.MirrorLossAccepted.Attribute(m.name)) == timeText(m.record.Apart)
}
