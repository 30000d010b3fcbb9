package transport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
)

// This file sends and receives datagrams. Reading never waits for a slow consumer: a full queue drops its oldest datagram.

// Queue lengths. A beat (heartbeat) is useless once newer ones have come, so the queue for beats holds about one round of the
// largest cluster (32 nodes, a beat and its answer each).
const (
	beatQueue   = 64
	gossipQueue = 256
)

// readAtOnce is about as many beats as the kernel keeps for a socket.
const readAtOnce = 256

// ErrTooLarge means that a payload has more than MaxDatagram bytes.
var ErrTooLarge = fmt.Errorf("datagram is larger than %d bytes", MaxDatagram)

// SendTo sends a datagram to an address. It returns no error if the network loses the datagram, or if there is no route.
func (s *Secure) SendTo(addr string, ch Channel, payload []byte) error {
	if len(payload) > MaxDatagram {
		return fmt.Errorf("cannot send to %s: %w", addr, ErrTooLarge)
	}
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return fmt.Errorf("cannot send to %q: invalid address, expected IP:PORT", addr)
	}
	packet := make([]byte, 1, 1+sealOverhead+len(payload))
	packet[0] = byte(ch)
	switch ch {
	case ChannelBeat, ChannelProbe:
		packet = s.trust.Load().seal(packet, payload)
	case ChannelGossip:
		packet = append(packet, payload...)
	default:
		return fmt.Errorf("cannot send to %s: there is no channel %d", addr, ch)
	}
	port, from := s.portFor(to.Addr()), netip.Addr{}
	if port.bind.Addr().IsUnspecified() {
		from = s.sources.get(to.Addr())
	}
	err = port.udp.send(packet, from, to)
	switch {
	case err == nil:
		s.counters.sent.Add(1)
	case errors.Is(err, net.ErrClosed):
		return fmt.Errorf("cannot send to %s: %w", addr, net.ErrClosed)
	default:
		s.log.Debug("the kernel could not send a datagram", "peer", addr, "err", err)
	}
	return nil
}

// Datagrams implements Wire.
func (s *Secure) Datagrams(ch Channel) <-chan Datagram {
	switch ch {
	case ChannelBeat:
		return s.beats
	case ChannelGossip:
		return s.gossip
	}
	panic(fmt.Sprintf("transport: channel %d is unknown", ch))
}

// Receive implements Wire.
func (s *Secure) Receive(take func([]Datagram)) { s.onDatagrams.Store(&take) }

// receive reads datagrams until the socket is closed.
func (s *Secure) receive(udp *udpSocket) {
	buf := make([]byte, 1+sealOverhead+MaxDatagram+1) // one byte more than allowed: a packet that fills it is too long
	var beats []Datagram
	for {
		err := udp.receive(buf, readAtOnce, func(packet []byte, from netip.AddrPort) {
			s.opening.Lock()
			ch, payload, ok := s.trust.Load().unwrap(packet)
			s.opening.Unlock()
			if !ok || len(packet) == len(buf) {
				s.counters.refused.Add(1)
				return
			}
			s.counters.received.Add(1)
			d := Datagram{Addr: netip.AddrPortFrom(from.Addr().Unmap(), from.Port()).String(), Channel: ch, Payload: payload}
			if s.onDatagrams.Load() != nil && ch != ChannelGossip {
				d.Sender = senderOf(packet[1:])
				beats = append(beats, d)
			} else {
				s.deliver(ch, d)
			}
		})
		if len(beats) > 0 {
			(*s.onDatagrams.Load())(beats)
			beats = beats[:0]
		}
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			s.log.Warn("a datagram could not be received", "err", err)
			s.pause()
		}
	}
}

// unwrap returns the channel of a packet and a copy of its payload, decrypted if needed.
func (o *opener) unwrap(packet []byte) (ch Channel, payload []byte, ok bool) {
	if len(packet) == 0 {
		return 0, nil, false
	}
	switch ch = Channel(packet[0]); ch {
	case ChannelBeat, ChannelProbe:
		payload, ok = o.open(packet[:1], packet[1:])
	case ChannelGossip:
		payload, ok = append([]byte{}, packet[1:]...), true
	}
	return ch, payload, ok
}

// deliver queues a datagram. If the queue is full, the oldest one is dropped.
func (s *Secure) deliver(ch Channel, d Datagram) {
	queue := s.beats
	if ch == ChannelGossip {
		queue = s.gossip
	}
	for {
		select {
		case queue <- d:
			return
		default:
		}
		select {
		case <-queue:
			s.counters.dropped.Add(1)
		default:
		}
	}
}
