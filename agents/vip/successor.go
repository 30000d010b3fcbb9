package vip

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"systole/agents/internal/drain"
	"systole/agents/internal/halfopen"
	"systole/agents/internal/retry"
	"systole/agents/support/netquery"
)

// This file covers a planned move of a virtual IP, from its removal here until its next owner serves it. Clients keep
// sending to this machine's MAC address meanwhile. A [collector] queues those packets (waiting.go). This file waits
// until the next owner announces the address by ARP or neighbour discovery, and then sends the packets on to it.
//
// All of that runs in the background, and neither a stop nor a start waits for it.

const (
	// longestMove bounds the wait for the next owner and its ports. Clients have given up by then.
	longestMove = time.Minute
	// handoverTimeout bounds the wait for the next director's announcement, which usually comes within 0.1 s.
	handoverTimeout = 3 * time.Second
	// portCheckEvery is how often the next owner's port is tried, and how long each attempt may take.
	portCheckEvery = 100 * time.Millisecond
	// maxPorts bounds the ports that are tried, since a port scan may have arrived during the move.
	maxPorts = 16
)

// awaitSuccessor starts the wait for the next owner of an address that has just been removed from its device. It takes
// over waiting, the address's collector, which may be nil.
//
// A director (load balancer) that is also a backend keeps the address on lo, and gets all clients' packets until the
// next director announces it. Until then, [drain.Handover] drops new connections, which that director would not know,
// and suppresses the resets that would end the connections of other backends.
func (a *Agent) awaitSuccessor(c config, p attachPoint, waiting *collector) error {
	isOnLoopback, err := netquery.IsAssigned(c.ip) // the address has left its device, so only lo can have it
	hasWork := isOnLoopback || waiting != nil
	if !hasWork || !a.expectsAnnouncement(c, p) {
		a.cfg.Waiting.release(waiting)
		return err
	}
	announcements, err := openSocket(p, c.protocol())
	if err != nil {
		a.cfg.Waiting.release(waiting)
		return err
	}
	endHandover, timeout := func() {}, longestMove
	if isOnLoopback {
		timeout = handoverTimeout
		if release, handoverErr := drain.Handover(c.ip); handoverErr == nil {
			endHandover = release
		} else {
			err = handoverErr // it is reported, but the packets are passed on all the same
		}
	} else {
		waiting.collectAll()
	}
	// The rest runs in the background.
	a.announcing.start(c.scoped(), func(ctx context.Context) {
		defer a.cfg.Waiting.release(waiting)
		ctx, cancel := context.WithTimeout(ctx, longestMove)
		defer cancel()
		next := a.nextOwner(ctx, c, p, announcements, timeout)
		endHandover()
		go announcements.close() // closing a packet socket is slow
		if next != nil && waiting != nil {
			waiting.passOn(ctx, p, next)
		}
	})
	return err
}

// expectsAnnouncement reports whether this process will hear the next owner announce the address.
func (a *Agent) expectsAnnouncement(c config, p attachPoint) bool {
	isScript := a.cfg.Alone                  // its process ends with the operation
	announces := p.ethernet() && c.count > 0 // the parameter arp_count
	return !isScript && announces
}

// nextOwner returns the MAC address of the first host that claims the address and is no ARP proxy,
// or nil if none does in time.
func (a *Agent) nextOwner(
	ctx context.Context, c config, p attachPoint, s *socket, timeout time.Duration,
) net.HardwareAddr {
	const contextCheckEvery = 100 * time.Millisecond
	buf := make([]byte, 2048)
	for end := time.Now().Add(timeout); ctx.Err() == nil && time.Now().Before(end); {
		b, err := s.receive(time.Now().Add(contextCheckEvery), buf)
		if err != nil {
			return nil
		}
		claimant := c.claimant(b, p, holders) // the MAC address of a host that says it has the address, or ""
		isProxy := a.cfg.IsProxy != nil && a.cfg.IsProxy(c.ip, claimant)
		if mac, err := net.ParseMAC(claimant); err == nil && !isProxy {
			return mac
		}
	}
	return nil
}

// passOn sends the collected packets to the next owner: an attempt to connect once its port accepts,
// and all others at once.
func (c *collector) passOn(ctx context.Context, p attachPoint, next net.HardwareAddr) {
	byPort := c.takeQueued()
	c.resend(byPort[notAnAttempt], p.hw(), next)
	delete(byPort, notAnAttempt)
	busiestFirst := slices.SortedFunc(maps.Keys(byPort), func(a, b uint16) int {
		return len(byPort[b]) - len(byPort[a])
	})
	ip := c.ip
	if ip.IsLinkLocalUnicast() {
		ip = ip.WithZone(p.device())
	}
	// Without a direct route to the address, a silent port will probably never answer. Trying it for a minute would
	// hold up a shutdown, so the attempts end as soon as the packets have been sent once.
	_, routeErr := config{ip: c.ip}.chooseDevice()
	var all sync.WaitGroup
	for _, port := range busiestFirst[:min(len(busiestFirst), maxPorts)] {
		all.Go(func() {
			ctx, stopTrying := context.WithCancel(ctx)
			defer stopTrying()
			whenAccepting(ctx, netip.AddrPortFrom(ip, port), func() {
				c.resend(byPort[port], p.hw(), next)
				if routeErr != nil {
					stopTrying()
				}
			})
		})
	}
	all.Wait()
}

// whenAccepting calls send once a port accepts connections. A client whose SYN arrived earlier would be refused, and
// would not try again.
//
// A port that does not answer at all may still be held back, or a firewall may admit only the clients. So send is also
// called at the first timeout: a SYN that is dropped costs its client nothing.
func whenAccepting(ctx context.Context, port netip.AddrPort, send func()) {
	dialer := net.Dialer{Timeout: portCheckEvery, Control: halfopen.Control}
	sendOnce := sync.OnceFunc(send)
	for ctx.Err() == nil {
		began := time.Now()
		conn, err := dialer.DialContext(ctx, "tcp", port.String())
		if err == nil {
			conn.Close()
			send()
			return
		}
		wasCutShort := ctx.Err() != nil || retry.TimeLeft(ctx) <= 0 // a dial notices the deadline before ctx does
		if !errors.Is(err, syscall.ECONNREFUSED) && !wasCutShort {
			sendOnce()
		}
		retry.Sleep(ctx, portCheckEvery-time.Since(began))
	}
}
