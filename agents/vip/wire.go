package vip

import (
	"context"

	"systole/agents/internal/links"
	"systole/agents/netquery"
)

// This file lets a machine of a pair ask who has an address, whichever agent runs it.

// locateFromParams reads only the parameters that say where an address belongs, because other agents have more than this one.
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

// Claimed says whether another station on the link answers for the address.
func Claimed(ctx context.Context, params map[string]string) (bool, error) {
	c, p, _, err := locateFromParams(params)
	if err != nil {
		return false, err
	}
	who, err := c.holder(ctx, p, holders)
	return who != "", err
}

// Stations returns all who answer for the address. verify also tests whether each answer is relayed. An error means that nobody could be asked.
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

// MACs lists those that this machine may answer with, also after a bond has changed its port. It is empty if they cannot be read.
func MACs() (all []string) {
	all, _ = macs.All()
	return all
}

var macs netquery.MACs

// Announce tells the link once that the address is on this machine, if it is.
func Announce(params map[string]string) error {
	c, p, there, err := locateFromParams(params)
	if err != nil || !there || !p.ethernet() {
		return err
	}
	s, err := openSocket(p, 0)
	if err != nil {
		return err
	}
	defer s.close()
	return c.announce(s, p)
}
