package drbd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/resources"
)

// This file keeps a disk that may come from a snapshot from being taken for current.
//
// DRBD takes such a disk for one that has crashed, and sends it only the writes since the connection broke. All writes
// between the snapshot and that moment would be missing without notice. So a disk is [trusted] only if it comes back
// exactly as it was stopped. Any other is [unverified] until it has been compared with its peer (compare.go), or
// [rolledBack] if it is known to be old, until it has been copied in full.

// distrust lowers the trust in the disk, and gives up any comparison that has begun.
func (m mirror) distrust(to trust, why string) {
	m.record.Comparison = comparison{}
	if m.record.Trust != rolledBack { // that is the lowest already
		m.record.Trust = to
	}
	m.cfg.Log.Warn("the mirror's disk must be checked against its peer: "+why, "rsc", m.op.Resource)
}

// handleRollback acts on the cluster's evidence that the whole machine was restored.
func (m mirror) handleRollback() {
	if latest := m.cfg.Rollback(); latest != 0 && latest != m.record.HandledRollback {
		m.record.HandledRollback = latest
		m.distrust(rolledBack, "this machine was restored from a snapshot")
	}
}

// examineDisk decides how far a disk is trusted. Call it before the mirror is brought up.
func (m mirror) examineDisk(ctx context.Context) error {
	r := m.record
	if r.isNew { // without a record, nothing is known against the disk
		return nil
	}
	onDisk, err := m.generations(ctx)
	switch {
	case err == nil && onDisk == r.GenerationsAtStop: // it is as the agent left it
	case onDisk.precedes(r.GenerationsAtStop):
		m.distrust(rolledBack, "it is older than when it was stopped")
	default:
		m.distrust(unverified, "it was not stopped cleanly")
	}
	m.handleRollback()
	r.Comparison.forgetSlice()
	m.noteApartSince(r.lastInSync) // the peer may have written while this side was down
	r.UpInBoot, r.GenerationsAtStop = m.bootID(), ""
	m.saveRecord()
	if r.Trust == trusted {
		return nil
	}
	// The peer must learn of the distrust before the two connect. The mirror is still down, so its state is empty.
	m.publish(ctx, State{})
	return m.yieldToPeer(ctx, onDisk)
}

// yieldToPeer keeps an untrusted disk that is down from overwriting its peer's when the two connect.
// onDisk are the generation identifiers that the disk has now.
func (m mirror) yieldToPeer(ctx context.Context, onDisk generations) error {
	isRolledBack := m.record.Trust == rolledBack
	switch {
	case !onDisk.neverWroteAlone(): // it may have writes that the peer lacks, and those must not be given up
		return nil
	case onDisk.crashedAsPrimary() && m.peerFacts().isTrustedAndPromotable():
		// DRBD would copy this disk's recently written extents to the peer. Marking it inconsistent reverses that.
		m.record.YieldedAt = time.Now()
		return m.editGenerations(ctx, markInconsistent)
	case onDisk.crashedAsPrimary() && isRolledBack:
		// No better disk is known to exist, so this one stays complete. DRBD copies nothing from a former secondary.
		return m.editGenerations(ctx, markOutdatedSecondary)
	case isRolledBack:
		_ = m.adm(ctx, "outdate", m.name) // DRBD refuses that only for a disk that is in an even worse state
	}
	return nil
}

// noteCleanStop records the state in which the disk was left, after the mirror has been taken down.
func (m mirror) noteCleanStop(ctx context.Context) {
	m.record.UpInBoot = ""
	m.record.GenerationsAtStop, _ = m.generations(ctx) // without them, the disk is compared after its next start
}

// noteDown records that the mirror has been taken down by another program. If such a program brings it up again,
// [mirror.reviseTrust] then distrusts the disk.
func (m mirror) noteDown() {
	if !m.record.isNew && m.record.UpInBoot == m.bootID() {
		m.record.UpInBoot = ""
		m.saveRecord()
	}
}

// reviseTrust updates the trust in a disk that is up.
func (m mirror) reviseTrust(s State) {
	r := m.record
	if wasBroughtUpByAgent := r.UpInBoot == m.bootID(); !wasBroughtUpByAgent {
		r.UpInBoot, r.GenerationsAtStop = m.bootID(), ""
		m.distrust(unverified, "another program has brought it up")
	}
	m.handleRollback()
	if r.Trust == trusted || s.Promoted() || m.peerHasTakenOver(s) {
		r.YieldedAt = time.Time{}
	}
	switch {
	case s.each(func(v Volume) bool { return v.Client }): // it is meant to have no disk
		r.Trust = trusted
	case r.Trust == rolledBack && s.Promoted(): // its data is in use, so the peer must now follow it
		r.Trust = unverified
	case r.Trust == trusted && slices.ContainsFunc(s.Volumes, Volume.lostDisk):
		m.distrust(unverified, "it has been detached")
	case r.Trust == unverified && !s.Promoted() && s.differsWidely() && m.peerFacts().isTrustedAndPromotable():
		m.distrust(rolledBack, "it lacks writes that DRBD does not know of")
	}
}

// takeoverAfter is how long after a crashed primary's return a promotion of its peer may still be taken back. The cluster
// promotes the only disk that has a score, even on a node that may not run the service, until the other has one too.
const takeoverAfter = 15 * time.Second

// peerHasTakenOver reports whether the peer of a disk that has yielded is primary for good.
func (m mirror) peerHasTakenOver(s State) bool {
	wasPrimaryFirst := m.op.Action == resources.ActionStart
	return s.peerPromoted() && (wasPrimaryFirst || time.Since(m.record.YieldedAt).Abs() > takeoverAfter)
}

// copyFromPeer has DRBD overwrite the whole disk. From here on, DRBD itself knows that the disk is not
// current, so its statement is trusted again, although the copy has only begun.
func (m mirror) copyFromPeer(ctx context.Context) error {
	if err := m.adm(ctx, "invalidate", m.name); err != nil {
		return err
	}
	m.record.Trust, m.record.Comparison = trusted, comparison{}
	return nil
}

// resumeWithPeersData makes a crashed primary serve the data of its trusted peer, if it is promoted again before anybody
// has taken over. That is how an active machine returns from a snapshot, and no comparison can have begun. DRBD reads
// from the peer until the copy is complete.
func (m mirror) resumeWithPeersData(ctx context.Context, s State) error {
	if m.record.YieldedAt.IsZero() || !s.seesUpToDatePeer() || !m.peerFacts().isTrustedAndPromotable() {
		return nil
	}
	if !s.Whole() { // DRBD refuses until it has copied the recently written extents
		return fmt.Errorf("%s has not been compared with its peer, and is still syncing", m.name)
	}
	defer m.saveRecord()
	return m.copyFromPeer(ctx)
}
