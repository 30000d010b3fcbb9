package vip

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"systole/agents/internal/links"
	"systole/agents/internal/retry"
	"systole/agents/netquery"
	"systole/resources"
)

// This file puts a removed address back where it was.

// Restorer returns a function that adds a running address again, with all the checks of a start.
func (a *Agent) Restorer(op resources.Op) func(context.Context) error {
	c, err := read(op.Params)
	if err != nil {
		return nil
	}
	was, there, _ := c.locate()
	if !there {
		return nil
	}
	op.Meta = nil // what the start knew about the former owner is out of date
	secondary := a.followsOwnAddress(c, was)
	return func(ctx context.Context) error {
		if a.cfg.Shared != nil && a.cfg.Shared(c.ip) {
			return retry.Final(errors.New("a VRRP router may have taken the address"))
		}
		link, err := links.Find(was.device())
		if err != nil {
			return retry.Final(err)
		}
		p := attachPoint{link, was.bits}
		if err := a.linkFailure(c, p, op.Resource); err != nil {
			return retry.Final(err)
		}
		if err := c.checkLinkState(p); err != nil {
			return err
		}
		// The first address of a subnet becomes the source of the node's own traffic, and takes the others along when it is removed.
		if secondary && !a.followsOwnAddress(c, p) {
			return fmt.Errorf("%s has lost its own address too", p.device())
		}
		if err := a.activate(ctx, c, op, p, false); err != nil {
			return retry.Final(err)
		}
		return nil
	}
}

// followsOwnAddress reports whether the device has a primary IPv4 address in the subnet that is not a virtual IP.
func (a *Agent) followsOwnAddress(c config, p attachPoint) bool {
	all, _ := netquery.Addresses(p.index(), netquery.IPv4) // on an error, there is none
	return slices.ContainsFunc(all, func(other netquery.Address) bool {
		_, virtual := a.guarded.Load(other.IP)
		primary := other.Flags&unix.IFA_F_SECONDARY == 0
		return primary && !virtual && other.IP != c.ip && other.Prefix().Contains(c.ip)
	})
}
