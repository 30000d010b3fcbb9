package vipclaim

import (
	"systole/crm/control/pair"
)

// This file detects a reunion: a node is reachable again, and may have moved the provider's route meanwhile. It does no I/O.

// View is a snapshot of the cluster, as this node knows it.
type View struct {
	Lapses   uint64        // how often the node has regained an expired lease
	Peer     string        // the other node of a two-node cluster; "" in a larger one
	Reunions pair.Reunions // how often the two have reconnected
	Others   map[string]Presence
}

// Presence is what is known of another node.
type Presence struct {
	Reachable, Online bool
	Incarnation       uint64 // identifies one run of its daemon
}

// change is the difference between two views. The values are ordered: a split counts as a reunion too.
type change int

const (
	noChange change = iota
	reunion         // a node, or this node's lease, is back
	split           // moreover, the other side kept running while it was cut off
)

// changeDetector compares each view with the previous one. The zero value reports noChange for its first view.
type changeDetector struct {
	last         *View
	incarnations map[string]uint64 // the incarnation with which each node was last online
}

// observe records a view, and returns how it differs from the previous one.
func (l *changeDetector) observe(is View) (n change) {
	if l.last == nil {
		l.incarnations = map[string]uint64{}
	} else {
		n = l.compare(*l.last, is)
	}
	l.last = &is
	for name, p := range is.Others {
		if p.Online {
			l.incarnations[name] = p.Incarnation
		}
	}
	return n
}

func (l *changeDetector) compare(was, is View) (n change) {
	leaseIsBack := is.Peer == "" && is.Lapses != was.Lapses
	switch {
	case is.Reunions.Splits != was.Reunions.Splits:
		n = split
	case is.Reunions.All != was.Reunions.All, leaseIsBack:
		n = reunion
	}
	for name, p := range is.Others {
		before, known := was.Others[name]
		cameOnline := p.Online && !before.Online
		switch {
		case !known, name == is.Peer: // the peer is reachable before it has released its copy of the address
		case cameOnline && p.Incarnation == l.incarnations[name]: // its daemon has run all the time
			n = split
		case cameOnline, p.Reachable && !before.Reachable:
			n = max(n, reunion)
		}
	}
	return n
}
