package kernel

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// This file follows the kernel's uevents, to know which mounts and unmounts of lockspaces are blocked until user space
// answers. It must never report an unmount that the kernel has not announced: that node may still be writing.

// Wait is the kind of operation on a lockspace that waits for [Events.Answer].
type Wait int

// The operations that can wait.
const (
	Nothing Wait = iota
	Mount
	Unmount
)

// Events follows the kernel's events. It is safe for concurrent use.
type Events struct {
	socket *os.File
	notify func()

	mu     sync.Mutex // guards what follows, and is held while the socket is read, which never waits
	buffer []byte
	waits  map[Space]Wait
}

// Listen subscribes to the events, and finds the operations that already wait. notify is called after each event of the
// lock manager or GFS2.
func Listen(notify func()) (*Events, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_KOBJECT_UEVENT)
	if err != nil {
		return nil, fmt.Errorf("cannot listen for kernel events: %w", err)
	}
	e := &Events{socket: os.NewFile(uintptr(fd), "uevents"), notify: notify, buffer: make([]byte, 16<<10), waits: map[Space]Wait{}}
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1}); err != nil {
		e.Close()
		return nil, fmt.Errorf("cannot listen for kernel events: %w", err)
	}
	e.recoverWaits()
	return e, nil
}

// Run reads events until Close is called.
func (e *Events) Run() {
	if conn, err := e.socket.SyscallConn(); err == nil {
		_ = conn.Read(func(fd uintptr) (done bool) { e.drain(fd); return false }) // it ends with the error that the file is closed
	}
}

// Close ends Run.
func (e *Events) Close() { e.socket.Close() }

// Waits returns the waiting operation of each lockspace, after reading all pending events.
func (e *Events) Waits() map[Space]Wait {
	if conn, err := e.socket.SyscallConn(); err == nil {
		_ = conn.Control(e.drain) // fails only after Close
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.waits)
}

// Answer lets a mount or unmount go on, or makes a mount fail with an error number.
func (e *Events) Answer(s Space, refusal unix.Errno) error {
	e.mu.Lock() // the next event of the lockspace must come after the deletion
	defer e.mu.Unlock()
	err := write(s.control("event_done"), strconv.Itoa(-int(refusal)))
	if err == nil {
		delete(e.waits, s)
	}
	return err
}

func (e *Events) drain(fd uintptr) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for {
		n, from, err := unix.Recvfrom(int(fd), e.buffer, 0)
		switch sender, _ := from.(*unix.SockaddrNetlink); {
		case errors.Is(err, unix.ENOBUFS): // events were lost: discard the queued ones, and rebuild the state from the kernel's log
			for err = nil; err == nil; {
				_, _, err = unix.Recvfrom(int(fd), e.buffer, 0)
			}
			e.recoverWaits()
			e.notify()
		case err != nil:
			return
		case sender != nil && sender.Pid == 0: // sent by the kernel
			if space, wait, relevant := parseEvent(string(e.buffer[:n])); relevant {
				if space != "" {
					e.waits[space] = wait
				}
				e.notify()
			}
		}
	}
}

// parseEvent parses a uevent. relevant is true for events of the lock manager and of GFS2; the latter name no lockspace.
func parseEvent(text string) (_ Space, _ Wait, relevant bool) {
	fields := map[string]string{}
	for field := range strings.SplitSeq(text, "\x00") {
		name, value, _ := strings.Cut(field, "=")
		fields[name] = value
	}
	if fields["SUBSYSTEM"] != "dlm" {
		return "", Nothing, fields["SUBSYSTEM"] == "gfs2"
	}
	return Space(fields["LOCKSPACE"]), map[string]Wait{"online": Mount, "offline": Unmount}[fields["ACTION"]], true
}

// recoverWaits finds the operations that began to wait while nobody listened, from the kernel's log. Without the log,
// it finds only a mount that has no id yet.
func (e *Events) recoverWaits() {
	clear(e.waits)
	spaces, _ := Spaces() // the caller that acts on them gets the error too
	for _, s := range spaces {
		if state, err := s.State(); err == nil && len(state.Members) == 0 && state.ID == 0 {
			e.waits[s] = Mount
		}
	}
	if len(spaces) == 0 {
		return
	}
	fd, err := unix.Open("/dev/kmsg", unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer unix.Close(fd)
	for {
		n, err := unix.Read(fd, e.buffer)
		if err != nil && !errors.Is(err, unix.EPIPE) { // EPIPE only means that old lines were overwritten
			return
		}
		if space, wait, ok := parseLog(string(e.buffer[:max(n, 0)])); ok {
			e.waits[space] = wait
		}
	}
}

// logLine is a record of /dev/kmsg. Only the kernel can write one whose first number is below 8.
var logLine = regexp.MustCompile(`^[0-7],[^;]*;dlm: (\S+): (joining the lockspace group|leaving the lockspace group|group event done)`)

func parseLog(line string) (_ Space, _ Wait, ok bool) {
	m := logLine.FindStringSubmatch(line)
	if m == nil {
		return "", Nothing, false
	}
	return Space(m[1]), map[string]Wait{"joining the lockspace group": Mount, "leaving the lockspace group": Unmount}[m[2]], true
}
