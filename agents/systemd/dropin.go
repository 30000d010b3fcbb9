package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// This file keeps the drop-in of a unit that the cluster runs. It must never have systemd read all its files again
// without need: that takes longer than most starts, and clients wait meanwhile.

func (a *Agent) dropIn() string {
	return filepath.Join(cmp.Or(a.cfg.RunDir, "/run/systemd/system"), a.unit+".d", "50-systole.conf")
}

// claim makes the unit the cluster's: systemd does not restart it, and at shutdown leaves it to the daemon.
func (a *Agent) claim(ctx context.Context, bus Bus, st State) error {
	if slices.Contains(st.DropIns, a.dropIn()) {
		if _, err := os.Stat(a.dropIn()); err == nil {
			return nil
		}
	}
	hold, err := a.hold(ctx, bus, st)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("# Written by Systole while the unit is a cluster resource.\n[Unit]\n%s\n", hold)
	if filepath.Ext(a.unit) == ".service" {
		text += "\n[Service]\nRestart=no\n"
	}
	if err := os.MkdirAll(filepath.Dir(a.dropIn()), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(a.dropIn(), []byte(text), 0o644); err != nil {
		return err
	}
	return a.inform(ctx, bus, true)
}

// hold returns the setting that keeps systemd from stopping the unit at shutdown before the daemon does. Units stop in the
// reverse order. But for a unit that comes after the daemon, as one after multi-user.target does, the opposite order would
// be a cycle, which systemd breaks anywhere. Such a unit is taken out of the shutdown instead.
func (a *Agent) hold(ctx context.Context, bus Bus, st State) (string, error) {
	later := []string{a.cfg.daemon()}
	for i := 0; i < len(later); i++ {
		if slices.Contains(st.After, later[i]) {
			return "DefaultDependencies=no", nil
		}
		its, err := bus.State(ctx, later[i])
		if err != nil {
			return "", err
		}
		for _, unit := range its.Before {
			if !slices.Contains(later, unit) {
				later = append(later, unit)
			}
		}
	}
	return "Before=" + a.cfg.daemon(), nil
}

// release gives a stopped unit back.
func (a *Agent) release(ctx context.Context, bus Bus) error {
	if err := os.Remove(a.dropIn()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_ = os.Remove(filepath.Dir(a.dropIn())) // others may have drop-ins there
	return a.inform(ctx, bus, false)
}

// inform makes systemd agree on whether the drop-in is there. Mostly it does already: it forgets a stopped unit to which no
// other refers, and reads that unit's files when it is next asked about it.
func (a *Agent) inform(ctx context.Context, bus Bus, there bool) error {
	st, err := bus.State(ctx, a.unit)
	if err != nil || slices.Contains(st.DropIns, a.dropIn()) == there {
		return err
	}
	return bus.Reload(ctx)
}
