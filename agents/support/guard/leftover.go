package guard

import (
	"context"
	"fmt"

	"github.com/google/nftables"
)

// Leftover is the resources.AddressGuard for a process that stops resources while the daemon is down. It removes single addresses
// from the nftables tables that the daemon has left in the kernel, and never renews or ends a lease. The fallback guard process
// needs no such cleanup, because it exits by itself when the lease ends.
type Leftover struct{}

// Protect does nothing: what the daemon has guarded stays guarded.
func (Leftover) Protect(context.Context, string, string) error { return nil }

// Leaving does nothing.
func (Leftover) Leaving(context.Context, string, string) error { return nil }

// Release is like [Guard.Release], but ignores errors: an address that stays guarded does not answer, so the stop has succeeded.
func (Leftover) Release(_ context.Context, device, addr string) error {
	_ = unguard(device, addr)
	return nil
}

// Free is like Release, but reports a failure.
func (Leftover) Free(_ context.Context, device, addr string) error { return unguard(device, addr) }

// unguard releases an address if it is guarded.
func unguard(device, addr string) error {
	a, err := parse(device, addr)
	if err != nil {
		return err
	}
	n, t := &nft{conn: &nftables.Conn{}}, table(device)
	guarded, _ := n.elements(t, setGuarded4, setGuarded6) // a kernel without nftables has none
	if _, found := guarded[a]; !found {
		return nil
	}
	if err = n.queueRelease(t, a); err == nil {
		err = n.conn.Flush()
	}
	if err != nil {
		return fmt.Errorf("cannot stop guarding %v on %s: %w", a.Addr, device, err)
	}
	return nil
}
