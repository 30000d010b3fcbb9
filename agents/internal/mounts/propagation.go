package mounts

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"systole/agents/internal/proc"
)

// This file predicts what an unmount does to other mount namespaces (mount_namespaces(7), "Shared subtrees").

// Namespace is another mount namespace.
type Namespace struct {
	PIDs  []int
	table Table
}

var namespaceOf proc.Memo[string]

// otherNamespaces returns the mount namespaces, other than this process's, that have a process.
func otherNamespaces() (all []*Namespace) {
	own, _ := os.Readlink("/proc/self/ns/mnt")
	byName := map[string]*Namespace{}
	for pid := range proc.All() {
		name, _ := namespaceOf.Of(pid, func() (string, bool) {
			name, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", pid))
			return name, err == nil
		})
		if name == own || name == "" {
			continue
		}
		if byName[name] == nil {
			t, err := read(fmt.Sprintf("/proc/%d/mountinfo", pid))
			if err != nil {
				continue
			}
			byName[name] = &Namespace{table: t}
			all = append(all, byName[name])
		}
		byName[name].PIDs = append(byName[name].PIDs, pid)
	}
	return all
}

// Remains returns the mounts of a file system that would be left after some were unmounted, and the namespaces that would keep one.
// The namespace of a sandboxed unit keeps none, because the unmount propagates to it.
func (t Table) Remains(dev string, unmounted []Mount) (here []Mount, elsewhere []*Namespace) {
	others := otherNamespaces()
	masters := map[int]int{}
	for _, ns := range append(others, &Namespace{table: t}) {
		for _, m := range ns.table {
			if m.shared != 0 {
				masters[m.shared] = m.master
			}
		}
	}
	left := func(in Table) []Mount {
		return slices.DeleteFunc(in.Of(dev), func(m Mount) bool {
			removesIt := func(u Mount) bool { return u.ID == m.ID || in.attachment(m).follows(t.attachment(u), masters) }
			return slices.ContainsFunc(unmounted, removesIt)
		})
	}
	return left(t), slices.DeleteFunc(others, func(ns *Namespace) bool { return len(left(ns.table)) == 0 })
}

// attachment is where a mount is attached: its parent, and the path within the parent's file system.
type attachment struct {
	parent Mount
	path   string
}

func (t Table) attachment(m Mount) attachment {
	i := slices.IndexFunc(t, m.on)
	if i < 0 {
		return attachment{}
	}
	return attachment{t[i], filepath.Join(t[i].Root, strings.TrimPrefix(m.Point, t[i].Point))}
}

// follows reports whether an unmount at origin propagates to s. masters has the master of each peer group.
func (s attachment) follows(origin attachment, masters map[int]int) bool {
	if s.path != origin.path || origin.parent.shared == 0 {
		return false
	}
	groups := []int{s.parent.shared}
	for g := s.parent.master; g != 0 && !slices.Contains(groups, g); g = masters[g] {
		groups = append(groups, g)
	}
	return slices.Contains(groups, origin.parent.shared)
}

// peerGroup returns the number in a tag of mountinfo, such as "shared:3"; 0 without one.
func peerGroup(tags []string, prefix string) (group int) {
	for _, tag := range tags {
		if number, found := strings.CutPrefix(tag, prefix); found {
			group, _ = strconv.Atoi(number)
		}
	}
	return group
}
