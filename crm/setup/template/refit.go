package template

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/service/inspect"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
)

// This file works out which other values (NAME=VALUE settings) of a site must change along with those that a user has
// changed, or because new machines have replaced lost ones. For example, a new machine has another host name and disk.
//
// In all functions, s is the site as it is stored, and changes has the values that are to differ from it. changes.Add
// never overwrites a value, so what the user has given always wins.

// Follower is implemented by [Values] that have variables which follow from others.
type Follower interface {
	// Follow adds to changes what follows from them. The receiver has the stored values. rename replaces the names of
	// lost machines in a list of nodes.
	Follow(changes form.Answers, rename func(nodes string) string)
}

// addConsequences adds to changes what follows from them, and from new machines.
func (s Site) addConsequences(changes form.Answers, c Cluster) {
	changes.Add(NodesVariable, strings.Join(s.successors(c), ","))
	nodes := strings.Split(changes[NodesVariable], ",")
	if s.Storage.OnDisks() && len(nodes) == 2 {
		s.refitStorage(changes, c, form.Both[string]{First: nodes[0], Second: nodes[1]})
	}
	s.followFencing(changes, c)
	if address, differs := s.NewAddress(changes); differs && s.NIC != "" {
		moved := Pair{Address: address, Nodes: Nodes{More: nodes}}
		changes.Add(interfaceVariable, cmp.Or(moved.findNIC(c), s.NIC))
	}
	if follower, follows := s.Values.(Follower); follows {
		follower.Follow(changes, func(list string) string { return renamed(list, s.Nodes.List(), nodes) })
	}
	// The tie-breaker is an option of the whole cluster, and must not be detected again for a new address.
	if s.Template.Loaded(c) {
		changes.Add(tiebreakerVariable, cmp.Or(form.Address.Format(s.Tiebreaker), "none"))
	}
}

// successors returns the site's machines. Those that have left the cluster are replaced by the members outside the
// site, if there are just as many of these.
func (s Site) successors(c Cluster) []string {
	nodes := s.Nodes.List()
	gone := slices.DeleteFunc(s.Nodes.List(), c.IsMember)
	var outside []string
	for _, m := range c.Machines {
		if !slices.Contains(s.Members(), m.Node) {
			outside = append(outside, m.Node)
		}
	}
	if len(gone) != len(outside) {
		return nodes
	}
	return strings.Split(renamed(s.NodeList(), gone, outside), ",")
}

// renamed replaces each name of from in a comma-separated list by the name at the same position in to. A name that is
// in both stays.
func renamed(list string, from, to []string) string {
	names := strings.Split(list, ",")
	for i, name := range names {
		if at := slices.Index(from, name); at >= 0 && at < len(to) && !slices.Contains(to, name) {
			names[i] = to[at]
		}
	}
	return strings.Join(names, ",")
}

// isNew reports whether a node is a member that has answered, and was never prepared for the site.
func (s Site) isNew(c Cluster, node string) bool {
	m := c.Machine(node)
	isAdmitted := c.HasAttribute(node, s.Names().Attribute()) // the site may run on it
	hasAnswered, hasRecord := m.Error == "", m.Answers != ""
	return c.IsMember(node) && hasAnswered && !hasRecord && !isAdmitted
}

// machineValues has the values that describe one machine of a pair.
type machineValues struct {
	node, disk, hostname string
	mirror               netip.Addr
}

func (p *Pair) perMachine() [2]machineValues {
	s := p.Storage
	return [2]machineValues{
		{p.Nodes.First, s.Disks.First, s.Hostnames.First, s.Mirror.First},
		{p.Nodes.Second, s.Disks.Second, s.Hostnames.Second, s.Mirror.Second},
	}
}

// refitStorage detects the disk, the host name and the mirror's address of each new machine,
// unless the stored one fits.
func (s Site) refitStorage(changes form.Answers, c Cluster, nodes form.Both[string]) {
	storage := cmp.Or(changes[storageVariable], s.Storage.Text)
	if s.Storage.Kind == datastep.Shared {
		// The default UUID is derived from the names of the first machines, so the disk's real one must be kept.
		if nodes != s.Nodes.Both || storage != s.Storage.Text {
			changes.Add(uuidVariable, s.Volume.UUID)
		}
		return
	}
	if wanted, err := parseAnySource(storage); err != nil || !wanted.IsMirrored() {
		return
	}
	perMachine := s.perMachine()
	for i, node := range nodes.List() {
		if !s.isNew(c, node) {
			continue
		}
		machine, values := c.Machine(node), &perMachine[i]
		values.hostname = machine.Hostname
		if !HasAddress(machine, values.mirror) && c.Addresses[node].IsGlobalUnicast() {
			values.mirror = c.Addresses[node]
		}
		if !HasFile(machine, values.disk) {
			values.disk = cmp.Or(onlyBlankDisk(machine), values.disk)
		}
	}
	changes.Add(storageVariable, perMachine[0].disk+","+perMachine[1].disk)
	changes.Add(hostnamesVariable, perMachine[0].hostname+","+perMachine[1].hostname)
	changes.Add(mirrorVariable, perMachine[0].mirror.String()+","+perMachine[1].mirror.String())
}

// refitNetwork detects the NIC and the tie-breaker for a lost site, unless the stored ones fit the new machines.
func (s Site) refitNetwork(changes form.Answers, c Cluster) {
	moved := Pair{Address: s.Address, Nodes: Nodes{More: strings.Split(changes[NodesVariable], ",")}}
	if address, differs := s.NewAddress(changes); differs {
		moved.Address = address
	}
	if nic := moved.findNIC(c); nic != "" && s.NIC != "" {
		changes.Add(interfaceVariable, nic)
	}
	isInNoSubnet := func(m inspect.Machine) bool { return NetOf(m, s.Tiebreaker).Device == "" }
	if s.Tiebreaker.IsValid() && c.Any(isInNoSubnet) {
		changes.Add(tiebreakerVariable, cmp.Or(moved.findTiebreaker(c), s.Tiebreaker.String()))
	}
}

// differsOnlyForNewMachines reports whether s has the same machines and storage as before, except that new machines
// may have replaced some that are no longer members.
func (s Site) differsOnlyForNewMachines(before Site, c Cluster) bool {
	isOtherExport := s.Storage.IsNFS() && s.Storage.Text != before.Storage.Text
	if s.Storage.Kind != before.Storage.Kind || isOtherExport {
		return false
	}
	for i, is := range s.perMachine() {
		was := before.perMachine()[i]
		predecessorIsGone := is.node == was.node || !c.IsMember(was.node)
		isReplacement := s.isNew(c, is.node) && predecessorIsGone
		if is != was && !isReplacement {
			return false
		}
	}
	return true
}

// followFencing completes a change of after-crash with the way to fence, and the other way round.
func (s Site) followFencing(changes form.Answers, c Cluster) {
	if changes[bmcVariable] != "" {
		changes.Add(fencingVariable, string(ByIPMI))
	}
	if !s.Values.Workload().Stores() {
		return
	}
	// A script's unchanged fencing=none does not say whether the site waits or takes over.
	if changes[fencingVariable] != string(s.Fencing.Way) {
		implyAfterCrash(changes)
	}
	if wanted := AfterCrash(changes[afterCrashVariable]); wanted != "" && wanted != s.Fencing.AfterCrash {
		found := (&Fencing{AfterCrash: wanted}).findMethod(c, StatefulWorkload)
		// If no method is found, Fencing.check refuses after-crash=fence later.
		changes.Add(fencingVariable, string(cmp.Or(found, Unfenced)))
	}
}
