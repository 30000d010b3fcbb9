package node

import (
	"context"
	"fmt"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
)

// This file records that a machine is slow: one line in the log, and an event for each long stall of its disk.

// judgeSpeedEvery is how often the measurements are compared with detect-within.
const judgeSpeedEvery = 5 * time.Second

// reportSlowness logs one warning if this machine is too slow for detect-within, and records long disk stalls, until ctx is done.
func (o *overview) reportSlowness(ctx context.Context) {
	tick := time.NewTicker(judgeSpeedEvery)
	defer tick.Stop()
	var lastEvent time.Time
	var lastLength time.Duration
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if warning := lease.TooSlow(o.timing, o.measured()); warning != "" {
				o.log.Warn(warning)
				tick.Stop()
			}
		case length := <-o.store.LongStalls():
			if time.Since(lastEvent) < stallEventInterval && length < 2*lastLength {
				continue
			}
			lastEvent = time.Now()
			lastLength = length
			o.heartbeater.recordEvent(command.Told{Kind: string(api.EventNode), Time: lastEvent, Warning: true, Nodes: []string{o.name},
				Text: fmt.Sprintf("The disk of node %s stalled for %.1f s", o.name, length.Seconds())})
		}
	}
}

// stallEventInterval is the least time between events about stalls of a similar length. Each event is a write, which may stall in turn.
const stallEventInterval = 5 * time.Minute
