package failover

import (
	"slices"
	"time"
)

// This file divides a measured outage into phases, for the table of "make bench-failover".

// phaseNames are the parts of an outage, in order. They end when the loss is noticed, when the node is proved silent,
// when the transition begins, when the first resource is started, when the new node answers for the address, and with
// the first page. For other cluster managers only the last two are known.
var phaseNames = []string{"detect", "prove", "decide", "start", "announce", "serve"}

// divide splits an outage into its phases. A phase without a known end is part of the next one.
func divide(from, to time.Time, ends map[string]time.Time) map[string]time.Duration {
	phases := map[string]time.Duration{}
	for _, name := range phaseNames {
		end, ok := ends[name]
		if name == phaseNames[len(phaseNames)-1] {
			end, ok = to, true
		}
		if !ok {
			continue
		}
		if end.After(to) {
			end = to
		}
		phases[name] = max(0, end.Sub(from))
		from = from.Add(phases[name])
	}
	return phases
}

// trial is one measured outage.
type trial struct {
	outage time.Duration
	failed int // requests
	phases map[string]time.Duration
}

// middle returns the trial with the median outage.
func middle(trials []trial) trial {
	slices.SortFunc(trials, func(a, b trial) int { return int(a.outage - b.outage) })
	return trials[len(trials)/2]
}
