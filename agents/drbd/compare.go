package drbd

import (
	"context"
	"errors"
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

// errDisksDiffer means that either disk may have data that the other lacks, so that only an administrator can choose.
var errDisksDiffer = errors.New("the disks differ by more than writes explain")

// comparison is the progress through the disk. It is zero unless a comparison has begun.
type comparison struct {
	DoneKiB int64 `json:"done"` // everything before this offset has been compared

	// These describe the slice that was started last.
	SliceEndKiB      int64       `json:"until"`
	SliceGenerations generations `json:"under,omitempty"` // at its start; "" once the slice has been accounted for
	SliceStartedAt   time.Time   `json:"started,omitzero"`
	SliceReadKiB     int64       `json:"read,omitempty"` // what [State.Read] must have reached at its end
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

// differsWidely reports whether a comparison has found more differences than writes explain. That is evidence of a
// rollback, but does not say of which disk.
func (s State) differsWidely() bool { return s.Whole() && s.OutOfSync > maxInFlightKiB }

// compare takes the next step towards two equal disks. An error says why an untrusted disk makes no progress.
func (m mirror) compare(ctx context.Context, s State) error {
	r, now := m.record, time.Now()
	// DRBD must take both disks for up to date, and must have finished the last slice.
	if canCompare := s.Whole() && !s.Verifying() && s.Size != 0; !canCompare {
		return nil
	}
	// Every repair overwrites the standby, so the standby waits until it knows that its peer is trusted.
	if !s.Promoted() && !m.peerFacts().isTrustedAndPromotable() {
		return nil
	}
	if r.Trust == rolledBack {
		return m.copyFromPeer(ctx)
	}
	// A standby does not get here with such differences, because [mirror.reviseTrust] has found it rolled back.
	if r.Trust == unverified && s.differsWidely() && !m.peerFacts().rolledBack {
		return errDisksDiffer // nothing more is compared, because DRBD copies what it has found at any reconnection
	}
	mayResume := !r.YieldedAt.IsZero()                             // a running comparison would delay [mirror.resumeWithPeersData]
	if mayResume || !s.hasPrimary() || !m.owesComparison(s, now) { // a repair copies from the primary
		return nil
	}
	current, err := m.generations(ctx)
	if err != nil {
		return err
	}
	r.Comparison.accountForSlice(s, current)
	switch {
	case r.Comparison.DoneKiB >= s.Size:
		return m.finishComparison(ctx, s, now)
	case r.Trust == trusted:
		m.compareSlowly(ctx, s, current, now)
		return nil
	}
	return m.compareSlice(ctx, s, urgentSliceKiB, current)
}

// accountForSlice counts the last slice as done if DRBD has really compared it. Otherwise it is compared again.
//
// A broken connection ends a verify silently. That usually changes the generation identifiers, but not between two
// secondaries, nor while the primary's writes are suspended. So DRBD must also have read as much as the slice holds.
func (c *comparison) accountForSlice(s State, current generations) {
	wasRead := !s.CountsReads || s.Read >= c.SliceReadKiB
	if c.hasOpenSlice() && c.SliceGenerations == current && wasRead {
		c.DoneKiB = c.SliceEndKiB
	}
	c.forgetSlice()
}

// hasOpenSlice reports whether a slice has been started, and not yet accounted for.
func (c *comparison) hasOpenSlice() bool { return c.SliceGenerations != "" }

// forgetSlice keeps the open slice from counting. Call it whenever the mirror has been down, disconnected or without a
// primary: the evidence of [comparison.accountForSlice] is not enough then, since a service's reads count too.
func (c *comparison) forgetSlice() { c.SliceGenerations = "" }

// minimumReadKiB returns how much DRBD must read to compare a slice, which covers the same range of every volume.
// It allows for the blocks that DRBD 9 skips because they are being written.
func (s State) minimumReadKiB(startKiB, endKiB int64) (total int64) {
	for _, v := range s.Volumes {
		total += max(0, min(endKiB, v.Size)-startKiB)
	}
	return max(0, total-maxInFlightKiB)
}

// compareSlowly starts the next slice of the monthly comparison, if that is due. An error is only logged, because it is
// no fault of the mirror.
func (m mirror) compareSlowly(ctx context.Context, s State, current generations, now time.Time) {
	r := m.record
	if now.Sub(r.Comparison.SliceStartedAt).Abs() < slowPace { // Abs, in case the clock has been set back
		return
	}
	if err := m.compareSlice(ctx, s, slowSliceKiB, current); err != nil {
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
func (m mirror) compareSlice(ctx context.Context, s State, lengthKiB int64, current generations) error {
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
	c.SliceReadKiB = s.Read + s.minimumReadKiB(c.DoneKiB, endKiB)
	return nil
}

// finishComparison has DRBD copy the blocks that it has found to differ, and trusts the disk once there are none.
func (m mirror) finishComparison(ctx context.Context, s State, now time.Time) error {
	if s.OutOfSync > 0 {
		return m.copyDifferences(ctx, s)
	}
	m.cfg.Log.Info("the two disks of the mirror are equal", "rsc", m.op.Resource)
	r := m.record
	r.Trust, r.Comparison = trusted, comparison{}
	r.FoundEqualAt, r.NextComparisonAt = now, now.Add(comparisonEvery)
	return nil
}

// copyDifferences copies the blocks that differ, and no others, from the primary to the standby.
func (m mirror) copyDifferences(ctx context.Context, s State) error {
	m.cfg.Log.Info("copying the blocks that differ between the mirror's disks", "rsc", m.op.Resource, "KiB", s.OutOfSync)
	switch {
	case m.isVersion8(): // it has no command for that, but does it after a reconnection, which DRBD 9 may not
		m.reconnect(ctx)
		return nil
	case s.Promoted():
		return m.adm(ctx, "--", "--reset-bitmap=no", "invalidate-remote", m.name)
	}
	return m.adm(ctx, "--", "--reset-bitmap=no", "invalidate", m.name)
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
	case errors.Is(stalled, errDisksDiffer):
		return ocferr.NeedsAdminf(`the mirror %s may be serving old data from a snapshot, because %v; neither disk has `+
			`been overwritten. Leave the standby connected, and see "If the disks differ" in %s`, m.name, stalled, manual)
	case ocferr.Is(stalled, resources.Degraded): // only an administrator can remove the cause
		return ocferr.NeedsAdminf(unclean+"cannot be compared with its peer: %v", m.name, stalled)
	case stalled != nil:
		return fmt.Errorf(unclean+"its comparison with the peer has failed: %v", m.name, stalled)
	}
	return fmt.Errorf(unclean+`is being compared with its peer; `+
		`a failover would go on, but a planned move waits. "drbdadm status %[1]s" shows the progress`, m.name)
}
