// Package space notices that a file system fills up, in the same words for all agents.
package space

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

const (
	// plenty is the free space, in bytes, that is enough on a disk of any size.
	plenty = 20 << 30
	// Below these limits a file system counts as full. Zero would flap, because temporary files keep freeing a little.
	minBytes, minInodes = 1 << 20, 8
)

// Shortage describes what a file system lacks, to follow "the file system /srv"; "" for nothing. It has no exact
// figure, because each new reason is written to the CIB.
type Shortage string

const (
	noBlocks  Shortage = "is full; free some space"
	noInodes  Shortage = "is full: it has no free inodes; delete small files such as caches and sessions"
	fewBlocks Shortage = "is more than 90% full; free some space"
	fewInodes Shortage = "has used more than 90% of its inodes; delete small files such as caches and sessions"
)

// Check warns if the file system of a directory is full, or nearly so. It hangs if the storage does.
func Check(dir string) error {
	if s := Measure(dir); s != "" {
		return s.Warning(top(dir))
	}
	return nil
}

// Measure returns the shortage of a directory's file system. It hangs if the storage does.
func Measure(dir string) Shortage {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil {
		return ""
	}
	return shortage(fs)
}

// Warning returns the shortage as a monitor's warning; nil if there is none.
func (s Shortage) Warning(mountPoint string) error {
	if s == "" {
		return nil
	}
	warning := ocferr.Advisef("the file system %s %s, or grow it", mountPoint, s)
	if s == noBlocks || s == noInodes {
		return ocferr.WithAdvice(resources.AdviceFreeSpace, warning)
	}
	return warning
}

// shortage classifies the free space as df counts it: the blocks that are reserved for root are of no use to a server.
func shortage(fs unix.Statfs_t) Shortage {
	usable, free := fs.Blocks-fs.Bfree+fs.Bavail, fs.Bavail*uint64(fs.Bsize)
	lacksBlocks, lacksInodes := fs.Bavail < usable/10, fs.Ffree < fs.Files/10
	switch {
	case lacksBlocks && free < minBytes:
		return noBlocks
	case lacksInodes && fs.Ffree < minInodes:
		return noInodes
	case lacksBlocks && free < plenty:
		return fewBlocks
	case lacksInodes:
		return fewInodes
	}
	return ""
}

// top returns the highest directory above dir that is on the same file system.
func top(dir string) string {
	if target, err := filepath.EvalSymlinks(dir); err == nil {
		dir = target
	}
	for dir != filepath.Dir(dir) && sameDevice(dir, filepath.Dir(dir)) {
		dir = filepath.Dir(dir)
	}
	return dir
}

func sameDevice(a, b string) bool {
	var first, second unix.Stat_t
	return unix.Stat(a, &first) == nil && unix.Stat(b, &second) == nil && first.Dev == second.Dev
}
