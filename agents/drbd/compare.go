package drbd

import (
	"context"
	"fmt"
	"time"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// This file compares the two disks of a mirror block by block, and repairs what differs. It uses DRBD's online verify,
// on one slice of the disk at a time. Each monitor takes one step, and DRBD's events trigger the next.
//
// A trusted disk (see [trust]) is compared slowly, once a month. An unverified one is compared at once and without a
// pause, because planned moves wait for the result. One that was rolled back is not compared, but copied in full.

// comparison is the progress through the disk. It is zero unless a comparison has begun.
type comparison struct {
	DoneKiB int64 `json:"done"` // everything before this offset has been compared

	// These describe the slice that was started last.
	SliceEndKiB      int64       `json:"until"`
	SliceGenerations generations `json:"under,omitempty"` // at its start; "" once the slice has been accounted for
	SliceStartedAt   time.Time   `json:"started,omitzero"`

	// Reconnected is true once the mirror has been reconnected, which makes DRBD copy the blocks that differ.
	Reconnected bool `json:"reconnected,omitempty"`
}

const (
	// firstComparisonAfter spares a new mirror, which has just been copied.
	firstComparisonAfter = 24 * time.Hour
	comparisonEvery      = 30 * 24 * time.Hour
	// retryComparisonAfter postpones a monthly comparison that has failed.
	retryComparisonAfter = 24 * time.Hour

	// An unverified disk is compared without a break. The monthly comparison reads one slice in each slowPace.
	urgentSliceKiB = 1 << 20
	slowSliceKiB   = 256 << 10
	slowPace       = time.Minute

	// maxInFlightKiB bounds how much can differ merely because it was being written during the comparison.
	maxInFlightKiB = 4 << 10
	sectorsPerKiB  = 2
)

// compare takes the next step towards two equal disks. An error says why an untrusted disk makes no progress.
func (m mirror) compare(ctx context.Context, s State) error {
	r, now := m.record, time.Now()
	// DRBD must take both disks for up to date, and must have finished the last slice.
	if canCompare := s.Whole() && !s.Verifying() && s.Size != 0; !canCompare {
		return nil
	}
	if r.Trust == rolledBack {
		return m.copyFromPeer(ctx)
	}
	hasPrimary := s.Promoted() || s.peerPromoted() // a repair copies from the primary
	if !hasPrimary || !m.owesComparison(s, now) {
		return nil
	}
	current, err := m.generations(ctx)
	if err != nil {
		return err
	}
	r.Comparison.accountForSlice(current)
	switch {
	case r.Comparison.DoneKiB >= s.Size:
		return m.finishComparison(ctx, s, now)
	case r.Trust == trusted:
		m.compareSlowly(ctx, current, now)
		return nil
	case s.OutOfSync > maxInFlightKiB && s.peerPromoted(): // an unverified standby differs by more than writes explain
		m.distrust(rolledBack, "it lacks writes that DRBD does not know of")
		return m.copyFromPeer(ctx)
	}
	return m.compareSlice(ctx, urgentSliceKiB, current)
}

// accountForSlice counts the last slice as done, unless the generation identifiers have changed since its start. Then
// the connection broke meanwhile, which ends a verify silently, and the slice is compared again.
func (c *comparison) accountForSlice(current generations) {
	if c.SliceGenerations != "" && c.SliceGenerations == current {
		c.DoneKiB = c.SliceEndKiB
	}
	c.SliceGenerations = ""
}

// compareSlowly starts the next slice of the monthly comparison, if that is due. An error is only logged, because it is
// no fault of the mirror.
func (m mirror) compareSlowly(ctx context.Context, current generations, now time.Time) {
	r := m.record
	if now.Sub(r.Comparison.SliceStartedAt).Abs() < slowPace { // Abs, in case the clock has been set back
		return
	}
	if err := m.compareSlice(ctx, slowSliceKiB, current); err != nil {
		m.cfg.Log.Warn("the monthly comparison of the mirror's disks is put off for a day",
			"rsc", m.op.Resource, "err", err)
		r.Comparison, r.NextComparisonAt = comparison{}, now.Add(retryComparisonAfter)
	}
}

// owesComparison reports whether this side has a comparison to begin or to finish.
// The monthly one is the standby's job, and is not due while either side has made one within the month.
func (m mirror) owesComparison(s State, now time.Time) bool {
	r := m.record
	hasBegun := r.Comparison != (comparison{})
	if r.Trust == unverified || hasBegun {
		return true
	}
	isDueHere := !s.Promoted() && now.After(r.NextComparisonAt)
	return isDueHere && now.After(m.peerFacts().foundEqualAt.Add(comparisonEvery))
}

// compareSlice starts the comparison of the next slice, and does not wait for it.
func (m mirror) compareSlice(ctx context.Context, lengthKiB int64, current generations) error {
	settings, err := m.settings(ctx, m.name)
	if err != nil {
		return err
	}
	if algorithm := firstExcept(settings.values("verify-alg"), ""); algorithm == "" {
		return ocferr.NeedsAdminf(`DRBD has no verify-alg; run "crm cluster mirror protect %s"`, m.name)
	}
	if err := m.record.save(); err != nil { // without the record, the same slice would be compared forever
		return ocferr.NeedsAdminf("its progress cannot be saved in %s", m.record.path)
	}
	c := &m.record.Comparison
	endKiB := c.DoneKiB + lengthKiB
	start, stop := fmt.Sprint("--start=", c.DoneKiB*sectorsPerKiB), fmt.Sprint("--stop=", endKiB*sectorsPerKiB)
	if err := m.adm(ctx, "--", start, stop, "verify", m.name); err != nil {
		return err
	}
	c.SliceEndKiB, c.SliceGenerations, c.SliceStartedAt = endKiB, current, time.Now()
	return nil
}

// finishComparison has DRBD copy the blocks that it has found to differ, and trusts the disk once there are none.
// While blocks differ, the first call reconnects the mirror, and the next one has the standby's disk overwritten.
func (m mirror) finishComparison(ctx context.Context, s State, now time.Time) error {
	r := m.record
	switch {
	case s.OutOfSync == 0:
		m.cfg.Log.Info("the two disks of the mirror are equal", "rsc", m.op.Resource)
		r.Trust, r.Comparison = trusted, comparison{}
		r.FoundEqualAt, r.NextComparisonAt = now, now.Add(comparisonEvery)
	case !r.Comparison.Reconnected:
		m.cfg.Log.Info("copying the blocks that differ between the mirror's disks",
			"rsc", m.op.Resource, "KiB", s.OutOfSync)
		r.Comparison.Reconnected = m.reconnect(ctx)
	case s.Promoted(): // DRBD 9 may not resync after a reconnection, so the standby is copied in full
		return m.adm(ctx, "invalidate-remote", m.name)
	default: // likewise, and this side is the standby
		return m.copyFromPeer(ctx)
	}
	return nil
}

// trustWarning says why an untrusted disk is not ready, or returns nil. stalled is the error of [mirror.compare].
func (m mirror) trustWarning(stalled error) error {
	const unclean = "the disk of the mirror %s has returned without a clean stop, and "
	switch {
	case m.record.Trust == trusted:
		return nil
	case m.record.Trust == rolledBack:
		return fmt.Errorf("the disk of the mirror %s was restored from a snapshot, "+
			"and must first be copied from its peer", m.name)
	case ocferr.Is(stalled, resources.Degraded): // only an administrator can remove the cause
		return ocferr.NeedsAdminf(unclean+"cannot be compared with its peer: %v", m.name, stalled)
	case stalled != nil:
		return fmt.Errorf(unclean+"its comparison with the peer has failed: %v", m.name, stalled)
	}
	return fmt.Errorf(unclean+`is being compared with its peer; `+
		`a failover would go on, but a planned move waits. "drbdadm status %[1]s" shows the progress`, m.name)
}
