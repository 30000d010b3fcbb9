package ipvs

import (
	"net/netip"
	"slices"
	"time"

	"systole/agents/ipvs/config"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/table"
)

// This file makes the director (load balancer) drop new connections for a moment; clients then resend their SYN. To "quiesce"
// does so for a second, before the virtual IP moves. A "hold" lasts until it is lifted, for example while a database moves.

const (
	// quiesceTime is how long new connections are refused before an address leaves. It is short, as the address may return.
	quiesceTime = time.Second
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
	k.heldUntil = k.beginRefusing().Add(longestHold)
	k.events.add("new connections are held back for a planned move")
	return k.quiesce(address)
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

func (k *reconciler) refusing(now time.Time) bool {
	return now.Before(k.quiescedUntil) || k.holding(now)
}

// beginRefusing returns the current time, and stores it in refusingSince unless new connections are already being refused. So a
// hold that is followed by a quiesce waits for the handshakes only once.
func (k *reconciler) beginRefusing() time.Time {
	now := time.Now()
	if !k.refusing(now) {
		k.refusingSince = now
	}
	return now
}

// quiesce refuses new connections, and waits for the handshakes with an address. Established connections go on.
func (k *reconciler) quiesce(address netip.Addr) error {
	if k.record.Role != control.Active || !k.directs(address) {
		return nil
	}
	k.quiescedUntil = k.beginRefusing().Add(quiesceTime)
	if err := k.syncSettings(); err != nil {
		return err
	}
	for end := k.refusingSince.Add(handshakeTimeout); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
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

// quiesceSettings returns the sysctls that make IPVS drop only the packets that would create a connection, or nil if it should
// not (Documentation/networking/ipvs-sysctl.rst, drop_packet 3 at am_droprate 1).
func (k *reconciler) quiesceSettings(now time.Time) []setting {
	if k.record.Role != control.Active || !k.refusing(now) || !k.sysctls.has("net/ipv4/vs/drop_packet") {
		return nil // a user namespace has no such setting
	}
	return []setting{{"net/ipv4/vs/am_droprate", "1"}, {"net/ipv4/vs/drop_packet", "3"}}
}
