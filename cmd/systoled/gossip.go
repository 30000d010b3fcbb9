package main

import (
	"time"

	"systole/conf/release"
	"systole/crm/consensus/membership"
	"systole/crm/service/cluster"
)

// This file starts and ends the gossip protocol (crm/consensus/membership).

// openGossip starts the gossip protocol, whose view of the nodes is shown in the status.
func (d *daemon) openGossip(witness bool) (err error) {
	role := membership.RoleMember
	if witness {
		role = membership.RoleWitness
	}
	d.gossip, err = membership.Open(membership.Options{
		Fabric: d.fabric, Name: d.id.Node, Keys: d.dir.Credentials().Keys, Seeds: d.seeds,
		Meta:       membership.Meta{ID: d.id.ID, Version: release.Version(), Protocol: cluster.Protocol, Role: role},
		Compatible: cluster.Compatible, Log: d.log.With("part", "membership"),
	})
	return err
}

// seeds returns the addresses of the other nodes.
func (d *daemon) seeds() []string {
	var all []string
	for _, node := range d.fabric.Peers() {
		all = append(all, d.fabric.Peer(node).Addr())
	}
	return all
}

// gossipStates returns each node's state according to gossip, such as "alive" or "suspect".
func (d *daemon) gossipStates() map[string]string {
	out := map[string]string{}
	if d.gossip == nil {
		return out
	}
	for _, m := range d.gossip.Members() {
		out[m.Name] = string(m.State)
	}
	return out
}

// gossipLeaveTimeout is enough to notify the running nodes. Without it, gossip would keep trying nodes that have stopped
// meanwhile.
const gossipLeaveTimeout = time.Second

// endGossip stops gossip. If this node held a lease until now, and so can reach the others, it first announces that it leaves.
func (d *daemon) endGossip(hadLease bool) {
	end := d.gossip.Close
	if hadLease {
		end = d.gossip.Leave
	}
	ended := make(chan error, 1)
	go func() { ended <- end() }()
	select {
	case <-ended: // an error only makes the others show this node as failed
	case <-time.After(gossipLeaveTimeout):
	}
}
