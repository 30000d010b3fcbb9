package filesystem

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
)

// state is the state of the configured mount. If the directory has several mounts, the greatest value counts.
type state int

const (
	absent      state = iota // nothing is mounted on the directory
	foreign                  // it is not mounted, but something else is
	unreachable              // it is mounted, but unreachable under a later mount on a directory above
	shadowed                 // it is mounted and can be unmounted, but the directory shows other files
	visible                  // it is mounted, and is what the directory shows
)

// location is the result of the search for the configured mount.
type location struct {
	mounts.Mount
	state state
	why   string // a description, unless the state is visible
}

// locate finds the configured mount, and makes c.dir a real path.
func (a *Agent) locate(ctx context.Context, c *config) (location, error) {
	t, err := mounts.Read()
	if err != nil {
		return location{}, err
	}
	found := location{why: "nothing is mounted on " + c.dir}
	if _, mounted := t.At(c.dir); mounted {
		c.real = true // the table of mounts has real paths only
	}
	c.real = c.real || knownReal(c.dir)
	if !c.real {
		switch real, err := a.inChild(ctx, "realpath", c.dir); {
		case err == nil:
			c.dir, c.real = real, true
		case !errors.Is(err, unix.ENOENT): // a mount point that is covered may seem not to exist
			return found, fmt.Errorf("cannot tell whether %s is mounted: %w", c.dir, err)
		}
	}
	for _, m := range t {
		if m.Point != c.dir {
			continue
		}
		p, err := a.classify(ctx, *c, t, m)
		if err != nil {
			return found, err
		}
		if p.state > found.state {
			found = p
		}
	}
	return found, nil
}

// mountedNowhere reports whether the table alone proves a network file system unmounted. Resolving its directory could
// hang, because that may be below another mount whose server has died.
func (c config) mountedNowhere(t mounts.Table) bool {
	matters := func(m mounts.Mount) bool { return m.Point == c.dir || c.isExport(m) }
	return c.kind() == onNetwork && !slices.ContainsFunc(t, matters)
}

func (c config) isExport(m mounts.Mount) bool {
	return sameExport(c.device, m.Source) && kinds[m.Type] == onNetwork
}

// resolveCached is RESOLVE_CACHED of openat2(2), since Linux 5.12: the call fails rather than ask a file system, so it cannot hang.
const resolveCached = 0x20

// knownReal reports whether the kernel's cache shows that a path exists and has no symbolic link. Resolving the path then needs
// no child process, which makes a failover faster.
func knownReal(path string) bool {
	fd, err := unix.Openat2(unix.AT_FDCWD, path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS | resolveCached})
	if err == nil {
		unix.Close(fd)
	}
	return err == nil
}

// classify returns the state of m, one of the mounts on the configured directory.
func (a *Agent) classify(ctx context.Context, c config, t mounts.Table, m mounts.Mount) (location, error) {
	top, _ := t.At(c.dir)
	is, err := a.identify(ctx, c, t, m, m.ID == top.ID)
	cover, covered := t.Cover(m)
	switch {
	case err != nil, is == foreign && m.ID != top.ID:
		return location{}, err
	case is == foreign:
		return location{m, foreign, fmt.Sprintf("%s (%s) is mounted on %s, but this resource expects %s there", m.Source, m.Type, c.dir, c.device)}, nil
	case covered:
		return location{m, unreachable, fmt.Sprintf("%s is mounted on %s, but is hidden by a later mount of %s on %s", c.device, c.dir, cover.Source, cover.Point)}, nil
	case m.ID != top.ID:
		return location{m, shadowed, fmt.Sprintf("%s is mounted on %s, but is hidden by a later mount of %s (%s)", c.device, c.dir, top.Source, top.Type)}, nil
	case is == shadowed:
		return location{m, shadowed, fmt.Sprintf("the bind mount on %s is out of date: another file system has since been mounted over its source, %s", c.dir, c.device)}, nil
	}
	return location{Mount: m, state: visible}, nil
}

// identify returns visible if m is the configured mount, foreign if it is not, and shadowed for a bind mount whose
// source has since been covered. If that cannot be decided, the mount on top counts as the configured one, so that none
// is forgotten.
func (a *Agent) identify(ctx context.Context, c config, t mounts.Table, m mounts.Mount, onTop bool) (state, error) {
	var mine bool
	switch c.kind() {
	case onMemory:
		mine = m.Type == c.fstype && (onTop || m.Source == c.device)
	case onNetwork:
		mine = c.isExport(m) || c.isAlias(m)
	case onBind:
		source := filepath.Clean(c.device)
		if t.Binds(m, source) {
			return visible, nil
		}
		real, err := a.inChild(ctx, "realpath", c.device)
		if err == nil && t.Binds(m, real) {
			return visible, nil
		}
		if t.Bound(m, source) || err == nil && t.Bound(m, real) {
			return shadowed, nil
		}
		mine = err != nil && onTop
	default:
		switch d, err := c.find(ctx); {
		case errors.Is(err, errNoDevice):
			mine = m.Source == c.device || m.Type == c.fstype && onTop
		case err != nil:
			return absent, err
		default: // btrfs and others have a number of their own instead of their device's
			mine = d.dev != "" && (m.Dev == d.dev || deviceNumber(m.Source) == d.dev)
		}
	}
	if mine {
		return visible, nil
	}
	tagged, err := c.hasTag(ctx, m.Source)
	if tagged {
		return visible, nil
	}
	return foreign, err
}
