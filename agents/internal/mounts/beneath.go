package mounts

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
)

// Beneath reports whether a process has its working directory or an open file among the files that a mount on dir
// hides, or would hide. It returns false if that cannot be determined.
func (t Table) Beneath(pid int, dir string) bool {
	process := fmt.Sprint("/proc/", pid)
	within := func(link string) bool {
		target, err := os.Readlink(link)
		return err == nil && Under(strings.TrimSuffix(target, " (deleted)"), dir)
	}
	processTable := sync.OnceValue(func() Table {
		table, _ := read(filepath.Join(process, "mountinfo"))
		return table
	})
	onMountAbove := func(fdinfo string) bool { // whether an open file is on a parent mount, and not on a mount at or below dir
		id, known := mountID(fdinfo)
		m, found := t.byID(id)
		if known && !found { // it has a namespace of its own
			m, found = processTable().byID(id)
		}
		return known && found && !Under(m.Point, dir)
	}
	for _, fd := range proc.Descriptors(pid, maxFiles) {
		if within(fmt.Sprint(process, "/fd/", fd)) && onMountAbove(fmt.Sprint(process, "/fdinfo/", fd)) {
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

func (t Table) byID(id int) (Mount, bool) {
	if i := slices.IndexFunc(t, func(m Mount) bool { return m.ID == id }); i >= 0 {
		return t[i], true
	}
	return Mount{}, false
}

// maxFiles bounds the descriptors that are read, so that a busy server does not delay its own stop. An idle one has far
// fewer.
const maxFiles = 1000
