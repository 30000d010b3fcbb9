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
	// syncLag is how long a standby may not know of a connection. The kernel sends a message that is not full when it is 2 s old,
	// checks once a second, and discards it when the sync daemon stops.
	syncLag = 3200 * time.Millisecond
	// handOverPoll is well below [quiesceTime], which each poll starts again.
	handOverPoll = 50 * time.Millisecond
)

// HandOver quiesces the directors of this machine before an address leaves. For as long as the stop is planned, it then waits until
// their newest connections have ended or have reached the standby, which would otherwise reset them.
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
		control.Quiesced(ctx, dir, address)
	}
}

// mayBeNew reports whether a connection may be younger than syncLag. The kernel shows no age, so its last packet counts.
func mayBeNew(c table.Connection, address netip.Addr, timeout time.Duration) bool {
	return c.Virtual.Addr() == address && c.State == "ESTABLISHED" && timeout-c.Expires < syncLag+time.Second
}
