package vip

import (
	"context"

	"systole/agents/internal/links"
	"systole/agents/support/netquery"
)

// This file lets a node of a two-node cluster ask the network who has an address, whichever agent manages it.

// locateFromParams finds an address's device, and whether the address is on it. It ignores other agents' extra parameters.
func locateFromParams(params map[string]string) (config, attachPoint, bool, error) {
	c, err := read(map[string]string{"ip": params["ip"], "nic": params["nic"], "cidr_netmask": params["cidr_netmask"], "link_check": params["link_check"]})
	if err != nil {
		return c, attachPoint{}, false, err
	}
	p, there, err := c.locate()
	if err == nil && !there {
		p, err = c.chooseDevice()
	}
	return c, p, there, err
}

// Claimed reports whether another host on the link answers for the address.
func Claimed(ctx context.Context, params map[string]string) (bool, error) {
	c, p, _, err := locateFromParams(params)
	if err != nil {
		return false, err
	}
	who, err := c.holder(ctx, p, holders)
	return who != "", err
}

// Stations returns the MAC addresses that answer for the address. With verify, it also tests whether each answer comes from a
// switch that acts as an ARP proxy. An error means that no probe was possible.
func Stations(ctx context.Context, params map[string]string, verify bool) ([]Station, error) {
	c, p, _, err := locateFromParams(params)
	if err != nil {
		return nil, err
	}
	if !p.ethernet() {
		return nil, errNoEthernet
	}
	if err := links.Carrier(p.link); err != nil {
		return nil, err
	}
	return c.responders(ctx, p, verify)
}

// MACs returns this machine's MAC addresses, including those of a bond's ports. It is empty if they cannot be read.
func MACs() (all []string) {
	all, _ = macs.All()
	return all
}

var macs netquery.MACs

// Announce sends one announcement for the address, if this machine has it and arp_count is not 0.
func Announce(params map[string]string) error {
	c, p, there, err := locateFromParams(params)
	if err != nil || !there || !p.ethernet() || c.count <= 0 {
		return err
	}
	s, err := openSocket(p, 0)
	if err != nil {
		return err
	}
	defer s.close()
	return c.announce(s, p)
}
