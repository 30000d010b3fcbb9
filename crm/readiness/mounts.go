package readiness

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/control/risk"
	"systole/crm/planning/status"
	"systole/crm/view/lists"
	"systole/resources"
)

// This file finds the services that must not run without one of the cluster's file systems, because a mandatory order
// or colocation ties them to it. It also lists the units that must not be running on a node.

// Service is a systemd unit, an init script, or any other primitive that depends on one of the cluster's file systems.
type Service struct {
	Probe  resources.Op // its monitor operation, to find out whether it runs
	Mounts []Mount
}

// Mount is a file system on which a service depends, directly or through other resources.
type Mount struct {
	Resource, Dir string
	Tie           Tie
}

// Tie is the kind of constraint between a service and a file system.
type Tie string

const (
	Ordered   Tie = "ordered"   // the file system starts first, but possibly on another node
	Colocated Tie = "colocated" // the file system is on the same node, but may start later
	Stacked   Tie = "stacked"   // both ordered and colocated, as in a group
)

// Unit is the name of the service for systemd, which also makes units of init scripts; "" for an OCF agent.
func (s Service) Unit() string {
	if !knownToSystemd(s.Probe.Agent) {
		return ""
	}
	return s.Probe.Agent.Type
}

// HasServices reports whether [Cluster.Services] may find any. It costs much less than [Read].
func HasServices(root *cib.Element, now time.Time) bool {
	return slices.ContainsFunc(effective.Read(root, now).Resources(), func(r effective.Resource) bool {
		return Mounts(r.Agent()) || knownToSystemd(r.Agent())
	})
}

func knownToSystemd(agent resources.AgentID) bool {
	return IsUnit(agent) || agent.Class == resources.ClassLSB
}

// Services returns the services that the cluster probes on a node. It ignores bans, which "crm resource move" may have made.
func (c *Cluster) Services(node string) (all []Service) {
	n, known := c.s.Node(node)
	if !known || !runsAgents(n) {
		return nil
	}
	primitives := c.probedOn(n)
	disks := lists.Filter(primitives, func(r *status.Resource) bool { return Mounts(agentOf(r)) })
	var graphs dependencies
	if len(disks) > 0 {
		graphs = c.readDependencies()
	}
	for _, r := range primitives {
		s := Service{Probe: c.validateAll(r, n), Mounts: c.mountsOf(r, n, disks, graphs)}
		s.Probe.Action, s.Probe.CheckLevel = resources.ActionMonitor, 0
		if s.Unit() != "" || s.Mounts != nil {
			all = append(all, s)
		}
	}
	return all
}

// probedOn returns one instance of each primitive that the cluster probes on a node.
func (c *Cluster) probedOn(n *status.Node) (all []*status.Resource) {
	seen := map[string]bool{}
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		plain := r.Kind == model.Primitive && !r.FenceDevice && !r.Orphan && !r.Internal && !c.s.Bundled(r.Index)
		if plain && !seen[r.BaseID] && c.eligible.Discovers(r.Index, n.Index) {
			seen[r.BaseID] = true
			all = append(all, r)
		}
	}
	return all
}

// mountsOf returns the file systems that r depends on. disks are all resources that mount one. If r has only an order or only a
// colocation with a disk, that counts only if r is of a kind that keeps data in files.
func (c *Cluster) mountsOf(r *status.Resource, n *status.Node, disks []*status.Resource, graphs dependencies) (all []Mount) {
	agent := agentOf(r)
	if Mounts(agent) || risk.Of(agent) == risk.Address {
		return nil
	}
	mayUseFiles := knownToSystemd(agent) || risk.Of(agent) == risk.Data
	after, with := graphs.startsAfter.reachableFrom(r.BaseID), graphs.colocatedWith.reachableFrom(r.BaseID)
	for _, disk := range disks {
		mount := Mount{Resource: disk.BaseID}
		switch {
		case after[mount.Resource] && with[mount.Resource]:
			mount.Tie = Stacked
		case mayUseFiles && after[mount.Resource] && c.eligible.Allows(disk.Index, n.Index):
			mount.Tie = Ordered
		case mayUseFiles && with[mount.Resource] && !graphs.anyOrderAfter.reachableFrom(mount.Resource)[r.BaseID]:
			mount.Tie = Colocated
		default:
			continue
		}
		if mount.Dir = MountPoint(agentOf(disk), c.ev.Params(disk.Index, n.Index)); mount.Dir != "" {
			all = append(all, mount)
		}
	}
	return all
}

// unitPath is the directory that a mount unit is named after (systemd.unit(5), "String Escaping"); "" if the name is not valid.
func unitPath(unit string) string {
	dir, _ := strconv.Unquote(`"/` + strings.ReplaceAll(strings.TrimSuffix(unit, ".mount"), "-", "/") + `"`)
	return dir
}

// dependencies has three graphs over primitives: mandatory colocations, mandatory start orders, and orders of any kind.
type dependencies struct{ colocatedWith, startsAfter, anyOrderAfter graph }

func (c *Cluster) readDependencies() dependencies {
	deps := dependencies{graph{}, graph{}, graph{}}
	for _, b := range c.eligible.Bonds {
		if b.Binds() {
			deps.colocatedWith.link(primitivesIn(c.s.Resources[b.Dependent].Config), primitivesIn(c.s.Resources[b.Primary].Config))
		}
	}
	for _, r := range c.ev.Resources() {
		if len(r.Members) > 1 && effective.TruthOr(c.ev.Meta(r)["ordered"], true) {
			deps.startsAfter.chain(r.Members)
			deps.anyOrderAfter.chain(r.Members)
		}
	}
	for _, constraint := range c.s.Config.Constraints {
		if o, ok := constraint.(*model.Order); ok {
			deps.addOrder(c.steps(o), mandatory(o))
		}
	}
	return deps
}

func mandatory(o *model.Order) bool {
	binding := strings.EqualFold(o.Kind, "mandatory") || o.Kind == "" && score.ParseOr(cmp.Or(o.Score, "1"), 1) != 0
	return binding && effective.TruthOr(o.RequireAll, true)
}

// step is an action of some primitives within an order constraint.
type step struct {
	ids    []string
	action string
}

// steps flattens an order constraint, with or without sets, into its sequence of steps.
func (c *Cluster) steps(o *model.Order) (all []step) {
	add := func(action string, names ...string) {
		s := step{action: cmp.Or(action, "start")}
		for _, name := range names {
			for _, r := range c.ev.Named(name) {
				s.ids = append(s.ids, primitivesIn(r)...)
			}
		}
		all = append(all, s)
	}
	if len(o.Sets) == 0 {
		add(o.FirstAction, o.First)
		add(cmp.Or(o.ThenAction, o.FirstAction), o.Then)
	}
	for _, set := range o.Sets {
		if !effective.TruthOr(set.Sequential, true) {
			add(set.Action, set.Members...)
			continue
		}
		for _, name := range set.Members {
			add(set.Action, name)
		}
	}
	return all
}

func (deps dependencies) addOrder(steps []step, mandatory bool) {
	for i := 1; i < len(steps); i++ {
		first, then := steps[i-1], steps[i]
		deps.anyOrderAfter.link(then.ids, first.ids)
		firstRuns := first.action == "start" || first.action == "promote"
		if mandatory && firstRuns && then.action == "start" {
			deps.startsAfter.link(then.ids, first.ids)
		}
	}
}

// UnitsBefore returns the managed units on a node that must have started before a resource does.
func (c *Cluster) UnitsBefore(resource, node string) (units []string) {
	n, known := c.s.Node(node)
	if !known {
		return nil
	}
	before := c.readDependencies().startsAfter.reachableFrom(resource)
	for _, i := range n.Active {
		if r := &c.s.Resources[i]; before[r.BaseID] && r.Managed && IsUnit(agentOf(r)) {
			units = append(units, agentOf(r).Type)
		}
	}
	return units
}

// StrayTasks returns a [Stray] check (is the unit really stopped?) for each managed unit that the cluster does not run on node.
func (c *Cluster) StrayTasks(node string) (tasks []Task) {
	n, known := c.s.Node(node)
	if !known || !runsAgents(n) || n.Maintenance || c.s.Options.Maintenance {
		return nil
	}
	runs := map[resources.AgentID]bool{}
	for _, i := range n.Active {
		runs[agentOf(&c.s.Resources[i])] = true
	}
	for _, r := range c.probedOn(n) {
		if agent := agentOf(r); knownToSystemd(agent) && r.Managed && !runs[agent] {
			tasks = append(tasks, Task{Key: Key{Stray, r.BaseID}})
		}
	}
	return tasks
}
