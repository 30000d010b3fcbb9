package datastep

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// This file copies directories from a service's storage back to this machine. The storage is only read.

// tempDirOf returns the private directory in which the copy of a directory is kept until all copies are complete.
func tempDirOf(dir string) string { return dir + ".systole-new" }

func tempCopyOf(dir string) string { return filepath.Join(tempDirOf(dir), "files") }

func makeTempCopies(dirs []string) operation {
	return func(context.Context, Host) (err error) {
		for _, dir := range dirs {
			err = errors.Join(err, os.MkdirAll(tempDirOf(dir), 0o700))
		}
		return err
	}
}

func removeTempCopies(dirs []string) operation {
	return func(ctx context.Context, h Host) (err error) {
		for _, dir := range dirs {
			err = errors.Join(err, removeTree(tempDirOf(dir))(ctx, h))
		}
		return err
	}
}

// outward returns the copy of directories on the storage to their temporary places on this machine.
func (s Service) outward(h Host, dirs []string) transfer {
	t := transfer{copyOf: map[string]string{}, stampFile: h.systemPath("run", "systole-"+s.Attribute+".out")}
	for _, dir := range dirs {
		t.copyOf[s.onStorage(filesDir, dir)] = tempCopyOf(dir)
		t.commands = append(t.commands, []string{"-T", s.onStorage(filesDir, dir), tempCopyOf(dir)})
	}
	return t
}

// checkRoom adds up the directories' sizes for each local file system, and fails if one has less free space.
func (s Service) checkRoom(dirs []string) operation {
	return func(ctx context.Context, _ Host) error {
		needed := map[string]uint64{} // by mount point
		for _, dir := range dirs {
			parent := filepath.Dir(dir)
			if err := os.MkdirAll(parent, 0o755); err != nil {
				return err
			}
			size, err := diskUsage(ctx, s.onStorage(filesDir, dir))
			if err != nil {
				return err
			}
			mountPoint, free, err := fileSystemOf(parent)
			if err != nil {
				return err
			}
			needed[mountPoint] += size
			if needed[mountPoint] > free {
				return fmt.Errorf("%s has %d MiB free, but needs %d MiB\n"+
					"make room there, or use --remove with --keep-storage", mountPoint, free>>20, needed[mountPoint]>>20+1)
			}
		}
		return nil
	}
}

// fileSystemOf returns where the file system of a directory is mounted, and the bytes that any user may still fill.
func fileSystemOf(dir string) (mountPoint string, free uint64, err error) {
	var space unix.Statfs_t
	var own, parent unix.Stat_t
	mountPoint, err = filepath.EvalSymlinks(dir)
	if err != nil {
		return "", 0, err
	}
	if err := errors.Join(unix.Statfs(mountPoint, &space), unix.Stat(mountPoint, &own)); err != nil {
		return "", 0, &os.PathError{Op: "stat", Path: mountPoint, Err: err}
	}
	for mountPoint != "/" && unix.Stat(filepath.Dir(mountPoint), &parent) == nil && parent.Dev == own.Dev {
		mountPoint = filepath.Dir(mountPoint)
	}
	return mountPoint, space.Bavail * uint64(space.Frsize), nil
}

// CopyOut replaces directories of this machine with those on the storage of a paused service. Each old directory is kept as
// DIRECTORY.before-NAME, where NAME is the service's name. An older backup of that name gets a numbered suffix. If [SetAside]
// has made that backup already, anything in the mount point is kept as DIRECTORY.standby-NAME.
type CopyOut struct {
	Service Service
	Dirs    []string
}

func (c CopyOut) Run(ctx context.Context, h Host) error {
	return c.Service.locked(ctx, h, c.Service.checkMounted, c.copyAndReplace)
}

func (c CopyOut) copyAndReplace(ctx context.Context, h Host) error {
	ops := []operation{makeTempCopies(c.Dirs), c.Service.outward(h, c.Dirs).secondPass}
	// Check again: if the service has moved to the other machine meanwhile, the copies may be incomplete.
	ops = append(ops, c.Service.checkMounted)
	for _, dir := range c.Dirs {
		ops = append(ops, func(ctx context.Context, h Host) error { return h.uninterrupted(ctx, c.replace(dir)) })
	}
	err := h.inOrder(ctx, ops...)
	return errors.Join(err, h.uninterrupted(ctx, removeTempCopies(c.Dirs)))
}

// replace renames the old directory, and moves the copy into its place.
func (c CopyOut) replace(dir string) operation {
	return func(ctx context.Context, h Host) error {
		s, suffix := c.Service, c.Service.oldCopySuffix()
		isSetAside, err := exists(AsideFile(s.Storage.MarkFile, dir))
		if isSetAside {
			suffix = s.leftoversSuffix()
			err = h.inOrder(ctx, s.withOwnCopy(dir, ownCopy.release), removeIfEmpty(dir))
		}
		if err != nil {
			return err
		}
		found, err := exists(dir)
		if found {
			err = h.run(ctx, "mv", "-T", "--backup=numbered", dir, dir+suffix) // unlike rename(2), mv works on overlayfs
		}
		if err != nil {
			return err
		}
		return h.run(ctx, "mv", "-T", tempCopyOf(dir), dir)
	}
}
