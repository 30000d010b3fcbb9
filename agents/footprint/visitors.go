package footprint

import (
	"context"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/retry"
	"systole/agents/internal/sockdiag"
)

// GetsVisitors watches an address of this machine for a while, and says whether another host has made a TCP connection to it.
// It misses one that leaves no socket behind.
func GetsVisitors(ctx context.Context, address netip.Addr, span time.Duration) (gets bool, _ error) {
	type ends struct{ local, remote netip.AddrPort }
	connections := func(each func(ends)) error {
		return sockdiag.TCP(sockdiag.Query{States: sockdiag.Connected}, func(s sockdiag.Socket) {
			fromOutside := s.Local.Addr() == address && s.Remote.Addr() != address
			if fromOutside && s.State != netlink.TCP_SYN_RECV && s.State != netlink.TCP_SYN_SENT {
				each(ends{s.Local, s.Remote})
			}
		})
	}
	old := map[ends]bool{}
	if err := connections(func(e ends) { old[e] = true }); err != nil {
		return false, err
	}
	if !retry.Sleep(ctx, span) {
		return false, context.Cause(ctx)
	}
	err := connections(func(e ends) { gets = gets || !old[e] })
	return gets, err
}
