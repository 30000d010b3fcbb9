package mountguard

import (
	"context"
	"reflect"
	"slices"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/wake"
	"systole/crm/readiness"
	"systole/crm/view/display"
	"systole/resources"
)

// This file maintains the systemd drop-ins (with ConditionPathIsMountPoint=) that keep a unit from starting while its file
// systems are not mounted. For example, mariadb.service is skipped at boot, before the cluster has mounted /var/lib/mysql.

const (
	pollInterval = 500 * time.Millisecond
	// rewriteInterval is how often unchanged drop-ins are rewritten, to cover new instances of a unit and deleted drop-ins.
	rewriteInterval = 30 * time.Second
	writeTimeout    = 20 * time.Second
)

// Run keeps the drop-ins up to date until ctx is done. They stay after the daemon exits, unless the node has left the cluster.
func (g *Guard) Run(ctx context.Context) {
	var written map[string][]string
	var writtenAt time.Time
	for wake.Next(ctx, pollInterval) {
		if g.cfg.Node.Remaining() <= 0 && !g.cfg.Node.Departed() {
			continue // the node's lease (its permission to run resources) has expired, so its CIB may be stale or empty
		}
		changed := g.cfg.Node.Changed()
		wanted := g.wantedMounts("")
		unchanged := reflect.DeepEqual(wanted, written)
		if unchanged && time.Since(writtenAt) < rewriteInterval {
			if len(g.services().guarded) == 0 { // then what runs here does not matter
				wake.Doze(ctx, rewriteInterval-time.Since(writtenAt), changed)
			}
			continue
		}
		if !unchanged {
			g.cfg.Node.CatchUp(ctx) // do not write a change from a CIB that lags behind the replicated log
		}
		g.write(ctx, "")
		written, writtenAt = wanted, time.Now()
	}
	if g.cfg.Node.Departed() { // a node that has left the cluster wants no mounts, so this write removes all drop-ins
		g.write(context.WithoutCancel(ctx), "")
	}
}

// wantedMounts returns, by unit, the mount points that the unit's drop-in must require. starting is the ID of a resource that
// is about to start, or "". A unit that the cluster runs on this node requires only the file systems that the cluster mounts
// on this node. Otherwise the drop-in would block a service that the scheduler has placed apart from its file system.
func (g *Guard) wantedMounts(starting string) map[string][]string {
	points := map[string][]string{}
	if g.cfg.Node.Departed() {
		return points
	}
	known := g.services()
	guardedServices := slices.DeleteFunc(slices.Clone(known.all), func(s readiness.Service) bool { return !known.guarded[s.Unit()] })
	runByCluster := map[string]bool{}
	for _, s := range guardedServices {
		if s.Probe.Resource == starting || g.runsOrStarts(s) {
			runByCluster[s.Unit()] = true
		}
	}
	for _, s := range guardedServices {
		for _, m := range s.Mounts {
			if !runByCluster[s.Unit()] || g.mountsHere(m) {
				points[s.Unit()] = append(points[s.Unit()], m.Dir)
			}
		}
	}
	return points
}

// runsOrStarts reports whether the cluster runs a service on this node, or is starting it. A start does not count if the service
// is only colocated with a file system, not ordered after it, because that start may still be waiting for the mount.
func (g *Guard) runsOrStarts(s readiness.Service) bool {
	if g.runs(s.Probe.Resource) {
		return true
	}
	mayAwaitMount := slices.ContainsFunc(s.Mounts, func(m readiness.Mount) bool { return m.Tie == readiness.Colocated })
	return g.inFlight(s.Probe.Resource, resources.ActionStart) && !mayAwaitMount
}

// write updates the drop-ins. A failure is reported by [Guard.Problems], and does not fail any operation.
func (g *Guard) write(ctx context.Context, starting string) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	select {
	case <-ctx.Done():
	case dropIns := <-g.dropIns: // the channel is a lock, so there is one writer at a time
		defer func() { g.dropIns <- dropIns }()
		points, err := g.withFamilies(ctx, g.wantedMounts(starting))
		if err == nil {
			err = dropIns.Set(ctx, points)
		}
		g.fault.Store(&err)
	}
}

// withFamilies copies each unit's mount points to the units that it activates or consists of, such as postgresql@15-main.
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
