package systemd

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/process"
)

// This file detects whether a package manager is running. It tests its locks, and never takes one.

// packageLocks returns the lock files of apt, dpkg and rpm (also used by dnf and zypper). Each is beside its database.
func (c Config) packageLocks() []string {
	if c.PackageLock != "" {
		return []string{c.PackageLock}
	}
	return []string{
		"/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/rpm/.rpm.lock", "/usr/lib/sysimage/rpm/.rpm.lock",
	}
}

// installing reports whether a package manager is at work.
func (c Config) installing() bool { return slices.ContainsFunc(c.packageLocks(), isLocked) }

func isLocked(file string) bool {
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	err = unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock)
	return err == nil && lock.Type != unix.F_UNLCK
}

// lastInstalled returns when a package manager last wrote to its database.
func (c Config) lastInstalled() (last time.Time) {
	for _, lock := range c.packageLocks() {
		for _, database := range []string{"status", "rpmdb.sqlite", "Packages", "Packages.db"} {
			if info, err := os.Stat(filepath.Join(filepath.Dir(lock), database)); err == nil && info.ModTime().After(last) {
				last = info.ModTime()
			}
		}
	}
	return last
}

// isHalfInstalled reports whether dpkg is working on the package of a file. Its scripts may end a daemon without systemd.
func isHalfInstalled(ctx context.Context, file string) bool {
	if file == "" {
		return false
	}
	ctx, cancel := context.WithDeadline(ctx, waitDeadline(ctx, evidenceTimeout))
	defer cancel()
	query := func(args ...string) string {
		exit, _ := process.Run(ctx, process.Command{Path: "/usr/bin/dpkg-query", Args: args}) // no answer is no evidence
		return string(exit.Stdout)
	}
	unmerged := strings.TrimPrefix(file, "/usr")
	owner, _, found := strings.Cut(query("--search", "--", unmerged, "/usr"+unmerged), ": ")
	if !found {
		return false
	}
	status := query("--show", "--showformat=${db:Status-Status}", "--", owner)
	return slices.Contains([]string{"half-installed", "unpacked", "half-configured"}, status)
}
