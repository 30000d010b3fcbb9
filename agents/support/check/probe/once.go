package probe

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"os"
	"syscall"

	"systole/agents/internal/sockdiag"
	"systole/agents/internal/web"
	"systole/agents/support/check"
)

// This file runs a check a single time, for callers that do their own scheduling.

var (
	// ErrUnusable is in the error of a check that cannot be run, whatever the server does.
	ErrUnusable = errors.New("the check cannot be run")
	// ErrOutOfReach means that the server may be listening at an address that this machine does not have yet.
	ErrOutOfReach = errors.New("the server cannot be asked until this machine has the address")
)

// Once runs a check, within its timeout. The error is one phrase for people. It wraps [context.DeadlineExceeded] if the
// server was silent, [syscall.ECONNREFUSED] if its port is closed, or [ErrUnusable].
func Once(ctx context.Context, spec check.Spec, server netip.AddrPort) error {
	q, err := prepare(check.Check{Target: server, Spec: spec})
	if err != nil {
		return failure{err.Error(), ErrUnusable}
	}
	ctx, cancel := context.WithTimeout(ctx, spec.Timeout)
	defer cancel()
	_, err = q.run(ctx)
	switch {
	case err == nil:
		return nil
	case timedOut(ctx, err):
		return failure{q.describe(ctx, err), context.DeadlineExceeded}
	}
	return failure{q.describe(ctx, err), err}
}

type failure struct {
	text  string
	cause error
}

func (f failure) Error() string { return f.text }
func (f failure) Unwrap() error { return f.cause }

// Here is like [Once] for the local server that clients reach at the address at, typically a virtual IP that is still on another
// node. It tries loopback first. It returns [ErrOutOfReach] if the server may be listening only on the absent address.
func Here(ctx context.Context, spec check.Spec, at netip.AddrPort) error {
	if spec.ConnectTo.IsValid() {
		return Once(ctx, spec, at)
	}
	loopback := netip.IPv6Loopback()
	if at.Addr().Is4() {
		loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	err := Once(ctx, spec, netip.AddrPortFrom(loopback, at.Port()))
	switch {
	case !errors.Is(err, syscall.ECONNREFUSED):
		return err
	case IsLocal(at.Addr()):
		return Once(ctx, spec, at)
	case bindsNonlocal(at.Addr()), isBound(netip.AddrPortFrom(at.Addr(), cmp.Or(spec.Port, at.Port()))):
		return ErrOutOfReach
	}
	return err
}

// IsLocal reports whether this machine has an address.
func IsLocal(address netip.Addr) bool { return !address.IsUnspecified() && web.Reachable(address) }

// isBound finds a server that listens at an address which the machine lacks, as IP_FREEBIND allows.
func isBound(at netip.AddrPort) (found bool) {
	_ = sockdiag.TCP(sockdiag.Query{States: sockdiag.Listening}, func(s sockdiag.Socket) { // on an error, none is found
		found = found || s.Local == at
	})
	return found
}

func bindsNonlocal(address netip.Addr) bool {
	family := "ipv6"
	if address.Is4() {
		family = "ipv4"
	}
	setting, _ := os.ReadFile("/proc/sys/net/" + family + "/ip_nonlocal_bind")
	return string(setting) == "1\n"
}
