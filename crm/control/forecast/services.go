package forecast

import (
	"cmp"
	"maps"
	"slices"

	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/control/catalog"
	"systole/crm/control/division"
	"systole/crm/planning/status"
)

// This file builds the forecast: it lists the services that depend on one node, and simulates the loss of each such node.

// Make returns the forecast from the CIB alone; [Forecast.Given] adds the open problems. The forecast is empty if the CIB may be
// outdated: without quorum, or in a two-node cluster whose nodes have lost contact.
func Make(f Facts) Forecast {
	if f.apart() || !f.Status.Quorum {
		return Forecast{}
	}
	primaries := catalog.PrimaryChecks(f.Status)
	f.Status = withAnyPrimary(f.Status, primaries)
	c, err := Read(f)
	if err != nil {
		return Forecast{}
	}
	all := c.services()
	var vital []string
	if c.stoppedServices(providers{}) != nil {
		vital = c.vital()
	}
	if len(all) == 0 {
		return Forecast{Vital: vital}
	}
	search := newSearch(c)
	names := catalog.NewIndex(f.Status)
	losses := map[string]*loss{}
	for i := range all {
		s := &all[i]
		if whole := names.NameOf(s.Name); whole != s.Name {
			s.PartOf = whole
		}
		if losses[s.Node] == nil {
			losses[s.Node] = search.simulateLoss(s.Node)
		}
		losses[s.Node].forecastService(s)
		s.leaveToPrimary(primaries)
		s.Verdict = s.Cause.Reason.Verdict()
	}
	return Forecast{Services: all, Vital: vital, Until: c.until}
}

// These limit the size of a cluster that is simulated. Planning costs resources times nodes, and is repeated for each node.
const (
	maxResources = 200
	maxWork      = 5000
)

func canSimulate(resources, nodes int) bool {
	return resources <= maxResources && resources*nodes*nodes <= maxWork
}

// providers maps each primitive to the nodes on which it runs or, in a promotable clone, is promoted.
type providers map[string][]string

// providersIn returns the providers in a status, without the lost nodes.
func providersIn(s *status.Status, lost ...string) providers {
	found := providers{}
	for i := range s.Resources {
		r := &s.Resources[i]
		if !provides(s, r) {
			continue
		}
		for _, n := range r.Active {
			node := &s.Nodes[n]
			if node.Online && !slices.Contains(lost, node.Name) && !slices.Contains(found[r.BaseID], node.Name) {
				found[r.BaseID] = append(found[r.BaseID], node.Name)
			}
		}
	}
	return found
}

func provides(s *status.Status, r *status.Resource) bool {
	if r.Kind != model.Primitive || r.Orphan || r.FenceDevice {
		return false
	}
	if s.Resources[s.Top(r.Index)].Promotable {
		return r.Role == status.RolePromoted
	}
	return r.Role > status.RoleStopped
}

// services lists what depends on one node, in the order of the configuration.
func (c *Cluster) services() (all []Service) {
	type key struct{ name, node string }
	index := map[key]int{}
	running := providersIn(c.s)
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		top := &c.s.Resources[c.s.Top(r.Index)]
		nodes := running[r.BaseID]
		replicated := len(nodes) != 1 || r.Supplements() || (top.Bundle != nil && len(top.Bundle.Replicas) > 1)
		if !provides(c.s, r) || replicated || c.s.IsDisabled(r.Index) || c.s.Options.StopAll || !slices.Contains(c.online, nodes[0]) {
			continue
		}
		delete(running, r.BaseID)
		k := key{top.ID, nodes[0]}
		if _, ok := index[k]; !ok {
			index[k] = len(all)
			all = append(all, Service{Name: k.name, Node: k.node})
		}
		s := &all[index[k]]
		s.Resources = append(s.Resources, r.BaseID)
	}
	return all
}

// loss is the outcome of simulating the loss of one node.
type loss struct {
	*search
	timeline
	node string
	// reached is what runs after each stage of the timeline. confirmed is what runs once the node is known to be off, if need be
	// by an administrator's confirmation. Both are nil if the cluster is too large to simulate.
	reached   []providers
	confirmed providers
}

// simulateLoss runs the timeline of a node's loss and, if that ends without proof, an administrator's confirmation.
func (x *search) simulateLoss(node string) *loss {
	l := &loss{search: x, node: node, timeline: x.timeline(node, x.survivors(node))}
	if !x.Quorate(node) && !x.paired() {
		absent := x.voters.Absent(func(voter string) bool { return slices.Contains(x.online, voter) })
		l.timeline = timeline{blocker: Cause{Reason: NoQuorum, Node: cmp.Or(absent...)}}
	}
	if !x.simulates {
		return l
	}
	doc := x.doc
	for _, st := range l.stages {
		doc = x.simulateStage(doc, st)
		l.reached = append(l.reached, providersIn(status.Unpack(doc.Root(), x.s.Now), node))
	}
	l.confirmed = l.automatic()
	if l.blocker.Reason != "" {
		doc = x.simulateStage(doc, x.verdictStage(node, lease.NodeProven, 0))
		l.confirmed = providersIn(status.Unpack(doc.Root(), x.s.Now), node)
	}
	return l
}

// automatic returns what runs after the last stage, without any help from an administrator.
func (l *loss) automatic() providers {
	if len(l.reached) == 0 {
		return nil
	}
	return l.reached[len(l.reached)-1]
}

func (p providers) notRunning(primitives []string) (missing []string) {
	for _, id := range primitives {
		if len(p[id]) == 0 {
			missing = append(missing, id)
		}
	}
	return missing
}

func (l *loss) forecastService(s *Service) {
	if !l.simulates {
		l.estimate(s)
		return
	}
	s.Needs = reachableFrom(l.dependencies.Prerequisites, s.Resources)
	s.Stuck = l.automatic().notRunning(s.Resources)
	switch {
	case l.inMaintenance():
		s.Cause = Cause{Reason: Maintenance, Node: l.node}
	case len(s.Stuck) == 0:
		l.markReady(s)
	case len(l.confirmed.notRunning(s.Resources)) == 0:
		s.To = l.confirmed[s.Resources[0]][0]
		s.Cause = l.whyUnconfirmed(s)
	default:
		s.Cause = l.whyUnplaced(s)
	}
}

// inMaintenance reports whether the lost node, but not the whole cluster, is in maintenance, so nothing is recovered.
func (l *loss) inMaintenance() bool {
	n, known := l.s.Node(l.node)
	return known && n.Maintenance && !l.s.Options.Maintenance
}

// markReady fills in the target, and the wait until the first stage from which the whole service runs.
func (l *loss) markReady(s *Service) {
	first := len(l.reached) - 1
	for first > 0 && len(l.reached[first-1].notRunning(s.Resources)) == 0 {
		first--
	}
	s.To = l.automatic()[s.Resources[0]][0]
	s.Fencing = l.stages[first].ways
	if l.facts.configOnly || command.RecordOf(l.doc, l.node).Incarnation != 0 {
		s.WaitMS = l.stages[first].after.Milliseconds()
	}
}

// estimate is the forecast for a cluster too large to simulate. It finds only the blockers that need no plan.
func (l *loss) estimate(s *Service) {
	s.Cause = l.placementBlocker(s.Resources[0])
	for _, id := range s.Resources[1:] {
		if s.Cause.Reason == "" && l.unmanaged[id] != nil {
			s.Cause = l.placementBlocker(id)
		}
	}
	if len(l.stages) == 0 {
		s.Cause = cmp.Or(s.Cause, l.blocker)
	}
	if s.Cause.Reason == "" {
		s.Cause.Reason = TooLarge
		return
	}
	s.Stuck = s.Resources
}

// reachableFrom returns the other primitives that the edges lead to from the given ones, sorted.
func reachableFrom(edges division.Edges, primitives []string) []string {
	own := division.IDs{}
	for _, id := range primitives {
		own[id] = true
	}
	found := edges.From(own)
	maps.DeleteFunc(found, func(id string, _ bool) bool { return own[id] })
	return slices.Sorted(maps.Keys(found))
}
