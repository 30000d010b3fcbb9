package drbd

import (
	"context"
	"slices"
	"time"

	"systole/agents/internal/retry"
	"systole/resources"
)

// This file keeps a standby from being promoted if it may lack writes that clients have seen confirmed.
//
// The two disks of a mirror are "apart" from the loss of their connection until they are in sync again. Without
// fencing, the primary goes on writing meanwhile, and cannot tell the standby, whose disk DRBD still calls up to date.
// Such a standby is "left behind". It marks its own disk as outdated, so that it is promoted only if an administrator
// accepts the loss with "crm cluster mirror accept-loss".

// noteApartSince records that the disks may differ since a time, unless an earlier one is known.
func (m mirror) noteApartSince(since time.Time) {
	if r := m.record; r.ApartSince.IsZero() || since.Before(r.ApartSince) {
		r.ApartSince = since.UTC().Truncate(time.Second)
	}
}

// recordConnection records since when the mirror is apart, and whether the peer may be writing meanwhile.
func (m mirror) recordConnection(ctx context.Context, s State) {
	r := m.record
	if s.Connected() || s.Promoted() { // otherwise the peer's role is unknown, and the last known one stays
		r.PeerWasPrimary = s.peerPromoted()
	}
	if s.Connected() {
		r.DisconnectedAt = time.Time{}
	} else if r.DisconnectedAt.IsZero() {
		r.DisconnectedAt = time.Now().UTC().Round(0) // without the monotonic reading, as in the file
	}
	switch {
	case s.Whole():
		r.noteInSync()
	case r.ApartSince.IsZero() && !s.Connected():
		// The last monitor may have seen a connection that was already dead.
		detectionTime, _ := m.Notice(ctx, m.name)
		m.noteApartSince(r.lastInSync.Add(-detectionTime))
	}
}

// noticeSkew is how much earlier than this side the peer may have noticed that the connection is lost.
const noticeSkew = 2 * time.Second

// mayBeLeftBehind reports whether this is a standby that has lost its primary, and still takes its disk for current.
func (m mirror) mayBeLeftBehind(s State) bool {
	hasLostPrimary := m.record.PeerWasPrimary && !m.record.DisconnectedAt.IsZero()
	return hasLostPrimary && !s.Promoted() && s.peerUnknown() && s.Current()
}

// leftBehind reports whether the peer may have served clients after the connection was lost, and since when it served.
// What it served earlier is on both disks.
func (m mirror) leftBehind(s State) (since time.Time, isLeftBehind bool) {
	servedFrom, servedUntil := m.cfg.LeftBehind()
	servedAfterDisconnect := servedUntil.After(m.record.DisconnectedAt.Add(-noticeSkew))
	return servedFrom, m.mayBeLeftBehind(s) && servedAfterDisconnect
}

// awaitLeftBehind returns true when [mirror.leftBehind] holds, and false when ctx is done.
func (m mirror) awaitLeftBehind(ctx context.Context, s State) bool {
	for retry.Sleep(ctx, 5*pollInterval) {
		if _, isLeftBehind := m.leftBehind(s); isLeftBehind {
			return true
		}
	}
	return false
}

// outdateIfLeftBehind outdates a disk whose peer may have gone on writing. It reports whether it has done so.
func (m mirror) outdateIfLeftBehind(ctx context.Context, s State) bool {
	since, isLeftBehind := m.leftBehind(s)
	if !isLeftBehind {
		return false
	}
	live, _ := m.settings(ctx, m.name)
	// With this policy, a primary that has lost its peer suspends its writes, so this disk lacks nothing.
	if slices.Contains(live.values("fencing"), "resource-and-stonith") {
		m.record.PeerWasPrimary = false
		return false
	}
	if err := m.adm(ctx, "outdate", m.name); err != nil {
		m.cfg.Log.Warn("cannot outdate the mirror's disk", "rsc", m.op.Resource, "err", err)
		return false
	}
	m.cfg.Log.Warn("the mirror's disk is now outdated, because its peer may have gone on writing", "rsc", m.op.Resource)
	m.noteApartSince(since)
	m.record.PeerWasPrimary = false // outdate it only once, or an administrator who forces it back would be overruled
	return true
}

// lossAccepted reports whether an administrator wants this disk promoted, although it may lack its peer's last writes.
func (m mirror) lossAccepted(s State) bool {
	mayBeForced := s.intact() && !s.Promoted() && !s.besideCurrentPeer() && !m.record.ApartSince.IsZero()
	// The administrator's attribute names the time, so that it does not apply to a later loss.
	lossAttribute := resources.MirrorLossAccepted.Attribute(m.name)
	return mayBeForced && m.ownAttribute(lossAttribute) == timeText(m.record.ApartSince)
}
