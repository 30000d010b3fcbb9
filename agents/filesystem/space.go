package filesystem

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"systole/agents/internal/mounts"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/space"
)

// This file warns of a file system that fills up. It never fails a monitor.

const (
	// gaugeEvery spares most monitors a child process, while there is room.
	gaugeEvery  = time.Minute
	gaugeWithin = 2 * time.Second
)

// gauged are the types that know their free space without asking another machine.
var gauged = []string{"ext2", "ext3", "ext4", "xfs", "btrfs", "f2fs", "zfs", "tmpfs"}

// gauges has the last reading of each mount point.
type gauges struct {
	mu   sync.Mutex
	last *map[string]reading // a pointer, because Agent was released as a comparable type
}

type reading struct {
	warning string
	expires time.Time
}

func (g *gauges) get(dir string) reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.last == nil {
		return reading{}
	}
	return (*g.last)[dir]
}

func (g *gauges) set(dir string, r reading) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.last == nil {
		g.last = &map[string]reading{}
	}
	(*g.last)[dir] = r
}

func (a *Agent) checkSpace(ctx context.Context, m mounts.Mount) error {
	if m.ReadOnly() || !slices.Contains(gauged, m.Type) {
		return nil
	}
	r := a.gauges.get(m.Point)
	if time.Now().After(r.expires) {
		r = a.gauge(ctx, m.Point, r)
		a.gauges.set(m.Point, r)
	}
	if r.warning == "" {
		return nil
	}
	return ocferr.Advisef("%s", r.warning)
}

func (a *Agent) gauge(ctx context.Context, dir string, last reading) reading {
	within := gaugeWithin
	if end, bounded := ctx.Deadline(); bounded {
		within = min(within, time.Until(end)/4)
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	later := time.Now().Add(gaugeEvery)
	switch warning, err := a.try(ctx, "space", dir); {
	case err != nil:
		return reading{last.warning, later}
	case warning != "":
		return reading{warning: warning}
	}
	return reading{expires: later}
}

// printShortage is the child's part.
func printShortage(dir string) (err error) {
	if warning := space.Check(dir); warning != nil {
		_, err = fmt.Println(warning)
	}
	return err
}
