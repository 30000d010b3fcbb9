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

// recordConnection records when the connection was lost, since when the disks are apart, and whether the peer was
// primary, so that it may be writing meanwhile.
func (m mirror) recordConnection(ctx context.Context, s State) {
	r := m.record
	// A disconnected standby cannot know its peer's role, so it keeps the last known one.
	if s.Connected() || s.Promoted() {
		r.PeerWasPrimary = s.peerPromoted()
	}
	if s.Connected() {
		r.DisconnectedAt = time.Time{}
	} else if r.DisconnectedAt.IsZero() {
		r.DisconnectedAt = time.Now().UTC().Round(0) // without the monotonic reading, as in the file
	}
	switch {
	case s.Whole(): // connected, and all disks are up to date
		r.noteInSync()
	case r.ApartSince.IsZero() && !s.Connected():
		// The last monitor may have seen a connection that was already dead. So go back by the time that DRBD
		// needs to detect that.
		detectionTime, _ := m.Notice(ctx, m.name)
		m.noteApartSince(r.lastInSync.Add(-detectionTime))
	}
}

// detectionSkew is how much earlier than this side the peer may have noticed that the connection is lost.
const detectionSkew = 2 * time.Second

// mayBeLeftBehind reports whether this is a standby that has lost its primary, while DRBD still calls its disk up to
// date. That is the part of [mirror.leftBehind] that needs no evidence from the cluster.
func (m mirror) mayBeLeftBehind(s State) bool {
	hasLostPrimary := m.record.PeerWasPrimary && !m.record.DisconnectedAt.IsZero()
	return hasLostPrimary && !s.Promoted() && s.peerUnknown() && s.Current()
}

// leftBehind reports whether the peer may have served clients after the connection was lost. What it served earlier is
// on both disks. since is when the peer began to serve while the cluster could not reach it.
func (m mirror) leftBehind(s State) (since time.Time, isLeftBehind bool) {
	servedFrom, servedUntil := m.cfg.LeftBehind()
	servedAfterDisconnect := servedUntil.After(m.record.DisconnectedAt.Add(-detectionSkew))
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
	settings, _ := m.settings(ctx, m.name) // after an error there is no policy, so the disk is outdated
	// With this policy, a primary that has lost its peer suspends its writes, so this disk lacks nothing.
	if slices.Contains(settings.values("fencing"), "resource-and-stonith") {
		m.record.PeerWasPrimary = false // so that leftBehind no longer holds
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
	isCompleteStandby := s.intact() && !s.Promoted() // it has a complete version of the data, even if an old one
	isApart := !m.record.ApartSince.IsZero()
	mayBeForced := isCompleteStandby && isApart && !s.seesUpToDatePeer()
	// The administrator's attribute names the time, so that it does not apply to a later loss.
	lossAttribute := resources.MirrorLossAccepted.Attribute(m.name)
	return mayBeForced && m.ownAttribute(lossAttribute) == timeText(m.record.ApartSince)
}
