package main

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/control/forecast"
	"systole/crm/service/alerts"
	"systole/crm/service/cluster"
)

// This file connects the links (crm/consensus/transport) with the daemon's configuration, log, events and alerts.

// network is the daemon's cluster.Network.
type network struct {
	*transport.Mesh
	d *daemon
}

// Use implements cluster.Network: it switches this node to new link addresses. The first must agree with systole.conf.
func (n network) Use(addrs []string) error {
	c, before := n.d.conf, n.Own()
	for i, text := range addrs {
		addr, err := netip.ParseAddrPort(text)
		switch {
		case err != nil:
			return err
		case !slices.Contains(before, text) && !onInterface(addr.Addr()):
			return fmt.Errorf("the address %s is not on any interface of that machine", addr.Addr())
		case i == 0 && text != before[0] && (c.Advertise.IsValid() || !transport.Covers(c.Bind, addr)):
			return fmt.Errorf("systole.conf on that node allows only the address %s; to allow another address, remove the advertise setting from that file, set bind = [::]:%d, and reload systoled", before[0], addr.Port())
		}
	}
	if err := n.d.wire.ListenAlso(addrs[1:]); err != nil {
		_ = n.d.wire.ListenAlso(before[1:]) // restore the previous listeners
		return err
	}
	n.d.wire.SendFrom(addrs)
	n.Announce(addrs)
	return nil
}

// listenRetryInterval is the pause between two attempts to listen on a link whose NIC is missing.
const listenRetryInterval = 15 * time.Second

// maintainLinks retries listening on links whose NIC is missing, and keeps this node's first address in Raft's configuration.
func (d *daemon) maintainLinks(ctx context.Context) error {
	entered := "" // the address with which this node was last admitted
	for {
		if addr := d.fabric.Addr(); addr != entered {
			if err := d.enter(ctx); err != nil {
				return err
			}
			entered = addr
		}
		if !wake.Sleep(ctx, listenRetryInterval) {
			return nil
		}
		_ = d.wire.ListenAlso(d.fabric.Own()[1:]) // logged at the start; the other nodes report the link as down
		d.enterAgain(ctx)
	}
}

// problems returns the problems that the daemon's own services have found on this node.
func (d *daemon) problems() []problem.Problem {
	return slices.Concat(d.refusedNodes(), d.admin.LinkProblems(), d.admin.JoinProblems(), d.standby.Problems(), d.mounts.Problems(),
		d.claims.Problems(), d.sbdProblems(), d.firewall.problems(d.id.Node), d.fullRunDir())
}

func (d *daemon) fullRunDir() []problem.Problem { return fullRunDir(d.id.Node, "/run", d.conf.RunDir) }

// assess forwards to the standby checker, which does not exist yet when the node is created.
func (d *daemon) assess(ctx context.Context, plain forecast.Forecast, open []problem.Problem) forecast.Forecast {
	return d.standby.Assess(ctx, plain, open)
}

// reportLinks reports each change of the links as a log line, an alert and an event.
func (d *daemon) reportLinks(ctx context.Context) error {
	d.admin.WatchLinks(ctx, func(n cluster.LinkChange) {
		e, log := alerts.Event{Kind: alerts.Link, Time: time.Now(), Node: d.id.Node, Desc: n.Text}, d.log.Info
		if n.Broken {
			e.RC, log = 1, d.log.Warn
		}
		log("links have changed", "reason", n.Text)
		d.node.Notify(e)
		d.node.Remember(ctx, command.Told{Kind: string(api.EventNode), Time: e.Time, Warning: n.Broken, Text: n.Text, Nodes: append(n.Nodes, d.id.Node)})
	})
	return nil
}
