package mountguard

import (
	"context"
	"reflect"
	"slices"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/problem"
	"systole/crm/view/display"
	"systole/crm/view/readiness"
	"systole/resources"
)

// This file decides which units systemd must not start without their file systems.

const (
	pollInterval = 500 * time.Millisecond
	// rewriteInterval finds the instances that a package has added to a unit, and a drop-in that somebody has removed.
	rewriteInterval = 30 * time.Second
	writeTimeout    = 20 * time.Second
)

// Run keeps the drop-ins until ctx is done. They outlast the daemon, unless the node has departed.
func (g *Guard) Run(ctx context.Context) {
	var written map[string][]string
	var renewed time.Time
	for wake.Next(ctx, pollInterval) {
		if g.cfg.Node.Remaining() <= 0 && !g.cfg.Node.Departed() {
			continue // its CIB may be old, or empty
		}
		wanted := g.wantedMounts("")
		unchanged := reflect.DeepEqual(wanted, written)
		if unchanged && time.Since(renewed) < rewriteInterval {
			continue
		}
		if !unchanged {
			g.cfg.Node.CatchUp(ctx)
		}
		g.write(ctx, "")
		written, renewed = wanted, time.Now()
	}
	if g.cfg.Node.Departed() {
		g.write(context.WithoutCancel(ctx), "")
	}
}

// wantedMounts returns the mount points for the unit of each service. A unit that the cluster runs here, or is starting, needs only
// those that the cluster mounts here too: a guard never overrules the scheduler.
func (g *Guard) wantedMounts(starting string) map[string][]string {
	points := map[string][]string{}
	if g.cfg.Node.Departed() {
		return points
	}
	known := g.services()
	all := slices.DeleteFunc(slices.Clone(known.all), func(s readiness.Service) bool { return !known.guarded[s.Unit()] })
	inUse := map[string]bool{}
	for _, s := range all {
		id := s.Probe.Resource
		// One that is only colocated may be waiting for its file system.
		waits := slices.ContainsFunc(s.Mounts, func(m readiness.Mount) bool { return m.Tie == readiness.Colocated })
		if id == starting || g.runs(id) || g.inFlight(id, resources.ActionStart) && !waits {
			inUse[s.Unit()] = true
		}
	}
	for _, s := range all {
		for _, m := range s.Mounts {
			if !inUse[s.Unit()] || g.mountsHere(m) {
				points[s.Unit()] = append(points[s.Unit()], m.Dir)
			}
		}
	}
	return points
}

// write brings the drop-ins up to date. A failure is a problem, and fails no operation.
func (g *Guard) write(ctx context.Context, starting string) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	select {
	case <-ctx.Done():
	case dropIns := <-g.dropIns:
		defer func() { g.dropIns <- dropIns }()
		points, err := g.withFamilies(ctx, g.wantedMounts(starting))
		if err == nil {
			err = dropIns.Set(ctx, points)
		}
		g.fault.Store(&err)
	}
}

func (g *Guard) withFamilies(ctx context.Context, wanted map[string][]string) (map[string][]string, error) {
	points := map[string][]string{}
	for unit, dirs := range wanted {
		family, err := g.cfg.Systemd.Family(ctx, unit, g.known.Load().units)
		if err != nil {
			return nil, err
		}
		for _, m := range family {
			points[m.Unit] = append(points[m.Unit], dirs...)
		}
	}
	return points, nil
}

// Problems says that the drop-ins could not be written.
func (g *Guard) Problems() []problem.Problem {
	err := g.fault.Load()
	if err == nil || *err == nil {
		return nil
	}
	return []problem.Problem{{Kind: problem.Machine, Subject: "mount guard", SeenBy: g.cfg.Name, Nodes: []string{g.cfg.Name},
		Severity: problem.Warning, Handling: problem.Retrying, Summary: "Units on " + g.cfg.Name + " may start without their file system",
		Cause: "Their drop-ins cannot be updated: " + display.Folded((*err).Error()) + "."}}
}
