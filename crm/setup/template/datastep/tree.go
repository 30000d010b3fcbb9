package datastep

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// This file measures directory trees and detects writes to them. It changes nothing, and follows no symbolic links.

// walk visits a directory and everything in it, in a fixed order. It leaves out files that vanish meanwhile.
func walk(ctx context.Context, dir string, visit func(path string, stat *syscall.Stat_t)) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if err == nil {
			visit(path, info.Sys().(*syscall.Stat_t))
		} else if !errors.Is(err, fs.ErrNotExist) || path == dir {
			return err
		}
		return ctx.Err()
	})
}

// fingerprint returns a hash that changes with any write to the directories. It uses the ctime, which cannot be forged.
func fingerprint(ctx context.Context, dirs []string) (string, error) {
	sum := sha256.New()
	note := func(path string, stat *syscall.Stat_t) {
		fmt.Fprintf(sum, "%q %d %d\n", path, stat.Size, stat.Ctim.Nano())
	}
	for _, dir := range dirs {
		if err := walk(ctx, dir, note); err != nil {
			return "", err
		}
	}
	return string(sum.Sum(nil)), nil
}

// diskUsage returns the bytes that a copy needs. Holes are not counted, and hard links are counted once.
func diskUsage(ctx context.Context, dir string) (bytes uint64, err error) {
	const blockBytes = 512
	seen := map[uint64]bool{}
	err = walk(ctx, dir, func(_ string, stat *syscall.Stat_t) {
		if !seen[stat.Ino] {
			bytes += uint64(stat.Blocks) * blockBytes
		}
		if stat.Nlink > 1 {
			seen[stat.Ino] = true
		}
	})
	return bytes, err
}

// refuseWriters fails if a process has a file in the directories open for writing.
func refuseWriters(dirs []string) error {
	descriptors, err := filepath.Glob("/proc/[0-9]*/fd/*")
	if err != nil {
		return err
	}
	for _, fd := range descriptors {
		file, _ := os.Readlink(fd) // it may have been closed
		for _, dir := range dirs {
			if strings.HasPrefix(file, dir+"/") && writesTo(fd, file) {
				name, _ := os.ReadFile(filepath.Join(fd, "../../comm"))
				writer := strings.TrimSpace(string(name))
				return fmt.Errorf("%s is writing to %s; add its unit to units=, or stop it", writer, file)
			}
		}
	}
	return nil
}

// writesTo reports whether the /proc/PID/fd link fd has file open for writing. It compares the inodes, because the link could
// show the same path for another file, such as one in a container.
func writesTo(fd, file string) bool {
	const writable = 0o200 // the link's mode is that of the descriptor
	link, err := os.Lstat(fd)
	if err != nil || link.Mode()&writable == 0 {
		return false
	}
	open, err := os.Stat(fd)
	if err != nil {
		return false
	}
	named, err := os.Stat(file)
	return err == nil && os.SameFile(open, named)
}
