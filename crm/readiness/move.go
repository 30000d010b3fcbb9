package readiness

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/control/planner"
	"systole/crm/planning/status"
	"systole/crm/view/lists"
	"systole/resources"
)

// This file predicts what a planned move or a switch of a database starts and stops, and which checks must pass first.

// Move is what a change would do: the primitives that would start or be promoted, and those that would stop, by node.
type Move struct{ Starts, Stops map[string][]string }

// Weight is the severity of a [Blocker].
type Weight string

const (
	Unknown Weight = "unknown" // a check did not finish
	Harmful Weight = "harmful" // something may fail, or a process would be ended
	Fatal   Weight = "fatal"   // the move is sure to end in an outage or a fencing
)

// Blocker is a reason not to move now.
type Blocker struct {
	Weight Weight
	Text   string
	// OneWay is only for release 1.5.0, where it bars the undo. It is true if a server that owns data was not compared.
	OneWay bool `json:",omitempty"`
	// AwaitsResult is true if a target has a check without any result, for which it is worth asking again.
	AwaitsResult bool `json:",omitempty"`
	// AwaitsPages is true if the blocker says only that the target has not answered for its pages yet.
	AwaitsPages bool `json:",omitempty"`
}

// Nodes returns the nodes on which the move starts or stops something.
func (m Move) Nodes() []string {
	return lists.SortedSet(slices.AppendSeq(slices.Collect(maps.Keys(m.Starts)), maps.Keys(m.Stops)))
}

// PredictMove simulates the CIB before and after a change. It returns a blocker if a service would then run nowhere.
func PredictMove(before, after *cib.Element, now time.Time) (Move, []Blocker) {
	oldCluster, newCluster := settled(before, now), settled(after, now)
	old, next := oldCluster.instances(), newCluster.instances()
	m := Move{Starts: map[string][]string{}, Stops: map[string][]string{}}
	served := map[string]bool{} // by primitive: whether it runs, or is promoted, anywhere after the move
	for at, r := range next {
		served[at.resource] = served[at.resource] || providesService(r)
		if old[at] == nil || providesService(r) && !providesService(old[at]) {
			m.Starts[at.node] = append(m.Starts[at.node], at.resource)
		}
	}
	var lost []*status.Resource
	for at, r := range old {
		if next[at] == nil {
			m.Stops[at.node] = append(m.Stops[at.node], at.resource)
		}
		if providesService(r) && !served[at.resource] {
			lost = append(lost, r)
		}
	}
	if lost == nil {
		return m, nil
	}
	return m, []Blocker{oldCluster.outageBlocker(lost, newCluster)}
}

// maxTransitions limits the simulation. It is enough for several promotable clones that depend on each other.
const maxTransitions = 10

// settled returns the cluster as it will be when the scheduler has nothing left to do.
func settled(root *cib.Element, now time.Time) *Cluster {
	rounds := planner.Settle(root, now, maxTransitions)
	return Read(rounds[len(rounds)-1].CIB, now)
}

type instance struct{ resource, node string }

func (c *Cluster) instances() map[instance]*status.Resource {
	all := map[instance]*status.Resource{}
	for i := range c.s.Resources {
		if r := &c.s.Resources[i]; r.Kind == model.Primitive && !r.FenceDevice {
			for _, n := range r.Active {
				all[instance{r.BaseID, c.s.NameOf(n)}] = r
			}
		}
	}
	return all
}

func providesService(r *status.Resource) bool { return !r.Promotable || r.Role == status.RolePromoted }

// outageBlocker returns the blocker for the lost primitives, which would run nowhere after the move. The blocker is
// not fatal if they belong to their node, and another node stays in service. It is not fatal either if another node
// is available for a promotion, because the agent may yet give that node a promotion score.
func (c *Cluster) outageBlocker(lost []*status.Resource, after *Cluster) Blocker {
	var names, reasons []string
	hasStandby, mayBePromoted := false, false
	designed := c.withoutManualConstraints() // a forgotten ban does not make a service belong to one node
	for _, r := range lost {
		names = append(names, c.s.Resources[c.s.Top(r.Index)].ID)
		for _, name := range designed.nodesFor(&designed.s.Resources[r.Index]) {
			if name == c.s.NameOf(r.Active[0]) {
				continue
			}
			hasStandby = true
			n, _ := after.s.Node(name)
			if why := whyUnavailable(n); why != "" {
				reasons = append(reasons, name+" is "+why)
			} else if after.HasReleaseBan(r.BaseID, name) {
				reasons = append(reasons, name+" has an older release of "+r.BaseID)
			} else if r.Promotable && !isRunningMirror(r) { // a disk that could be promoted has its score already
				mayBePromoted = true
			}
		}
	}
	why := cmp.Or(joinSorted(reasons), `see "crm health"`)
	text := joinSorted(names) + " would stop, because no other node can take over (" + why + ")"
	blocker := Blocker{Weight: Harmful, Text: text}
	if hasStandby && !mayBePromoted || !after.hasAvailableNode() {
		blocker.Weight = Fatal
	}
	return blocker
}

// withoutManualConstraints returns the cluster without its moves and bans. Resources keep their indexes.
func (c *Cluster) withoutManualConstraints() *Cluster {
	if root, dropped := withoutConstraints(c.s.Source, model.ByHand); dropped != nil {
		return Read(root, c.s.Now)
	}
	return c
}

func (c *Cluster) hasAvailableNode() bool {
	return slices.ContainsFunc(c.s.Nodes, func(n status.Node) bool { return whyUnavailable(&n) == "" })
}

func joinSorted(words []string) string { return strings.Join(lists.SortedSet(words), ", ") }

func whyUnavailable(n *status.Node) string {
	switch {
	case !n.Online:
		return "offline"
	case n.Standby:
		return "in standby"
	case n.Maintenance:
		return "in maintenance"
	}
	return ""
}

// Concerns returns a filter for the checks of a node on which a move depends. peer is the other node of a [Files] check.
func (c *Cluster) Concerns(m Move, node string) func(k Key, peer string) bool {
	needed := map[string]map[string]bool{}
	for target, primitives := range m.Starts {
		needed[target] = c.withPrerequisitesAndParents(primitives)
	}
	return func(k Key, peer string) bool {
		if k.Check == Unmountable {
			return slices.Contains(m.Stops[node], k.Resource)
		}
		return needed[node][k.Resource] || k.Check == Files && needed[peer][k.Resource]
	}
}

// withPrerequisitesAndParents adds to some primitives their prerequisites, and the groups and clones around them.
func (c *Cluster) withPrerequisitesAndParents(primitives []string) map[string]bool {
	all := map[string]bool{}
	for _, id := range primitives {
		maps.Copy(all, c.prerequisites(id))
		all[id] = true
	}
	for i := range c.s.Resources {
		for r := &c.s.Resources[i]; all[r.BaseID] && r.Parent != status.NoRes; r = &c.s.Resources[r.Parent] {
			all[c.s.Resources[r.Parent].BaseID] = true
		}
	}
	return all
}

// Database is a replicated MySQL or MariaDB database. The checks before a switch of its primary use it.
type Database struct {
	// Op is its validate-all operation, with the parameters for one node.
	Op resources.Op
	// Primary is the node with the promoted instance; "" if there is none.
	Primary string
	// Replicas are the nodes with the other instances.
	Replicas []string
}

// Database returns the database whose primitive or clone has the given id, with the parameters that it has on node.
func (c *Cluster) Database(id, node string) (d Database, found bool) {
	n, known := c.s.Node(node)
	if !known {
		return d, false
	}
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		top := &c.s.Resources[c.s.Top(r.Index)]
		named := r.BaseID == id || top.ID == id
		if !named || r.Kind != model.Primitive || !top.Promotable || agentOf(r).Type != "mysql" {
			continue
		}
		d.Op, found = c.validateAll(r, n), true
		switch {
		case !r.IsActive():
		case r.Role == status.RolePromoted:
			d.Primary = c.s.NameOf(r.Active[0])
		default:
			d.Replicas = append(d.Replicas, c.s.NameOf(r.Active[0]))
		}
	}
	return d, found
}

// LosesPrimary reports whether a move stops the primary, and leaves replicas running of which none would be promoted.
func (d Database) LosesPrimary(m Move) bool {
	stays := func(node string) bool { return !slices.Contains(m.Stops[node], d.Op.Resource) }
	promoted := func(node string) bool { return slices.Contains(m.Starts[node], d.Op.Resource) }
	return !stays(d.Primary) && slices.ContainsFunc(d.Replicas, stays) && !slices.ContainsFunc(d.Replicas, promoted)
}

// Destination is the node to which a command sends a resource.
type Destination struct{ Resource, Node string }

// AddSwitch adds the promotion of a database on its destination to a move, so that it is checked: [PredictMove] misses
// a promotion that the scheduler would postpone. It returns a blocker if the database does not run there.
func (c *Cluster) AddSwitch(m *Move, to Destination) []Blocker {
	d, _ := c.Database(to.Resource, to.Node)
	id := d.Op.Resource
	switch {
	case d.Primary == "", d.Primary == to.Node, slices.Contains(m.Starts[to.Node], id):
	case slices.Contains(d.Replicas, to.Node):
		m.Starts[to.Node] = append(m.Starts[to.Node], id)
	default:
		text := fmt.Sprintf(`%s is not ready to be promoted on %s: it is not running there (see "crm health")`, id, to.Node)
		return []Blocker{{Weight: Fatal, Text: text}}
	}
	return nil
}
