package vip

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// This file lets a stop find an address whose NIC has been renamed since this process saw it.

// binding is an address with its configured nic.
type binding struct {
	ip  netip.Addr
	nic string
}

// remember records the index of the device that has the address. Unlike the name, the index survives a rename.
func (a *Agent) remember(c config, p attachPoint) {
	a.used.Store(p.index(), true)
	a.placed.Store(binding{c.ip, c.nic}, p.index())
}

// followRename returns c with the current name of the device on which the address was last seen. Otherwise c is unchanged.
func (a *Agent) followRename(c config) (config, error) {
	index, seen := a.placed.Load(binding{c.ip, c.nic})
	if !seen || c.nic == "" {
		return c, nil
	}
	link, err := netlink.LinkByIndex(index.(int))
	if _, gone := errors.AsType[netlink.LinkNotFoundError](err); gone {
		return c, nil // the device was deleted, and the address with it // the device was deleted, and the address with it
	}
	if err != nil {
		return c, fmt.Errorf("cannot look up the device of %v: %w", c.ip, err)
	}
	renamed := c
	renamed.nic = link.Attrs().Name
	_, there, err := renamed.locate()
	if !there {
		return c, err
	}
	return renamed, nil
}
