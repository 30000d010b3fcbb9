package probe

import (
	"context"
	"errors"
	"net/netip"
	"syscall"

	"systole/agents/support/check"
	"systole/agents/support/netquery"
)

// Foreign is like [Here] for a server that the cluster does not run. Nothing else shows whether that server is up, so
// [ErrOutOfReach] counts as a closed port.
//
// primary marks a check that finds a database's primary. If the connection is refused, it also tries this machine's own
// addresses in the subnet of at, because such a check often queries a database manager that listens only on those.
func Foreign(ctx context.Context, spec check.Spec, at netip.AddrPort, primary bool) error {
	err := Here(ctx, spec, at)
	if errors.Is(err, ErrOutOfReach) {
		err = failure{"connection refused on the loopback address", syscall.ECONNREFUSED}
	}
	if !primary || !errors.Is(err, syscall.ECONNREFUSED) || spec.ConnectTo.IsValid() {
		return err
	}
	own, _ := netquery.AllWithSubnetOf(at.Addr()) // on an error, the refusal is returned
	for _, a := range own {
		if answer := Once(ctx, spec, netip.AddrPortFrom(a.IP, at.Port())); !errors.Is(answer, syscall.ECONNREFUSED) {
			return answer
		}
	}
	return err
}
