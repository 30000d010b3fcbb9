package sbd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// Keeper makes this node fenceable. It starts sbd, and then writes a mark to each disk, which tells the other nodes that sbd
// watches that disk until this boot ends. It never stops sbd.
type Keeper struct {
	Machine
	Self Target
	// Provide makes a watchdog ready for sbd, or says why it cannot.
	Provide func(ctx context.Context, watchdog string) error
}

// maxSlotName is the longest name that sbd stores in full.
const maxSlotName = 63

// Tend starts sbd if it is not running, and writes the marks that are missing. An error needs an administrator's attention.
// devices holds the "devices" parameter of each resource that can fence this node.
func (k Keeper) Tend(ctx context.Context, devices []string) error {
	w, started := k.running()
	if len(devices) == 0 {
		if started {
			return fmt.Errorf("sbd is no longer configured, but runs until the next boot; reboot the node before you detach %s", strings.Join(w.paths, ", "))
		}
		return nil
	}
	paths, err := onlySet(devices)
	if err != nil {
		return err
	}
	if !started {
		if err := k.launch(ctx, paths); err != nil {
			return err
		}
		w, _ = k.running()
	}
	if w.node != k.Self.Node || !slices.Equal(w.paths, paths) {
		return fmt.Errorf("sbd still watches %s as %s; reboot the node to apply the change", strings.Join(w.paths, ", "), w.node)
	}
	if !k.holdsWatchdog() {
		return fmt.Errorf("sbd does not hold a watchdog; see journalctl -u %s", unit)
	}
	return inOneLine(inParallel(paths, func(path string) error { return k.leaveMark(ctx, path, w) }))
}

// onlySet returns the sorted disks on which all resources agree.
func onlySet(devices []string) (set []string, _ error) {
	for _, text := range devices {
		paths, err := Paths(text)
		if err != nil {
			return nil, err
		}
		slices.Sort(paths)
		if set != nil && !slices.Equal(set, paths) {
			return nil, errors.New("several fence_sbd resources name different disks; list all disks in one resource")
		}
		set = paths
	}
	return set, nil
}

func (k Keeper) launch(ctx context.Context, paths []string) error {
	if _, err := os.Stat(k.Root + Program); err != nil {
		return errors.New("sbd is not installed; install the package sbd")
	}
	if len(markSlot(k.Self.Node)) > maxSlotName {
		return fmt.Errorf("the node's name is too long for sbd; use at most %d characters", maxSlotName-len(markSlot("")))
	}
	disks, err := k.usable(ctx, paths)
	if err != nil {
		return err
	}
	watchdog, err := k.watchdog()
	if err != nil {
		return err
	}
	if err := k.Provide(ctx, watchdog); err != nil {
		return err
	}
	return k.start(ctx, watch{k.Self.Node, paths, watchdog, disks[0].Watchdog})
}

// usable returns the disks that can be read, if sbd may start with them.
func (k Keeper) usable(ctx context.Context, paths []string) (disks []disk, _ error) {
	var faults []error
	readings := k.Run.readAll(ctx, paths)
	for range paths {
		switch r := <-readings; {
		case r.Watchdog == 0 && r.err != nil:
			faults = append(faults, r.err)
		case r.err != nil: // sbd might take its timeout from this disk
			return nil, r.err
		case slices.ContainsFunc(disks, r.sameAs):
			return nil, fmt.Errorf("devices has the disk %s under two names; name each disk once", r.UUID)
		case len(disks) > 0 && r.Watchdog != disks[0].Watchdog:
			return nil, errors.New("the disks have different watchdog timeouts; create them again with the same one")
		default:
			disks = append(disks, r.disk)
		}
	}
	if len(disks) < majority(len(paths)) {
		return nil, inOneLine(faults)
	}
	return disks, nil
}

func (k Keeper) leaveMark(ctx context.Context, path string, w watch) error {
	d, err := k.Run.read(ctx, path)
	if err != nil {
		return err
	}
	if _, watched := d.slot(w.node); !watched || d.Watchdog != w.timeout {
		return fmt.Errorf("%s has changed since sbd started; reboot the node", path)
	}
	own := mark{k.Self.Boot, len(w.paths)}
	if d.mark(w.node) == own {
		return nil
	}
	name := markSlot(w.node)
	if _, allocated := d.slot(name); !allocated {
		if _, err := k.Run(ctx, Program, "-d", path, "allocate", name); err != nil {
			return fmt.Errorf("%s is read-only, or has no free slot (%w)", path, err)
		}
	}
	return k.Run.send(ctx, path, slot{name, nothing, own.String()})
}
