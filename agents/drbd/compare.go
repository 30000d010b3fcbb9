package drbd

import (
	"context"
	"fmt"
	"time"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// This file compares the two disks block by block, and repairs what differs. Each monitor takes one step, and DRBD's events
// trigger the next. DESIGN.md has the rules.

// comparison is the progress through the disk, in KiB. It is zero unless a comparison has begun.
type comparison struct {
	Done int64 `json:"done"`
	// Until is the end of the slice that was started last, and Under the generation identifiers at that time.
	Until       int64       `json:"until"`
	Under       generations `json:"under,omitempty"`
	Started     time.Time   `json:"started,omitzero"` // of that slice
	Reconnected bool        `json:"reconnected,omitempty"`
}

const (
	// firstComparisonAfter spares a new mirror, which has just been copied.
	firstComparisonAfter = 24 * time.Hour
	comparisonEvery      = 30 * 24 * time.Hour

	// An unverified disk is compared without a break. The monthly comparison reads one slice in each slowPace.
	urgentSlice = 1 << 20
	slowSlice   = 256 << 10
	slowPace    = time.Minute

	// mostInFlight is more than can differ merely because it was being written during the comparison, in KiB.
	mostInFlight  = 4 << 10
	sectorsPerKiB = 2
)

// compare takes the next step towards two equal disks. It returns why an untrusted disk makes no progress.
func (m mirror) compare(ctx context.Context, s State) error {
	r, now := m.record, time.Now()
	if !s.Whole() || s.Verifying() || s.Size == 0 {
		return nil
	}
	if r.Trust == rolledBack {
		return m.copyFromPeer(ctx)
	}
	hasSource := s.Promoted() || s.peerPromoted() // a repair copies from the primary
	if !hasSource || !m.owesComparison(s, now) {
		return nil
	}
	under, err := m.generations(ctx)
	if err != nil {
		return err
	}
	if c := &r.Comparison; c.Under != "" {
		if c.Under == under {
			c.Done = c.Until
		}
		c.Under = ""
	}
	switch {
	case r.Comparison.Done >= s.Size:
		return m.finishComparison(ctx, s, now)
	case r.Trust == trusted && now.Sub(r.Comparison.Started).Abs() < slowPace:
		return nil
	case r.Trust == trusted:
		if err := m.compareSlice(ctx, slowSlice, under); err != nil {
			m.cfg.Log.Warn("the monthly comparison of the mirror's disks is put off for a day", "rsc", m.op.Resource, "err", err)
			r.Comparison, r.Due = comparison{}, now.Add(firstComparisonAfter)
		}
		return nil
	case s.OutOfSync > mostInFlight && s.peerPromoted():
		m.distrust(rolledBack, "it lacks writes that DRBD does not know of")
		return m.copyFromPeer(ctx)
	}
	return m.compareSlice(ctx, urgentSlice, under)
}

// owesComparison reports whether this side has a comparison to begin or to finish. The monthly one is the standby's job.
func (m mirror) owesComparison(s State, now time.Time) bool {
	r := m.record
	if r.Trust == unverified || r.Comparison != (comparison{}) {
		return true
	}
	return !s.Promoted() && now.After(r.Due) && now.After(m.peer().equal.Add(comparisonEvery))
}

func (m mirror) compareSlice(ctx context.Context, length int64, under generations) error {
	live, err := m.settings(ctx, m.name)
	if err != nil {
		return err
	}
	if firstExcept(live.values("verify-alg"), "") == "" {
		return ocferr.NeedsAdminf(`DRBD has no verify-alg; run "crm cluster mirror protect %s"`, m.name)
	}
	if err := m.record.save(); err != nil { // or the same slice would be compared for ever
		return ocferr.NeedsAdminf("its progress cannot be saved in %s", m.record.path)
	}
	c := &m.record.Comparison
	until := c.Done + length
	start, stop := fmt.Sprint("--start=", c.Done*sectorsPerKiB), fmt.Sprint("--stop=", until*sectorsPerKiB)
	if err := m.adm(ctx, "--", start, stop, "verify", m.name); err != nil {
		return err
	}
	c.Until, c.Under, c.Started = until, under, time.Now()
	return nil
}

// finishComparison has DRBD copy the blocks that it has found to differ, and trusts the disk once there are none.
func (m mirror) finishComparison(ctx context.Context, s State, now time.Time) error {
	r := m.record
	switch {
	case s.OutOfSync == 0:
		m.cfg.Log.Info("the two disks of the mirror are equal", "rsc", m.op.Resource)
		r.Trust, r.Comparison, r.Equal, r.Due = trusted, comparison{}, now, now.Add(comparisonEvery)
	case !r.Comparison.Reconnected:
		m.cfg.Log.Info("copying the blocks that differ between the mirror's disks", "rsc", m.op.Resource, "KiB", s.OutOfSync)
		r.Comparison.Reconnected = m.reconnect(ctx)
	case s.Promoted(): // DRBD 9 may not resync after a reconnection
		return m.adm(ctx, "invalidate-remote", m.name)
	default:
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
		return fmt.Errorf("the disk of the mirror %s was restored from a snapshot, and must first be copied from its peer", m.name)
	case ocferr.Is(stalled, resources.Degraded):
		return ocferr.NeedsAdminf(unclean+"cannot be compared with its peer: %v", m.name, stalled)
	case stalled != nil:
		return fmt.Errorf(unclean+"its comparison with the peer has failed: %v", m.name, stalled)
	}
	return fmt.Errorf(unclean+`is being compared with its peer; a failover would go on, but a planned move waits. `+
		`"drbdadm status %[1]s" shows the progress`, m.name)
}
