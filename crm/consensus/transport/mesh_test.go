package transport

import (
	"context"
	"net"
	"os"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"systole/integration/waittest"
)

// meshOf starts a node on a free port.
func meshOf(t *testing.T, c Credentials, peers map[string][]string) (*Mesh, <-chan Datagram) {
	s := open(t, c)
	m := OpenMesh(s, MeshOptions{Name: c.Certificate.Leaf.Subject.CommonName, Own: []string{s.Addr()}, Peers: peers})
	t.Cleanup(func() { m.Close() })
	beats := make(chan Datagram, 100)
	m.onBeats.Store(new(func(all []Datagram) {
		for _, d := range all {
			beats <- d
		}
	}))
	return m, beats
}

// eventually has a node probe its peers until something holds.
func eventually(t *testing.T, prober *Mesh, what string, holds func() bool) {
	t.Helper()
	announced := func() bool {
		if holds() {
			return true
		}
		prober.Announce(prober.Own())
		return false
	}
	if !waittest.Within(time.Minute, 100*time.Millisecond, announced) {
		t.Fatalf("never: %s", what)
	}
}

func TestCopyIsNamedAndIgnoredUntilItIsTheOnlyOne(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t)
	a, beats := meshOf(t, ca.node("a"), nil)
	creds, others := ca.node("b"), map[string][]string{"a": a.Own()}
	b, _ := meshOf(t, creds, others)
	a.Introduce("b", b.Addr())
	eventually(t, b, "b is up", func() bool { return a.Peer("b").Links[0].State == LinkUp })

	twin, _ := meshOf(t, creds, others)
	eventually(t, twin, "both sides name the copy", func() bool { return a.Peer("b").Copy == twin.Addr() && twin.Peer("a").Disowns })
	twin.Send("a", ChannelBeat, []byte("copy"))
	b.Send("a", ChannelBeat, []byte("original"))
	if d := <-beats; d.From != "b" || string(d.Payload) != "original" || a.Peer("b").Addr() != b.Addr() {
		t.Errorf("got the beat %q from %q, and b is at %s", d.Payload, d.From, a.Peer("b").Addr())
	}
	raft := a.Listener(ProtoRaft)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, from := range []*Mesh{twin, b} {
		c, err := from.Dial(ctx, "a", ProtoRaft)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	if c, err := raft.Accept(); err != nil || PeerRun(c) != b.wire.(*Secure).sender.Run {
		t.Errorf("the first stream for raft is not the original's: %v", err)
	}

	b.Close()
	moved, _ := meshOf(t, creds, others)
	eventually(t, moved, "the renumbered b is found, and not the copy", func() bool {
		twin.Announce(twin.Own())
		return a.Peer("b").Addr() == moved.Addr() && a.Peer("b").Links[0].State == LinkUp
	})
}

func TestAllSilentNeedsTwoLinks(t *testing.T) {
	now := time.Now()
	old, fresh := Link{Heard: now.Add(-time.Second)}, Link{Heard: now.Add(time.Second)}
	got := []bool{Peer{Links: []Link{old}}.AllSilent(now), Peer{Links: []Link{old, fresh}}.AllSilent(now), Peer{Links: []Link{old, {}}}.AllSilent(now)}
	if want := []bool{false, false, true}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func FuzzProbe(f *testing.F) {
	f.Add(probe{kindAsk, 7, 1, []string{"10.0.0.1:7737", "[fd00::1]:7737"}}.encode(100))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, ok := decodeProbe(b); ok {
			if again, ok := decodeProbe(p.encode(len(b))); !ok || !reflect.DeepEqual(p, again) {
				t.Errorf("%+v became %+v", p, again)
			}
		}
	})
}

func FuzzParseAddr(f *testing.F) {
	for _, s := range []string{"10.0.0.1", "[fd00::1]", "[::ffff:10.0.0.1]:1", "0.0.0.0", "fe80::1%eth0"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if addr, err := ParseAddr(s, 7737); err == nil {
			if again, err := ParseAddr(addr, 1); again != addr {
				t.Errorf("%q became %q, then %q: %v", s, addr, again, err)
			}
		}
	})
}

// faulty is a Wire that loses what a link in some state would lose.
type faulty struct {
	Wire
	state atomic.Value
}

func (f *faulty) is(states ...LinkState) bool {
	return slices.Contains(states, f.state.Load().(LinkState))
}

func (f *faulty) SendTo(addr string, ch Channel, payload []byte) error {
	if f.is(LinkDown, LinkNoUDP) || f.is(LinkSmallOnly) && len(payload) > 1200 {
		return nil
	}
	return f.Wire.SendTo(addr, ch, payload)
}

func (f *faulty) DialAddr(ctx context.Context, addr, name string, p Proto) (net.Conn, error) {
	c, err := f.Wire.DialAddr(ctx, addr, name, p)
	return faultyStream{c, f}, err
}

type faultyStream struct {
	net.Conn
	wire *faulty
}

func (c faultyStream) Write(b []byte) (int, error) {
	if c.wire.is(LinkDown, LinkNoTCP) || c.wire.is(LinkSmallOnly) && len(b) > 1200 {
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Write(b)
}

// faultyLink starts the nodes a and b, and returns a with its wire, which loses nothing yet.
func faultyLink(t *testing.T) (*Mesh, *faulty) {
	ca := newTestCA(t)
	b, _ := meshOf(t, ca.node("b"), nil)
	s := open(t, ca.node("a"))
	w := &faulty{Wire: s}
	w.state.Store(LinkUp)
	a := OpenMesh(w, MeshOptions{Name: "a", Own: []string{s.Addr()}, Peers: map[string][]string{"b": b.Own()}})
	t.Cleanup(func() { a.Close() })
	return a, w
}

func TestProbesShowWhatALinkLoses(t *testing.T) {
	t.Parallel()
	a, w := faultyLink(t)
	for _, want := range []LinkState{LinkUp, LinkNoUDP, LinkUp, LinkSmallOnly, LinkUp, LinkDown, LinkUp, LinkNoTCP, LinkUp} {
		w.state.Store(want)
		if a.Peer("b").Links[0].State == LinkNoTCP || want == LinkNoTCP {
			a.mu.Lock()
			a.peers["b"].links[0].redial() // the next echo may be 15 s away
			a.mu.Unlock()
		}
		eventually(t, a, "the link is "+string(want), func() bool { return a.Peer("b").Links[0].State == want })
	}
}

// A firewall that is being reloaded drops what comes in for a moment. The peer's heartbeats still leave, so only TCP shows the end.
func TestUDPIsProbedWhenTCPWorksAgain(t *testing.T) {
	if testing.Short() {
		t.Skip("a slow test: make suites runs it")
	}
	t.Parallel()
	a, w := faultyLink(t)
	is := func(want LinkState) func() bool {
		return func() bool { return a.Peer("b").Links[0].State == want }
	}
	eventually(t, a, "the link is up", is(LinkUp))
	w.state.Store(LinkDown)
	eventually(t, a, "the link is down", is(LinkDown))

	betweenRounds := func() bool {
		untilNext := a.probeDelay(a.peers["b"], 1)
		return untilNext > probeSingle*7/10 && untilNext < probeSingle*9/10
	}
	if !waittest.Within(time.Minute, 10*time.Millisecond, betweenRounds) {
		t.Fatal("the moment after a round of probes was missed")
	}
	w.state.Store(LinkUp)
	a.mu.Lock()
	a.peers["b"].links[0].redial()
	a.mu.Unlock()
	if !waittest.Within(probeSingle*3/5, 10*time.Millisecond, is(LinkUp)) {
		t.Errorf("the link is still in the state %q", a.Peer("b").Links[0].State)
	}
}
