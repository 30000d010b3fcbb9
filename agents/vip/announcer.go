package vip

import (
	"context"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/links"
)

// announcers runs the goroutines that repeat the ARP or neighbour announcements, at most one for each address. A
// goroutine ends with end or close, or when its address or the lease is gone.
type announcers struct {
	mu      sync.Mutex
	running map[netip.Addr]*announcer
	closed  bool
	tasks   sync.WaitGroup
}

type announcer struct{ cancel context.CancelFunc }

// start calls run in a new goroutine. It first cancels the goroutine that is announcing the same address, if there is one.
func (as *announcers) start(ip netip.Addr, run func(context.Context)) {
	as.mu.Lock()
	defer as.mu.Unlock()
	if as.closed {
		return
	}
	as.endLocked(ip)
	ctx, cancel := context.WithCancel(context.Background())
	a := &announcer{cancel}
	as.running[ip] = a
	as.tasks.Go(func() {
		defer cancel()
		run(ctx)
		as.mu.Lock()
		defer as.mu.Unlock()
		if as.running[ip] == a {
			delete(as.running, ip)
		}
	})
}

// active reports whether the address is being announced.
func (as *announcers) active(ip netip.Addr) bool {
	as.mu.Lock()
	defer as.mu.Unlock()
	return as.running[ip] != nil
}

func (as *announcers) end(ip netip.Addr) {
	as.mu.Lock()
	defer as.mu.Unlock()
	as.endLocked(ip)
}

func (as *announcers) endLocked(ip netip.Addr) {
	if a := as.running[ip]; a != nil {
		a.cancel()
		delete(as.running, ip)
	}
}

// close cancels all announcers, and waits for their goroutines.
func (as *announcers) close() {
	as.mu.Lock()
	as.closed = true
	for ip := range as.running {
		as.endLocked(ip)
	}
	as.mu.Unlock()
	as.tasks.Wait()
}

// pauseAfter returns the time from one announcement to the next, or 0 if none follows. sent counts those since the address arrived
// or its device changed. After arp_count of them the pause doubles, up to announce_refresh.
func (c config) pauseAfter(sent int) time.Duration {
	pause := max(c.interval, time.Millisecond)
	if sent < c.count {
		return pause
	}
	for doubled := 0; doubled <= sent-c.count && pause < c.refresh; doubled++ {
		pause *= 2
	}
	return min(pause, max(c.refresh, 0))
}

// longAgo is the count of announcements for an address that was here before this process.
const longAgo = 1 << 20

// startAnnouncing sends the first announcement at once. The rest of arp_count are sent before it returns if the agent is a
// stand-alone script or arp_bg is off, and otherwise in the background. The later ones are always sent in the background.
func (a *Agent) startAnnouncing(ctx context.Context, c config, p attachPoint) {
	if !p.ethernet() || c.count <= 0 {
		return
	}
	a.announceNow(c, p)
	sent := 1
	if a.cfg.Alone {
		c.interval = min(c.interval, standaloneInterval)
	}
	if a.cfg.Alone || !c.background {
		burst := c
		burst.refresh = 0
		a.keepAnnouncing(ctx, burst, p, sent)
		sent = c.count
	}
	if !a.cfg.Alone {
		a.announcing.start(c.scoped(), func(ctx context.Context) { a.keepAnnouncing(ctx, c, p, sent) })
	}
}

// standaloneInterval keeps a stand-alone start short.
const standaloneInterval = 20 * time.Millisecond

// keepAnnouncing follows the schedule of pauseAfter, and begins again when the device changes. It ends as soon as the address has
// left the device, or the lease has expired.
func (a *Agent) keepAnnouncing(ctx context.Context, c config, p attachPoint, sent int) {
	for ; c.pauseAfter(sent) > 0; sent++ {
		p.awaitChange(ctx, c.pauseAfter(sent))
		now, there, err := c.locate()
		isStillOwned := err == nil && there && now.index() == p.index() && a.leased()
		if ctx.Err() != nil || !isStillOwned {
			return
		}
		if pathOf(now.link) != pathOf(p.link) {
			sent = 0
		}
		p = now
		if links.Up(p.link) == nil {
			a.announceNow(c, p)
		}
	}
}

// path is what decides where the network must send a device's frames.
type path struct {
	mac        string
	hasCarrier bool
	activePort int // of a bond
}

func pathOf(link netlink.Link) path {
	p := path{mac: link.Attrs().HardwareAddr.String(), hasCarrier: links.Carrier(link) == nil}
	if bond, isBond := link.(*netlink.Bond); isBond {
		p.activePort = bond.ActiveSlave
	}
	return p
}

// awaitChange returns when the device's path is no longer that of p, or after limit.
func (p attachPoint) awaitChange(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	hasChanged := func() bool {
		link, err := netlink.LinkByIndex(p.index())
		return err == nil && pathOf(link) != pathOf(p.link)
	}
	concernsIt := func(m syscall.NetlinkMessage) bool { return links.DeviceIndex(m) == p.index() }
	links.Await(ctx, hasChanged, concernsIt, links.Devices)
}

func (a *Agent) announceNow(c config, p attachPoint) {
	s, err := openSocket(p, 0)
	if err == nil {
		defer func() { go s.close() }()
		if a.leased() {
			err = c.announce(s, p)
		}
	}
	if err != nil {
		a.cfg.Log.Warn("announcement not sent", "vip", c.ip, "dev", p.device(), "err", err)
	}
}
