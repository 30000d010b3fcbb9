package probe

import (
	"context"
	"errors"
	"net/netip"
	"syscall"

	"systole/agents/check"
	"systole/agents/netquery"
)

// Foreign is [Here] for a server that the cluster does not run. Nothing else tells whether that server is up, so a port
// that is out of reach counts as closed.
//
// The check of a primary often asks a manager beside the server, which listens only on the machine's own address. So
// with primary, the machine's addresses in the network of at are tried too.
func Foreign(ctx context.Context, spec check.Spec, at netip.AddrPort, primary bool) error {
	err := Here(ctx, spec, at)
	if errors.Is(err, ErrOutOfReach) {
		err = failure{"connection refused on the loopback address", syscall.ECONNREFUSED}
	}
	if !primary || !errors.Is(err, syscall.ECONNREFUSED) || spec.ConnectTo.IsValid() {
		return err
	}
	own, _ := netquery.Around(at.Addr()) // without them, the refusal stands
	for _, a := range own {
		if answer := Once(ctx, spec, netip.AddrPortFrom(a.IP, at.Port())); !errors.Is(answer, syscall.ECONNREFUSED) {
			return answer
		}
	}
	return err
}
