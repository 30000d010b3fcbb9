package claim

import (
	"systole/crm/control/pair"
)

// This file notices that the cluster is whole again. It only compares what it is shown.

// View is what a node sees of its cluster at one moment.
type View struct {
	// Lapses counts how often its lease has come back.
	Lapses uint64
	// Peer is the other machine of its pair; "" with a majority.
	Peer     string
	Reunions pair.Reunions
	Others   map[string]Presence
}

// Presence is what is known of another node.
type Presence struct {
	Reachable, Online bool
	// Incarnation names the run of its daemon.
	Incarnation uint64
}

// change is what has happened between two sights. A split is a reunion too.
type change int

const (
	noChange change = iota
	reunion
	split
)

// changeDetector remembers the last sight. The zero value has seen nothing, so its first sight is no news.
type changeDetector struct {
	last         *View
	incarnations map[string]uint64 // the incarnation with which each node was last online
}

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
		case !known, name == is.Peer: // the peer is heard before it has stopped its copy
		case cameOnline && p.Incarnation == l.incarnations[name]:
			n = split
		case cameOnline, p.Reachable && !before.Reachable:
			n = max(n, reunion)
		}
	}
	return n
}
