// Package links asks the kernel whether a network device can carry packets, and waits for it to
// announce a change of devices, addresses or routes. It never changes anything.
package links

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"syscall"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// ErrUnusable is wrapped by the errors for a device that is missing, is down or has no carrier.
var ErrUnusable = errors.New("the device cannot be used")

// unusable is an error that matches ErrUnusable, with a message of its own.
type unusable string

func (u unusable) Error() string { return string(u) }
func (unusable) Unwrap() error   { return ErrUnusable }

// Unusable makes an error that wraps [ErrUnusable] without repeating its text.
func Unusable(format string, args ...any) error { return unusable(fmt.Sprintf(format, args...)) }

// Find returns the device of a name, whatever its state.
func Find(name string) (netlink.Link, error) {
	link, err := netlink.LinkByName(name)
	if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
		return nil, Unusable("no device %s on this node", name)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot look up device %s: %w", name, err)
	}
	return link, nil
}

// longestName is the limit for an alternative device name (ALTIFNAMSIZ of linux/if.h).
const longestName = 127

func ValidName(name string) bool {
	return len(name) <= longestName && !strings.ContainsAny(name, "/ :")
}

// MainName returns the name that a device has in /proc and /sys; that of a missing device stays as it is.
func MainName(name string) string {
	if name == "" {
		return ""
	}
	link, err := Find(name)
	if err != nil {
		return name
	}
	return link.Attrs().Name
}

// Up returns nil if the device is switched on.
func Up(link netlink.Link) error {
	if link.Attrs().RawFlags&unix.IFF_UP == 0 {
		return Unusable("device %s is down", link.Attrs().Name)
	}
	return nil
}

// Carrier returns nil if the device is switched on and has a link. It goes by IFF_LOWER_UP,
// because the kernel may take a second to bring IFF_RUNNING up to date.
func Carrier(link netlink.Link) error {
	if err := Up(link); err != nil || link.Attrs().RawFlags&unix.IFF_LOWER_UP != 0 {
		return err
	}
	return Unusable("device %s has no link (carrier)", link.Attrs().Name)
}

// Forwards6 reports whether the machine acts as an IPv6 router on a device.
func Forwards6(link netlink.Link) bool {
	value, _ := os.ReadFile("/proc/sys/net/ipv6/conf/" + link.Attrs().Name + "/forwarding") // missing without IPv6
	return len(value) > 0 && value[0] != '0'
}

// The announcements that [Await] can listen to.
const (
	Devices    = unix.RTNLGRP_LINK
	Addresses4 = unix.RTNLGRP_IPV4_IFADDR
	Addresses6 = unix.RTNLGRP_IPV6_IFADDR
)

// Await blocks until changed returns true, and returns false if ctx ends first. It calls changed at once, and again after each
// message in the netlink groups that isRelevant accepts (nil accepts all). If it cannot subscribe, it only waits for ctx.
func Await(ctx context.Context, changed func() bool, isRelevant func(syscall.NetlinkMessage) bool, groups ...uint) bool {
	return await(ctx, changed, isRelevant, nil, groups)
}

// AwaitRoute is like [Await], but also listens for changes of the routes to one prefix. A socket filter drops the messages about
// other routes, because a router's tables change all the time.
func AwaitRoute(ctx context.Context, to netip.Prefix, changed func() bool,
	isRelevant func(syscall.NetlinkMessage) bool, groups ...uint) bool {
	routes := uint(unix.RTNLGRP_IPV6_ROUTE)
	if to.Addr().Is4() {
		routes = unix.RTNLGRP_IPV4_ROUTE
	}
	return await(ctx, changed, isRelevant, onlyRoutesTo(to), append(groups, routes))
}

func await(ctx context.Context, changed func() bool, isRelevant func(syscall.NetlinkMessage) bool,
	filter []unix.SockFilter, groups []uint) bool {
	s, err := nl.Subscribe(unix.NETLINK_ROUTE, groups...)
	if err != nil {
		<-ctx.Done()
		return false
	}
	defer s.Close()
	if filter != nil {
		program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
		if unix.SetsockoptSockFprog(s.GetFd(), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program) != nil {
			<-ctx.Done()
			return false
		}
	}
	defer context.AfterFunc(ctx, s.Close)()
	for recheck := true; ctx.Err() == nil; {
		if recheck && changed() {
			return true
		}
		messages, _, err := s.Receive()
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return ctx.Err() == nil
		}
		recheck = err != nil // announcements were lost
		for _, m := range messages {
			recheck = recheck || isRelevant == nil || isRelevant(m)
		}
	}
	return false
}

// ReportsFailure reports whether a netlink message is about a device that is deleted, is down or has no carrier.
func ReportsFailure(m syscall.NetlinkMessage) bool {
	const works = unix.IFF_UP | unix.IFF_LOWER_UP
	return m.Header.Type == unix.RTM_DELLINK ||
		m.Header.Type == unix.RTM_NEWLINK && len(m.Data) >= unix.SizeofIfInfomsg && nl.DeserializeIfInfomsg(m.Data).Flags&works != works
}

// DeviceIndex returns the index of the device that an announcement of [Devices] or of addresses is about.
func DeviceIndex(m syscall.NetlinkMessage) int {
	if len(m.Data) < 8 {
		return 0
	}
	return int(nl.NativeEndian().Uint32(m.Data[4:])) // the same place in ifinfomsg and ifaddrmsg
}
