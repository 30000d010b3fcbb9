package forecast

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/quorum"
	"systole/crm/control/division"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
)

// This file reads the cluster as it is before the loss.

// Facts are what a forecast is made from. Only Status is required.
type Facts struct {
	Status *status.Status
	// Devices is fencing.Ways. With nil, any fencing is assumed to succeed.
	Devices Devices
	// Timing has the lease durations that the coordinator (DC) uses; zero for the default.
	Timing lease.Timing
	// Voters are the nodes that count for quorum. It is nil if the CIB comes from a file and not from a running cluster. Then the
	// voters are derived from the configuration, and two voters are taken to be a pair (a two-node cluster).
	Voters quorum.Voters
	// Auxiliaries are the extra nodes of a running pair, which run resources but do not vote.
	Auxiliaries []string
	// Pair is set on a machine of a running pair.
	Pair *pair.Report

	configOnly bool // report failover times even though no daemon has recorded its stop timeouts
}

// apart reports whether this node is in a pair that waits because its machines have lost contact.
func (f Facts) apart() bool { return f.Pair != nil && pair.Waits(f.Pair.Shown()) }

// Devices returns the ways in which some nodes could fence a target, and how long the devices are configured to wait.
type Devices func(v *effective.View, target string, survivors []string, paired bool) (ways []Way, delay time.Duration)

// Cluster is a snapshot of a cluster in which the loss of nodes can be simulated. It belongs to one goroutine.
type Cluster struct {
	facts  Facts
	s      *status.Status
	view   *effective.View
	doc    *cib.CIB
	voters quorum.Voters
	online []string
	peerOf map[string]string // maps each machine of a pair to the other; empty without a pair
	until  time.Time         // see [Forecast.Until]

	members, auxiliaries []string
}

// Read returns the cluster that the facts describe. It fails if the document is no CIB.
func Read(f Facts) (*Cluster, error) {
	s := f.Status
	doc, err := cib.FromRoot(s.Source)
	if err != nil {
		return nil, err
	}
	f.Timing = cmp.Or(f.Timing, lease.Default())
	c := &Cluster{facts: f, s: s, view: effective.Read(s.Source, s.Now), doc: doc, voters: f.Voters}
	for _, id := range s.NodesByName {
		n := &s.Nodes[id]
		if n.Kind != status.Member {
			continue
		}
		c.members = append(c.members, n.Name)
		if n.Online && !n.Unclean {
			c.online = append(c.online, n.Name)
		}
	}
	c.auxiliaries = f.Auxiliaries
	if f.Voters == nil {
		c.auxiliaries = pair.Auxiliaries(s.Source, s.Now)
	}
	switch two := pair.Machines(c.members, c.auxiliaries); {
	case f.Pair != nil:
		c.peerOf = map[string]string{f.Pair.Node: f.Pair.Peer, f.Pair.Peer: f.Pair.Node}
	case two != nil && (f.Voters == nil || c.auxiliaries != nil):
		c.peerOf = map[string]string{two[0]: two[1], two[1]: two[0]}
	}
	if f.Voters == nil {
		c.voters = slices.DeleteFunc(slices.Clone(c.members), c.isAuxiliary)
		c.assumePromises()
	}
	return c, nil
}

func (c *Cluster) paired() bool { return len(c.peerOf) > 0 }

func (c *Cluster) isAuxiliary(node string) bool { return slices.Contains(c.auxiliaries, node) }

// inPair reports whether a node is one of the two machines of a pair. An auxiliary is not.
func (c *Cluster) inPair(node string) bool { return c.peerOf[node] != "" }

// Pair returns the two machines, in order; nil unless the cluster has a pair.
func (c *Cluster) Pair() []string {
	return slices.SortedFunc(maps.Keys(c.peerOf), status.CompareNames)
}

// bothArmed reports whether both machines of a pair are ready to take over. An auxiliary gets no heartbeats of the
// pair, so there it is enough that both vote.
func (c *Cluster) bothArmed() bool {
	if c.facts.Pair != nil {
		return c.facts.Pair.BothArmed()
	}
	return len(c.voters) == len(c.peerOf)
}

// assumedWatchdog is the timeout assumed for a watchdog that is known only from the option have-watchdog.
const assumedWatchdog = 5 * time.Second

// assumePromises adds to a CIB from a file what each daemon would record when it joins: its promise of what it will stop, and how
// soon, if it loses contact with the cluster.
func (c *Cluster) assumePromises() {
	if c.paired() {
		online := slices.DeleteFunc(c.Pair(), func(node string) bool { return !slices.Contains(c.online, node) })
		c.assumePromisesOf(online, division.Pair, pair.ReadBudget(c.facts.Timing, c.view.Options()))
	}
	if others := c.survivors(c.Pair()...); len(others) > 0 {
		c.assumePromisesOf(others, division.Majority, pair.Budget{})
	}
}

func (c *Cluster) assumePromisesOf(nodes []string, layout division.Layout, budget pair.Budget) {
	rideOut := budget.Shorten(division.RideOut(c.view, layout)).Record()
	for _, node := range nodes {
		r := command.RecordOf(c.doc, node)
		u := command.NodeUpdate{Node: node, NodeID: r.ID, Standing: command.Standing{Online: true, Expected: true}, Promise: r.Promise}
		u.Promise.Policy = c.configuredPolicy()
		u.Promise.RideOut = rideOut
		u.Promise.GiveUp = cmp.Or(budget.GiveUp, r.Promise.GiveUp)
		entry := command.OwnEntry(command.KindNode, node, c.s.Now)
		c.doc = applied(c.doc, u.Entries(entry)...)
		if r.Incarnation == 0 && c.view.Options().Truth("have-watchdog") {
			entry.Node = command.SetWatchdog(node, assumedWatchdog)
			c.doc = applied(c.doc, entry)
		}
	}
}

func (c *Cluster) configuredPolicy() lease.Policy { return division.EndPolicy(c.view.Options(), false) }

// applied applies entries to a CIB. It ignores refusals, which only make the forecast more pessimistic.
func applied(doc *cib.CIB, entries ...command.Entry) *cib.CIB {
	for _, e := range entries {
		doc, _ = command.Apply(doc, e)
	}
	return doc
}

func withAttributes(doc *cib.CIB, node string, now time.Time, changes ...command.AttrChange) *cib.CIB {
	e := command.OwnEntry(command.KindAttrs, node, now)
	e.Attrs = &command.Attrs{Node: node, ID: command.NodeID(doc, node), Changes: changes}
	return applied(doc, e)
}

func isWitness(n *status.Node) bool { return n.Kind == status.Member && n.DiscoveryOff }

func (c *Cluster) survivors(lost ...string) []string {
	return slices.DeleteFunc(slices.Clone(c.online), func(node string) bool { return slices.Contains(lost, node) })
}

// Quorate reports whether there is a DC after the loss of some nodes. Any goroutine may ask.
func (c *Cluster) Quorate(lost ...string) bool {
	left := c.survivors(lost...)
	if c.paired() {
		return slices.ContainsFunc(left, c.inPair)
	}
	return c.voters.Met(func(voter string) bool { return slices.Contains(left, voter) })
}
