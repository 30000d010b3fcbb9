package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"systole/agents/ipvs/connsync"
	"systole/agents/ipvs/kernel"
	"systole/agents/ipvs/table"
	"systole/crm/service/inspect"
)

// This file detects a director's firewall that drops FINs or IPVS sync messages. It reads no rules, but sends test
// packets and checks which of them have arrived.

// TraceRequest asks the directors which test packets have reached them.
type TraceRequest struct {
	// Clients are the source addresses of the test connections, as in [TrialResult.Client].
	Clients []netip.AddrPort `json:"clients,omitempty"`
	// SyncPeers has, for each node with a sync daemon, the other nodes whose daemons have the same ID.
	SyncPeers map[string][]string `json:"partners,omitempty"`
}

type TraceResult struct {
	// States has the TCP state of each test connection in the IPVS connection table, by client.
	States map[netip.AddrPort]string `json:"states,omitempty"`
	// Unsynced is true if no sync probe of a peer has arrived.
	Unsynced bool             `json:"unsynced,omitempty"`
	Firewall inspect.Firewall `json:"firewall,omitempty"`
}

// traceRequest builds the request from the results of the second round.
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

// trace sets f.Traced. All nodes run it at the same time. Each director both sends and awaits test messages on the IPVS sync
// port, because a failover reverses the direction of the sync traffic.
func (f *Facts) trace(ctx context.Context, q TraceRequest) (err error) {
	var got TraceResult
	if peers := q.SyncPeers[f.Node]; peers != nil && f.Sync != nil {
		socket, err := connsync.Open(*f.Sync)
		if err != nil {
			return err
		}
		time.AfterFunc(connsync.Within, func() { socket.Close() })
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

// checkSync reports a director that receives no sync messages, and so would get no copy of the connection table.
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
		fmt.Sprintf("check that the other directors' firewalls let %s out, and that the network between delivers "+
			"multicast for %s; open %[1]s in this node's firewall", port, n.Sync.Group)+
			asLines(n.Traced.Firewall.OpenCommands([]string{port}, netip.AddrPort{})))
}

// checkFINs reports a test connection that is stuck in SYN_RECV: its SYN reached the director, but its FIN did not.
func (d *diagnosis) checkFINs(director *Facts, s Service) {
	if s.masqueraded() != nil && director.Settings[conntrack] == "1" {
		return // connection tracking then accepts the FINs of real connections, and drops only our handshake-less one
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

// stateOf returns the state of a test connection in the node's connection table, or "" if it is not there.
func (f *Facts) stateOf(t TrialResult) string {
	if f.Traced == nil {
		return ""
	}
	return f.Traced.States[t.Client]
}

// commandsFor returns the firewall commands that a director needs for a service, as a suffix for a remedy.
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
