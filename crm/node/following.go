package node

import (
	"fmt"
	"slices"
	"time"

	"systole/crm/command"
)

// This file notices nodes that are online but do not apply the changes of the CIB.

// stall says at which log index a node stands still, and since when.
type stall struct {
	applied uint64
	since   time.Time
}

// stallPatience is how long a node may stand still before there is a warning: loading a
// snapshot of a large CIB takes a second.
const stallPatience = 3 * time.Second

// stalls compares what the nodes have applied with what the DC has.
func stalls(before map[string]stall, applied uint64, heard map[string]hearing, now time.Time) map[string]stall {
	out := map[string]stall{}
	for name, h := range heard {
		if h.applied >= applied {
			continue
		}
		s, ok := before[name]
		if !ok || s.applied != h.applied {
			s = stall{h.applied, now}
		}
		out[name] = s
	}
	return out
}

// stalled is for how long a node has stood still; 0 if it does not. Only the DC knows this.
func (n *Node) stalled(name string) time.Duration {
	known := n.stalls.Load()
	if known == nil || !n.store.DC().Active {
		return 0
	}
	s, ok := (*known)[name]
	if took := time.Since(s.since); ok && took >= stallPatience {
		return took
	}
	return 0
}

// stallWarnings returns a sentence for each node that stands still.
func (n *Node) stallWarnings() []string {
	var out []string
	for _, name := range command.NodeNames(n.CIB()) {
		if took := n.stalled(name); took > 0 {
			out = append(out, fmt.Sprintf("Node %s is online, but has not taken over any change of the CIB for %v. The log of systoled there or on the DC says why.", name, took.Round(time.Second)))
		}
	}
	slices.Sort(out)
	return out
}
