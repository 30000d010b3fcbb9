package transport

import (
	"context"
	"crypto/x509"
	"errors"
	"time"
)

// This file decides whether the daemon of a node is running, for the commands that declare a node to be off.

// ErrOldCA is wrapped by the error of a dial if the peer uses a newer CA, and no longer accepts this node's certificate.
var ErrOldCA = errors.New("the cluster has replaced its CA")

var errAnswered = errors.New("the node has answered")

// Answered reports whether the outcome of a dial, or of a request that needed one, shows that the node's daemon is running.
// A refusal by either side does. An open TCP port does not, because the kernel accepts connections for a frozen daemon.
func Answered(err error) bool {
	return err == nil || errors.Is(err, errAnswered) || errors.Is(err, ErrDisowned)
}

// Alive reports whether a node answers a new stream on any link, or has sent a datagram after the given time.
func Alive(ctx context.Context, f Fabric, node string, since time.Time) bool {
	heard := func() bool { return f.Peer(node).Heard.After(since) }
	if heard() {
		return true
	}
	c, err := f.Dial(ctx, node, ProtoRPC)
	if err == nil {
		c.Close()
	}
	return Answered(err) || heard()
}

// markedError is an error that also matches a second one, which is not part of its text.
type markedError struct {
	error
	mark error
}

func (e markedError) Unwrap() []error { return []error{e.error, e.mark} }

// markAnswer adds errAnswered to the error of a dial if the peer showed a certificate with the expected name, even an untrusted
// one: that proves that its daemon runs. It also adds [ErrOldCA] if the certificate is from a newer, unknown CA.
func markAnswer(err error, name string, peer *x509.Certificate, own *Credentials) error {
	if peer == nil {
		return err
	}
	peerName, peerGeneration, _ := NodeOf(peer) // "" for a server that is no node
	if peerName == "" || peerName != name {
		return err
	}
	_, ownGeneration, _ := NodeOf(own.Certificate.Leaf)
	if errors.Is(err, ErrWrongCluster) && peerGeneration > ownGeneration {
		err = markedError{err, ErrOldCA}
	}
	return markedError{err, errAnswered}
}
