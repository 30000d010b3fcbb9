package systemd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/resources"
)

// This file restarts a unit that a package upgrade has stopped. The package does not do that itself, because the units of
// cluster resources are disabled. During the upgrade, each monitor reports an outage and returns at once, so that it neither
// times out nor holds up a stop.

// upgradeTimeout bounds the wait for the package manager, which may be waiting for an answer, and then for the start.
const upgradeTimeout = 10 * time.Minute

// upgrade is the stored state of a unit that waits for an upgrade. It is removed when the unit runs or has failed, and
// at the cluster's own start or stop.
type upgrade struct {
	Awaits awaited
	Since  time.Time
}

type awaited string

const (
	packageManager awaited = "the package manager"
	unitStart      awaited = "the start"
)

func (a *Agent) upgrade() stateFile[upgrade] {
	return stateFile[upgrade]{a.cfg.StateDir, "upgrade-" + a.unit}
}

// mayStart reports whether the cluster manages the resource, so that the agent may start its unit.
func (a *Agent) mayStart(op resources.Op) bool {
	return a.cfg.Copies == nil || a.cfg.Copies.Managed(op)
}

// beginUpgrade begins to wait if the package manager has stopped the unit. A clone never waits: another instance can serve.
func (a *Agent) beginUpgrade(ctx context.Context, op resources.Op, st State) (begun bool) {
	mayWait := expectsRunning(op) && op.Meta["clone"] == "" && a.mayStart(op)
	return mayWait && a.stoppedByPackage(ctx, op, st) && a.upgrade().write(upgrade{packageManager, time.Now()})
}

// stoppedByPackage reports whether the package manager has stopped the unit, as opposed to a crash during another
// upgrade. The state alone does not show that: a crash may leave a unit "inactive", and a stop may leave it "failed".
func (a *Agent) stoppedByPackage(ctx context.Context, op resources.Op, st State) bool {
	installing, installed := a.cfg.installing(), a.cfg.lastInstalled()
	if !installing && time.Since(installed) > op.Interval+time.Minute {
		return false
	}
	end := lastEnding(ctx, cmp.Or(st.ID, a.unit))
	switch {
	case end.cause == stopJob:
		return installing || installed.After(end.at)
	case !installing || st.Active == "failed":
		return false
	}
	// No stop job is on record, but a package's script can also end the server without asking systemd.
	return end.cause == unrecorded || isHalfInstalled(ctx, cmp.Or(st.initScript(), st.fragment))
}

// followUpgrade is the monitor of a unit that waits for an upgrade; it starts the unit once the upgrade has finished. It
// returns false if the ordinary monitor should run instead.
func (a *Agent) followUpgrade(ctx context.Context, bus Bus, op resources.Op) (resources.Result, bool) {
	wait, waits := a.upgrade().read()
	if !waits {
		return resources.Result{}, false
	}
	finished := wait.Awaits == packageManager && a.cfg.packageManagerDone(ctx)
	st, err := bus.State(ctx, a.unit)
	switch {
	case err != nil:
		return resources.Result{}, false
	case st.phase() == running, !a.mayStart(op), op.Meta["role"] == "Stopped":
		a.upgrade().remove()
		return resources.Result{}, false
	case time.Since(wait.Since).Abs() > upgradeTimeout:
		return a.abandonUpgrade(st, fmt.Sprintf("%s took over %g minutes", wait.Awaits, upgradeTimeout.Minutes())), true
	case wait.Awaits == unitStart && st.phase() == stopped:
		return a.abandonUpgrade(st, st.withLogExcerpt(ctx, "it did not start")), true
	case finished && expectsRunning(op) && a.predecessorsRunning(ctx, bus, op):
		if err := bus.Queue(ctx, Start, a.unit, InTurn); err != nil {
			return a.abandonUpgrade(st, err.Error()), true
		}
		a.upgrade().write(upgrade{unitStart, time.Now()})
	}
	return a.upgrading(op), true
}

// predecessorsRunning reports whether all units that the cluster starts before this one are running, as the order of a group requires.
func (a *Agent) predecessorsRunning(ctx context.Context, bus Bus, op resources.Op) bool {
	return a.cfg.StartsAfter == nil || !slices.ContainsFunc(a.cfg.StartsAfter(op.Resource), func(unit string) bool {
		st, err := bus.State(ctx, unitName(unit))
		return err != nil || st.phase() != running
	})
}

// packageManagerDone reports whether no package manager is running, both now and a moment later. A script may run several in a row.
func (c Config) packageManagerDone(ctx context.Context) bool {
	return !c.installing() && retry.Sleep(ctx, time.Until(waitDeadline(ctx, restartGap))) && !c.installing()
}

// upgrading returns the result during the wait. To a probe the unit is running, or the cluster would start it too early.
func (a *Agent) upgrading(op resources.Op) resources.Result {
	outage := fmt.Errorf("a package upgrade has stopped unit %s; the cluster starts it after the upgrade", a.unit)
	return ocferr.Warn(op, resources.Result{Advice: resources.AdviceWait}, ocferr.Outage(outage))
}

func (a *Agent) abandonUpgrade(st State, why string) resources.Result {
	a.upgrade().remove()
	reason := fmt.Sprintf("unit %s is %s after a package upgrade: %s", a.unit, st, why)
	if st.phase() != stopped {
		return resources.Result{Code: resources.ErrGeneric, Reason: reason}
	}
	return resources.Result{Code: resources.NotRunning, Reason: reason}
}
