package transport

import (
	"errors"
	"slices"
	"time"
)

// This file has what other packages may know about the links to a node.

// MaxLinks is how many addresses a node may have.
const MaxLinks = 4

// ErrUnknownNode means that no address of a node is known.
var ErrUnknownNode = errors.New("the address of the node is not known")

// Peer is another node as this one sees it.
type Peer struct {
	// Links has one entry for each address of the node, in the node's own order.
	Links []Link
	// Heard is when a datagram of the node last came from any address; zero if none has. A duplicate (see Copy) does not count.
	Heard time.Time
	// Copy is the address of a second machine that uses the node's name and is ignored; "" if none is heard.
	Copy string
	// Disowns says that the node ignores this machine, because another one has its name.
	Disowns bool
}

// Link is the path to one address of a peer.
type Link struct {
	Addr  string // "ip:port"
	State LinkState
	Heard time.Time // when a datagram last came over this link; zero if none has
}

// LinkState is what the probes of a link have found.
type LinkState string

// The states of a link.
const (
	LinkUp        LinkState = "up"
	LinkUnknown   LinkState = "unknown" // not probed yet, or the peer has never answered a probe
	LinkNoUDP     LinkState = "no-udp"
	LinkSmallOnly LinkState = "small-packets-only"
	LinkNoTCP     LinkState = "no-tcp"
	LinkDown      LinkState = "down"
)

// Addr is the address of the peer's first link, "" for an unknown node.
func (p Peer) Addr() string {
	if len(p.Links) == 0 {
		return ""
	}
	return p.Links[0].Addr
}

// AllSilent reports whether the peer has two or more links, and nothing has come over any of them since the given time.
func (p Peer) AllSilent(since time.Time) bool {
	return len(p.Links) > 1 && !slices.ContainsFunc(p.Links, func(l Link) bool { return l.Heard.After(since) })
}
