package store

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// This file preallocates disk space, so that the store keeps working for a while on a full file system, and warns of
// that. Log files tend to fill the disks of all nodes alike, so the majority would otherwise be lost at once.

const (
	// spareSpace is allocated to the log's file beyond its end, where no other program can take it. It holds about ten
	// thousand small entries.
	spareSpace = 16 << 20
	// minFree is the free space, including the spare space, below which the node warns: a few snapshots and some growth of the log.
	minFree = 32 << 20
	// metadataSpace is the most that ext4 counts as free and does not even give to root.
	metadataSpace = 16 << 20
	// spaceCheckInterval is how often the spare space is allocated again and the free space is checked.
	spaceCheckInterval = 10 * time.Second
)

// diskSpace is the space that a store has left, in bytes.
type diskSpace struct {
	free  int64 // in the file system
	spare int64 // allocated to the log's file beyond its end
	// noInodes says that no file can be made, and so no snapshot.
	noInodes bool
}

// diskSpaceIn measures the space left for the store in dir. known is false if the file system does not report it.
func diskSpaceIn(dir string) (r diskSpace, known bool) {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil || fs.Blocks == 0 {
		return diskSpace{}, false
	}
	r.free = freeFor(os.Geteuid(), fs)
	r.noInodes = fs.Files > 0 && fs.Ffree == 0
	var log unix.Stat_t
	if unix.Stat(filepath.Join(dir, logFile), &log) == nil {
		r.spare = max(0, log.Blocks*512-log.Size)
	}
	return r, true
}

// freeFor returns how many bytes a user can write. Root can also use the file system's reserved blocks.
func freeFor(uid int, fs unix.Statfs_t) int64 {
	free := int64(fs.Bavail) * int64(fs.Bsize)
	if uid != 0 {
		return free
	}
	return max(free, int64(fs.Bfree)*int64(fs.Bsize)-metadataSpace)
}

// short reports whether so little space is left that the node must warn.
func (r diskSpace) short() bool { return r.free+r.spare < minFree }

// allocateSpare reserves spareSpace bytes beyond the end of the log's file, without changing its size.
func allocateSpare(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, logFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close() // bbolt's lock belongs to its own descriptor
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, info.Size()+spareSpace)
}

// maintainSpareSpace keeps the spare space allocated until ctx is done, and logs when the file system has become full.
func maintainSpareSpace(ctx context.Context, dir string, log *slog.Logger) {
	for warned := false; ; {
		if r, _ := diskSpaceIn(dir); r.spare < spareSpace {
			if err := allocateSpare(dir); err != nil {
				log.Debug("could not allocate all of the spare disk space for the store", "err", err)
			}
		}
		warning := spaceWarning(dir)
		if warning != "" && !warned {
			log.Error(warning)
		}
		warned = warning != ""
		select {
		case <-ctx.Done():
			return
		case <-time.After(spaceCheckInterval):
		}
	}
}

// DiskWarnings are sentences for the administrator if this node's disk hangs or its file system is nearly full.
func (s *Store) DiskWarnings() (w []string) {
	if s.stalled() {
		w = append(w, fmt.Sprintf("A write to %s on this node is hanging: check the disk.", s.cfg.Dir))
	}
	if full := spaceWarning(s.cfg.Dir); full != "" {
		w = append(w, full)
	}
	return w
}

// DiskState returns "hung", "full" or "nearly full" for a store that has [Store.DiskWarnings], and its file system's
// mount point unless it hangs.
func (s *Store) DiskState() (state, mountPoint string) {
	if s.stalled() {
		return "hung", ""
	}
	r, _ := diskSpaceIn(s.cfg.Dir)
	return r.state(), mountPointOf(s.cfg.Dir)
}

// state returns "full" or "nearly full", for a file system that is known to be short of space.
func (r diskSpace) state() string {
	if r.noInodes || r.free < 1<<20 {
		return "full"
	}
	return "nearly full"
}

// mountPointOf returns the highest directory above dir that is on the same file system.
func mountPointOf(dir string) string {
	for {
		var own, above unix.Stat_t
		parent := filepath.Dir(dir)
		if parent == dir || unix.Stat(dir, &own) != nil || unix.Stat(parent, &above) != nil || own.Dev != above.Dev {
			return dir
		}
		dir = parent
	}
}

func spaceWarning(dir string) string {
	r, known := diskSpaceIn(dir)
	if r.noInodes {
		return fmt.Sprintf("The file system containing %s on this node has no free inodes. Delete some small files.", dir)
	}
	if !known || !r.short() {
		return ""
	}
	return fmt.Sprintf("The file system containing %s on this node is %s (%d MiB free). Free some space, or the daemon will soon stop.",
		dir, r.state(), r.free>>20)
}
