package site

import (
	"cmp"
	"context"
	"io/fs"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"systole/crm/api/exit"
)

// This file cancels a backup, an import or a restore that is about to fill a file system, because the running site
// would fail on a full disk.

const (
	// reserve is the space that a command leaves to the running site, in bytes.
	reserve       = 32 << 20
	spaceInterval = 50 * time.Millisecond // between two checks of the free space
)

// room is the free space that must remain in a directory.
type room struct {
	dir     string
	reserve uint64 // bytes
	full    error  // the error if less is free
}

// diskSpace returns the bytes that ordinary users can still write in dir, and its file system's size. Both are 0 if they are not known.
func diskSpace(dir string) (free, size uint64) {
	var disk unix.Statfs_t
	if unix.Statfs(dir, &disk) != nil {
		return 0, 0
	}
	return disk.Bavail * uint64(disk.Bsize), disk.Blocks * uint64(disk.Bsize)
}

// diskUsage returns the bytes that a file or a tree takes on its disk, as du does. It leaves out what cannot be read.
func diskUsage(path string) (bytes uint64) {
	_ = filepath.WalkDir(path, func(path string, _ fs.DirEntry, _ error) error {
		var file unix.Stat_t
		if unix.Lstat(path, &file) == nil {
			bytes += uint64(file.Blocks) * 512
		}
		return nil
	})
	return bytes
}

// check returns r.full if less than the reserve is free. It passes if the free space is not known.
func (r room) check() error {
	if free, size := diskSpace(r.dir); size > 0 && free < r.reserve {
		return r.full
	}
	return nil
}

// during runs work, and cancels it when too little space is left.
func (r room) during(ctx context.Context, work func(context.Context) error) error {
	if err := r.check(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for tick := time.Tick(spaceInterval); ctx.Err() == nil; <-tick {
			if err := r.check(); err != nil {
				cancel(err)
			}
		}
	}()
	err := work(ctx)
	return cmp.Or(context.Cause(ctx), err)
}

// whileSpaceLasts cancels work that is about to fill the site's storage.
func (s Site) whileSpaceLasts(ctx context.Context, work func(context.Context) error) error {
	full := exit.Errorf(exit.CantCreate, "%s has no room for both the old and the new site; grow the disk, "+
		"or move %s* elsewhere, which has what earlier commands have replaced", s.Dir, s.path(previousPrefix))
	return room{dir: s.Dir, reserve: reserve, full: full}.during(ctx, work)
}
