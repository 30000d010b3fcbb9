package drbd

import (
	"context"
	"fmt"
	"slices"
)

// This file keeps a disk that may come from a snapshot from being taken for current. DESIGN.md has the rules.

// distrust lowers the trust in the disk, and gives up any comparison that has begun.
func (m mirror) distrust(to trust, why string) {
	m.record.Comparison = comparison{}
	if m.record.Trust != rolledBack {
		m.record.Trust = to
	}
	m.cfg.Log.Warn("the mirror's disk must be checked against its peer: "+why, "rsc", m.op.Resource)
}

// noticeRollback acts on the cluster's evidence that the whole machine was restored.
func (m mirror) noticeRollback() {
	if latest := m.cfg.Rollback(); latest != 0 && latest != m.record.Rollback {
		m.record.Rollback = latest
		m.distrust(rolledBack, "this machine was restored from a snapshot")
	}
}

// examineDisk judges a disk that is down, and keeps it from overwriting a better one when it connects.
func (m mirror) examineDisk(ctx context.Context) error {
	r := m.record
	if r.isNew {
		return nil
	}
	found, err := m.generations(ctx)
	switch {
	case err == nil && found == r.StoppedAt:
	case found.precedes(r.StoppedAt):
		m.distrust(rolledBack, "it is older than when it was stopped")
	default:
		m.distrust(unverified, "it was not stopped cleanly")
	}
	m.noticeRollback()
	m.noteApart(r.lastSeen)
	r.Boot, r.StoppedAt = m.boot(), ""
	m.remember()
	if r.Trust == trusted {
		return nil
	}
	m.publish(ctx, State{}) // before the peer can see the connection

	peerHasAll := r.Trust == rolledBack || m.peer().score > 0 && !m.peer().unverified
	switch {
	case !found.neverWroteAlone():
		return nil
	case found.crashedAsPrimary() && peerHasAll:
		if err := m.adm(ctx, "apply-al", m.name); err != nil { // DRBD refuses to edit metadata that a crash has left behind
			return err
		}
		return m.adm(ctx, "--", "--force", markInconsistent, "set-gi", m.name)
	case r.Trust == rolledBack:
		_ = m.adm(ctx, "outdate", m.name) // DRBD refuses that for a disk which is even worse
	}
	return nil
}

// noteCleanStop records the state in which the disk was left, after the mirror has been taken down.
func (m mirror) noteCleanStop(ctx context.Context) {
	m.record.Boot = ""
	m.record.StoppedAt, _ = m.generations(ctx) // without them, the disk is compared after its next start
}

// noteDown records that the mirror has been taken down behind the agent's back.
func (m mirror) noteDown() {
	if !m.record.isNew && m.record.Boot == m.boot() {
		m.record.Boot = ""
		m.remember()
	}
}

// reviseTrust updates the trust in a disk that is up.
func (m mirror) reviseTrust(s State) {
	r := m.record
	if r.Boot != m.boot() {
		r.Boot, r.StoppedAt = m.boot(), ""
		m.distrust(unverified, "another program has brought it up")
	}
	m.noticeRollback()
	switch {
	case s.each(func(v Volume) bool { return v.Client }): // it is meant to have no disk
		r.Trust = trusted
	case r.Trust == rolledBack && s.Promoted(): // its data is in use, so the peer must now follow it
		r.Trust = unverified
	case r.Trust == trusted && slices.ContainsFunc(s.Volumes, Volume.lostDisk):
		m.distrust(unverified, "it has been detached")
	}
}

// copyFromPeer has DRBD overwrite the whole disk. From here on, DRBD itself knows that the disk is not current.
func (m mirror) copyFromPeer(ctx context.Context) error {
	if err := m.adm(ctx, "invalidate", m.name); err != nil {
		return err
	}
	m.record.Trust, m.record.Comparison = trusted, comparison{}
	return nil
}

// preferPeersData makes a disk that is about to be promoted serve its peer's data, if that is more trustworthy.
func (m mirror) preferPeersData(ctx context.Context, s State) error {
	if m.record.Trust == trusted || s.Promoted() || !s.besideCurrentPeer() || s.peerPromoted() || m.peer().unverified {
		return nil
	}
	if !s.Whole() {
		return fmt.Errorf("%s has not been compared with its peer, and is still syncing", m.name)
	}
	defer m.remember()
	return m.copyFromPeer(ctx)
}
