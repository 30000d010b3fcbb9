package vip

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"systole/agents/internal/links"
	"systole/agents/internal/retry"
	"systole/agents/support/netquery"
	"systole/resources"
)

// This file puts a virtual IP back on its device after something else, such as a network manager, has removed it.

// Restorer notes where a running address is, and returns a function that adds it there again with all the checks of a start. It
// returns nil if the address is not running. The function's errors are worth a retry unless they are marked as retry.Final.
func (a *Agent) Restorer(op resources.Op) func(context.Context) error {
	c, err := read(op.Params)
	if err != nil {
		return nil
	}
	previous, there, _ := c.locate()
	if !there {
		return nil
	}
	op.Meta = nil // what the start knew about the former owner is out of date
	secondary := a.hasPrimaryInSubnet(c, previous)
	return func(ctx context.Context) error {
		if a.contested(c) {
			return retry.Final(errors.New("a VRRP router may have taken the address"))
		}
		link, err := links.Find(previous.device())
		if err != nil {
			return retry.Final(err)
		}
		p := attachPoint{link, previous.bits}
		if err := a.linkFailure(c, p, op.Resource); err != nil {
			return retry.Final(err)
		}
		if err := a.checkDevice(c, p); err != nil {
			return err
		}
		// Wait for the node's own address to return. Otherwise the virtual IP would become the subnet's primary address: the
		// source of the node's own traffic, whose removal also removes the secondary addresses.
		if secondary && !a.hasPrimaryInSubnet(c, p) {
			return fmt.Errorf("%s has lost its own address too", p.device())
		}
		if err := a.activate(ctx, c, op, p, false); err != nil {
			return retry.Final(err)
		}
		return nil
	}
}

// hasPrimaryInSubnet reports whether the device has a primary IPv4 address in the subnet that is not a virtual IP.
func (a *Agent) hasPrimaryInSubnet(c config, p attachPoint) bool {
	all, _ := netquery.Addresses(p.index(), netquery.IPv4) // on an error, there is none
	return slices.ContainsFunc(all, func(other netquery.Address) bool {
		_, virtual := a.guarded.Load(other.IP)
		primary := other.Flags&unix.IFA_F_SECONDARY == 0
		return primary && !virtual && other.IP != c.ip && other.Prefix().Contains(c.ip)
	})
}
