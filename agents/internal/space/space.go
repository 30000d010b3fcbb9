// Package space notices that a file system fills up, in the same words for all agents.
package space

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
)

// plenty is the free space, in bytes, that is enough on a disk of any size.
const plenty = 20 << 30

// Check warns if the file system of a directory is nearly full. It hangs if the storage does.
func Check(dir string) error {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil {
		return nil
	}
	if lack := shortage(fs); lack != "" {
		return ocferr.Advisef("the file system %s %s, or grow it", top(dir), lack)
	}
	return nil
}

// shortage counts as df does: the blocks that are reserved for root are of no use to a server. It names no exact figure,
// because each new reason is written to the CIB.
func shortage(fs unix.Statfs_t) string {
	usable := fs.Blocks - fs.Bfree + fs.Bavail
	switch {
	case fs.Bavail < usable/10 && fs.Bavail*uint64(fs.Bsize) < plenty:
		return "is more than 90% full; free some space"
	case fs.Ffree < fs.Files/10:
		return "has used more than 90% of its inodes; delete small files such as caches and sessions"
	}
	return ""
}

// top is the highest directory above dir that is on the same file system.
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
