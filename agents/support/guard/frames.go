package guard

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file keeps the guarded addresses "live" (allowed to answer) by extending the timeouts of their elements in nftables sets.
// It sends renewal frames: packets to lo, on which nftables rules act (framerules.go). Unlike a transaction, a frame never waits
// for the kernel's commit lock. Each renewal is verified by reading an element back. Two terms: a "lane" is the live set of one
// device and address family. A "ticket" is a set element that lasts one jiffy; the rules ignore a frame whose ticket has expired,
// so a process that was paused cannot apply an outdated timeout.

var (
	errNoRules  = errors.New("the rules for renewal frames are missing")
	errNoEffect = errors.New("renewal frames have no effect")
)

// frames sends the renewals. It is safe for concurrent use.
type frames struct {
	jiffy time.Duration

	mu      sync.Mutex
	lanes   map[lane]*laneState
	sockets *frameSockets // nil until the first frame
	ticket  uint32        // the number of the last ticket issued
}

// laneState has the addresses of one live set.
type laneState struct {
	set set
	key secret // authenticates our frames to the rules; zero while no rules are known to work
	// An unverified address's element may be missing, or come from a transaction, so it is renewed and read back alone.
	verified, unverified []netip.Addr
	failed               bool // the last renewal failed
}

func newFrames() *frames {
	resolution := unix.NsecToTimespec(int64(minResolution))
	_ = unix.ClockGetres(unix.CLOCK_MONOTONIC_COARSE, &resolution) // every kernel has this clock
	return &frames{jiffy: time.Duration(resolution.Nano()), lanes: map[lane]*laneState{}}
}

func (f *frames) add(a Address) {
	f.mu.Lock()
	defer f.mu.Unlock()
	l := laneOf(a)
	if f.lanes[l] == nil {
		live := l.live()
		f.lanes[l] = &laneState{set: set{live.Table.Name, live.Name}}
	}
	t := f.lanes[l]
	t.remove(a.Addr)
	t.unverified = append(t.unverified, a.Addr)
}

// remove returns when no frame can renew the address any more.
func (f *frames) remove(a Address) {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.lanes[laneOf(a)]
	if t == nil {
		return
	}
	t.remove(a.Addr)
	if len(t.verified)+len(t.unverified) == 0 {
		delete(f.lanes, laneOf(a))
	}
}

func (t *laneState) remove(addr netip.Addr) {
	same := func(other netip.Addr) bool { return other == addr }
	t.verified = slices.DeleteFunc(t.verified, same)
	t.unverified = slices.DeleteFunc(t.unverified, same)
}

// markUnverified makes the next renewal read every element back, because a transaction may have rewritten the elements.
func (f *frames) markUnverified() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, t := range f.lanes {
		t.markUnverified()
	}
}

func (t *laneState) markUnverified() {
	t.unverified = append(t.unverified, t.verified...)
	t.verified = nil
}

// failing returns the lanes on which the last renewal failed.
func (f *frames) failing() (lanes []lane) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for l, t := range f.lanes {
		if t.failed {
			lanes = append(lanes, l)
		}
	}
	return lanes
}

// use sets the secret of a lane whose rules have just been written.
func (f *frames) use(l lane, key secret) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if t := f.lanes[l]; t != nil {
		t.key = key
		t.markUnverified()
	}
}

// close ends all renewals.
func (f *frames) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.lanes)
	sockets := f.sockets
	f.sockets = nil
	if sockets == nil {
		return nil
	}
	return errors.Join(unix.Close(sockets.packet), sockets.reader.close())
}

// grant is the timeout that the kernel was given. Frames offer only fixed timeouts, so it is shortfall less than the lease.
type grant struct{ timeout, shortfall time.Duration }

// renew lets all addresses answer for at most the remaining time, and returns the grant with the largest shortfall.
func (f *frames) renew(remaining func() time.Duration) (least grant, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for l, t := range f.lanes {
		r := round{frames: f, family: l.family, state: t, remaining: remaining, least: &least}
		failure := r.renewAll()
		t.failed = failure != nil
		err = cmp.Or(err, failure)
	}
	return least, err
}

// round is one renewal on one lane.
type round struct {
	frames    *frames
	family    family
	state     *laneState
	remaining func() time.Duration
	least     *grant
}

const (
	// framesPerTicket is how many frames share a ticket. They take a small part of the shortest jiffy.
	framesPerTicket = 16
	// attempts bounds the retries. About one attempt in a hundred fails, because its ticket expires too early.
	attempts = 8
)

// renewAll renews the verified addresses in batches, and then each unverified one alone.
func (r round) renewAll() (err error) {
	t := r.state
	if t.key == (secret{}) {
		return errNoRules
	}
	if r.frames.sockets == nil {
		if r.frames.sockets, err = openFrameSockets(); err != nil {
			return err
		}
	}
	for some := range slices.Chunk(t.verified, framesPerTicket) {
		if err := r.renew(some); err != nil {
			return err
		}
	}
	for len(t.unverified) > 0 {
		if err := r.renew(t.unverified[:1]); err != nil {
			return err
		}
		t.verified = append(t.verified, t.unverified[0])
		t.unverified = t.unverified[1:]
	}
	return nil
}

// renew renews some addresses under one ticket. It retries if the ticket expired, or the last element is not as expected.
func (r round) renew(addrs []netip.Addr) error {
	how := opRenew
	for range attempts {
		r.frames.ticket++
		ticket := r.frames.ticket
		if err := r.send(request{op: opTicket, ticket: ticket}); err != nil {
			return err
		}
		now := boottime()
		remaining := r.remaining()                      // read after the ticket is issued, so that a pause voids the frames
		asked, given := request{op: opSilence}, grant{} // unless enough of the lease is left
		if step, ok := stepWithin(remaining); ok {
			asked = request{op: how, ticket: ticket, step: step}
			given = grant{timeouts[step], remaining - timeouts[step]}
		}
		for _, addr := range addrs {
			asked.addr = addr
			if err := r.send(asked); err != nil {
				return err
			}
		}
		if len(addrs) > 1 && !r.ticketValid(ticket) { // only the last element is read back, and it could match by chance
			continue
		}
		e, err := r.frames.sockets.reader.element(r.state.set, asked.addr)
		switch {
		case err != nil:
			return err
		case !e.matches(given.timeout, boottime()-now, r.frames.jiffy): // the frame had no effect: try again
		case e.present && e.timeout < longest-time.Second: // a transaction created the element: have a frame recreate it
			how = opReplace
		default:
			if given.shortfall >= r.least.shortfall {
				*r.least = given
			}
			return nil
		}
	}
	return errNoEffect
}

// ticketValid reports whether a ticket is known to be still valid.
func (r round) ticketValid(ticket uint32) bool {
	frame := request{ticket: ticket}.frame(r.family, secret{})
	key, _ := netip.AddrFromSlice(frame[r.family.source:][:r.family.length])
	e, err := r.frames.sockets.reader.element(set{r.state.set.table, r.family.tickets()}, key)
	return err == nil && e.present
}

// matches reports whether the element's expiry shows that it was given this timeout, elapsed ago. For 0, it must be absent.
func (e element) matches(timeout, elapsed, jiffy time.Duration) bool {
	if timeout == 0 || !e.present {
		return timeout == 0 && !e.present
	}
	longEnough := e.expires >= timeout-2*jiffy-time.Millisecond // it is rounded down, and a jiffy may have passed
	return e.expires > 0 && longEnough && elapsed+e.expires <= timeout+jiffy
}

// send returns when the kernel has acted on the frame.
func (r round) send(asked request) error {
	frame := asked.frame(r.family, r.state.key)
	to := unix.RawSockaddrLinklayer{Family: unix.AF_PACKET, Ifindex: loopbackIndex, Halen: 6}
	to.Protocol = binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, r.family.ethertype))
	// The call never blocks, so RawSyscall avoids waking the Go runtime's monitor thread.
	_, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(r.frames.sockets.packet), uintptr(unsafe.Pointer(&frame)),
		frameLength, unix.MSG_DONTWAIT, uintptr(unsafe.Pointer(&to)), unix.SizeofSockaddrLinklayer)
	switch errno {
	case unix.ENOBUFS: // success: our rules drop each frame that they have handled
		return nil
	case 0:
		r.state.key = secret{} // no rule dropped the frame, so a capture may have seen the secret
		return errNoRules
	}
	return fmt.Errorf("cannot send a renewal frame to lo: %w", errno)
}

// frameSockets send the frames and read their effect. The packet socket has no protocol, so it receives nothing.
type frameSockets struct {
	packet int
	reader *netfilter
}

func openFrameSockets() (*frameSockets, error) {
	packet, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot open a packet socket: %w", err)
	}
	reader, err := openNetfilter()
	if err != nil {
		unix.Close(packet)
		return nil, err
	}
	return &frameSockets{packet, reader}, nil
}
