package transport

import (
	"context"
	"net"
	"net/http"
	"time"
)

// This file lets nodes send each other HTTP requests through a Fabric.

// peerKey is the context key for the peer's name.
type peerKey struct{}

// connKey is the context key for the stream of a request.
type connKey struct{}

// ConnContext must be set as http.Server.ConnContext, so that [RequestPeer] works.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	ctx = context.WithValue(ctx, connKey{}, c)
	return context.WithValue(ctx, peerKey{}, PeerName(c))
}

// TolerateClient lets the client of a request pause reading for up to stall; see [Tolerate]. Call it before writing the response.
// The timeout is never restored, because data may still be in transit when the handler returns, so the stream is closed
// afterwards.
func TolerateClient(w http.ResponseWriter, r *http.Request, stall time.Duration) {
	if c, known := r.Context().Value(connKey{}).(net.Conn); known {
		w.Header().Set("Connection", "close")
		Tolerate(c, stall)
	}
}

// RequestPeer returns the verified name of the node that sent a request, or "" if it did not
// come from a node (ProtoJoin, the local socket).
func RequestPeer(r *http.Request) string {
	name, _ := r.Context().Value(peerKey{}).(string)
	return name
}

// RoundTripper sends HTTP requests through f. The host of the URL is a node's name ("http://node2/rpc/orders").
func RoundTripper(f Fabric, p Proto) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, hostport string) (net.Conn, error) {
			node, _, err := net.SplitHostPort(hostport)
			if err != nil {
				return nil, err
			}
			return f.Dial(ctx, node, p)
		},
		MaxConnsPerHost:     connsPerPeer,
		MaxIdleConnsPerHost: connsPerPeer,
		DisableCompression:  true,
	}
}

// connsPerPeer is the largest number of connections to one node; more requests wait for their turn.
// A handshake costs more than many orders, and opening a connection for each of many requests
// would delay the beats. The connections stay open, so that a later order needs no
// handshake. For requests that take long, set MaxConnsPerHost to 0.
const connsPerPeer = 4

// IsNodeRequest reports whether a request has come to a server that uses [ConnContext]: from another node, or from one that joins.
func IsNodeRequest(r *http.Request) bool { return r.Context().Value(connKey{}) != nil }
