package mounts

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Beneath says whether a process has its working directory or an open file among the files that a mount on dir hides, or would
// hide. If in doubt, it has not.
func (t Table) Beneath(pid int, dir string) bool {
	process := fmt.Sprint("/proc/", pid)
	within := func(link string) bool {
		target, err := os.Readlink(link)
		return err == nil && Under(strings.TrimSuffix(target, " (deleted)"), dir)
	}
	its, _ := read(filepath.Join(process, "mountinfo"))
	onMountAbove := func(fdinfo string) bool {
		id, known := mountID(fdinfo)
		return known && slices.ContainsFunc(its, func(m Mount) bool { return m.ID == id && !Under(m.Point, dir) })
	}
	files, _ := os.ReadDir(filepath.Join(process, "fd"))
	for _, f := range files[:min(len(files), mostFiles)] {
		if within(filepath.Join(process, "fd", f.Name())) && onMountAbove(filepath.Join(process, "fdinfo", f.Name())) {
			return true
		}
	}
	cwd := filepath.Join(process, "cwd")
	if !within(cwd) || t.remote(dir) {
		return false
	}
	fd, err := unix.Open(cwd, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	return onMountAbove(fmt.Sprint("/proc/self/fdinfo/", fd))
}

// mostFiles keeps a busy server from delaying its own stop. One that no client reaches has far fewer.
const mostFiles = 1000
