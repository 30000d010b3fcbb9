package releasegate

import (
	"context"
	"net"
	"slices"

	"systole/crm/consensus/transport"
)

// This file applies the gate's decisions to datagrams and streams.

// Send implements transport.Fabric. A datagram for a node that is not admitted is lost.
func (g *Gate) Send(node string, ch transport.Channel, payload []byte) error {
	if g.track(node, unknownProcess).state != admitted {
		return nil
	}
	return g.Fabric.Send(node, ch, payload)
}

// Serve implements transport.Fabric.
func (g *Gate) Serve(ch transport.Channel, take func([]transport.Datagram)) {
	isKeptOut := func(d transport.Datagram) bool { return g.track(d.From, d.Sender.Run).state != admitted }
	g.Fabric.Serve(ch, func(all []transport.Datagram) {
		if passed := slices.DeleteFunc(all, isKeptOut); len(passed) > 0 {
			take(passed)
		}
	})
}

// Dial implements transport.Fabric. The stream is opened first, so that a node that is off fails as quickly as without the gate.
func (g *Gate) Dial(ctx context.Context, node string, p transport.Proto) (net.Conn, error) {
	if known := g.track(node, unknownProcess); known.state == refused && known.isAnswering {
		return nil, known.refusal
	}
	c, err := g.Fabric.Dial(ctx, node, p)
	if err != nil {
		return nil, err
	}
	if err := g.await(ctx, node, unknownProcess); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Listener implements transport.Fabric.
func (g *Gate) Listener(p transport.Proto) net.Listener {
	l := &listener{Listener: g.Fabric.Listener(p), passed: make(chan net.Conn)}
	var end context.CancelCauseFunc
	l.ctx, end = context.WithCancelCause(g.ctx)
	go func() {
		for {
			c, err := l.Listener.Accept()
			if err != nil {
				end(err)
				return
			}
			go l.passIfAdmitted(g, c) // a node that is being asked must not hold up the others
		}
	}()
	return l
}

// listener returns the streams of admitted nodes.
type listener struct {
	net.Listener
	passed chan net.Conn
	ctx    context.Context // ends with the error of the inner listener
}

func (l *listener) passIfAdmitted(g *Gate, c net.Conn) {
	if g.await(l.ctx, transport.PeerName(c), transport.PeerRun(c)) != nil {
		c.Close()
		return
	}
	select {
	case l.passed <- c:
	case <-l.ctx.Done():
		c.Close()
	}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.passed:
		return c, nil
	case <-l.ctx.Done():
		return nil, context.Cause(l.ctx)
	}
}
