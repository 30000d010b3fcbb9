package routinecheck

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// This file finds the files that a process still uses although they were renamed or replaced (proc(5)).

// deleted is what the kernel appends to the name of a file that no directory has any more.
const deleted = " (deleted)"

// logs maps "device:inode" to the current name of each file that a process has open for appending.
type logs map[string]string

func openLogs(pid int, isData func(string) bool) logs {
	found := logs{}
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		link := filepath.Join(dir, e.Name())
		name, _ := os.Readlink(link)
		if !filepath.IsAbs(name) || isData != nil && isData(name) || !appends(pid, e.Name()) {
			continue
		}
		var st unix.Stat_t
		if err := unix.Stat(link, &st); err == nil && st.Mode&unix.S_IFMT == unix.S_IFREG {
			found[fmt.Sprint(st.Dev, ":", st.Ino)] = name
		}
	}
	return found
}

func appends(pid int, fd string) bool {
	info, _ := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%s", pid, fd))
	var position, flags int64
	_, err := fmt.Sscanf(string(info), "pos: %d\nflags: %o", &position, &flags)
	return err == nil && flags&unix.O_APPEND != 0
}

// rotatedName matches the names that logrotate leaves by default, with dateext, and with compress.
var rotatedName = regexp.MustCompile(`(log|err)(\.\d+|-\d{8,10})$| \(deleted\)$`)

// rotated returns an open log that has been renamed or removed, or "". For a newly seen log, its name decides.
func rotated(before, now logs) string {
	for _, id := range slices.Sorted(maps.Keys(now)) {
		was, seen := before[id]
		if seen && was != now[id] || !seen && rotatedName.MatchString(now[id]) {
			return now[id]
		}
	}
	return ""
}

func program(pid int) (path string, replaced bool) {
	link, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return strings.CutSuffix(link, deleted)
}

func programReplaced(pid int) bool {
	_, replaced := program(pid)
	return replaced
}

// ReplacedCode returns the program or a module of a process that is no longer the one on disk; "" if there is none.
func ReplacedCode(pid int) string {
	if path, replaced := program(pid); replaced {
		return path
	}
	table, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	return replacedModule(string(table))
}

// replacedModule reads /proc/PID/maps. The system's libraries have a version after ".so" and do not count: the distributions
// restart no server for them either.
func replacedModule(table string) string {
	for line := range strings.Lines(table) {
		line, gone := strings.CutSuffix(strings.TrimSpace(line), deleted)
		_, path, named := strings.Cut(line, " /")
		if gone && named && strings.HasSuffix(path, ".so") && !strings.HasPrefix(path, "memfd:") {
			return "/" + path
		}
	}
	return ""
}
