package vip

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"time"

	"systole/agents/internal/retry"
)

// This file takes an address over from a VRRP router outside the cluster. The start never goes on while that router answers.

// Claim asks the routers that share an address to give it up, until release is called. release is nil if the address is not shared.
type Claim func(context.Context, netip.Addr) (release func(), err error)

// yieldTimeout is how long a router may take to give an address up; keepalived needs some milliseconds.
const yieldTimeout = 3 * time.Second

// claim asks the VRRP routers to give the address up, and waits until no other host answers for it. If it succeeds, the caller
// must call release after adding the address.
func (a *Agent) claim(ctx context.Context, c config, p attachPoint) (release func(), err error) {
	if a.cfg.Claim != nil {
		release, err = a.cfg.Claim(ctx, c.ip)
	}
	if release == nil { // the address is not shared, or the request failed
		return func() {}, err
	}
	ctx, cancel := context.WithTimeout(ctx, yieldTimeout)
	defer cancel()
	err = retry.Until(ctx, 10*time.Millisecond, func(ctx context.Context) error {
		who, err := a.conflictingHost(ctx, c, p, holders)
		if who != "" {
			err = fmt.Errorf("host %s has not released %v on %s; make sure that it receives this node's VRRP advertisements and has a lower priority", who, c.ip, p.device())
		}
		return cmp.Or(err, ctx.Err())
	})
	if err != nil {
		release()
	}
	return release, err
}
