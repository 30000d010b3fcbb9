package datastep

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// This file has the steps of crm template service --apply that format the new storage and copy the data to it.

// Origin is the value of the node attribute [Service.Attribute] on the machine that supplied the data. The attribute is
// committed together with the site's configuration, and stays when the resources are deleted. So if any node has this value, the
// cluster may have written to the storage.
const Origin = "origin"

// Format prepares a storage for [Fill]. It formats a blank disk, or checks that an export is writable and unused.
type Format struct {
	Service Service
	SizeKiB int64 // of the file system on a disk; it leaves room for DRBD's metadata
	// KeepsExisting is true if an export may have the data from before the machines were lost. That data is then kept.
	KeepsExisting bool
}

func (f Format) Run(ctx context.Context, h Host) error {
	s := f.Service.Storage
	if s.Kind == NFS {
		return f.Service.locked(ctx, h, s.whileMounted(f.claimExport))
	}
	size := fmt.Sprint(f.SizeKiB, "k")
	mkfs := program("mkfs.ext4", "-q", "-T", "default", "-E", "nodiscard", "-U", s.UUID, s.Source, size)
	return f.Service.locked(ctx, h, s.checkBlank, s.mark(Formatted), mkfs)
}

func (f Format) claimExport(ctx context.Context, h Host) error {
	s := f.Service.Storage
	if used, _ := exists(f.Service.onStorage(filesDir)); used && f.KeepsExisting {
		return s.mark(HasData)(ctx, h)
	}
	return h.inOrder(ctx, f.checkExport, s.mark(Formatted))
}

func (f Format) checkExport(ctx context.Context, h Host) error {
	export := f.Service.Storage.Source
	if used, err := exists(f.Service.onStorage(filesDir)); used {
		return fmt.Errorf("%s already has a directory named files; "+
			"each service needs an export, or a subdirectory of one, to itself", export)
	} else if err != nil && !errors.Is(err, os.ErrPermission) { // the write below reports that, with advice
		return err
	}
	if err := h.run(ctx, "install", "-d", "-m", "700", "-o", "root", f.Service.onStorage(incomingDir)); err != nil {
		return fmt.Errorf("root cannot write to %s; export it with rw and no_root_squash\n%w", export, err)
	}
	return nil
}

// Fill copies the directories of a service that is not in the cluster yet to the storage, and stops it for the end. It replaces what an
// earlier Fill has copied, and so refuses a storage that the cluster may have used. The originals stay for [SetAside].
type Fill struct {
	Service Service
	Units   []string
	Dirs    []string
	// ShrinkToKiB is the size to which the DRBD device must shrink because the peer's disk is smaller, or 0.
	ShrinkToKiB int64
}

func (f Fill) Run(ctx context.Context, h Host) error {
	s := f.Service
	fill := s.Storage.whileMounted(removeTree(s.onStorage(filesDir)), s.discardCopies(nil), s.makeDirs,
		s.inward(h, f.Dirs).firstPass, f.stopUnits, s.copyIn(f.Dirs))
	if s.Storage.Kind == Mirrored {
		return s.locked(ctx, h, f.checkUnused, f.takeMirrorDown, fill, f.startMirror)
	}
	return s.locked(ctx, h, f.checkUnused, fill)
}

// checkUnused fails unless the storage is freshly formatted and no node has [Origin].
func (f Fill) checkUnused(ctx context.Context, h Host) error {
	s := f.Service
	wasLoaded, err := h.Cluster.AnyNodeHas(ctx, s.Attribute, Origin)
	if err != nil {
		return err
	}
	mark, err := os.ReadFile(s.Storage.MarkFile)
	if wasLoaded || string(mark) != Formatted.Text(s.Storage.Source) {
		return errors.Join(fmt.Errorf("the storage of %s is in use by now", s.Name), err)
	}
	return nil
}

// stopUnits stops the units and the services that their sockets, timers or paths have started, which could still write.
func (f Fill) stopUnits(ctx context.Context, h Host) error {
	show := []string{"systemctl", "show", "--value", "--property=Triggers"}
	triggered, err := h.output(ctx, append(show, f.Units...)...)
	if err != nil {
		return err
	}
	return h.run(ctx, slices.Concat([]string{"systemctl", "stop"}, f.Units, strings.Fields(triggered))...)
}

// takeMirrorDown takes down a DRBD device that an interrupted run has left up, so that the disk can be mounted directly.
func (f Fill) takeMirrorDown(ctx context.Context, h Host) error {
	mirror := f.Service.Storage.DRBD
	if err := h.run(ctx, "modprobe", "drbd"); err != nil {
		return err
	}
	if isUp, err := exists(h.systemPath("sys/block", fmt.Sprint("drbd", mirror.Minor))); !isUp {
		return err
	}
	return mirror.adm("down")(ctx, h)
}

// startMirror brings up DRBD with this disk as the up-to-date copy. It leaves the device secondary, for the cluster to promote.
func (f Fill) startMirror(ctx context.Context, h Host) error {
	s := f.Service.Storage
	ops := []operation{s.createMetadata, s.DRBD.adm("up"), s.DRBD.adm("primary", "--force")}
	if f.ShrinkToKiB > 0 {
		size := fmt.Sprint("--size=", f.ShrinkToKiB, "K")
		ops = append(ops, program("drbdsetup", "resize", strconv.Itoa(s.DRBD.Minor), size))
	}
	return h.inOrder(ctx, append(ops, awaitUdev, s.DRBD.adm("secondary"))...)
}

// awaitUdev waits until udev has closed a new device. It ignores errors, since udev may not be installed or running.
func awaitUdev(ctx context.Context, h Host) error {
	_ = h.run(ctx, "udevadm", "settle", "--timeout=10")
	return nil
}
