package vip

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"

	"systole/agents/internal/retry"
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

// repeat announces count times, an interval apart, and then once per refresh. It ends as soon as stillOwned returns false.
func (c config) repeat(ctx context.Context, log *slog.Logger, p attachPoint, count int, stillOwned func() bool) {
	s, err := openSocket(p, 0)
	if err != nil {
		log.Warn("address is not announced", "vip", c.ip, "dev", p.device(), "err", err)
		return
	}
	defer s.close()
	for sent := 0; ; sent++ {
		wait := c.interval
		if sent >= count {
			wait = c.refresh
			if wait <= 0 {
				return
			}
		}
		if !retry.Sleep(ctx, wait) || !stillOwned() {
			return
		}
		if err := c.announce(s, p); err != nil {
			log.Warn("announcement not sent", "vip", c.ip, "dev", p.device(), "err", err)
		}
	}
}
