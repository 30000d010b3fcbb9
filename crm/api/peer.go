package api

import (
	"cmp"
	"context"
	"os"
)

// This file says who sends a request.

// Peer is who sends a request. On the local socket the kernel gives UID and GID. On the node port the certificate gives
// Node, and that node says for which User it asks.
type Peer struct {
	User string // login name, or the number where there is none
	UID  int    // -1 for a node
	GID  int
	Node string // the other node's name, empty on the local socket
	// Account is set for a person who has signed in to the console as User. The console has checked
	// the password. Such a person has only the rights that the access lists give to User.
	Account bool
	// Caller says what has started the tool, such as "alert pager", if that was not a person. It is only for the history.
	Caller string
}

// LocalRoot reports whether the request comes from root, or the daemon's own user, on the local socket.
func (p Peer) LocalRoot() bool {
	return p.Node == "" && !p.Account && (p.UID == 0 || p.UID == os.Getuid())
}

// Called returns the requester's name for the history, such as "root for alert pager".
func (p Peer) Called() string {
	name := cmp.Or(p.User, "hacluster")
	if p.Caller != "" {
		name += " for " + p.Caller
	}
	return name
}

// The headers with which a node passes a request on, or root asks in the name of somebody else.
const (
	UserHeader    = "X-Systole-User"    // [Peer.User]
	AccountHeader = "X-Systole-Account" // present for [Peer.Account]
	CallerHeader  = "X-Systole-Caller"  // [Peer.Caller]
)

type peerKey struct{}

// PeerFrom returns who sent the request with this context; the zero Peer outside a request.
func PeerFrom(ctx context.Context) Peer {
	p, _ := ctx.Value(peerKey{}).(Peer)
	return p
}

// WithPeer returns a context for requests of p. The daemon's own requests and tests use it.
func WithPeer(ctx context.Context, p Peer) context.Context {
	return context.WithValue(ctx, peerKey{}, p)
}
