package filesystem

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/internal/retry"
	"systole/agents/internal/space"
)

// This file examines a mounted file system at each monitor. One that answers with EIO has failed, although the mount table
// may show nothing: XFS, for example, shuts down after an error and stays mounted read-write. One that fills up gets a warning.
// One that does not answer has not failed, because its server or its mirror may be failing over.

const (
	examineTimeout = 2 * time.Second
	// pauseAfterHang is how long a file system that did not answer is left alone, so that stuck child processes do not pile up.
	pauseAfterHang = time.Minute
	// absentAttribute is an extended attribute that no file has.
	absentAttribute = "trusted.systole-absent"
)

// localTypes are the file system types that know their free space without asking another machine.
var localTypes = []string{"ext2", "ext3", "ext4", "xfs", "btrfs", "f2fs", "zfs", "tmpfs"}

// lastReadings has the last reading of each mount point.
type lastReadings struct {
	mu    sync.Mutex
	byDir *map[string]reading // a pointer, because Agent was released as a comparable type
}

// reading is the result of examining a mount point.
type reading struct {
	shortage    space.Shortage
	pausedUntil time.Time // it has not answered, and is left alone until then
}

func (l *lastReadings) get(dir string) reading {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byDir == nil {
		return reading{}
	}
	return (*l.byDir)[dir]
}

func (l *lastReadings) set(dir string, r reading) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byDir == nil {
		l.byDir = &map[string]reading{}
	}
	(*l.byDir)[dir] = r
}

// examine fails if the file system at dir answers with EIO, or its disk does. disk may be "". Otherwise it returns the shortage
// of space, or the last known one.
func (a *Agent) examine(ctx context.Context, dir, disk string) (space.Shortage, error) {
	last := a.readings.get(dir)
	if time.Now().Before(last.pausedUntil) {
		return last.shortage, nil
	}
	limited, cancel := withExamineTimeout(ctx)
	defer cancel()
	shortage, err := a.inChild(limited, "examine", dir, disk) // runs printShortage, whose system calls may hang
	switch {
	case errors.Is(err, unix.EIO):
		return "", fmt.Errorf(`the file system on %s has failed: it answers with an I/O error; see "journalctl -k"`, dir)
	case err == nil:
		last.shortage = space.Shortage(shortage)
	case errors.Is(err, errHangs) && ctx.Err() == nil:
		last.pausedUntil = time.Now().Add(pauseAfterHang)
	}
	a.readings.set(dir, last)
	return last.shortage, nil
}

// withExamineTimeout leaves most of the operation's time to its other steps, even if the file system hangs.
func withExamineTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, min(examineTimeout, retry.TimeLeft(ctx)/4))
}

// soleDisk returns the device without which a mount cannot work; "" if there is none, as for btrfs, which may have several.
// It leaves out DRBD, whose own agent watches the disk, and which holds back reads while it fences its peer.
func (c config) soleDisk(m mounts.Mount) string {
	const drbdMajor = "147:"
	if c.kind() != onBlock || strings.HasPrefix(m.Dev, drbdMajor) || deviceNumber(m.Source) != m.Dev {
		return ""
	}
	return m.Source
}

// printShortage is the part of [Agent.examine] that runs in a child process. It returns EIO if the file system or its
// disk has failed, and otherwise prints the shortage of space.
func printShortage(dir, disk string) error {
	if answersWithEIO(dir) {
		return unix.EIO
	}
	if disk != "" && errors.Is(readSome(disk), unix.EIO) { // on a dead disk, the mount point is still answered from the cache
		return unix.EIO
	}
	_, err := fmt.Println(space.Measure(dir))
	return err
}

// answersWithEIO reads a mount point in several ways, because each type of file system answers some of them from its cache.
// Other errors are no failure: a server may deny root, for example.
func answersWithEIO(dir string) bool {
	var fs unix.Statfs_t
	_, statErr := os.Stat(dir)
	errs := []error{statErr, unix.Statfs(dir, &fs), readEntry(dir)}
	if fs.Type == unix.EXT4_SUPER_MAGIC { // after a shutdown, ext4 answers all of the above, but no longer for attributes
		_, err := unix.Getxattr(dir, absentAttribute, nil)
		errs = append(errs, err)
	}
	return errors.Is(errors.Join(errs...), unix.EIO)
}

// readEntry reads the first entry of a directory. An empty directory is no error.
func readEntry(dir string) error {
	d, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOATIME, 0) // a monitor must not cause a write
	if err != nil {
		return err
	}
	defer d.Close()
	if _, err := d.Readdirnames(1); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// spaceWarning returns the warning for a shortage, if the file system is local and writable.
func spaceWarning(shortage space.Shortage, t mounts.Table, m mounts.Mount) error {
	if m.ReadOnly() || !slices.Contains(localTypes, m.Type) {
		return nil
	}
	return shortage.Warning(rootMountPoint(t, m))
}

// rootMountPoint returns the mount point of the whole file system, so that all its bind mounts give the same warning.
func rootMountPoint(t mounts.Table, m mounts.Mount) string {
	for _, whole := range t {
		if whole.Dev == m.Dev && whole.Root == "/" {
			return whole.Point
		}
	}
	return m.Point
}
