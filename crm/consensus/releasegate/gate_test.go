package releasegate

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/conf/release"
	"systole/crm/consensus/transport"
)

// network is the fabric below a gate, with one other node, b.
type network struct {
	transport.Fabric

	mu       sync.Mutex
	version  string // of b; "" if it does not answer
	sent     int
	take     func([]transport.Datagram)
	incoming chan net.Conn
}

func (n *network) runs(version string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.version = version
}

func (n *network) ask(context.Context, string) (string, error) {
	time.Sleep(10 * time.Millisecond)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.version == "" {
		return "", errors.New("connection refused")
	}
	return n.version, nil
}

func (n *network) Send(string, transport.Channel, []byte) error { n.sent++; return nil }
func (n *network) Close() error                                 { close(n.incoming); return nil }
func (n *network) Listener(transport.Proto) net.Listener        { return arrivals{incoming: n.incoming} }

func (n *network) Peer(string) transport.Peer { return transport.Peer{Links: []transport.Link{{}}} }

func (n *network) Serve(_ transport.Channel, take func([]transport.Datagram)) { n.take = take }

func (n *network) Dial(context.Context, string, transport.Proto) (net.Conn, error) {
	return &stream{}, nil
}

type arrivals struct {
	net.Listener
	incoming chan net.Conn
}

func (a arrivals) Accept() (net.Conn, error) {
	if c, open := <-a.incoming; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

// stream is a connection with the process run of node b.
type stream struct {
	net.Conn
	run uint64
}

func (*stream) PeerName() string  { return "b" }
func (s *stream) PeerRun() uint64 { return s.run }
func (*stream) Close() error      { return nil }

// bench has a gate, and counts what has passed it inwards.
type bench struct {
	*testing.T
	*network
	gate     *Gate
	received int
	accepted chan net.Conn
}

func onBench(t *testing.T, f func(b *bench)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{T: t, network: &network{incoming: make(chan net.Conn)}, accepted: make(chan net.Conn, 100)}
		b.gate = New(b.network, "a", b.ask, slog.New(slog.DiscardHandler))
		b.gate.Serve(transport.ChannelBeat, func(all []transport.Datagram) { b.received += len(all) })
		listener := b.gate.Listener(transport.ProtoRaft)
		go func() {
			for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
				b.accepted <- c
			}
		}()
		f(b)
		b.gate.Close()
		time.Sleep(answerTimeout)
	})
}

func (b *bench) beat(run uint64) {
	b.take([]transport.Datagram{{From: "b", Sender: transport.Sender{Run: run}}})
}

// passes sends a datagram and a stream in each direction, and fails unless all of them pass, or none.
func (b *bench) passes(run uint64, want bool) {
	b.Helper()
	received, sent, accepted := b.received, b.sent, len(b.accepted)
	b.beat(run)
	b.gate.Send("b", transport.ChannelBeat, nil)
	b.incoming <- &stream{run: run}
	_, err := b.gate.Dial(b.Context(), "b", transport.ProtoRaft)
	synctest.Wait()
	got := [...]bool{b.received > received, b.sent > sent, len(b.accepted) > accepted, err == nil}
	if got != [...]bool{want, want, want, want} {
		b.Fatalf("datagram in, datagram out, stream in and stream out have passed: %v, want all %v", got, want)
	}
}

func TestOldMemberIsKeptOutFromItsFirstDatagram(t *testing.T) {
	onBench(t, func(b *bench) {
		b.runs(release.Oldest())
		b.beat(1)
		time.Sleep(retryInterval)
		b.passes(1, true)

		b.runs("1.3.0")
		b.passes(2, false)
		time.Sleep(time.Minute)
		b.passes(2, false)
		if err := b.gate.Refusals()["b"]; err == nil || !strings.Contains(err.Error(), "b runs Systole 1.3.0") {
			b.Errorf("the refusal is %v", err)
		}

		b.runs("") // it is too busy to answer, or has been stopped
		time.Sleep(time.Minute)
		b.passes(2, false)
		if refusals := b.gate.Refusals(); len(refusals) > 0 {
			b.Errorf("a daemon that does not answer is still reported: %v", refusals)
		}

		b.runs(release.Version())
		time.Sleep(2 * refusedRecheck)
		b.beat(3)
		time.Sleep(retryInterval)
		b.passes(3, true)
	})
}

func TestNodeWithoutTCPPassesLate(t *testing.T) {
	onBench(t, func(b *bench) {
		b.beat(1)
		time.Sleep(answerTimeout + 2*retryInterval)
		b.passes(1, true)
	})
}

func TestOldNodeThatStartsJustAfterThisOne(t *testing.T) {
	onBench(t, func(b *bench) {
		b.gate.Send("b", transport.ChannelBeat, nil)
		time.Sleep(answerTimeout - retryInterval)
		b.beat(1)
		time.Sleep(answerTimeout / 2)
		b.runs("1.3.0")
		b.passes(1, false)
	})
}
