package node

import (
	"context"
	"fmt"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
)

// This file records that a machine is slow: one line in the daemon's log, and an event for each long stall of its disk.

const (
	// judgeSpeedEvery is how often the measured delays are compared with the setting detect-within, which is how soon
	// a silent node counts as lost.
	judgeSpeedEvery = 5 * time.Second
	// stallEventInterval is the least time between events about stalls of a similar length. Each event is a write,
	// which may stall in turn.
	stallEventInterval = 5 * time.Minute
)

// reportSlowness does this until ctx is done.
func (o *overview) reportSlowness(ctx context.Context) {
	judgeSpeed := time.NewTicker(judgeSpeedEvery)
	defer judgeSpeed.Stop()
	var lastEventAt time.Time
	var lastEventLength time.Duration
	for {
		select {
		case <-ctx.Done():
			return
		case <-judgeSpeed.C:
			if warning := lease.TooSlow(o.timing, o.measured()); warning != "" {
				o.log.Warn(warning)
				judgeSpeed.Stop() // one warning is enough
			}
		case length := <-o.store.LongStalls():
			isMuchLonger := length >= 2*lastEventLength
			if isMuchLonger || time.Since(lastEventAt) >= stallEventInterval {
				lastEventAt, lastEventLength = time.Now(), length
				o.recordStall(lastEventAt, length)
			}
		}
	}
}

// recordStall adds a stall of this node's disk to the cluster's history of events.
func (o *overview) recordStall(at time.Time, length time.Duration) {
	o.heartbeater.recordEvent(command.Told{
		Kind:    string(api.EventNode),
		Time:    at,
		Warning: true,
		Nodes:   []string{o.name},
		Text:    fmt.Sprintf("The disk of node %s stalled for %.1f s", o.name, length.Seconds()),
	})
}
