package vip

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/links"
	"systole/agents/internal/retry"
	"systole/agents/support/netquery"
	"systole/resources"
)

// This file checks the link of a virtual IP's device, and watches for the loss of the address or the link. A stop uses none of
// it.

// validate checks that a device can be chosen. At resources.HostLevel, it also checks the claim command and the device's link.
func (a *Agent) validate(c config, op resources.Op) error {
	p, err := c.chooseDevice()
	if err != nil || op.CheckLevel < resources.HostLevel {
		return err
	}
	if err := c.provider.installed(); err != nil {
		return err
	}
	return a.checkDevice(c, p)
}

// checkLinkState returns an error if link_check is on and the device is down or lacks a carrier that it needs.
func (c config) checkLinkState(p attachPoint) error {
	if !c.checkLink || p.device() == loopback {
		return nil
	}
	if links.Carrier(p.link) != nil && isVirtualLink(p.link) {
		return links.Up(p.link)
	}
	return links.Carrier(p.link)
}

// carrierTimeout is how long a NIC may negotiate its link.
const carrierTimeout = 8 * time.Second

// setLinkUp brings the device up if link_up is set, and waits for its carrier. A device on which this process has seen an address
// before was taken down on purpose, so it stays down.
func (a *Agent) setLinkUp(ctx context.Context, c config) error {
	if !c.linkUp || c.nic == "" {
		return nil
	}
	link, err := links.Find(c.nic)
	if err != nil {
		return err
	}
	_, used := a.used.Load(link.Attrs().Index)
	if used || links.Up(link) == nil {
		return nil
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("cannot bring %s up: %w", c.nic, err)
	}
	ctx, cancel := context.WithTimeout(ctx, carrierTimeout)
	defer cancel()
	return retry.Until(ctx, 50*time.Millisecond, func(context.Context) error {
		_, _, err := a.usableDevice(c)
		return err
	})
}

// linkFailure is like checkDevice, but tolerates a short outage. [Agent.Watch] has the monitor repeated meanwhile.
func (a *Agent) linkFailure(c config, p attachPoint, resource string) error {
	down := a.checkDevice(c, p)
	lasted := a.outages.note(c.scoped(), down)
	if down != nil && a.cfg.LinkPatience != nil && lasted < a.cfg.LinkPatience(resource) {
		return nil
	}
	return down
}

// outages records, for each address, since when its link has been down.
type outages struct {
	mu    sync.Mutex
	since map[netip.Addr]time.Time
}

// note records the result of a link check (nil if the link is up), and returns for how long the link has been down.
func (o *outages) note(ip netip.Addr, down error) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if down == nil {
		delete(o.since, ip)
		return 0
	}
	if o.since[ip].IsZero() {
		o.since[ip] = time.Now()
	}
	return time.Since(o.since[ip])
}

// isVirtualLink reports whether a device gets its carrier from a program on this node, such as a VPN or a virtual machine, which may
// have to start after the address: it is a tun or tap device, or a bridge that has no other ports.
func isVirtualLink(link netlink.Link) bool {
	if link.Type() != "bridge" {
		return link.Type() == "tuntap"
	}
	ports, err := netquery.Ports(link.Attrs().Index)
	return err == nil && !slices.ContainsFunc(ports, func(port netlink.Link) bool { return !isVirtualLink(port) })
}

// checkDevice returns an error if link_check is on, and the device has no link or is cut off.
func (a *Agent) checkDevice(c config, p attachPoint) error {
	if err := c.checkLinkState(p); err != nil || !c.checkLink {
		return err
	}
	return a.cfg.Silences.MayStay(p.device())
}

// Ready returns nil if this node has a device to which a failed address may return.
func (a *Agent) Ready(params map[string]string) error {
	c, err := read(params)
	if err != nil {
		return err
	}
	p, _, err := a.usableDevice(c)
	if err != nil || !c.checkLink {
		return err
	}
	return a.cfg.Silences.MayReturn(p.device())
}

// usableDevice returns the device that has the address or would get it, and an error if its link fails the check.
func (a *Agent) usableDevice(c config) (p attachPoint, there bool, err error) {
	p, there, err = c.locate()
	if err == nil && !there {
		p, err = c.chooseDevice()
	}
	if err == nil {
		err = a.checkDevice(c, p)
	}
	return p, there, err
}

// Watch returns true as soon as the address has gone or its device has lost its link.
func (a *Agent) Watch(ctx context.Context, op resources.Op) bool {
	c, err := read(op.Params)
	if err != nil {
		<-ctx.Done()
		return false
	}
	index := 0 // the device's index, which lost sets once it has found the address
	lost := func() bool {
		p, there, err := c.locate()
		if there {
			index = p.index()
		}
		if err != nil || !there {
			return err == nil // a failed lookup does not count as a loss
		}
		down := a.checkDevice(c, p)
		a.outages.note(c.scoped(), down)
		return down != nil
	}
	// A machine may have thousands of addresses, so each watcher reacts only to messages that may concern it.
	concerns := func(m syscall.NetlinkMessage) bool {
		removed := m.Header.Type == unix.RTM_DELADDR && bytes.Contains(m.Data, c.ip.AsSlice())
		return removed || links.ReportsFailure(m) && (index == 0 || links.DeviceIndex(m) == index)
	}
	return a.cfg.Silences.Await(ctx, lost, concerns, links.Devices, links.Addresses4, links.Addresses6)
}

// AwaitLinkLoss returns when one of some devices goes down or loses its carrier, or when ctx ends.
func AwaitLinkLoss(ctx context.Context, devices []string) {
	isDown := func(device string) bool {
		link, err := links.Find(device)
		return err == nil && config{checkLink: true}.checkLinkState(attachPoint{link: link}) != nil
	}
	links.Await(ctx, func() bool { return slices.ContainsFunc(devices, isDown) }, links.ReportsFailure, links.Devices)
}
