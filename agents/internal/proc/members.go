package proc

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Members lists the processes for which [Units.Of] is one of some units, in ascending order.
func (u Units) Members(units ...string) []int {
	if len(units) == 0 {
		return nil
	}
	return u.MembersOfAny(func(unit string) bool { return slices.Contains(units, unit) })
}

// MembersOfAny is like Members for the units that are chosen. If the control groups cannot be read, it asks every
// process.
func (u Units) MembersOfAny(chosen func(unit string) bool) []int {
	if u.root == "" {
		return nil
	}
	if tree, found := u.tree("/sys/fs/cgroup"); found {
		if pids, err := inSlice(tree, chosen); err == nil {
			return slices.Compact(slices.Sorted(slices.Values(pids)))
		}
	}
	return only(PIDs(), func(pid int) bool {
		unit := u.Of(pid)
		return unit != "" && chosen(unit)
	})
}

// All returns the processes of each unit that has any, in ascending order.
func (u Units) All() map[string][]int {
	all := map[string][]int{}
	tree, found := u.tree("/sys/fs/cgroup")
	if u.root == "" || !found {
		return all
	}
	_ = filepath.WalkDir(tree, func(dir string, e fs.DirEntry, err error) error { // a unit may end meanwhile
		if err != nil || !e.IsDir() || dir == tree || strings.HasSuffix(dir, ".slice") {
			return nil
		}
		if pids, _ := inGroup(dir); pids != nil && isUnit(e.Name()) {
			all[e.Name()] = slices.Sorted(slices.Values(pids))
		}
		return fs.SkipDir
	})
	return all
}

// tree finds the directory of systemd's root slice. A container may have the host's hierarchy mounted, or only its own
// part.
func (u Units) tree(mounts string) (dir string, found bool) {
	hierarchies := []string{"", "unified"}
	if u.hierarchy != "" {
		hierarchies = []string{"systemd"}
	}
	for _, hierarchy := range hierarchies {
		for _, root := range []string{u.root, ""} {
			dir := filepath.Join(mounts, hierarchy, root)
			if pids, _ := inGroup(filepath.Join(dir, "init.scope")); slices.Contains(pids, 1) {
				return dir, true
			}
		}
	}
	return "", false
}

func inSlice(dir string, chosen func(unit string) bool) ([]int, error) {
	return inSubgroups(dir, func(name string) ([]int, error) {
		switch {
		case strings.HasSuffix(name, ".slice"):
			return inSlice(filepath.Join(dir, name), chosen)
		case isUnit(name) && chosen(name):
			return inGroup(filepath.Join(dir, name))
		}
		return nil, nil
	})
}

// inGroup lists the processes of a control group, and of those below it.
func inGroup(dir string) ([]int, error) {
	text, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
	threaded := errors.Is(err, unix.EOPNOTSUPP) // a group above lists its processes
	if err != nil && !threaded && !removed(err) {
		return nil, err
	}
	pids, err := inSubgroups(dir, func(name string) ([]int, error) { return inGroup(filepath.Join(dir, name)) })
	for word := range strings.FieldsSeq(string(text)) {
		if pid, _ := strconv.Atoi(word); pid > 0 { // 0 is outside of this pid namespace
			pids = append(pids, pid)
		}
	}
	return pids, err
}

func inSubgroups(dir string, list func(name string) ([]int, error)) (all []int, _ error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !removed(err) {
		return nil, err
	}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		pids, err := list(e.Name())
		if err != nil {
			return nil, err
		}
		all = append(all, pids...)
	}
	return all, nil
}

// removed reports whether err means that a control group was removed meanwhile, which implies that it was empty.
func removed(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) }
