// Package durable ensures that files written by PHP are on disk before the request ends, since PHP never calls fsync. The
// agents wordpress and website call it in each monitor.
//
// The mount option sync does that for all files. Without it, each directory needs the attribute S of chattr(1), which new files
// inherit, but which tar, cp and rsync do not restore. This package changes nothing but that attribute.
package durable

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/nofollow"
)

const (
	// syncAttribute is FS_SYNC_FL of linux/fs.h.
	syncAttribute = 0x8
	// searchDepth reaches uploads/YEAR/MONTH without listing the files of a month.
	searchDepth = 2
	// restoreTimeout keeps a huge tree from failing a monitor.
	restoreTimeout = 5 * time.Second
)

// Ensure makes new files below a directory synchronous.
func Ensure(ctx context.Context, dir string) error {
	var mount unix.Statfs_t
	if err := unix.Statfs(dir, &mount); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	if !delaysWrites(mount) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	if err := restore(ctx, dir+"/", searchDepth); err != nil {
		return fmt.Errorf("a power cut would lose the latest uploads in %s (%w); add sync to the options of its file system", dir, err)
	}
	return nil
}

// delaysWrites reports whether a mount caches writes. NFS does not count: it commits a file when it is closed.
func delaysWrites(mount unix.Statfs_t) bool {
	switch uint32(mount.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC:
		return mount.Flags&unix.ST_SYNCHRONOUS == 0
	}
	return false
}

// restore sets the attribute on the directories down to depth, and at any depth below a directory that lacks it. It marks a
// parent after its children, so that the next call resumes the work if this one times out.
func restore(ctx context.Context, path string, depth int) error {
	dir, err := nofollow.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	attributes, err := unix.IoctlGetUint32(int(dir.Fd()), unix.FS_IOC_GETFLAGS)
	if err != nil {
		return err
	}
	lacks := attributes&syncAttribute == 0
	if lacks || depth > 0 {
		if err := restoreBelow(ctx, dir, depth-1); err != nil {
			return err
		}
	}
	if !lacks {
		return nil
	}
	return unix.IoctlSetPointerInt(int(dir.Fd()), unix.FS_IOC_SETFLAGS, int(attributes|syncAttribute))
}

func restoreBelow(ctx context.Context, dir *os.File, depth int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	entries, err := dir.ReadDir(-1)
	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		err := restore(ctx, filepath.Join(dir.Name(), entry.Name()), depth)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return err
}
