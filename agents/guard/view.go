package guard

import (
	"slices"

	"github.com/google/nftables"
)

// View reads what the nftables guard does, for other processes than the daemon. It never changes anything. The zero value is
// ready; it keeps one netlink socket, and is not safe for concurrent use.
type View struct{ conn *nftables.Conn }

// Silenced reports whether the kernel drops an address's packets. If the sets cannot be read, it returns false.
func (v *View) Silenced(a Address) bool {
	if v.conn == nil {
		conn, err := nftables.New(nftables.AsLasting())
		if err != nil {
			return false
		}
		v.conn = conn
	}
	has := func(s *nftables.Set) (found, known bool) {
		elements, err := v.conn.GetSetElements(s)
		return slices.ContainsFunc(elements, func(e nftables.SetElement) bool { return slices.Equal(e.Key, a.Addr.AsSlice()) }), err == nil
	}
	guarded, live := sets(table(a.Device), a.Addr.Is4())
	if isLive, known := has(live); isLive || !known {
		return false
	}
	silenced, _ := has(guarded)
	return silenced
}
