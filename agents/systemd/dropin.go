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
	text := fmt.Sprintf("# Written by Systole while the unit is a cluster resource.\n[Unit]\nBefore=%s\n", a.cfg.daemon())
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
