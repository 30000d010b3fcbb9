package guard

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/google/nftables"
)

// This file compares the tables with what they should be, and repairs what a reload of the firewall has done to them.

// contents are the guarded addresses of one device with their timeouts: 0 unless an address lingers.
type contents map[Address]time.Duration

// expirySlack is how far the kernel and this process may disagree on when a released address is forgotten.
const expirySlack = time.Second

// mend rewrites the tables that are wrong, and says whether there were any. It deletes those that guard nothing.
func (n *nft) mend() (mended bool, err error) {
	n.frames.doubt() // somebody else may have written their elements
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
		mended = mended || err == nil
		errs = append(errs, err)
	}
	for _, unused := range found {
		errs = append(errs, n.deleteTable(unused))
	}
	return mended, errors.Join(errs...)
}

func (n *nft) deleteTable(t *nftables.Table) error {
	return n.transaction(func() error {
		n.conn.DelTable(t)
		return nil
	})
}

func (n *nft) forgetExpired() (err error) {
	now := boottime()
	for a, end := range n.doubtful {
		if now > end {
			err = errors.Join(err, n.free(a))
		}
	}
	maps.DeleteFunc(n.lingering, func(_ Address, end time.Duration) bool { return now > end+expirySlack })
	return err
}

// wanted returns the contents for each device.
func (n *nft) wanted() map[string]contents {
	all := map[string]contents{}
	add := func(a Address, timeout time.Duration) {
		if all[a.Device] == nil {
			all[a.Device] = contents{}
		}
		all[a.Device][a] = timeout
	}
	for a, end := range n.lingering {
		add(a, max(end-boottime(), minLive))
	}
	for a := range n.addrs {
		add(a, 0)
	}
	return all
}

// hasRules says whether a table is active and has its rules once. A file that is loaded without a flush doubles them.
func (n *nft) hasRules(t *nftables.Table, want contents) bool {
	if !exists(deviceOf(t)) {
		return true
	}
	advertised := n.comments(t, chainTargets)
	for a := range want {
		if a.Addr.Is6() && !slices.Contains(advertised, a.Addr.String()) {
			return false
		}
	}
	out := n.comments(t, chainOut)
	complete := len(out) == rulesOut && len(n.comments(t, chainIn)) == rulesIn
	return t.Flags == 0 && complete && out[0] == n.stamp.String()
}

// hasDynamicSets says whether nft has loaded the table from a file, and so changed the flags of a live set.
// The kernel would refuse our definition of that set from then on.
func (n *nft) hasDynamicSets(t *nftables.Table) bool {
	return slices.ContainsFunc([]string{setLive4, setLive6}, func(name string) bool {
		s, err := n.conn.GetSetByName(t, name)
		return err == nil && s.Dynamic
	})
}

// hasElements says whether exactly the wanted addresses are guarded, and no released one is live.
func (n *nft) hasElements(t *nftables.Table, want contents) bool {
	guarded, err := n.elements(t, setGuarded4, setGuarded6)
	if err != nil {
		return false
	}
	for a, e := range guarded {
		timeout, wanted := want[a]
		if !wanted || (timeout == 0) != (e.Timeout == 0) {
			return false
		}
	}
	for a, timeout := range want {
		_, there := guarded[a]
		mayHaveExpired := timeout > 0 && timeout < expirySlack
		if !there && !mayHaveExpired {
			return false
		}
	}
	return len(n.revived(t)) == 0
}

// revived returns the released addresses that are live.
func (n *nft) revived(t *nftables.Table) (as []Address) {
	live, _ := n.elements(t, setLive4, setLive6) // the next inspection tries again
	for a := range live {
		if _, ok := n.lingering[a]; ok {
			as = append(as, a)
		}
	}
	return as
}

// rulesAtOnce keeps the kernel's answers to one transaction within the socket's buffer.
const rulesAtOnce = 16

// rewrite repairs a table in place, so that live addresses lose no packet. A table that the kernel refuses to change is replaced.
func (n *nft) rewrite(device string, want contents) error {
	t := table(device)
	var v6 []Address
	if exists(device) {
		v6 = slices.DeleteFunc(slices.Collect(maps.Keys(want)), func(a Address) bool { return a.Addr.Is4() })
	}
	first := v6[:min(len(v6), rulesAtOnce)]
	write := func() error {
		if _, err := n.addTable(device); err != nil {
			return err
		}
		n.chain(targets(t))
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
	for _, a := range n.revived(t) {
		_, live := sets(t, a.Addr.Is4())
		err = errors.Join(err, n.transaction(func() error { return n.unset(live, a.Addr) }))
	}
	return err
}

func (n *nft) addTargets(t *nftables.Table, as []Address) {
	for _, a := range as {
		n.addTarget(t, a.Addr)
	}
}

// fill queues the replacement of the guarded addresses of one family.
func (n *nft) fill(t *nftables.Table, want contents, v4 bool) (err error) {
	var elements []nftables.SetElement
	for a, timeout := range want {
		if a.Addr.Is4() == v4 {
			elements = append(elements, nftables.SetElement{Key: a.Addr.AsSlice(), Timeout: timeout})
		}
	}
	guarded, _ := sets(t, v4)
	n.conn.FlushSet(guarded)
	for some := range slices.Chunk(elements, mostElements) {
		err = errors.Join(err, n.conn.SetAddElements(guarded, some))
	}
	return err
}
