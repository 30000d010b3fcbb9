package route

import (
	"context"
	"syscall"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/links"
	"systole/agents/internal/retry"
	"systole/resources"
)

// This file puts back a route or a source address that another program has removed.

// Restorer returns a function that adds a running route again.
func (Route) Restorer(op resources.Op) func(context.Context) error {
	r, err := readRoute(op.Params)
	if err != nil || r.skip {
		return nil
	}
	mine, _ := r.find(isAnybodys)
	if mine == nil {
		return nil
	}
	return whileUp(mine.Device, r.start)
}

// Restorer returns a function that sets the source address again.
func (Source) Restorer(op resources.Op) func(context.Context) error {
	s, err := readSource(op.Params)
	if err != nil {
		return nil
	}
	f, err := s.findQuickly()
	if err != nil || len(f.routes) == 0 {
		return nil
	}
	return whileUp(f.routes[0].Device, s.start)
}

// whileUp returns a function that runs start, and may be retried, for example until an address is back. If the device is down,
// its error is final, so that retries do not delay the failover.
func whileUp(device int, start func() error) func(context.Context) error {
	return func(context.Context) error {
		link, err := netlink.LinkByIndex(device)
		if err == nil {
			err = links.Up(link)
		}
		if err != nil {
			return retry.Final(err)
		}
		return start()
	}
}

// Watch returns true as soon as a route has lost the source address.
func (Source) Watch(ctx context.Context, op resources.Op) bool {
	s, err := readSource(op.Params)
	if err != nil {
		<-ctx.Done()
		return false
	}
	lost := func() bool { return s.monitor() != nil }
	concerns := func(m syscall.NetlinkMessage) bool { return m.Header.Type != syscall.RTM_NEWADDR }
	return links.AwaitRoute(ctx, s.to, lost, concerns, links.Addresses4, links.Addresses6)
}
