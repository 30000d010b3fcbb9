package main

import (
	"context"
	"slices"

	"systole/conf/release"
	"systole/crm/consensus/store"
	"systole/crm/service/cluster"
)

// This file asks the DC to admit this node to raft's configuration.

// enter asks the DC for admission, unless Raft's configuration already has this node at its current address.
func (d *daemon) enter(ctx context.Context) error {
	id := d.node.Store().ID()
	for _, s := range d.node.Store().Servers() {
		if s.ID == id && s.Addr == d.fabric.Addr() {
			return nil
		}
	}
	return d.admin.Enter(ctx, d.entrant())
}

// enterAgain asks for admission again if the cluster may have removed this node without this node's Raft log showing it. That
// happens to a third node that joins a two-node cluster and fails to become a voter, and to an auxiliary (non-voting) node that
// has lost contact with the leader.
func (d *daemon) enterAgain(ctx context.Context) {
	s := d.node.Store()
	servers := s.Servers()
	i := slices.IndexFunc(servers, func(v store.Server) bool { return v.ID == s.ID() })
	established := i >= 0 && (servers[i].Voter || servers[i].Auxiliary || len(s.Voters()) != 2)
	mayBeRemoved := !established && d.node.LeaseRemaining() <= 0
	if !mayBeRemoved && !s.MayBeForgotten() {
		return
	}
	if err := d.admin.Enter(ctx, d.entrant()); err != nil {
		d.log.Debug("this node was not admitted again", "err", err) // the status explains a removal
	}
}

func (d *daemon) entrant() cluster.Entrant {
	return cluster.Entrant{
		Name: d.id.Node, Addr: d.fabric.Addr(), RaftID: d.node.Store().ID(), Version: release.Version(), Protocol: cluster.Protocol,
		Witness: d.conf.Witness || d.id.Witness,
	}
}
