package filesystem

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/internal/mounts"
	"systole/agents/internal/retry"
	"systole/agents/internal/space"
)

// This file warns of a file system that fills up. It never fails a monitor.

const (
	// measureInterval is how long a reading with enough free space is cached, so that most monitors need no child process.
	measureInterval = time.Minute
	measureTimeout  = 2 * time.Second
)

// localTypes are the file system types that know their free space without asking another machine.
var localTypes = []string{"ext2", "ext3", "ext4", "xfs", "btrfs", "f2fs", "zfs", "tmpfs"}

// inMemoryStatfs are the types that answer statfs from counters in memory, even if their disk hangs.
var inMemoryStatfs = []string{"ext2", "ext3", "ext4", "tmpfs"}

// spaceCache has the last reading of each mount point.
type spaceCache struct {
	mu   sync.Mutex
	last *map[string]reading // a pointer, because Agent was released as a comparable type
}

type reading struct {
	shortage space.Shortage
	expires  time.Time
}

func (g *spaceCache) get(dir string) reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.last == nil {
		return reading{}
	}
	return (*g.last)[dir]
}

func (g *spaceCache) set(dir string, r reading) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.last == nil {
		g.last = &map[string]reading{}
	}
	(*g.last)[dir] = r
}

// checkSpace returns a warning if the file system is nearly full. It uses a child process wherever statfs could hang.
func (a *Agent) checkSpace(ctx context.Context, t mounts.Table, m mounts.Mount) error {
	if m.ReadOnly() || !slices.Contains(localTypes, m.Type) {
		return nil
	}
	if slices.Contains(inMemoryStatfs, m.Type) && isBelowLocal(t, m) {
		return space.Measure(m.Point).Warning(origin(t, m))
	}
	r := a.space.get(m.Point)
	if time.Now().After(r.expires) {
		r = a.measure(ctx, m.Point, r)
		a.space.set(m.Point, r)
	}
	return r.shortage.Warning(origin(t, m))
}

// isBelowLocal reports whether the path to a mount point leads only through local file systems, so that its lookup cannot hang.
func isBelowLocal(t mounts.Table, m mounts.Mount) bool {
	return !slices.ContainsFunc(t, func(above mounts.Mount) bool {
		isLocal := slices.Contains(localTypes, above.Type) || above.Type == "overlay" || above.Type == "rootfs"
		return !isLocal && strings.HasPrefix(m.Point, strings.TrimSuffix(above.Point, "/")+"/")
	})
}

// origin returns the mount point of the whole file system, so that all its bind mounts give the same warning.
func origin(t mounts.Table, m mounts.Mount) string {
	for _, whole := range t {
		if whole.Dev == m.Dev && whole.Root == "/" {
			return whole.Point
		}
	}
	return m.Point
}

// measure reads the free space in a child process. A shortage is not cached, and an error keeps the last result.
func (a *Agent) measure(ctx context.Context, dir string, last reading) reading {
	within := min(measureTimeout, retry.TimeLeft(ctx)/4)
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	later := time.Now().Add(measureInterval)
	switch shortage, err := a.inChild(ctx, "space", dir); {
	case err != nil:
		return reading{last.shortage, later}
	case shortage != "":
		return reading{shortage: space.Shortage(shortage)}
	}
	return reading{expires: later}
}
