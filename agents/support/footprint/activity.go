package footprint

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/internal/proc"
)

// This file finds out which directories and files processes use. It reads only /proc and the control groups.

// UnitProcesses returns the processes of each unit that has any.
func UnitProcesses() map[string][]int {
	units, _ := proc.Systemd()
	return units.All()
}

// Activity is what some processes are doing. Each list is sorted.
type Activity struct {
	Users []uint32
	// Commands are their command lines, and Dirs their working directories.
	Commands, Dirs []string
	// Writing are the files that they have open for writing, apart from their standard output and error.
	Writing []string
}

// ActivityOf inspects at most sample processes, from both ends of pids: those are a server's master and its newest workers.
func ActivityOf(pids []int, sample int) (a Activity) {
	if len(pids) > sample {
		pids = slices.Concat(pids[:sample-sample/2], pids[len(pids)-sample/2:])
	}
	for _, p := range proc.Living(pids) {
		var st unix.Stat_t
		dir, err := os.Readlink(fmt.Sprintf("/proc/%d/cwd", p.PID))
		if err != nil || unix.Stat(fmt.Sprint("/proc/", p.PID), &st) != nil {
			continue // it has gone
		}
		a.Users = append(a.Users, st.Uid)
		a.Commands = append(a.Commands, p.Command)
		a.Dirs = append(a.Dirs, dir)
		a.Writing = append(a.Writing, writing(p.PID)...)
	}
	a.Users = slices.Compact(slices.Sorted(slices.Values(a.Users)))
	for _, list := range []*[]string{&a.Commands, &a.Dirs, &a.Writing} {
		*list = slices.Compact(slices.Sorted(slices.Values(*list)))
	}
	return a
}

// writing returns the files that a process has open for writing, by the mode of each link in /proc/PID/fd.
func writing(pid int) (files []string) {
	const mostDescriptors, ownerWrites = 512, fs.FileMode(0o200)
	for _, fd := range proc.Descriptors(pid, mostDescriptors) {
		link := fmt.Sprintf("/proc/%d/fd/%d", pid, fd)
		target, _ := os.Readlink(link)
		if fd <= unix.Stderr || !filepath.IsAbs(target) {
			continue
		}
		if info, err := os.Lstat(link); err == nil && info.Mode()&ownerWrites != 0 {
			files = append(files, target)
		}
	}
	return files
}

// Mount is a mounted file system.
type Mount struct {
	Point, Type string
	// Device is the same for all mounts of one file system.
	Device string
	// Whole is true if the file system's root is mounted here, and false for a bind mount of a subdirectory.
	Whole bool
}

// Mounts returns the mounted file systems of this machine.
func Mounts() (all []Mount, _ error) {
	table, err := mounts.Read()
	for _, m := range table {
		all = append(all, Mount{Point: m.Point, Type: m.Type, Device: m.Dev, Whole: m.Root == "/"})
	}
	return all, err
}

// Aliases returns, for each of some directories, the other paths that lead to its files on this machine.
func Aliases(dirs []string) (map[string][]string, error) {
	table, err := mounts.Read()
	aliases := map[string][]string{}
	for _, dir := range dirs {
		aliases[dir] = table.Aliases(dir)
	}
	return aliases, err
}
