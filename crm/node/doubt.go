package node

import (
	"context"
	"time"

	"systole/crm/command"
	"systole/crm/lease"
	"systole/crm/transport"
)

// This file keeps the DC from fencing healthy nodes. If the DC does not hear a node, that may be the DC's own fault: its
// machine stood still, its lease had ended, or a switch lost the datagrams of several nodes. In such a case the DC asks
// again for one more detect-within before it fences. A single node that falls silent while the DC works well is
// fenced at once.

// arrival is how long a node that joins may take until its first beat: it must first get the log and write
// it to its disk.
const arrival = 5 * time.Second

// doubtful says whether a node's silence may have another cause than the node: other nodes fell silent at the
// same moment, or this DC was held up since it last heard the node.
func (n *Node) doubtful(target string) bool {
	since := n.silence(target)
	if late := time.Duration(n.heart.late.Load()); late > 0 && n.cfg.Clock()-since <= late {
		return true
	}
	c := n.CIB()
	for _, other := range command.NodeNames(c) {
		// The silence of a former DC counts from the election, so it may be as short as that of a node that is well.
		if other == target || other == n.cfg.Name || command.RecordOf(c, other).Gone() || !n.silentFor(other, n.cfg.Timing.DetectWithin/2) {
			continue
		}
		if apart := n.silence(other) - since; apart.Abs() < n.cfg.Timing.DetectWithin/2 {
			return true
		}
	}
	return false
}

// silent says whether the DC has not heard a node for detect-within.
func (n *Node) silent(node string) bool { return n.silentFor(node, n.cfg.Timing.DetectWithin) }

// silentFor says whether the DC has not heard a node for the given time.
func (n *Node) silentFor(node string, span time.Duration) bool {
	heard := n.heart.heard.Load()
	if heard == nil {
		return false
	}
	h, ok := (*heard)[node]
	return !ok || h.silent >= span
}

// silence is since when the DC has not heard a node, but not before this node became DC.
func (n *Node) silence(node string) time.Duration {
	if heard := n.heart.heard.Load(); heard != nil {
		if h, ok := (*heard)[node]; ok {
			return h.silent
		}
	}
	return n.cfg.Clock() - time.Duration(n.heart.dcSince.Load())
}

// stillSilent asks a node for a beat, again and again for a while. It returns true if none came.
func (n *Node) stillSilent(ctx context.Context, node string, while time.Duration) bool {
	hello := lease.Encode(lease.Hello{DC: n.cfg.Name, Term: n.store.DC().Term})
	for end := n.cfg.Clock() + while; n.cfg.Clock() < end; {
		_ = n.cfg.Fabric.Send(node, transport.ChannelBeat, hello) // a lost datagram is repeated in the next round
		if !sleep(ctx, n.cfg.Timing.Beat) || !n.silentFor(node, n.cfg.Timing.DetectWithin) {
			return false
		}
	}
	return true
}
