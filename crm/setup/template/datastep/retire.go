package datastep

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file has the steps that end a directory's life on the storage, after [CopyOut] has made its successor. First the
// configuration stops mounting the directory, and then it is renamed, so that no earlier configuration can mount it.

// StoredPath returns where a directory of a service is on its storage, which is mounted on mount.
func StoredPath(mount, dir string) string { return filepath.Join(mount, filesDir, dir) }

// ReturnedPath returns where [Retire] puts a directory whose data a node has got.
func ReturnedPath(mount, node, dir string) string {
	return filepath.Join(mount, "returned-to-"+node, dir)
}

// HandBack makes this machine's directories the data of a paused service, for --remove. The storage stays mounted.
type HandBack struct {
	Service Service
	Objects []string // the service's resources except for those of its storage, and its stored values
}

// Run writes the mark first: once the resources are gone, it is the only record of which machine has the data.
func (b HandBack) Run(ctx context.Context, h Host) error {
	s := b.Service
	remove := func(ctx context.Context, h Host) error { return h.Cluster.Delete(ctx, b.Objects) }
	forgetMounts := removeTree(s.Storage.fstabFile()) // of an earlier attempt with --keep-storage
	return s.locked(ctx, h, s.checkMounted, forgetMounts, s.Storage.mark(Returned), remove)
}

// Retire moves directories that the cluster no longer mounts to their [ReturnedPath]. It erases nothing.
type Retire struct {
	Service  Service
	Dirs     []string // nil stands for all of them
	Receiver string   // the node that has got their data
}

func (r Retire) Run(ctx context.Context, h Host) error {
	s := r.Service
	if r.Dirs == nil {
		return s.locked(ctx, h, s.checkMounted, r.retireAll, syncOp(s.Storage.Mount))
	}
	ops := []operation{s.checkMounted}
	for _, dir := range r.Dirs {
		ops = append(ops, r.retire(dir))
	}
	return s.locked(ctx, h, append(ops, syncOp(s.Storage.Mount))...)
}

// retireAll makes no directory, so it works on a full disk too.
func (r Retire) retireAll(ctx context.Context, h Host) error {
	s := r.Service
	if found, err := exists(s.onStorage(filesDir)); !found {
		return err
	}
	return h.move(ctx, s.onStorage(filesDir), ReturnedPath(s.Storage.Mount, r.Receiver, "/"))
}

// retire leaves in place what the cluster still mounts, since an update may replace a directory by a part of it.
func (r Retire) retire(dir string) operation {
	s := r.Service
	return func(ctx context.Context, h Host) error {
		stored, returned := StoredPath(s.Storage.Mount, dir), ReturnedPath(s.Storage.Mount, r.Receiver, dir)
		if found, err := exists(stored); !found {
			return err
		}
		mountPoints, err := h.Cluster.MountPoints(ctx)
		isMountedWithParent := func(point string) bool { return relativeTo(point, dir) != nil }
		if err != nil || slices.ContainsFunc(mountPoints, isMountedWithParent) {
			return err
		}
		if err := s.setEarlierReturnsAside(dir); err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Dir(returned), 0o700); err != nil {
			return err
		}
		if err := h.moveEntry(ctx, stored, returned, keptFiles{whole: relativeTo(dir, mountPoints...)}); err != nil {
			return err
		}
		// An earlier configuration may mount a parent, which must not be there and empty.
		parent := filepath.Dir(dir)
		for parent != "/" && os.Remove(StoredPath(s.Storage.Mount, parent)) == nil {
			parent = filepath.Dir(parent)
		}
		return nil
	}
}

// setEarlierReturnsAside lets a directory's [ReturnedPath] name only the node that got it last.
func (s Service) setEarlierReturnsAside(dir string) error {
	tops, err := filepath.Glob(ReturnedPath(s.Storage.Mount, "*", "/"))
	for _, top := range tops {
		if err == nil {
			err = s.setAside(filepath.Join(top, dir))
		}
	}
	return err
}

// CheckStored fails unless a shared disk or an export, which the cluster does not use yet, has some directories.
type CheckStored struct {
	Service Service
	Dirs    []string
}

func (c CheckStored) Run(ctx context.Context, h Host) error {
	return c.Service.locked(ctx, h, c.Service.Storage.whileMounted(c.check))
}

func (c CheckStored) check(context.Context, Host) error {
	var missing []string
	for _, dir := range c.Dirs {
		if found, err := exists(StoredPath(c.Service.Storage.Mount, dir)); err != nil {
			return err
		} else if !found {
			missing = append(missing, dir)
		}
	}
	if missing == nil {
		return nil
	}
	return fmt.Errorf("%s does not have %s, which may have left the service after the backup was made; "+
		"specify dirs= without it, or run --remove and set the service up on another storage",
		c.Service.Storage.Source, strings.Join(missing, ", "))
}
