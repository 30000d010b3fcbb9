package readiness

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/status"
	"systole/resources"
)

// This file judges whether a virtual IP still answers another node ("Asking as a client" in DESIGN.md).

// Way is how a port was asked. A later one proves more.
type Way uint8

// The ways.
const (
	NoWay      Way = iota
	ByConnect      // a TCP handshake
	ByQuery        // a DNS query over UDP
	ByOwnCheck     // the check that monitors the server
)

// Reply is what one port has done.
type Reply struct {
	Port uint16
	// Main says that the address is there for this port: it has a check of its own, or serves DNS.
	Main bool
	// Tried is the best way in which it was asked, Passed the best one that it has answered.
	Tried, Passed Way
	// Refusal says why Tried has failed.
	Refusal string
	// Sender is valid if a datagram was answered from another address than the virtual IP.
	Sender netip.Addr
}

// Connects says that no firewall is in the way, whatever the server does.
func (r Reply) Connects() bool { return r.Passed != NoWay }

// FallsShort says that the port is open, but has failed a better question.
func (r Reply) FallsShort() bool { return r.Connects() && r.Passed < r.Tried }

// Reach has the best way in which each port has ever answered this node. The zero value is that of an address that never has.
type Reach map[uint16]Way

// Ports are those that have answered.
func (r Reach) Ports() []uint16 { return slices.Sorted(maps.Keys(r)) }

// answers says whether a port does as well as it did. A frozen DNS server still accepts connections.
func (r Reach) answers(reply Reply) bool {
	return reply.Connects() && reply.Passed >= min(r[reply.Port], reply.Tried)
}

// Answered says whether any port still answers. None makes up for a main port.
func (r Reach) Answered(replies []Reply) bool {
	isMain := func(reply Reply) bool { return reply.Main }
	return slices.ContainsFunc(replies, r.answers) && !slices.ContainsFunc(r.Lost(replies), isMain)
}

// Lost returns the replies of the ports that do worse than they did.
func (r Reach) Lost(replies []Reply) []Reply {
	return slices.DeleteFunc(slices.Clone(replies), func(reply Reply) bool {
		return r[reply.Port] == NoWay || r.answers(reply)
	})
}

// After is what to remember of replies of which some have answered. A port that has closed meanwhile is forgotten.
func (r Reach) After(replies []Reply) Reach {
	next := Reach{}
	for _, reply := range replies {
		if reply.Connects() {
			next[reply.Port] = max(r[reply.Port], reply.Passed)
		}
	}
	return next
}

// Refusals is "port 80: no answer; port 443: connection refused".
func Refusals(replies []Reply) string {
	var parts []string
	for _, reply := range replies {
		if reply.Refusal != "" {
			parts = append(parts, fmt.Sprintf("port %d: %s", reply.Port, reply.Refusal))
		}
	}
	return strings.Join(parts, "; ")
}

// Visits returns the checks of the kind [Reached]. One node asks each address, so that a fault is one problem.
func (c *Cluster) Visits(node string) (duties []Duty) {
	for _, f := range c.Fronts() {
		optedOut := f.Ports != nil && len(f.Ports) == 0
		if !optedOut && !f.Partial && c.Online(f.Node) && c.visitor(f) == node {
			duties = append(duties, Duty{Key: Key{Reached, f.Resource}, Peer: f.Node})
		}
	}
	return duties
}

// visitor prefers a node that could hold the address, because that is on its network.
func (c *Cluster) visitor(f Front) (name string) {
	address := slices.IndexFunc(c.s.Resources, func(r status.Resource) bool { return r.BaseID == f.Resource })
	for _, i := range c.s.NodesByName {
		n := &c.s.Nodes[i]
		switch {
		case n.Name == f.Node, !works(n), n.Maintenance, !c.Online(n.Name):
		case c.eligible.Allows(c.s.Resources[address].Index, i):
			return n.Name
		case name == "":
			name = n.Name
		}
	}
	return name
}

// OwnChecks returns, by port, the checks with which the holder of a virtual IP monitors the servers there.
func (c *Cluster) OwnChecks(f Front) map[uint16]string {
	checks := map[uint16]string{}
	note := func(params map[string]string) {
		if at, err := netip.ParseAddrPort(params[resources.CheckAddressParam]); err == nil && at.Addr() == f.Address {
			checks[at.Port()] = params[resources.CheckParam]
		}
	}
	n, _ := c.s.Node(f.Node)
	for _, i := range n.Active {
		note(c.ev.Params(i, n.Index))
		if config := c.s.Resources[i].Config; config != nil {
			for k := range config.Ops {
				note(c.ev.OpParams(&config.Ops[k], n.Index))
			}
		}
	}
	return checks
}
