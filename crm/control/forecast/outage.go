package forecast

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/resources/plaintext"
)

// This file finds the nodes that the services cannot do without, after a crash or after a clean shutdown.

// vital returns the nodes whose loss alone would cost the cluster its quorum, and thereby stop all services.
func (c *Cluster) vital() (nodes []string) {
	if len(c.members) < 2 || !c.stopsWithoutQuorum() {
		return nil
	}
	for _, node := range c.online {
		if !c.Quorate(node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (c *Cluster) stopsWithoutQuorum() bool {
	keeps := []status.NoQuorumPolicy{status.NoQuorumIgnore, status.NoQuorumFreeze}
	return !c.s.Options.Maintenance && !slices.Contains(keeps, c.s.Options.NoQuorum)
}

// Losses returns sentences such as "Losing a would now stop web."; "" if no node's loss would stop a service that should fail
// over. If names are given, only those services are considered.
func (f Forecast) Losses(names ...string) string {
	var sentences, nodes []string
	if f.Vital != nil {
		sentences = append(sentences, "Losing "+plaintext.Or(f.Vital)+" would now stop all services.")
	}
	stopped := map[string][]string{}
	for _, s := range f.With(Blocked) {
		if slices.Contains(f.Vital, s.Node) || names != nil && !slices.Contains(names, s.Name) {
			continue
		}
		if stopped[s.Node] == nil {
			nodes = append(nodes, s.Node)
		}
		if !slices.Contains(stopped[s.Node], s.Whole()) {
			stopped[s.Node] = append(stopped[s.Node], s.Whole())
		}
	}
	for _, node := range nodes {
		sentences = append(sentences, "Losing "+node+" would now stop "+Some(stopped[node])+".")
	}
	return strings.Join(sentences, " ")
}

// Departure is a way in which nodes leave cleanly.
type Departure uint8

// The departures.
const (
	ShutDown Departure = iota // a node keeps its vote, unless another can have it
	Leave                     // the cluster has one member less
)

// Outage is what a departure would stop. The zero value is nothing.
type Outage struct {
	Nodes    []string
	Services []string
	// NoQuorum says that the services stop because too few voters remain.
	NoQuorum bool
}

// String is a clause, or "".
func (o Outage) String() string {
	switch {
	case o.Services == nil:
		return ""
	case o.NoQuorum:
		return "without " + Some(o.Nodes) + ", the cluster has no quorum, and stops " + Some(o.Services)
	}
	return "without " + Some(o.Nodes) + ", no node can run " + Some(o.Services)
}

// Depart returns what would stop if some nodes left. That is nothing if all members go, which must be intended, or in
// maintenance mode, where resources keep running. In a cluster too large to simulate, it finds only a lack of quorum.
func Depart(f Facts, how Departure, nodes ...string) Outage {
	c, err := Read(f)
	if err != nil || len(nodes) >= len(c.members) || c.s.Options.Maintenance {
		return Outage{}
	}
	o := Outage{Nodes: nodes}
	after := c.s
	hasDC := f.Status.Quorum && !f.apart()
	switch quorate := c.quorateAfter(how, nodes); {
	case hasDC && !quorate && c.stopsWithoutQuorum():
		o.NoQuorum = true
		o.Services = c.stoppedServices(providers{})
		return o
	case !hasDC, !quorate: // nothing moves
	case !canSimulate(len(c.s.Resources), len(c.members)):
		return Outage{}
	default:
		after = c.afterStandby(nodes)
	}
	o.Services = c.stoppedServices(providersIn(after, nodes...))
	return o
}

// quorateAfter reports whether quorum survives a departure. It assumes that the DC passes votes on to non-voters.
func (c *Cluster) quorateAfter(how Departure, nodes []string) bool {
	if c.paired() {
		return c.Quorate(nodes...)
	}
	staying := c.survivors(nodes...)
	newVoters := slices.DeleteFunc(slices.Clone(staying), func(node string) bool {
		return c.voters.Has(node) || c.isAuxiliary(node)
	})
	voters := c.voters
	for _, node := range nodes {
		switch {
		case !voters.Has(node):
		case len(newVoters) > 0:
			voters = append(voters.Without(node), newVoters[0])
			newVoters = newVoters[1:]
		case how == Leave:
			voters = voters.Without(node)
		}
	}
	return voters.Met(func(voter string) bool { return slices.Contains(staying, voter) })
}

// afterStandby returns the cluster as it comes to rest when some nodes have given everything up.
func (c *Cluster) afterStandby(nodes []string) *status.Status {
	doc := c.doc
	for _, node := range nodes {
		doc = withAttributes(doc, node, c.s.Now, command.AttrChange{Name: "standby", Value: "on"})
	}
	doc = c.simulateStage(doc, stage{enter: func(doc *cib.CIB) (_, _ *cib.CIB) { return doc, doc }})
	return status.Unpack(doc.Root(), c.s.Now)
}

// stoppedServices returns the top-level resources that work now, but have a primitive that runs on no node according to left.
func (c *Cluster) stoppedServices(left providers) (names []string) {
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		name := c.s.Resources[c.s.Top(r.Index)].ID
		needed := provides(c.s, r) && !r.Supplements() && !c.s.IsDisabled(r.Index)
		if needed && left[r.BaseID] == nil && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
