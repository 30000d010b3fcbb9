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

// This file covers the time from the removal of an address until its next owner serves it. It runs in the background, and neither
// a stop nor a start waits for it.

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

// awaitSuccessor passes the waiting visitors on to the next owner. It takes over the collector, which may be nil.
//
// A load balancer (director) that is also a backend keeps the address on lo, and gets all clients' packets until the next director
// announces it. Until then it drops new connections, which that director would not know, and sends no resets for other backends.
func (a *Agent) awaitSuccessor(c config, p attachPoint, waiting *collector) error {
	isOnLoopback, err := netquery.Assigned(c.ip)
	if !isOnLoopback && waiting == nil || !a.expectsAnnouncement(c, p) {
		a.cfg.Waiting.release(waiting)
		return err
	}
	s, err := openSocket(p, c.protocol())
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
			err = handoverErr
		}
	} else {
		waiting.collectAll()
	}
	a.announcing.start(c.scoped(), func(ctx context.Context) {
		defer a.cfg.Waiting.release(waiting)
		ctx, cancel := context.WithTimeout(ctx, longestMove)
		defer cancel()
		next := a.nextOwner(ctx, c, p, s, timeout)
		endHandover()
		go s.close()
		if next != nil && waiting != nil {
			waiting.passOn(ctx, p, next)
		}
	})
	return err
}

// expectsAnnouncement reports whether this process will hear the next owner announce the address.
func (a *Agent) expectsAnnouncement(c config, p attachPoint) bool {
	return !a.cfg.Alone && p.ethernet() && c.count > 0
}

// nextOwner returns the first host that claims the address and is no ARP proxy, or nil if none does in time.
func (a *Agent) nextOwner(ctx context.Context, c config, p attachPoint, s *socket, timeout time.Duration) net.HardwareAddr {
	const contextCheckEvery = 100 * time.Millisecond
	buf := make([]byte, 2048)
	for end := time.Now().Add(timeout); ctx.Err() == nil && time.Now().Before(end); {
		b, err := s.receive(time.Now().Add(contextCheckEvery), buf)
		if err != nil {
			return nil
		}
		claimant := c.claimant(b, p, holders)
		isProxy := a.cfg.IsProxy != nil && a.cfg.IsProxy(c.ip, claimant)
		if mac, err := net.ParseMAC(claimant); err == nil && !isProxy {
			return mac
		}
	}
	return nil
}

// passOn sends the collected packets to the next owner: an attempt to connect once its port accepts, and all others at once.
func (c *collector) passOn(ctx context.Context, p attachPoint, next net.HardwareAddr) {
	byPort := c.takeQueued()
	c.resend(byPort[0], p.hw(), next)
	delete(byPort, 0)
	busiestFirst := slices.SortedFunc(maps.Keys(byPort), func(a, b uint16) int { return len(byPort[b]) - len(byPort[a]) })
	ip := c.ip
	if ip.IsLinkLocalUnicast() {
		ip = ip.WithZone(p.device())
	}
	// Without a direct route, silence is probably for good, and waiting for its end would hold up a shutdown.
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

// whenAccepting calls send once a port accepts. A visitor who came earlier would be refused, and not try again.
//
// Silence may mean that the port is still held back, or that a firewall admits only the visitors. So send is also called at the
// first silence, which costs a visitor nothing.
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
