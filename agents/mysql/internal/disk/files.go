package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/nofollow"
)

// Sync calls fsync on a file or directory.
func Sync(path string) error {
	f, err := nofollow.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// Free returns the free space of a directory's file system, in bytes.
func Free(dir string) (free int64, known bool) {
	var fs unix.Statfs_t
	err := unix.Statfs(dir, &fs)
	return int64(fs.Bavail) * int64(fs.Bsize), err == nil && fs.Blocks > 0
}

// Same reports whether two paths lead to one file.
func Same(a, b string) bool {
	x, err1 := os.Stat(a)
	y, err2 := os.Stat(b)
	return err1 == nil && err2 == nil && os.SameFile(x, y)
}

// ReplaceDurably replaces a file so that a power cut keeps the new text.
func ReplaceDurably(file string, text []byte) error {
	if err := nofollow.Replace(file, text, 0o600); err != nil {
		return err
	}
	return Sync(filepath.Dir(file))
}

// Exists reports whether os.Stat succeeds for path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Size returns the size of a file, or 0 if it is missing.
func Size(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// RemoveIfThere removes a file that may not exist.
func RemoveIfThere(file string) error {
	if err := nofollow.Remove(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// OldName returns the name of the directory for the files that a copy replaces at the given time.
func OldName(now time.Time) string { return "old-" + now.UTC().Format("20060102-150405") }
