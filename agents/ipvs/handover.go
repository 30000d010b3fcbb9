package ipvs

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/kernel"
	"systole/agents/ipvs/table"
	"systole/resources"
)

const (
	// syncLag is how long it may take until the standby director learns of a new connection. The kernel sends a partly filled
	// sync message once it is 2 s old, checks that once a second, and discards the message if the sync daemon stops.
	syncLag = 3200 * time.Millisecond
	// handOverPoll is well below [quiesceTime], because each poll must renew the refusal of new connections.
	handOverPoll = 50 * time.Millisecond
)

// HandOver makes this machine's directors (load balancers) refuse new connections before a virtual IP moves away. During a
// planned stop, it then waits until the newest connections have ended or been synced to the standby, which would otherwise reset
// them.
func HandOver(ctx context.Context, dir string, address netip.Addr) {
	held := control.QuiesceAll(ctx, dir, address)
	planned := func() bool { return ctx.Err() == nil && resources.OccasionOf(ctx) == resources.Planned }
	if held || !planned() || len(control.Resources(dir)) == 0 {
		return
	}
	k, err := kernel.Open()
	if err != nil {
		return // it forwards nothing
	}
	defer k.Close()
	timeouts, err := k.Timeouts()
	if err != nil {
		return
	}
	for end := time.Now().Add(syncLag); time.Now().Before(end) && planned(); time.Sleep(handOverPoll) {
		all, _ := kernel.Connections() // without the table there is nothing to wait for
		if !slices.ContainsFunc(all, func(c table.Connection) bool { return mayBeNew(c, address, timeouts.TCP) }) {
			return
		}
		control.QuiesceAll(ctx, dir, address) // keep refusing new connections
	}
}

// mayBeNew reports whether a connection may be younger than syncLag. The kernel shows no age, so its last packet counts.
func mayBeNew(c table.Connection, address netip.Addr, timeout time.Duration) bool {
	return c.Virtual.Addr() == address && c.State == "ESTABLISHED" && timeout-c.Expires < syncLag+time.Second
}
