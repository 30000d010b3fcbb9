package guard

import (
	"slices"

	"github.com/google/nftables"
)

// View lets other processes than the daemon read the sets of the nftables guard, which drops the packets of a virtual IP once the
// node's lease has expired. The zero value is ready. A View keeps one netlink socket, and is not safe for concurrent use.
type View struct{ conn *nftables.Conn }

// Silenced reports whether an address is guarded but not live, so that its packets are dropped. On an error, it returns false.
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
