package kernel

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// This file reads the kernel's requests for POSIX locks and writes the answers. A request must never be lost: its process
// would wait for ever, and could not even be killed.

// Request is a request for a POSIX lock, and with Result its answer (struct dlm_plock_info in linux/dlm_plock.h).
type Request struct {
	Version         [3]uint32
	Op              Op
	Exclusive, Wait bool
	Flags           uint8
	PID             uint32
	Node, Result    int32
	Space           uint32
	// End is the last byte of the range.
	Inode, Start, End, Owner uint64
}

// Op is what a request asks for.
type Op uint8

// The operations. Cancel takes back a request that waits.
const (
	Lock Op = iota + 1
	Unlock
	Test
	Cancel
)

// Closes reports whether the owner has closed the file or was interrupted. Such a request takes no answer.
func (r Request) Closes() bool { return r.Flags&1 != 0 }

// The layout of the mapped file: the sequence number of the latest request, followed by that request.
const (
	numberSize  = 8
	requestSize = 64
)

// Requests reads /dev/dlm_plock. The kernel copies each request straight into a mapped file, which survives a daemon
// restart.
type Requests struct {
	device *os.File
	mapped []byte
}

// OpenRequests opens the device. The file must not outlast a boot.
func OpenRequests(file string) (*Requests, error) {
	f, err := os.OpenFile(file, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r := &Requests{}
	if err = unix.Fallocate(int(f.Fd()), 0, 0, numberSize+requestSize); err == nil {
		r.mapped, err = unix.Mmap(int(f.Fd()), 0, numberSize+requestSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot map %s into memory: %w", file, err)
	}
	if r.device, err = os.OpenFile("/dev/dlm_plock", os.O_RDWR|unix.O_NONBLOCK, 0); err != nil {
		return nil, errors.Join(err, unix.Munmap(r.mapped))
	}
	return r, nil
}

// Interrupt closes the device, which ends a Take.
func (r *Requests) Interrupt() { r.device.Close() }

// Close frees everything. No other call may be under way.
func (r *Requests) Close() {
	r.Interrupt()
	_ = unix.Munmap(r.mapped) // cannot fail for a valid mapping
}

// Holds reports whether the request with this number has been taken from the kernel.
func (r *Requests) Holds(number uint64) bool {
	return binary.NativeEndian.Uint64(r.mapped) == number && binary.NativeEndian.Uint32(r.mapped[numberSize:]) != 0
}

// Take returns the request with this sequence number, which is 1 more than that of the last one handled. It reads the device
// unless the mapped file still holds that request from before a daemon restart. A nonzero until is the read deadline.
func (r *Requests) Take(number uint64, until time.Time) (q Request, err error) {
	if !r.Holds(number) {
		clear(r.mapped[numberSize:])
		binary.NativeEndian.PutUint64(r.mapped, number)
		if err = r.device.SetReadDeadline(until); err == nil {
			_, err = r.device.Read(r.mapped[numberSize:])
		}
	}
	if err == nil {
		_, err = binary.Decode(r.mapped[numberSize:], binary.NativeEndian, &q)
	}
	return q, err
}

// Answer sends the reply q to the kernel, which ignores it if nobody waits for it.
func (r *Requests) Answer(q Request) error { return binary.Write(r.device, binary.NativeEndian, q) }
