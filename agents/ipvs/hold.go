package ipvs

import (
	"net/netip"
	"slices"
	"time"

	"systole/agents/ipvs/config"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/table"
)

// This file makes the director (load balancer) drop new connections until that is lifted, for example while a database moves.

const (
	// handshakeTimeout bounds the wait for half-open connections, so that a SYN flood cannot delay a handover.
	handshakeTimeout = 250 * time.Millisecond
	// longestHold ends a hold for which no Admit request comes. Most clients have given up by then.
	longestHold = 30 * time.Second
)

// hold refuses new connections until admit is called. A standby notes it, in case it is promoted meanwhile.
func (k *reconciler) hold(address netip.Addr) error {
	if !k.directs(address) {
		return nil
	}
	k.heldUntil = time.Now().Add(longestHold)
	k.events.add("new connections are held back for a planned move")
	if k.record.Role != control.Active {
		return nil
	}
	if err := k.syncSettings(); err != nil {
		return err
	}
	return k.awaitHandshakes(address)
}

func (k *reconciler) admit(address netip.Addr) error {
	if !k.directs(address) || !k.holding(time.Now()) {
		return nil
	}
	k.heldUntil = time.Time{}
	k.events.add("new connections are admitted again")
	return k.syncSettings()
}

func (k *reconciler) holding(now time.Time) bool { return now.Before(k.heldUntil) }

func (k *reconciler) awaitHandshakes(address netip.Addr) error {
	for end := time.Now().Add(handshakeTimeout); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		all, err := k.connections()
		if err != nil || !handshaking(all, address) {
			return err
		}
	}
	return nil
}

// directs reports whether a service may use the address. Any firewall-mark service may.
func (k *reconciler) directs(address netip.Addr) bool {
	return slices.ContainsFunc(k.cfg.Virtuals, func(v config.Virtual) bool { return v.IsMark() || v.Addr.Addr() == address })
}

// handshaking reports whether a connection with the address has not been answered by its client yet.
func handshaking(all []table.Connection, address netip.Addr) bool {
	return slices.ContainsFunc(all, func(c table.Connection) bool { return c.State == "SYN_RECV" && c.Virtual.Addr() == address })
}

// holdSettings returns the sysctls that make IPVS drop only the packets that would create a connection, or nil if it should
// not (Documentation/networking/ipvs-sysctl.rst, drop_packet 3 at am_droprate 1).
func (k *reconciler) holdSettings(now time.Time) []setting {
	if k.record.Role != control.Active || !k.holding(now) || !k.sysctls.has("net/ipv4/vs/drop_packet") {
		return nil // a user namespace has no such setting
	}
	return []setting{{"net/ipv4/vs/am_droprate", "1"}, {"net/ipv4/vs/drop_packet", "3"}}
}
