package guard

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"

	"systole/agents/internal/addrs"
	"systole/agents/internal/links"
	"systole/agents/support/guard/ruleset"
)

// tablePrefix marks our tables; nothing else is ever touched.
const tablePrefix = "systole-guard-"

const (
	setGuarded4, setLive4 = "guarded4", "live4"
	setGuarded6, setLive6 = "guarded6", "live6"
)

// minLive is the shortest timeout given to the kernel. The kernel rounds a timeout down to jiffies (4 ms at 250 Hz), and an
// element whose timeout rounds to zero would never expire.
const minLive = 20 * time.Millisecond

// nft is the nftables guard, owned by Run's goroutine. Each device has a netdev table with two sets per address family:
// "guarded" has the protected addresses, and "live" those whose lease is valid. Rules drop guarded, non-live traffic.
type nft struct {
	conn       *nftables.Conn
	raw        *netfilter // for transactions that watchCommits must not report
	frames     *frames
	addrs      map[Address]bool
	resolution time.Duration // how late the kernel may expire an element
	writerID   writerID
	// unconfirmed has the adopted addresses that may be stale, each with the time (CLOCK_BOOTTIME) of its release.
	unconfirmed map[Address]time.Duration
}

// openNftables tests all that the guard needs on a temporary table, and measures the resolution of the timeouts.
func openNftables() (*nft, error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, fmt.Errorf("cannot open netlink: %w", err)
	}
	raw, err := openNetfilter()
	if err != nil {
		conn.CloseLasting()
		return nil, err
	}
	n := &nft{conn: conn, raw: raw, frames: newFrames(),
		addrs: map[Address]bool{}, unconfirmed: map[Address]time.Duration{}}
	if err := n.measure(); err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

func (n *nft) kind() Kind           { return KindNftables }
func (n *nft) bound() time.Duration { return n.resolution }
func (n *nft) guards() bool         { return len(n.addrs) > 0 }

func (n *nft) close() error {
	return errors.Join(n.frames.close(), n.conn.CloseLasting(), n.raw.close())
}

func table(device string) *nftables.Table {
	return &nftables.Table{Family: nftables.TableFamilyNetdev, Name: tablePrefix + ruleset.Escape(device)}
}

// sets returns the guarded and the live set for the address's family.
func sets(t *nftables.Table, v4 bool) (guarded, live *nftables.Set) {
	g, l, key := setGuarded6, setLive6, nftables.TypeIP6Addr
	if v4 {
		g, l, key = setGuarded4, setLive4, nftables.TypeIPAddr
	}
	return &nftables.Set{Table: t, Name: g, KeyType: key, HasTimeout: true}, &nftables.Set{Table: t, Name: l, KeyType: key, HasTimeout: true}
}

// protect guards an address. It writes the whole table, because a device that was recreated has lost its chains.
func (n *nft) protect(a Address) error {
	err := n.change(func() error {
		lacksTarget := a.Addr.Is6() && !slices.Contains(n.comments(table(a.Device), chainTargets), a.Addr.String())
		t, err := n.addTable(a.Device)
		if err != nil {
			return err
		}
		if lacksTarget {
			n.addTarget(t, a.Addr)
		}
		guarded, _ := sets(t, a.Addr.Is4())
		return n.set(guarded, a.Addr)
	})
	if err != nil {
		return fmt.Errorf("cannot guard %v on %s: %w", a.Addr, a.Device, err)
	}
	n.addrs[a] = true
	n.frames.add(a)
	delete(n.unconfirmed, a)
	return nil
}

// leaving does nothing, because this guard only filters packets, and never writes an address.
func (n *nft) leaving(Address) error { return nil }

// release discards the packets from the address that still wait for ARP, and then stops guarding the address.
func (n *nft) release(a Address) error {
	if !n.addrs[a] {
		return nil
	}
	n.frames.remove(a) // first, or a frame could revive it
	if err := n.change(func() error {
		t, err := n.addTable(a.Device)
		if err != nil {
			return err
		}
		return n.queueRelease(t, a)
	}); err != nil {
		n.frames.add(a)
		return fmt.Errorf("cannot stop guarding %v on %s: %w", a.Addr, a.Device, err)
	}
	delete(n.addrs, a)
	delete(n.unconfirmed, a)
	return nil
}

// queueRelease discards the packets that wait for ARP, and queues the removal of the address from both sets.
func (n *nft) queueRelease(t *nftables.Table, a Address) error {
	if err := flushUnresolved(a); err != nil {
		return fmt.Errorf("cannot flush the unresolved neighbours: %w", err)
	}
	guarded, live := sets(t, a.Addr.Is4())
	return errors.Join(n.unset(live, a.Addr), n.unset(guarded, a.Addr))
}

// flushUnresolved deletes the device's unresolved neighbours, and with them the packets that wait for their MAC
// addresses. Those would otherwise leave up to 3 s later, when another node has the address.
// The kernel cannot filter neighbours by state, so this reads them all, which takes about 3 ms for each thousand.
func flushUnresolved(a Address) error {
	link, err := links.Find(a.Device)
	if errors.Is(err, links.ErrUnusable) {
		return nil // its neighbours have gone with it
	}
	if err != nil {
		return err
	}
	all, err := addrs.Dump(func() ([]netlink.Neigh, error) {
		return netlink.NeighList(link.Attrs().Index, addrs.Family(a.Addr))
	})
	for _, neighbour := range all {
		if neighbour.State != netlink.NUD_INCOMPLETE {
			continue
		}
		err := netlink.NeighDel(&neighbour)
		if err != nil && !errors.Is(err, syscall.ENOENT) && !errors.Is(err, syscall.ENODEV) {
			return err
		}
	}
	return err
}

// addTable queues a device's table with its sets and chains, but no elements.
func (n *nft) addTable(device string) (*nftables.Table, error) {
	return n.add(table(device), device)
}

func (n *nft) add(t *nftables.Table, device string) (*nftables.Table, error) {
	n.conn.AddTable(t)
	for _, v4 := range []bool{true, false} {
		guarded, live := sets(t, v4)
		if err := errors.Join(n.conn.AddSet(guarded, nil), n.conn.AddSet(live, nil)); err != nil {
			return nil, err
		}
	}
	if exists(device) { // most kernels refuse a hook on a missing device, and renewals need only the sets
		n.addChains(t, device)
	}
	return t, nil
}

// set queues adding an element without a timeout. It removes the element first, because an existing one would keep its timeout.
func (n *nft) set(s *nftables.Set, addr netip.Addr) error {
	if err := n.unset(s, addr); err != nil {
		return err
	}
	return n.conn.SetAddElements(s, []nftables.SetElement{{Key: addr.AsSlice()}})
}

// unset queues the removal of an element. Deleting a missing element is an error, so it first adds the element.
func (n *nft) unset(s *nftables.Set, addr netip.Addr) error {
	e := []nftables.SetElement{{Key: addr.AsSlice(), Timeout: minLive}}
	return errors.Join(n.conn.SetAddElements(s, e), n.conn.SetDeleteElements(s, []nftables.SetElement{{Key: addr.AsSlice()}}))
}

// renew replaces the live elements of all devices by a transaction. A table that is gone (a
// firewall that was reloaded has flushed everything) is written again.
func (n *nft) renew(remaining time.Duration) error {
	err := n.replaceLive(remaining)
	if !errors.Is(err, syscall.ENOENT) {
		return err
	}
	_, repairErr := n.repair()
	if err := n.replaceLive(remaining); err != nil {
		return errors.Join(repairErr, err)
	}
	return nil
}

// replaceLive replaces the live elements in one transaction, so packets see either the old ones or the new ones.
func (n *nft) replaceLive(remaining time.Duration) error {
	if !n.guards() {
		return nil
	}
	batch, err := renewal(liveSets(n.addrs), remaining)
	if err != nil {
		return err
	}
	defer n.frames.markUnverified()
	return n.raw.do(batch)
}

// writeFrameRules writes the rules, with a new secret, for each live set that frames have failed to renew.
func (n *nft) writeFrameRules() (err error) {
	for _, l := range n.frames.failing() {
		key := newSecret()
		batch, failed := frameRules(l, key, n.frames.jiffy)
		if failed == nil {
			failed = n.raw.do(batch)
		}
		if failed == nil {
			n.frames.use(l, key)
		}
		err = errors.Join(err, failed)
	}
	return err
}

// change is like transaction, but repairs the table and retries if a saved firewall has replaced it with a different one.
func (n *nft) change(f func() error) error {
	err := n.transaction(f)
	if !errors.Is(err, syscall.EEXIST) {
		return err
	}
	if _, repairErr := n.repair(); repairErr != nil {
		return errors.Join(err, repairErr)
	}
	return n.transaction(f)
}

// transaction sends what f queues as one batch. After an error, nothing stays queued.
func (n *nft) transaction(f func() error) error {
	if err := f(); err != nil {
		n.reopen()
		return err
	}
	if err := n.conn.Flush(); err != nil {
		n.reopen()
		return err
	}
	return nil
}

// reopen forgets queued messages and answers still on the way.
func (n *nft) reopen() {
	if conn, err := nftables.New(nftables.AsLasting()); err == nil {
		n.conn.CloseLasting()
		n.conn = conn
	}
}

// These are the limits of the self-test in measure. It must be short, because a restarted daemon has only the rest of its lease.
const (
	tryTimeout    = minLive
	tryStep       = time.Millisecond
	minResolution = 10 * time.Millisecond // one jiffy at 100 Hz
	maxResolution = 100 * time.Millisecond
	anyDevice     = "lo" // exists on every machine, and is never guarded
)

// measure adds an element to a temporary table, and sets n.resolution to how late the kernel expires it: a jiffy or two.
func (n *nft) measure() error {
	t := &nftables.Table{Family: nftables.TableFamilyNetdev, Name: "systole-selftest"}
	_, live := sets(t, ipv4)
	key := []byte{192, 0, 2, 1}
	defer n.transaction(func() error { n.conn.DelTable(t); return nil })
	// The test includes the chains, because Linux before 5.16 has the netdev family, but no egress hook.
	if err := n.transaction(func() error { _, err := n.add(t, anyDevice); return err }); err != nil {
		if first, ok := errors.AsType[syscall.Errno](err); ok { // the others follow from it
			err = first
		}
		return fmt.Errorf("cannot create an nftables netdev table with ingress and egress hooks: %w", err)
	}
	if err := n.transaction(func() error {
		return n.conn.SetAddElements(live, []nftables.SetElement{{Key: key, Timeout: tryTimeout}})
	}); err != nil {
		return fmt.Errorf("cannot add an nftables set element with a timeout: %w", err)
	}
	began := time.Now()
	var overdue time.Duration // how long after its timeout the element was last seen
	for wait := tryTimeout; ; wait = tryStep {
		time.Sleep(wait) // oversleeping says nothing about the kernel's timeouts
		elements, err := n.conn.GetSetElements(live)
		if err != nil {
			return err
		}
		if len(elements) == 0 {
			n.resolution = max(minResolution, overdue+2*tryStep)
			return nil
		}
		overdue = time.Since(began) - tryTimeout
		if overdue > maxResolution {
			return fmt.Errorf("an nftables set element with a timeout of %v was still present %v after it should have expired", tryTimeout, overdue)
		}
	}
}
