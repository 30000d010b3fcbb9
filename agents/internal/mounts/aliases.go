package mounts

import (
	"path"
	"slices"
	"strings"
)

// Aliases returns the other paths that lead to the files of a directory: through a bind mount, or through the upper
// layer of an overlay. Files that a later mount has covered count too.
func (t Table) Aliases(dir string) (aliases []string) {
	for _, m := range t {
		if !Under(dir, m.Point) {
			continue
		}
		inside := rebase(dir, m.Point, m.Root)
		if upper := m.upperLayer(); upper != "" {
			aliases = append(aliases, path.Join(upper, inside))
		}
		for _, other := range t.Of(m.Dev) {
			switch {
			case Under(inside, other.Root):
				aliases = append(aliases, rebase(inside, other.Root, other.Point))
			case Under(other.Root, inside):
				aliases = append(aliases, other.Point)
			}
		}
	}
	slices.Sort(aliases)
	return slices.DeleteFunc(slices.Compact(aliases), func(alias string) bool { return Under(alias, dir) })
}

// upperLayer returns the directory to which an overlay writes; "" for any other mount.
func (m Mount) upperLayer() string {
	for _, option := range m.Super {
		if dir, found := strings.CutPrefix(option, "upperdir="); found {
			return Unescape(dir)
		}
	}
	return ""
}

// rebase replaces the prefix from of a path with to: rebase("/a/x", "/a", "/b") is "/b/x".
func rebase(name, from, to string) string { return path.Join(to, strings.TrimPrefix(name, from)) }
