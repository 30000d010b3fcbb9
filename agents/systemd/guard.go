package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/google/renameio/v2"
)

// This file maintains "guards": drop-ins that let a unit start only while its file systems are mounted. A guard must never stop
// a unit or make a start fail, because a package script that starts the unit would fail too. So guards use Condition settings,
// which skip the start, and not Assert settings.

const (
	// defaultGuardDir is read at boot, and is not among the files that the nodes compare and copy.
	defaultGuardDir = "/etc/systemd/system.control"
	// guardName sorts after any drop-in that resets the conditions. The prerm script of Systole's package also uses
	// defaultGuardDir and guardName.
	guardName = "zz-systole-mounts.conf"
)

// Guards maintains the mount conditions (guards) that one daemon has written. It is not safe for concurrent use.
type Guards struct {
	Config
	// Owner distinguishes the daemons of one machine: a demo must not remove the guards of the real cluster.
	Owner string

	needsReload bool // a guard has changed since the last daemon-reload
}

// Set guards each unit with its mount points, and removes all other guards.
func (g *Guards) Set(ctx context.Context, mountPoints map[string][]string) error {
	dir := cmp.Or(g.GuardDir, defaultGuardDir)
	var errs []error
	old, _ := filepath.Glob(filepath.Join(dir, "*.d", guardName))
	for _, file := range old {
		if unit := strings.TrimSuffix(filepath.Base(filepath.Dir(file)), ".d"); len(mountPoints[unit]) == 0 {
			errs = append(errs, g.remove(file))
		}
	}
	for unit, points := range mountPoints {
		if len(points) > 0 {
			errs = append(errs, g.write(filepath.Join(dir, unit+".d", guardName), points))
		}
	}
	if g.needsReload {
		err := g.ReadUnits(ctx)
		g.needsReload = err != nil
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (g *Guards) header() string {
	return fmt.Sprintf("# Written by Systole (%q) while this unit depends on a file system of the cluster.\n[Unit]\n", g.Owner)
}

func (g *Guards) write(file string, points []string) error {
	text := g.header()
	for _, point := range slices.Compact(slices.Sorted(slices.Values(points))) {
		if strings.ContainsFunc(point, unicode.IsControl) || strings.TrimRight(point, ` \`) != point {
			return errors.Join(fmt.Errorf("a unit file cannot name the mount point %q; choose another directory", point), g.remove(file))
		}
		text += "ConditionPathIsMountPoint=" + strings.ReplaceAll(point, "%", "%%") + "\n"
	}
	if old, _ := os.ReadFile(file); string(old) == text {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err := renameio.WriteFile(file, []byte(text), 0o644, renameio.IgnoreUmask()); err != nil {
		return err
	}
	g.needsReload = true
	return nil
}

func (g *Guards) remove(file string) error {
	if text, _ := os.ReadFile(file); !strings.HasPrefix(string(text), g.header()) {
		return nil
	}
	if err := os.Remove(file); err != nil {
		return err
	}
	g.needsReload = true
	_ = os.Remove(filepath.Dir(file)) // others may have drop-ins there
	return nil
}

// ReadUnits runs "systemctl daemon-reload".
func (c Config) ReadUnits(ctx context.Context) error {
	bus, err := c.dial(ctx)
	if err != nil {
		return err
	}
	defer bus.Close()
	return bus.Reload(ctx)
}
