package mountguard

import (
	"context"
	"reflect"
	"slices"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/problem"
	"systole/crm/readiness"
	"systole/crm/view/display"
	"systole/resources"
)

// This file maintains the systemd drop-ins that keep a unit from starting while its file systems are not mounted.

const (
	pollInterval = 500 * time.Millisecond
	// rewriteInterval is how often unchanged drop-ins are rewritten, to cover new instances of a unit and deleted drop-ins.
	rewriteInterval = 30 * time.Second
	writeTimeout    = 20 * time.Second
)

// Run keeps the drop-ins up to date until ctx is done. They stay after the daemon exits, unless the node has left the cluster.
func (g *Guard) Run(ctx context.Context) {
	var written map[string][]string
	var renewed time.Time
	for wake.Next(ctx, pollInterval) {
		if g.cfg.Node.Remaining() <= 0 && !g.cfg.Node.Departed() {
			continue // without a lease, the node's CIB may be stale or empty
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

// wantedMounts returns the mount points that each unit must have. starting is a resource that is about to start, or "". A
// unit that the cluster runs or starts here needs only what the cluster mounts here, so a drop-in never overrules the scheduler.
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
		// A starting service that is only colocated with a file system, not ordered after it, may still wait for the mount.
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

// write updates the drop-ins. A failure is reported by [Guard.Problems], and does not fail any operation.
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

// withFamilies applies each unit's mount points to the unit's whole family, which includes its instances.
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

// Problems returns a problem if the last update of the drop-ins has failed.
func (g *Guard) Problems() []problem.Problem {
	err := g.fault.Load()
	if err == nil || *err == nil {
		return nil
	}
	return []problem.Problem{{Kind: problem.Machine, Subject: "mount guard", SeenBy: g.cfg.Name, Nodes: []string{g.cfg.Name},
		Severity: problem.Warning, Handling: problem.Retrying, Summary: "Units on " + g.cfg.Name + " may start without their file system",
		Cause: "Their drop-ins cannot be updated: " + display.Folded((*err).Error()) + "."}}
}
