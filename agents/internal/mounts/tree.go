package mounts

import (
	"path/filepath"
	"slices"
	"strings"
)

// This file works on the tree of mount ids. A path does not identify a mount: several may have the same mount point, and a
// later mount on it or on a directory above hides it. The order of the table proves nothing, since mounts can be moved.

// Holding returns the mount in which a lookup of the path ends.
func (t Table) Holding(path string) (in Mount, ok bool) {
	if up := filepath.Dir(path); up != path {
		in, ok = t.Holding(up)
	}
	for range t { // climb the mounts that are stacked on path; the table's length bounds the loop
		isNext := func(m Mount) bool { return m.Point == path && (ok && m.on(in) || !ok && t.isRoot(m)) }
		i := slices.IndexFunc(t, isNext)
		if i < 0 {
			break
		}
		in, ok = t[i], true
		if path == "/" {
			break // a lookup begins at the root of the process, whatever was mounted on it later
		}
	}
	return in, ok
}

func (m Mount) on(parent Mount) bool { return m.Parent == parent.ID && m.ID != parent.ID }

// isRoot reports whether the table lacks the mount's parent. In a chroot there may be several such mounts.
func (t Table) isRoot(m Mount) bool { return !slices.ContainsFunc(t, m.on) }

// At returns the mount that is visible at dir, if dir is a mount point.
func (t Table) At(dir string) (Mount, bool) {
	if m, ok := t.Holding(dir); ok && m.Point == dir {
		return m, true
	}
	return Mount{}, false
}

// Unmounts returns m and all mounts on it, nested or stacked, in an order in which they can be unmounted by their
// paths. It omits the mounts that m hides, and is empty if m is gone.
func (t Table) Unmounts(m Mount) []Mount {
	if !slices.ContainsFunc(t, func(o Mount) bool { return o.ID == m.ID && o.Dev == m.Dev && o.Point == m.Point }) {
		return nil // the id alone would not do, because the kernel reuses ids
	}
	var order []Mount
	seen := map[int]bool{}
	byParent := t.byParent()
	var visit func(Mount)
	visit = func(m Mount) {
		seen[m.ID] = true
		children := byParent[m.ID]
		// Shorter paths first: a mount on /a hides its sibling on /a/b, and so must be unmounted before it.
		slices.SortStableFunc(children, func(a, b int) int { return len(t[a].Point) - len(t[b].Point) })
		for _, i := range children {
			if !seen[t[i].ID] {
				visit(t[i])
			}
		}
		order = append(order, m)
	}
	visit(m)
	return order
}

// byParent maps the id of a mount to the indexes of those that name it as their parent.
func (t Table) byParent() map[int][]int {
	children := map[int][]int{}
	for i, m := range t {
		children[m.Parent] = append(children[m.Parent], i)
	}
	return children
}

// Cover returns a mount that hides m and is not on it, so that no path leads to m until somebody else unmounts it.
func (t Table) Cover(m Mount) (Mount, bool) {
	seen, ok := t.without(m).Holding(m.Point)
	return seen, ok && !m.on(seen)
}

// without returns the table as it would be after an unmount.
func (t Table) without(m Mount) Table {
	gone := map[int]bool{}
	for _, g := range t.Unmounts(m) {
		gone[g.ID] = true
	}
	return slices.DeleteFunc(slices.Clone(t), func(o Mount) bool { return gone[o.ID] })
}

// Binds reports whether m is a bind mount of the directory to which path leads, disregarding m itself.
func (t Table) Binds(m Mount, path string) bool {
	source, ok := t.without(m).Holding(path)
	return ok && m.binds(source, path)
}

// Bound reports whether m is a bind mount of the path in any mount, even in one that has been covered since.
func (t Table) Bound(m Mount, path string) bool {
	return slices.ContainsFunc(t.without(m), func(source Mount) bool { return m.binds(source, path) })
}

func (m Mount) binds(source Mount, path string) bool {
	rest := strings.TrimPrefix(path, strings.TrimSuffix(source.Point, "/"))
	return Under(path, source.Point) && m.Dev == source.Dev && m.directory() == filepath.Join(source.directory(), rest)
}

// directory returns the part of its file system that a mount shows. NFS names it in the source, and always has the root "/".
func (m Mount) directory() string {
	if m.Type == "nfs" || m.Type == "nfs4" {
		return filepath.Join(m.Source, m.Root)
	}
	return m.Root
}
