package vipclaim

import (
	"systole/crm/control/pair"
)

// This file detects a reunion: a node that was cut off is reachable again. That node may have claimed one of this node's
// addresses at the hosting provider meanwhile, so the claim must be repeated. The file does no I/O.

// View is a snapshot of the cluster, as this node knows it.
type View struct {
	LeaseLapses uint64        // how often the node has regained an expired lease
	Peer        string        // the other node of a two-node cluster; "" in a larger one
	Reunions    pair.Reunions // how often the two have reconnected
	Others      map[string]Presence
}

// Presence is what is known of another node.
type Presence struct {
	Reachable, Online bool
	Incarnation       uint64 // identifies one run of its daemon
}

// change is the difference between two views. The values are ordered, and split implies reunion.
type change int

const (
	noChange change = iota
	reunion         // a node is back, or this node has regained its lease (its permission to run resources)
	split           // a reunion with a node that kept running while it was cut off, as opposed to one that has rebooted
)

// changeDetector compares each view with the previous one. The zero value reports noChange for its first view.
type changeDetector struct {
	last         *View
	incarnations map[string]uint64 // the incarnation with which each node was last online
}

// observe records a view, and returns how it differs from the previous one.
func (d *changeDetector) observe(current View) (result change) {
	if d.last == nil {
		d.incarnations = map[string]uint64{}
	} else {
		result = d.compare(*d.last, current)
	}
	d.last = &current
	for name, p := range current.Others {
		if p.Online {
			d.incarnations[name] = p.Incarnation
		}
	}
	return result
}

func (d *changeDetector) compare(previous, current View) (result change) {
	leaseIsBack := current.Peer == "" && current.LeaseLapses != previous.LeaseLapses
	switch {
	case current.Reunions.Splits != previous.Reunions.Splits:
		result = split
	case current.Reunions.All != previous.Reunions.All, leaseIsBack:
		result = reunion
	}
	for name, p := range current.Others {
		before, known := previous.Others[name]
		cameOnline := p.Online && !before.Online
		switch {
		case !known, name == current.Peer:
			// For the peer, only Reunions counts, because the peer is reachable before it has released the address.
		case cameOnline && p.Incarnation == d.incarnations[name]: // same incarnation: its daemon has kept running
			result = split
		case cameOnline, p.Reachable && !before.Reachable:
			result = max(result, reunion)
		}
	}
	return result
}
