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

// This file writes and removes the drop-in of a unit that the cluster runs. It must never cause a needless
// daemon-reload, which takes longer than most starts.

func (a *Agent) dropIn() string {
	return filepath.Join(cmp.Or(a.cfg.RunDir, "/run/systemd/system"), a.unit+".d", "50-systole.conf")
}

// claim installs the drop-in. It keeps systemd from restarting the unit, and from stopping it at shutdown before the cluster
// does.
func (a *Agent) claim(ctx context.Context, bus Bus, st State) error {
	if slices.Contains(st.DropIns, a.dropIn()) {
		if _, err := os.Stat(a.dropIn()); err == nil {
			return nil
		}
	}
	hold, err := a.shutdownSetting(ctx, bus, st)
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
	return a.reloadIfStale(ctx, bus, true)
}

// shutdownSetting returns the setting that keeps systemd from stopping the unit at shutdown before the daemon does.
// That is usually Before=, since units stop in reverse order. For a unit that is already ordered after the daemon, as
// through multi-user.target, that would be a cycle, so DefaultDependencies=no takes it out of the shutdown instead.
func (a *Agent) shutdownSetting(ctx context.Context, bus Bus, st State) (string, error) {
	later := []string{a.cfg.daemon()} // the daemon, and all units that are directly or indirectly ordered after it
	for i := 0; i < len(later); i++ {
		if slices.Contains(st.After, later[i]) {
			return "DefaultDependencies=no", nil
		}
		laterState, err := bus.State(ctx, later[i])
		if err != nil {
			return "", err
		}
		for _, unit := range laterState.Before {
			if !slices.Contains(later, unit) {
				later = append(later, unit)
			}
		}
	}
	return "Before=" + a.cfg.daemon(), nil
}

// release removes the drop-in of a stopped unit.
func (a *Agent) release(ctx context.Context, bus Bus) error {
	if err := os.Remove(a.dropIn()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_ = os.Remove(filepath.Dir(a.dropIn())) // others may have drop-ins there
	return a.reloadIfStale(ctx, bus, false)
}

// reloadIfStale runs a daemon-reload unless systemd already agrees on whether the drop-in exists. A reload is rarely needed,
// because systemd unloads a stopped unit that nothing refers to, and reads its files again on demand.
func (a *Agent) reloadIfStale(ctx context.Context, bus Bus, exists bool) error {
	st, err := bus.State(ctx, a.unit)
	if err != nil || slices.Contains(st.DropIns, a.dropIn()) == exists {
		return err
	}
	return bus.Reload(ctx)
}
