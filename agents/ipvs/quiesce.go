package ipvs

import (
	"net/netip"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/table"
)

const (
	// quiesceTime is how long new connections are refused at least after an address was to leave.
	// It leaves at once; one that comes back to this director must not find it quiet for long.
	quiesceTime = time.Second
	// handshakeTimeout bounds the wait for those under way. One takes a round trip to the
	// client; a flood of them that nobody means to end must not hold up a hand-over.
	handshakeTimeout = 250 * time.Millisecond
	// longestHold lets the visitors in again if no entrance does. Most have given up by then.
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

// beginRefusing returns the time. It notes it unless new connections are refused already, so that the handshakes are
// waited for only once in a move.
func (k *reconciler) beginRefusing() time.Time {
	now := time.Now()
	if !k.refusing(now) {
		k.refusingSince = now
	}
	return now
}

// quiesce refuses new connections and waits for the handshakes with an address. Packets of connections
// that stand go on.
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

// directs says whether packets to the address may be ours: what a mark stands for is not known.
func (k *reconciler) directs(address netip.Addr) bool {
	for _, v := range k.cfg.Virtuals {
		if v.Key.Mark != 0 || v.Key.Addr.Addr() == address {
			return true
		}
	}
	return false
}

// handshaking says whether a connection with the address has not been answered by its client yet.
func handshaking(all []table.Connection, address netip.Addr) bool {
	for _, c := range all {
		if c.State == "SYN_RECV" && c.Virtual.Addr() == address {
			return true
		}
	}
	return false
}

// quiesceSettings have the kernel drop every packet that would make a connection, and
// no other (Documentation/networking/ipvs-sysctl.rst, drop_packet 3 at am_droprate 1).
func (k *reconciler) quiesceSettings(now time.Time) []setting {
	if k.record.Role != control.Active || !k.refusing(now) || !k.sysctls.has("net/ipv4/vs/drop_packet") {
		return nil // a user namespace has no such setting
	}
	return []setting{{"net/ipv4/vs/am_droprate", "1"}, {"net/ipv4/vs/drop_packet", "3"}}
}
