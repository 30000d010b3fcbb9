package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"systole/agents/ipvs/kernel"
	"systole/agents/ipvs/syncprobe"
	"systole/agents/ipvs/table"
	"systole/crm/service/inspect"
)

// This file finds a harmful firewall on a director by its effect. It reads no rules.

// TraceRequest asks the directors what has reached them.
type TraceRequest struct {
	// Clients are the ends of the connections that the nodes have opened and closed.
	Clients []netip.AddrPort `json:"clients,omitempty"`
	// SyncPeers has, for each node with a sync daemon, the other nodes whose daemons have its ID.
	SyncPeers map[string][]string `json:"partners,omitempty"`
}

// TraceResult is a director's answer to [TraceRequest].
type TraceResult struct {
	// States are those of the connections in its table, by client.
	States map[netip.AddrPort]string `json:"states,omitempty"`
	// Unsynced says that no probe of a partner has arrived.
	Unsynced bool             `json:"unsynced,omitempty"`
	Firewall inspect.Firewall `json:"firewall,omitempty"`
}

// traceRequest is the question that follows from the trials and the sync daemons.
func traceRequest(nodes []Facts) *TraceRequest {
	q := &TraceRequest{SyncPeers: map[string][]string{}}
	for _, n := range nodes {
		for _, t := range n.Trials {
			if t.Client.IsValid() {
				q.Clients = append(q.Clients, t.Client)
			}
		}
		for _, other := range nodes {
			if n.Sync != nil && other.Sync != nil && other.Node != n.Node && other.Sync.ID == n.Sync.ID {
				q.SyncPeers[n.Node] = append(q.SyncPeers[n.Node], other.Node)
			}
		}
	}
	return q
}

// trace tests the sync in both directions, because the directors may change roles. All nodes run it at the same time.
func (f *Facts) trace(ctx context.Context, q TraceRequest) (err error) {
	var got TraceResult
	if peers := q.SyncPeers[f.Node]; peers != nil && f.Sync != nil {
		socket, err := syncprobe.Open(*f.Sync)
		if err != nil {
			return err
		}
		time.AfterFunc(syncprobe.Within, func() { socket.Close() })
		go socket.Send(f.Node)
		got.Unsynced = !socket.Receives(peers...)
	}
	if slices.ContainsFunc(f.Services, f.isActiveDirector) {
		if got.States, err = kernel.States(ctx, q.Clients); err != nil {
			return err
		}
	}
	got.Firewall = inspect.ActiveFirewall(ctx)
	f.Traced = &got
	return nil
}

// checkSync looks whether a director would get a copy of the connection table.
func (d *diagnosis) checkSync(n *Facts) {
	if n.Traced == nil || !n.Traced.Unsynced {
		return
	}
	effect := "so a failover to it breaks all open connections"
	if n.Sync.State == table.Master {
		effect = "so it will get no copy of the connection table when it is the standby"
	}
	port := fmt.Sprint(n.Sync.Port, "/udp")
	d.report(SyncBlocked, n.Node, fmt.Sprintf("no sync message of another director arrives on %s, %s", n.Sync.Interface, effect),
		fmt.Sprintf("check that the network delivers multicast for %s, and open %s in this node's firewall", n.Sync.Group, port)+
			asLines(n.Traced.Firewall.OpenCommands([]string{port}, netip.AddrPort{})))
}

// checkFINs looks whether the director has seen the end of the connections that it has seen begin.
func (d *diagnosis) checkFINs(director *Facts, s Service) {
	if s.masqueraded() != nil && director.Settings[conntrack] == "1" {
		return // connection tracking then knows the real connections, and rightly drops the FIN of a trial
	}
	for _, n := range d.Nodes {
		if slices.ContainsFunc(n.Trials, func(t TrialResult) bool { return t.To == s.Addr && director.stateOf(t) == "SYN_RECV" }) {
			d.report(FINDropped, director.Node, fmt.Sprintf("a connection from %s to %s has opened, but its FIN was dropped, "+
				"so closed connections count as open, and the servers get uneven shares", n.Node, s.Service),
				"let each director's firewall accept the packets for this service that connection tracking takes for invalid"+
					director.commandsFor(s))
			return
		}
	}
}

// stateOf is "" unless the connection of a trial was found in the node's table.
func (f *Facts) stateOf(t TrialResult) string {
	if f.Traced == nil {
		return ""
	}
	return f.Traced.States[t.Client]
}

// commandsFor continues a remedy with all that the node's firewall needs for a service.
func (f *Facts) commandsFor(s Service) string {
	if f.Traced == nil {
		return ""
	}
	service := inspect.VirtualService{Protocol: "tcp", Address: s.Addr, Masqueraded: s.masqueraded()}
	return asLines(f.Traced.Firewall.DirectorCommands(service))
}

func asLines(commands []string) string {
	if commands == nil {
		return ""
	}
	return strings.Join(append([]string{":"}, commands...), "\n        ")
}

func (s Service) masqueraded() (servers []netip.AddrPort) {
	for _, r := range s.Servers {
		if r.Forward == table.Masquerade {
			servers = append(servers, r.Addr)
		}
	}
	return servers
}
