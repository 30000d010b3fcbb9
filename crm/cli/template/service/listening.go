package service

import (
	"fmt"
	"net/netip"
	"slices"

	"systole/crm/service/inspect"
)

// clientPort returns the first port that is not on loopback, or else the first. listens must not be empty.
func clientPort(listens []netip.AddrPort) uint16 {
	public := slices.IndexFunc(listens, func(at netip.AddrPort) bool { return !at.Addr().IsLoopback() })
	return listens[max(0, public)].Port()
}

// listenWarnings warns if no unit would listen at the virtual IP. own is the machine's address in the same subnet. A
// server that binds both own and loopback, and watches for new addresses, is assumed to bind the virtual IP too.
func (v *Values) listenWarnings(units []inspect.Service, own netip.Addr) []string {
	var listens []netip.AddrPort
	for _, unit := range units {
		for _, at := range unit.Listens {
			bindsEach := at.Addr() == own && slices.ContainsFunc(unit.Listens, func(other netip.AddrPort) bool {
				return other.Addr().IsLoopback() && other.Port() == at.Port()
			})
			if at.Addr().IsUnspecified() || at.Addr() == v.Address || bindsEach && unit.FollowsAddresses {
				return nil
			}
			listens = append(listens, at)
		}
	}
	if listens == nil {
		return nil
	}
	return []string{fmt.Sprintf("the service listens on %s, so clients cannot reach it at %s; "+
		"make it listen on all addresses", listens[0], v.Address)}
}
