// Package addrs lists and removes addresses, for the agents that own them.
package addrs

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"

	"systole/agents/support/netquery"
)

// Family returns the netlink family of an address.
func Family(ip netip.Addr) int {
	if ip.Is4() {
		return netlink.FAMILY_V4
	}
	return netlink.FAMILY_V6
}

// maxTries bounds the retries while other programs keep changing addresses.
const maxTries = 20

// Dump calls list, and repeats it if a concurrent change interrupted the netlink dump. It never returns an incomplete list,
// because the caller would report an address that is missing from the list as stopped.
func Dump[T any](list func() ([]T, error)) (all []T, err error) {
	for range maxTries {
		if all, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			return all, err
		}
	}
	return nil, err
}

// Remove takes an address from a device, whatever prefix lengths or peers it has there. It succeeds only if the address is gone.
func Remove(link netlink.Link, ip netip.Addr) error {
	var deleteErr error
	for range maxTries {
		held, err := netquery.FindOnDevice(link.Attrs().Index, ip)
		if len(held) == 0 {
			return err
		}
		deleteErr = held[0].Delete()
	}
	if deleteErr == nil {
		deleteErr = errors.New("another program keeps adding it")
	}
	return fmt.Errorf("cannot remove %v from %s: %w", ip, link.Attrs().Name, deleteErr)
}
