package guard

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/support/netquery"
)

// Child is the guard process, the fallback for kernels without the nftables guard. It reads the daemon's commands from
// the socket on descriptor 3, and removes the protected addresses when the lease's deadline has passed. It exits when
// it guards nothing and no daemon is connected, and returns the exit status.
func Child() int {
	listener, err := net.FileListener(os.NewFile(3, "guard.sock"))
	if err != nil {
		fmt.Fprintln(os.Stderr, "guard process:", err)
		return 1
	}
	k := &enforcer{addrs: map[Address]time.Duration{}, remove: removeAddress, shorten: shortenAddress}
	k.serve(listener)
	return 0
}

// enforcer is the state of the guard process. serve's goroutine owns it.
type enforcer struct {
	addrs    map[Address]time.Duration // the protected addresses, each with the time at which its valid_lft was last set
	deadline time.Duration             // the end of the lease, on CLOCK_BOOTTIME
	remove   func(Address) error
	// shorten sets the lifetime of an address, if it is there.
	shorten func(a Address, seconds int) (there bool, err error)
}

// command is one line from the daemon.
type command struct {
	line   string
	answer chan string
}

// firstConnectTimeout bounds the wait for the daemon that started this process.
const firstConnectTimeout = 10 * time.Second

// lateCommandTimeout is how long an expiry waits for a renewal that may already be queued on the socket.
const lateCommandTimeout = 5 * time.Millisecond

// pollInterval bounds every wait, because timers stop while the machine is suspended, but the lease does not.
const pollInterval = 250 * time.Millisecond

// serve is the main loop. It runs commands, and removes the addresses when the deadline passes.
func (k *enforcer) serve(listener net.Listener) {
	commands, joined, left := make(chan command), make(chan struct{}), make(chan struct{})
	go accept(listener, commands, joined, left)
	connected, mayExitAt := 0, time.Now().Add(firstConnectTimeout)
	for {
		live := boottime() < k.deadline
		nothingToGuard := len(k.addrs) == 0 || !live
		if connected == 0 && nothingToGuard && time.Now().After(mayExitAt) {
			return // a new daemon starts a new process
		}
		wait := pollInterval
		if live && len(k.addrs) > 0 {
			wait = min(wait, k.deadline-boottime())
		}
		select {
		case <-joined:
			connected++
		case <-left:
			connected--
			mayExitAt = time.Now()
		case c := <-commands:
			c.answer <- k.execute(c.line)
		case <-time.After(wait):
			if live && boottime() >= k.deadline {
				k.expireUnlessRenewed(commands)
			}
		}
	}
}

// expireUnlessRenewed removes the addresses, unless a command with a later deadline is waiting to be read. That happens when this
// process got no CPU time for a while, although the daemon kept renewing.
func (k *enforcer) expireUnlessRenewed(commands <-chan command) {
	late := time.After(lateCommandTimeout)
	for boottime() >= k.deadline {
		select {
		case c := <-commands:
			c.answer <- k.execute(c.line)
		case <-late:
			k.expire()
			return
		}
	}
}

// accept serves every connection in a goroutine of its own; all end with the process.
func accept(listener net.Listener, commands chan<- command, joined, left chan<- struct{}) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		joined <- struct{}{}
		go func() {
			defer func() { conn.Close(); left <- struct{}{} }()
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				c := command{lines.Text(), make(chan string, 1)}
				commands <- c
				if _, err := fmt.Fprintln(conn, <-c.answer); err != nil {
					return
				}
			}
		}()
	}
}

// execute runs one command: "protect DEVICE ADDR", "release DEVICE ADDR", "until NANOSECONDS" or "list".
func (k *enforcer) execute(line string) string {
	fields := strings.Fields(line)
	if len(fields) == 3 && (fields[0] == "protect" || fields[0] == "release") {
		a, err := parse(fields[1], fields[2])
		if err != nil {
			return "error " + err.Error()
		}
		if fields[0] == "release" {
			delete(k.addrs, a) // if nobody removes the address, its valid_lft ends it
			return "ok"
		}
		if _, known := k.addrs[a]; !known {
			k.addrs[a] = 0
		}
		k.applyDeadline()
		return "ok"
	}
	if len(fields) == 2 && fields[0] == "until" {
		ns, err := strconv.ParseInt(fields[1], 10, 64)
		if err != nil {
			return "error not an instant: " + fields[1]
		}
		if longer := time.Duration(ns) - k.deadline; longer < 0 || longer > endless {
			for a := range k.addrs {
				k.addrs[a] = 0 // the last valid_lft no longer fits, so set it again at once
			}
		}
		k.deadline = time.Duration(ns)
		k.applyDeadline()
		return "ok"
	}
	if len(fields) == 1 && fields[0] == "list" {
		answer := "ok"
		for _, a := range k.sorted() {
			answer += " " + a.Device + " " + a.Addr.String()
		}
		return answer
	}
	return "error not a command"
}

func (k *enforcer) sorted() []Address {
	return slices.SortedFunc(maps.Keys(k.addrs), func(a, b Address) int {
		return cmp.Or(cmp.Compare(a.Device, b.Device), a.Addr.Compare(b.Addr))
	})
}

// An address's valid_lft counts whole seconds, and is refreshed at most once per lifetimeStep. The kernel may remove the address
// up to lifetimeEarly too soon. Both are added to the lifetime, so that the address lasts as long as the lease.
const (
	lifetimeStep  = 300 * time.Millisecond
	lifetimeEarly = 20 * time.Millisecond
)

// applyDeadline sets each address's valid_lft to cover the lease, or removes the addresses if it has expired.
func (k *enforcer) applyDeadline() {
	now := boottime()
	if now >= k.deadline {
		k.expire()
		return
	}
	left := k.deadline - now + lifetimeStep + lifetimeEarly
	seconds := int((left + time.Second - 1) / time.Second)
	for a, lastSet := range k.addrs {
		if now-lastSet >= lifetimeStep {
			if there, err := k.shorten(a, seconds); there && err == nil {
				k.addrs[a] = now
			}
		}
	}
	if boottime() >= k.deadline {
		k.expire() // the lease ended meanwhile, and shorten may have recreated an address
	}
}

// expire removes every protected address. They stay protected.
func (k *enforcer) expire() {
	for a := range k.addrs {
		if err := k.remove(a); err != nil {
			fmt.Fprintf(os.Stderr, "guard process: cannot remove %v from %s: %v\n", a.Addr, a.Device, err)
		}
		k.addrs[a] = 0
	}
}

// find returns an address's device, and its entries on that device. A missing device is no error.
func find(a Address) (netlink.Link, []netquery.Address, error) {
	link, err := netlink.LinkByName(a.Device)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	held, err := netquery.FindOnDevice(link.Attrs().Index, a.Addr)
	return link, held, err
}

func removeAddress(a Address) error {
	_, held, err := find(a)
	if err != nil || len(held) == 0 {
		return err
	}
	if err := held[0].Delete(); err != nil && !errors.Is(err, syscall.EADDRNOTAVAIL) {
		return err
	}
	return nil
}

// shortenAddress sets an address's valid_lft, so that the kernel removes it without us. A deprecated address
// (preferred_lft 0) stays so. If an IPv4 address has just been removed, the kernel creates it again, whatever the flags
// (net/ipv4/devinet.c, inet_rtm_newaddr). So an address must be released before it is removed.
func shortenAddress(a Address, seconds int) (there bool, err error) {
	link, held, err := find(a)
	if err != nil || len(held) == 0 {
		return false, err
	}
	return true, netlink.AddrReplace(link, withLifetime(held[0], seconds))
}

func withLifetime(have netquery.Address, seconds int) *netlink.Addr {
	mask := net.CIDRMask(have.Bits, have.IP.BitLen())
	addr := netlink.Addr{
		IPNet: &net.IPNet{IP: have.IP.AsSlice(), Mask: mask},
		Flags: have.Flags, Scope: int(have.Scope), ValidLft: seconds,
	}
	if have.Peer.IsValid() {
		addr.Peer = &net.IPNet{IP: have.Peer.AsSlice(), Mask: mask}
	}
	if have.Flags&syscall.IFA_F_DEPRECATED == 0 {
		addr.PreferedLft = seconds
	}
	return &addr
}
