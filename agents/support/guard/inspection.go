package guard

import (
	"errors"
	"slices"

	"github.com/google/nftables"
)

// This file checks the guard's nftables tables (one per device), and repairs them if a firewall reload has changed or deleted
// them.

// repair rewrites the tables that are wrong, and reports whether there were any. It deletes those that guard nothing.
func (n *nft) repair() (repaired bool, err error) {
	n.frames.markUnverified() // somebody else may have written their elements
	errs := []error{n.forgetExpired()}
	found, err := n.tables()
	if err != nil {
		return false, err
	}
	for device, want := range n.wanted() {
		name := table(device).Name
		have := found[name]
		delete(found, name)
		if have != nil && !n.hasDynamicSets(have) && n.hasRules(have, want) && n.hasElements(have, want) {
			continue
		}
		err := n.rewrite(device, want)
		repaired = repaired || err == nil
		errs = append(errs, err)
	}
	for _, unused := range found {
		errs = append(errs, n.deleteTable(unused))
	}
	return repaired, errors.Join(errs...)
}

func (n *nft) deleteTable(t *nftables.Table) error {
	return n.transaction(func() error {
		n.conn.DelTable(t)
		return nil
	})
}

// forgetExpired releases the addresses that were adopted from an earlier daemon, and that no agent has protected again in time.
func (n *nft) forgetExpired() (err error) {
	now := boottime()
	for a, end := range n.unconfirmed {
		if now > end {
			err = errors.Join(err, n.release(a))
		}
	}
	return err
}

// wanted returns the guarded addresses of each device.
func (n *nft) wanted() map[string][]Address {
	all := map[string][]Address{}
	for a := range n.addrs {
		all[a.Device] = append(all[a.Device], a)
	}
	return all
}

// hasRules reports whether a table is active and has each rule exactly once. Loading a saved firewall without a flush doubles
// them.
func (n *nft) hasRules(t *nftables.Table, want []Address) bool {
	if !exists(deviceOf(t)) { // a missing device cannot have chains
		return true
	}
	advertised := n.comments(t, chainTargets)
	for _, a := range want {
		if a.Addr.Is6() && !slices.Contains(advertised, a.Addr.String()) {
			return false
		}
	}
	out := n.comments(t, chainOut)
	complete := len(out) == rulesOut && len(n.comments(t, chainIn)) == rulesIn
	return t.Flags == 0 && complete && out[0] == n.writerID.String()
}

// hasDynamicSets reports whether nft has loaded the table from a file, and so changed the flags of a live set.
// The kernel would refuse our definition of that set from then on.
func (n *nft) hasDynamicSets(t *nftables.Table) bool {
	return slices.ContainsFunc([]string{setLive4, setLive6}, func(name string) bool {
		s, err := n.conn.GetSetByName(t, name)
		return err == nil && s.Dynamic
	})
}

// hasElements reports whether exactly the wanted addresses are guarded, all without a timeout.
func (n *nft) hasElements(t *nftables.Table, want []Address) bool {
	guarded, err := n.elements(t, setGuarded4, setGuarded6)
	return err == nil && len(guarded) == len(want) && !slices.ContainsFunc(want, func(a Address) bool {
		e, found := guarded[a]
		return !found || e.Timeout != 0
	})
}

// rulesAtOnce keeps the kernel's answers to one transaction within the socket's buffer.
const rulesAtOnce = 16

// rewrite repairs a table in place, so that live addresses lose no packet. A table that the kernel refuses to change is replaced.
func (n *nft) rewrite(device string, want []Address) error {
	t := table(device)
	var v6 []Address
	if exists(device) {
		v6 = slices.DeleteFunc(slices.Clone(want), func(a Address) bool { return a.Addr.Is4() })
	}
	first := v6[:min(len(v6), rulesAtOnce)] // each IPv6 address needs a rule; the rest follow in further transactions
	write := func() error {
		if _, err := n.addTable(device); err != nil {
			return err
		}
		n.resetChain(targets(t))
		n.addTargets(t, first)
		return errors.Join(n.fill(t, want, true), n.fill(t, want, false))
	}
	var err error
	if n.hasDynamicSets(t) || n.transaction(write) != nil {
		err = n.transaction(func() error {
			n.conn.DelTable(t)
			return write()
		})
	}
	if err != nil {
		return err
	}
	for some := range slices.Chunk(v6[len(first):], rulesAtOnce) {
		err = errors.Join(err, n.transaction(func() error {
			n.addTargets(t, some)
			return nil
		}))
	}
	return err
}

func (n *nft) addTargets(t *nftables.Table, as []Address) {
	for _, a := range as {
		n.addTarget(t, a.Addr)
	}
}

// fill queues the replacement of the guarded addresses of one family.
func (n *nft) fill(t *nftables.Table, want []Address, v4 bool) (err error) {
	var elements []nftables.SetElement
	for _, a := range want {
		if a.Addr.Is4() == v4 {
			elements = append(elements, nftables.SetElement{Key: a.Addr.AsSlice()})
		}
	}
	guarded, _ := sets(t, v4)
	n.conn.FlushSet(guarded)
	for some := range slices.Chunk(elements, maxElements) {
		err = errors.Join(err, n.conn.SetAddElements(guarded, some))
	}
	return err
}
