package readiness

import (
	"cmp"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/control/risk"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file reads from the CIB what is needed to probe a virtual IP as a client would: its health checks and the nodes involved.

// Address is a virtual IP, with all that its checks need. Get them from [Cluster.Addresses].
type Address struct {
	VirtualIP
	// Title is the name of its service, for the summary of a problem. Params are the parameters of the IP resource.
	Title  string
	Params map[string]string
	// Checks are the health checks of the servers behind it, by port.
	Checks map[uint16]OwnCheck
	// Directors are the parameters of the LVS directors on its node.
	Directors []map[string]string
	// Site is the host name of a web site behind it that has a monitor of its own; "" if there is none.
	Site string
	// HasDatabaseAgent is true if a database behind it has an agent of its own, whose monitor logs in.
	HasDatabaseAgent bool
	// FollowsPages is true if a location rule places it by its [PageAttribute].
	FollowsPages bool
	// AwaitsTLS is true for a lamp-pair site that has no HTTPS yet. Such a site lists port 443, but nothing listens there.
	AwaitsTLS bool
	// Prober is the other node that acts as a client; "" if none is online.
	Prober   string
	Standbys []Standby
	// Cleared has the text of the standby warnings that a failover drill has proved wrong. They are not raised again.
	Cleared string
}

// OwnCheck is the health check of a server.
type OwnCheck struct {
	Text string
	// Primary is true if the check is meant to pass only on one node, the one whose server is the primary.
	Primary bool
}

// Standby is an online node that could hold an address.
type Standby struct {
	Node string
	// Warm is true if the servers behind the address already run there, so that a failover moves only the address.
	Warm bool
	// Directs reports that an LVS director runs there.
	Directs bool
}

// Addresses returns an Address for each of the [Cluster.VirtualIPs].
func (c *Cluster) Addresses() (all []Address) {
	index := c.Catalog()
	running := map[string][]runningPrimitive{} // by node
	for _, vip := range c.VirtualIPs() {
		if running[vip.Node] == nil {
			running[vip.Node] = c.runningPrimitives(vip.Node)
		}
		a := Address{VirtualIP: vip, Title: index.Title(vip.Resource), Checks: map[uint16]OwnCheck{}, Cleared: drill.Cleared(c.s.Source, vip.Resource)}
		for _, r := range running[vip.Node] {
			a.addResource(r)
		}
		a.FollowsPages = slices.Contains(catalog.PlacingAttributes(c.s.Source, vip.Resource), PageAttribute(vip.Resource))
		a.Prober, a.Standbys = c.proberAndStandbys(vip)
		if service, found := index.Of(vip.Resource); found && service.Site == catalog.Lamp {
			a.AwaitsTLS = !slices.ContainsFunc(service.Primitives(), c.hasSecureURL)
		}
		all = append(all, a)
	}
	return all
}

func (c *Cluster) hasSecureURL(r *status.Resource) bool {
	return slices.ContainsFunc(r.Active, func(node status.NodeID) bool {
		return strings.HasPrefix(c.ev.Params(r.Index, node)["url"], "https:")
	})
}

// runningPrimitive is a running primitive with its parameters, which include those of its operations.
type runningPrimitive struct {
	*status.Resource
	params map[string]string
}

func (c *Cluster) runningPrimitives(node string) (all []runningPrimitive) {
	n, _ := c.s.Node(node)
	for _, i := range n.Active {
		r := runningPrimitive{&c.s.Resources[i], map[string]string{}}
		maps.Copy(r.params, c.ev.Params(i, n.Index))
		for k := 0; r.Config != nil && k < len(r.Config.Ops); k++ {
			maps.Copy(r.params, c.ev.OpParams(&r.Config.Ops[k], n.Index))
		}
		all = append(all, r)
	}
	return all
}

// addResource copies into a the settings that matter for probing, from a resource r that runs on the same node.
func (a *Address) addResource(r runningPrimitive) {
	checked, _ := netip.ParseAddrPort(r.params[resources.CheckAddressParam])
	switch agent := agentOf(r.Resource); {
	case r.BaseID == a.Resource:
		a.Params = r.params
	case agent.Type == "ipvs":
		a.Directors = append(a.Directors, r.params)
	case checked.Addr() == a.Address: // r is a health check of a server at this address
		a.Checks[checked.Port()] = OwnCheck{r.params[resources.CheckParam], effective.TruthOr(r.params[resources.CheckPrimaryParam], false)}
	case agent.Class == resources.ClassOCF && risk.IsDatabase(agent.Type) && slices.Contains(a.Behind, r.BaseID):
		a.HasDatabaseAgent = true
	case IsSite(agent) && slices.Contains(a.Behind, r.BaseID):
		if site, err := url.Parse(r.params["url"]); err == nil {
			a.Site = site.Hostname()
		}
	}
}

// proberAndStandbys returns the node that probes the address, and the nodes that could take the address over. A standby is
// preferred as the prober, because it is on the same network.
func (c *Cluster) proberAndStandbys(vip VirtualIP) (prober string, standbys []Standby) {
	address := slices.IndexFunc(c.s.Resources, func(r status.Resource) bool { return r.BaseID == vip.Resource })
	for _, i := range c.s.NodesByName {
		n := &c.s.Nodes[i]
		if n.Name == vip.Node || !runsAgents(n) || n.Maintenance || !c.Online(n.Name) {
			continue
		}
		prober = cmp.Or(prober, n.Name)
		wouldStart := func(r *status.Resource) bool { return !isNetwork(agentOf(r)) && slices.Contains(vip.Behind, r.BaseID) }
		if c.eligible.Allows(c.s.Resources[address].Index, i) {
			directs := slices.ContainsFunc(n.Active, func(r status.ResID) bool { return agentOf(&c.s.Resources[r]).Type == "ipvs" })
			standbys = append(standbys, Standby{Node: n.Name, Warm: !slices.ContainsFunc(c.absentOn(i), wouldStart), Directs: directs})
		}
	}
	if standbys != nil {
		return standbys[0].Node, standbys
	}
	return prober, nil
}
