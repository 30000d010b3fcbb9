package catalog

import (
	"net/netip"
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// This file reads the top-level resources: what is in them, where they run, and where they may run.

// Part is a top-level primitive, group, clone or bundle. It is what a constraint can move.
type Part struct {
	*status.Resource
	// Primitives are all instances at or below it, except for fence devices and orphans.
	Primitives []*status.Resource
}

// Parts returns the parts that have such primitives, in the order of the configuration.
func Parts(s *status.Status) (all []Part) {
	for _, i := range s.Listing {
		if p := PartOf(s, i); p.Primitives != nil {
			all = append(all, p)
		}
	}
	return all
}

// PartOf returns the part that a resource is, or is in.
func PartOf(s *status.Status, r status.ResID) Part {
	top := &s.Resources[r]
	for top.Parent != status.NoRes {
		top = &s.Resources[top.Parent]
	}
	return Part{Resource: top, Primitives: primitives(s, top)}
}

func primitives(s *status.Status, r *status.Resource) (all []*status.Resource) {
	if r.Kind == model.Primitive && !r.FenceDevice && !r.Orphan {
		return []*status.Resource{r}
	}
	for _, child := range r.Children {
		all = append(all, primitives(s, &s.Resources[child])...)
	}
	return all
}

// Serving returns the sorted IDs of the part's working primitives, and their nodes. A primitive that has failed, or is starting,
// stopping or changing its role, does not count. In a promotable clone, only promoted instances count.
func (p Part) Serving() (members []string, nodes []status.NodeID) {
	for _, r := range p.Primitives {
		if !serves(r) || p.Promotable && r.Role != status.RolePromoted {
			continue
		}
		members = append(members, r.BaseID)
		nodes = append(nodes, r.Active...)
	}
	slices.Sort(members)
	slices.Sort(nodes)
	return members, slices.Compact(nodes)
}

var changes = []string{"start", "stop", "promote", "demote", "migrate_to", "migrate_from"}

func serves(r *status.Resource) bool {
	changing := r.StartPending || slices.Contains(changes, r.PendingTask)
	return r.IsActive() && !r.Failed && !changing
}

// Candidates returns the nodes on which the configuration lets a resource run, by name. A witness is never one.
func Candidates(s *status.Status, eligible placement.Eligibility, r status.ResID) (nodes []*status.Node) {
	for _, n := range s.NodesByName {
		if !s.Nodes[n].DiscoveryOff && eligible.Allows(r, n) {
			nodes = append(nodes, &s.Nodes[n])
		}
	}
	return nodes
}

// Address is a virtual IP, and the primitive that has it.
type Address struct {
	Resource *status.Resource
	IP       netip.Addr
}

// addressParams has the parameter in which each agent for a virtual IP gets its address.
var addressParams = map[string]string{"IPaddr": "ip", "IPaddr2": "ip", "IPv6addr": "ipv6addr"}

// IsAddress reports whether a resource is a virtual IP.
func IsAddress(r *status.Resource) bool { return r.Config != nil && addressParams[r.Config.Type] != "" }

// AddressOf returns the virtual IP of a resource, as it is on the node that runs it; false if it has no valid one.
func AddressOf(ev *status.Evaluator, r *status.Resource) (netip.Addr, bool) {
	if !IsAddress(r) {
		return netip.Addr{}, false
	}
	node := status.NoNode
	if r.IsActive() {
		node = r.Active[0]
	}
	ip, err := netip.ParseAddr(ev.Params(r.Index, node)[addressParams[r.Config.Type]])
	return ip, err == nil
}
