package realserver

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"systole/agents/internal/drain"
	"systole/agents/internal/retry"
	"systole/agents/support/netquery"
	"systole/resources"
)

// This file lets a stopping real server (a backend of the load balancer, or director) wait until its connections have ended.

// settle is how long there must be no connections before the address goes. The director may not know of the drain yet.
const settle = time.Second

const (
	pollEvery = 100 * time.Millisecond
	// reserve is the part of a stop's timeout that is kept for the steps after draining.
	reserve = 2 * time.Second
)

// cannotFinish reports whether a drain is pointless, because the resource that the requests depend on (the parameter backend,
// such as a database) is down, or the stop is part of a recovery.
func (a *Agent) cannotFinish(ctx context.Context, c config) bool {
	if c.backend == "" {
		return false
	}
	backendDown := a.cfg.Runs != nil && !a.cfg.Runs(c.backend)
	return backendDown || resources.OccasionOf(ctx) == resources.Recovery
}

// awaitRequests waits for delay, so that the director learns of the drain. It then ends each connection between two
// requests.
func (a *Agent) awaitRequests(ctx context.Context, c config, delay time.Duration) {
	retry.Sleep(ctx, delay)
	end, _ := ctx.Deadline() // the drain has set one
	for _, vip := range c.local() {
		d := drain.Drain{Addr: vip, Log: a.cfg.Log, Urgent: func() bool { return false }}
		d.Await(ctx, drain.Until(end))
	}
}

// await waits until count has returned 0 for the duration quiet, or until ctx ends. An error from count is treated as busy. left
// is the last count, or -1 after an error.
func await(ctx context.Context, quiet time.Duration, count func() (int, error)) (left int, err error) {
	ticker := time.NewTicker(pollEvery)
	defer ticker.Stop()
	lastBusy := time.Now()
	for {
		now := time.Now()
		if left, err = count(); err != nil {
			left = -1
		}
		if left != 0 {
			lastBusy = now
		}
		if left == 0 && now.Sub(lastBusy) >= quiet {
			return 0, nil
		}
		select {
		case <-ctx.Done():
			return left, err
		case <-ticker.C:
		}
	}
}

// States of a TCP connection over which data may still have to go (net/tcp_states.h).
var busyStates = []uint8{
	1,  // established
	3,  // SYN received
	4,  // FIN-WAIT-1: closed here, data not yet acknowledged
	8,  // CLOSE-WAIT
	9,  // LAST-ACK
	11, // CLOSING
	12, // SYN received, no socket yet
}

// timeWait is how long the kernel remembers a connection that was closed here (TCP_TIMEWAIT_LEN, net/tcp.h).
const timeWait = 60 * time.Second

// These identify a connection in TIME_WAIT (net/ipv4/inet_diag.c).
const (
	stateTimeWait = 6
	timerTimeWait = 3
)

// busy reports whether a connection may still carry data, or was closed less than settle ago. A short connection can fall between
// two polls, but its TIME_WAIT shows that the director still sends clients. In NAT mode it could be a health check, so it is
// ignored.
func (c config) busy(s netquery.Socket) bool {
	if s.State == stateTimeWait && s.Timer == timerTimeWait && c.mode != nat {
		return s.Expires > timeWait-settle
	}
	return slices.Contains(busyStates, s.State)
}

// maxCounted bounds the work of one poll. The number is only reported.
const maxCounted = 1000

// connections counts the local ends of TCP connections to the service, up to maxCounted.
func (c config) connections() (int, error) {
	n := 0
	for _, sockets := range c.sockets() {
		err := sockets.Each(func(s netquery.Socket) bool {
			if c.busy(s) && c.serves(s.Local.Addr(), s.Local.Port()) {
				n++
			}
			return n < maxCounted
		})
		if err != nil {
			return 0, fmt.Errorf("cannot list TCP connections: %w", err)
		}
	}
	return min(n, maxCounted), nil
}

// sockets returns the queries for the connections that may belong to the service.
func (c config) sockets() (all []netquery.Sockets) {
	if c.mode == nat {
		for _, port := range c.ports {
			all = append(all, netquery.Sockets{States: netquery.Connected, Port: port})
		}
		return all
	}
	for _, vip := range c.vips {
		all = append(all, netquery.Sockets{States: netquery.Connected, Addr: vip})
	}
	return all
}

// serves reports whether a connection with this local end belongs to the service.
func (c config) serves(ip netip.Addr, port uint16) bool {
	if c.mode == nat {
		return slices.Contains(c.ports, port)
	}
	return slices.Contains(c.vips, ip) && (len(c.ports) == 0 || slices.Contains(c.ports, port))
}
