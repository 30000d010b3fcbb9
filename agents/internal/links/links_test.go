package links

import (
	"context"
	"fmt"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"systole/agents/internal/nstest"
)

func TestAwaitRouteHearsOnlyOfItsPrefix(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	nstest.IP(t, "link set lo up")
	for ours, others := range map[string][]string{
		"198.51.100.0/24": {"198.51.101.0/24", "198.51.100.0/25"},
		"0.0.0.0/0":       {"0.0.0.0/1"},
		"2001:db8::1/128": {"2001:db8::2/128", "2001:db9::1/128", "2001:db8::/64"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		heard, added := 0, false
		changed := func() bool {
			if added {
				return true
			}
			for _, to := range append(others, ours) {
				nstest.IP(t, fmt.Sprintf("route add %s dev lo", to))
			}
			nstest.IP(t, fmt.Sprintf("route delete %s dev lo", ours))
			added = true
			return false
		}
		concerns := func(m syscall.NetlinkMessage) bool {
			heard++
			return m.Header.Type == syscall.RTM_DELROUTE
		}
		if !AwaitRoute(ctx, netip.MustParsePrefix(ours), changed, concerns) || heard != 2 {
			t.Errorf("%s: %d announcements, want 2: %v", ours, heard, ctx.Err())
		}
		cancel()
	}
}
