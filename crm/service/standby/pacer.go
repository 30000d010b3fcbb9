package standby

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"systole/crm/readiness"
)

// This file keeps the probes below the rate at which "ufw limit" shuts out a host: six connections in 30 s, to all ports together.

const (
	// limitWindow is longer than the firewall's, because the firewall counts a probe when it arrives, and that may be late.
	limitWindow     = 30*time.Second + probeTimeout
	probesPerWindow = 4
)

// probeTarget is the address to probe and its node. limited is true if the node's firewall limits the rate of connections.
type probeTarget struct {
	node    string
	address netip.Addr
	limited bool
}

// pacer limits the rate of the probes to one node, and lets its ports take turns. The zero value is ready.
type pacer struct {
	mu    sync.Mutex
	sent  []time.Time // when each probe within limitWindow was sent
	ports map[string]*pacedPort
}

type pacedPort struct {
	wanted, sent time.Time // when a probe was last asked for, and last sent
	reply        readiness.Reply
}

// pacedProbe probes a port. If the rate limit forbids that now, it returns the port's last reply.
func (c *Checker) pacedProbe(ctx context.Context, a readiness.Address, to probeTarget, p readiness.Port) readiness.Reply {
	send := func() readiness.Reply { return c.probe(ctx, a, to.address, p) }
	if !to.limited {
		return send()
	}
	c.mu.Lock()
	if c.pacers[to.node] == nil {
		c.pacers[to.node] = &pacer{}
	}
	pacer := c.pacers[to.node]
	c.mu.Unlock()
	return pacer.pace(to.address.String()+" "+p.String(), send)
}

// pace calls send, without the lock, if it is the named port's turn. It returns that port's latest reply.
func (p *pacer) pace(name string, send func() readiness.Reply) readiness.Reply {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ports == nil {
		p.ports = map[string]*pacedPort{}
	}
	maps.DeleteFunc(p.ports, func(_ string, port *pacedPort) bool { return time.Since(port.wanted) > limitWindow })
	p.sent = slices.DeleteFunc(p.sent, func(at time.Time) bool { return time.Since(at) > limitWindow })
	if p.ports[name] == nil {
		p.ports[name] = &pacedPort{reply: readiness.Reply{Outcome: readiness.Deferred}}
	}
	port := p.ports[name]
	port.wanted = time.Now()
	othersTurns := time.Duration(len(p.ports)-1) * limitWindow / probesPerWindow // the time needed to probe all other ports once
	if len(p.sent) < probesPerWindow && time.Since(port.sent) >= othersTurns {
		port.sent, p.sent = time.Now(), append(p.sent, time.Now())
		p.mu.Unlock()
		reply := send()
		p.mu.Lock()
		port.reply = reply
	}
	return port.reply
}
