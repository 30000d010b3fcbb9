package standby

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"systole/agents/support/check"
	"systole/agents/support/client"
	"systole/agents/support/footprint"
	"systole/agents/support/netquery"
	"systole/crm/readiness"
	"systole/crm/readiness/pages"
)

// This file has the probes that a node sends on behalf of the node that holds a virtual IP (the holder). Each request names a
// resource rather than an address, so that a node can be made to connect only to the cluster's own addresses.

const (
	probeTimeout = 5 * time.Second
	visitTimeout = client.Within + 5*time.Second
)

// probeRequest asks a node to try some ports of a virtual IP.
type probeRequest struct {
	Resource string
	Ports    []readiness.Port
	// Limited is true if the holder's firewall limits the rate of connections, so that probes must be paced.
	Limited bool
}

type probeResponse struct {
	Replies []readiness.Reply
	// OnNIC is true if the probing node also has the address on a NIC, which is a conflict. An LVS real server does not count.
	OnNIC bool
}

func (h *localAddress) probeFrom(ctx context.Context, node string, ports []readiness.Port) (probeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request := probeRequest{Resource: h.Resource, Ports: ports, Limited: node != h.Node && footprint.CountsConnections()}
	return probeRoute.Local(h.cfg.Node, h.probePorts).Ask(ctx, h.cfg.Peers, node, request)
}

func (c *Checker) probePorts(ctx context.Context, req probeRequest) (probeResponse, error) {
	a, err := c.address(ctx, req.Resource)
	if err != nil {
		return probeResponse{}, err
	}
	got := probeResponse{Replies: make([]readiness.Reply, len(req.Ports)), OnNIC: a.Node != c.cfg.Node && client.IsOnNIC(a.Address)}
	var running sync.WaitGroup
	for i, p := range req.Ports {
		running.Go(func() { got.Replies[i] = c.pacedProbe(ctx, a, probeTarget{a.Node, a.Address, req.Limited}, p) })
	}
	running.Wait()
	return got, ctx.Err()
}

// probe tries one port at the address to. It sends nothing that a server logs, or counts as a failed login.
func (c *Checker) probe(ctx context.Context, a readiness.Address, to netip.Addr, p readiness.Port) readiness.Reply {
	const dnsPort = 53
	at, spec, sender := netip.AddrPortFrom(to, p.Number), specAt(a, p.Number), to
	var err error
	switch isRealServer := to == a.Address && a.Node != c.cfg.Node && client.IsLocal(to); {
	case isRealServer:
		return probeThroughDirector(ctx, to, p)
	case !p.UDP:
		err = touch(ctx, a, at)
	case spec.Kind == check.UDP && !spec.Expect.Empty():
		sender, err = client.Exchange(ctx, at, spec.Send, spec.Expect.Match)
	case spec.Kind == check.DNS || p.Number == dnsPort:
		sender, err = client.Query(ctx, at)
	default:
		return readiness.Reply{Error: "it has no check"}
	}
	switch {
	case err == syscall.ECONNREFUSED && (to == a.Address || !client.IsRejected(at)):
		return readiness.Reply{Outcome: readiness.Refused, Error: err.Error()}
	case err != nil:
		return readiness.Reply{Outcome: readiness.Dropped, Error: err.Error()}
	case sender != to:
		return readiness.Reply{Outcome: readiness.Accepted, Sender: sender}
	}
	return readiness.Reply{Outcome: readiness.Accepted}
}

// touch tries a TCP port, at the virtual IP or at a node's own address.
func touch(ctx context.Context, a readiness.Address, at netip.AddrPort) error {
	isForwarded := at.Addr() == a.Address && slices.ContainsFunc(virtualServices(a), samePort(readiness.Port{Number: at.Port()}))
	if isForwarded {
		return client.TouchForwarded(ctx, at)
	}
	return client.Touch(ctx, at)
}

// probeThroughDirector probes from an LVS real server. That has the virtual IP locally, so a plain connection would stay on it.
func probeThroughDirector(ctx context.Context, address netip.Addr, p readiness.Port) readiness.Reply {
	if p.UDP {
		return readiness.Reply{Error: "the other node has that address too"}
	}
	switch a, err := client.Knock(ctx, address, p.Number); {
	case err != nil:
		return readiness.Reply{Error: "the other node has that address too, and " + err.Error()}
	case a.Refusal != "":
		return readiness.Reply{Outcome: readiness.Dropped, Error: a.Refusal}
	}
	return readiness.Reply{Outcome: readiness.Accepted}
}

// visitRequest asks a node to fetch pages or certificates from a virtual IP.
type visitRequest struct {
	Resource  string
	Questions []client.Question
}

// Visit has the given node connect to a virtual IP as a client. It returns one answer for each question (a port to try).
func (c *Checker) Visit(ctx context.Context, node, resource string, questions []client.Question) ([]client.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	return visitRoute.Local(c.cfg.Node, c.visit).Ask(ctx, c.cfg.Peers, node, visitRequest{Resource: resource, Questions: questions})
}

func (c *Checker) visit(ctx context.Context, req visitRequest) ([]client.Answer, error) {
	a, err := c.address(ctx, req.Resource)
	switch {
	case err != nil:
		return nil, err
	case a.Node != c.cfg.Node && client.IsLocal(a.Address):
		return nil, errors.New(c.cfg.Node + " has that address too")
	}
	answers := make([]client.Answer, len(req.Questions))
	var running sync.WaitGroup
	for i, q := range req.Questions {
		running.Go(func() {
			answers[i].Port = q.Port
			if q.HTTP || q.TLS {
				answers[i] = client.Ask(ctx, a.Address, q)
			} else if err := touch(ctx, a, netip.AddrPortFrom(a.Address, q.Port)); err != nil {
				answers[i].Refusal = err.Error()
			}
		})
	}
	running.Wait()
	return answers, ctx.Err()
}

// ownAddress returns this machine's own address in the network of a virtual IP, or else the one at which the request arrived.
func ownAddress(ctx context.Context, virtual netip.Addr) netip.Addr {
	if own := netquery.OwnBeside(virtual); own.IsValid() {
		return own
	}
	local, _ := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	at, _ := netip.ParseAddrPort(fmt.Sprint(local))
	if own := at.Addr().Unmap(); own.Is4() == virtual.Is4() {
		return own
	}
	return netip.Addr{}
}

// standbyRequest asks a standby what listens on the client ports of a virtual IP, and gives it their history for a failover.
type standbyRequest struct {
	Resource string
	// Config is the [clientConfig] for which the Ports are valid.
	Config string
	Ports  []readiness.Port
	// WantsOffer is true if the servers behind the address run on the standby.
	WantsOffer bool `json:",omitempty"`
}

// standbyResponse is what the standby sees itself. The holder adds the replies, by probing the standby's address Own.
type standbyResponse struct {
	Own     netip.Addr
	Limited bool // the standby's firewall limits the rate of connections
	Ports   []readiness.StandbyObservation
	Offer   *pages.Offer `json:",omitempty"`
}

// describeStandby answers a standbyRequest.
func (c *Checker) describeStandby(ctx context.Context, req standbyRequest) (standbyResponse, error) {
	a, err := c.address(ctx, req.Resource)
	if err != nil {
		return standbyResponse{}, err
	}
	c.saveHandover(req)
	here := standbyResponse{Own: ownAddress(ctx, a.Address), Limited: footprint.CountsConnections()}
	tcp, udp := footprint.Bound()
	for _, p := range req.Ports {
		o, sockets := readiness.StandbyObservation{Port: p}, tcp
		if p.UDP {
			sockets = udp
		}
		for _, l := range sockets {
			if l.Addr.Port() == p.Number {
				o.Bound = append(o.Bound, l.Addr.Addr())
				o.CoversAddress = o.CoversAddress || l.Blocks(netip.AddrPortFrom(a.Address, p.Number))
				o.CoversOwn = o.CoversOwn || l.Blocks(netip.AddrPortFrom(here.Own, p.Number))
			}
		}
		here.Ports = append(here.Ports, o)
	}
	if req.WantsOffer {
		here.Offer = c.offerOf(ctx, a, choosePorts(a, socketsOf(a, c.layout()), nil))
	}
	return here, nil
}

// saveHandover keeps the history of an address's ports, in case the address comes to this node.
func (c *Checker) saveHandover(q standbyRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.handovers[q.Resource] = q
}

// takeHandover returns and deletes the history that saveHandover has kept. It clears Visited, as each node has its own firewall.
func (c *Checker) takeHandover(a readiness.Address) (ports []readiness.Port) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if q := c.handovers[a.Resource]; q.Config == clientConfig(a) {
		ports = slices.Clone(q.Ports)
	}
	delete(c.handovers, a.Resource)
	for i := range ports {
		ports[i].Visited = false
	}
	return ports
}
