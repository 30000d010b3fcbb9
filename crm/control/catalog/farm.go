package catalog

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// This file reads the current role of each machine in a farm: a web site of the template lamp-pair in which one active
// machine has the files and the database, and further machines run web servers or PHP against it.

// Farm describes a lamp-pair site that several machines serve. Get it from [FarmOf]. Its lists are sorted, and have
// only machines that are online.
type Farm struct {
	// Active has the files and the database; "" while no machine does.
	Active string
	// Webs and PHPs are the machines that are assigned to run a web server, or PHP, and do run it.
	Webs, PHPs []string
	// Mounters are the working web and PHP machines other than Active. They use the files and the database over the network.
	Mounters []string
	// SharePorts are those at which the mounters reach the active machine.
	SharePorts []uint16
	// OwnsFiles is false if the files are on an NFS server outside the cluster.
	OwnsFiles bool

	s        *status.Status
	eligible placement.Eligibility
}

// FarmOf returns the cluster's farm; false if it has none.
func FarmOf(s *status.Status) (Farm, bool) {
	if !isFarm(s, Lamp) || !hasLampMachines(s) {
		return Farm{}, false
	}
	f := Farm{s: s, SharePorts: []uint16{3307, 3308}, OwnsFiles: has(s, Lamp, ShareNFS)}
	f.eligible = placement.Eligible(s)
	if f.OwnsFiles {
		f.SharePorts = slices.Insert(f.SharePorts, 0, 2049)
	}
	for _, id := range s.NodesByName {
		n := &s.Nodes[id]
		if f.runs(n, Database) {
			f.Active = n.Name
		} else if f.runs(n, ShareRoute) && hasRole(n, WebRole, PHPRole) {
			f.Mounters = append(f.Mounters, n.Name)
		}
		if hasRole(n, WebRole) && f.runs(n, Web, FarmWeb) {
			f.Webs = append(f.Webs, n.Name)
		}
		if hasRole(n, PHPRole) && f.runs(n, PHP, FarmPHP) {
			f.PHPs = append(f.PHPs, n.Name)
		}
	}
	return f, true
}

func hasRole(n *status.Node, oneOf ...Attribute) bool {
	return slices.ContainsFunc(oneOf, func(role Attribute) bool { return n.Attributes[string(role)] != "" })
}

func (f Farm) runs(n *status.Node, oneOf ...Resource) bool {
	for i := range f.s.Resources {
		r := &f.s.Resources[i]
		works := r.Kind == model.Primitive && !r.Failed && r.PendingTask != "start" && r.Role > status.RoleStopped
		if works && n.Online && slices.Contains(r.Active, n.Index) && slices.Contains(oneOf, Resource(r.BaseID)) {
			return true
		}
	}
	return false
}

// substituteRoles lists the clones that stand in, on the other machines, for a resource of the active machine. For example,
// FarmDatabase is a relay to the real database. Each maps to the roles of the machines that need it.
var substituteRoles = map[Resource][]Attribute{
	FarmFiles: {WebRole, PHPRole}, FarmDatabase: {WebRole, PHPRole}, FarmGate: {WebRole, PHPRole},
	FarmWeb: {WebRole}, FarmPHP: {PHPRole}, RealServer: {WebRole},
}

// Spares reports whether it is normal that a farm's clone does not run on a machine, because the machine lacks the role for it or
// is the active one.
func (f Farm) Spares(n *status.Node, primitive *status.Resource) bool {
	if f.s == nil {
		return false
	}
	id := Resource(primitive.BaseID)
	if roles, isSubstitute := substituteRoles[id]; isSubstitute {
		return n.Name == f.Active || !hasRole(n, roles...)
	}
	isPlacedByRule := id == ShareRoute || id == Director
	return isPlacedByRule && !f.eligible.Allows(primitive.Index, n.Index)
}

// IsSpare reports whether no machine has a use for a primitive now, as when the only web machine is the active one.
func (f Farm) IsSpare(primitive *status.Resource) bool {
	_, isSubstitute := substituteRoles[Resource(primitive.BaseID)]
	needs := func(id status.NodeID) bool { return !f.Spares(&f.s.Nodes[id], primitive) }
	return isSubstitute && f.s != nil && !slices.ContainsFunc(f.s.NodesByName, needs)
}
