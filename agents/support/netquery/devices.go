package netquery

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/nlsock"
)

// Ports returns the devices that belong to a bridge, a bond or another master.
func Ports(master int) ([]netlink.Link, error) {
	ports, err := collect(listDevices(master), func(reply []byte) (netlink.Link, bool) {
		link, err := netlink.LinkDeserialize(nil, slices.Clone(reply))
		return link, err == nil && link.Attrs().MasterIndex == master
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list devices: %w", err)
	}
	return ports, nil
}

func listDevices(master int) nlsock.Request {
	const skipStatistics = 1 << 3 // RTEXT_FILTER_SKIP_STATS
	header := make([]byte, unix.SizeofIfInfomsg)
	brief := optional(unix.IFLA_EXT_MASK, skipStatistics)
	return dump(unix.RTM_GETLINK, header, optional(unix.IFLA_MASTER, master), brief)
}

// MACs caches the MAC addresses of all devices. It lists the devices once, and then follows the kernel's link events, for which
// it keeps a socket open until the process ends. The zero value is ready.
type MACs struct {
	mu       sync.Mutex
	events   *nlsock.Socket
	byDevice map[int][]string // nil while unknown
	complete bool             // byDevice has all devices
	sorted   []string         // nil while out of date
}

// All returns the addresses in order, including the permanent ones of a bond's ports.
func (m *MACs) All() ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.update(); err != nil {
		return nil, fmt.Errorf("cannot list devices: %w", err)
	}
	if m.sorted == nil {
		m.sorted = slices.Concat(slices.Collect(maps.Values(m.byDevice))...)
		slices.Sort(m.sorted)
		m.sorted = slices.Compact(m.sorted)
	}
	return slices.Clone(m.sorted), nil
}

// update applies the pending link events. It lists all devices at first, and after events were lost.
func (m *MACs) update() error {
	if m.events == nil {
		s, err := nlsock.Open(unix.NETLINK_ROUTE)
		if err != nil {
			return err
		}
		devices := unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_LINK}
		if err := unix.Bind(s.FD, &devices); err != nil {
			s.Close()
			return err
		}
		m.events = &s
	}
	if err := m.follow(); err != nil || m.complete {
		return err
	}
	if m.byDevice == nil {
		m.byDevice = map[int][]string{}
	}
	err := listDevices(0).Each(func(reply []byte) bool {
		if device, macs, ok := parseMACs(reply); ok {
			m.byDevice[device] = macs
		}
		return true
	})
	m.complete, m.sorted = err == nil, nil
	if errors.Is(err, ErrInterrupted) { // the next call adds what may be missing
		return nil
	}
	return err
}

// follow applies the link events that are queued. If the kernel has dropped some, it empties the cache.
func (m *MACs) follow() error {
	for {
		datagram, err := m.events.Receive(unix.MSG_DONTWAIT)
		switch {
		case errors.Is(err, unix.EAGAIN):
			return nil
		case errors.Is(err, unix.ENOBUFS), errors.Is(err, unix.EMSGSIZE):
			m.byDevice, m.complete = nil, false
		case err != nil:
			return err
		}
		for event := range nlsock.Messages(datagram) {
			device, macs, ok := parseMACs(event.Body)
			if !ok || m.byDevice == nil {
				continue
			}
			m.byDevice[device], m.sorted = macs, nil
			if event.Kind == unix.RTM_DELLINK {
				delete(m.byDevice, device)
			}
		}
	}
}

// parseMACs reads a struct ifinfomsg and its attributes. It skips a bridge's messages about its ports.
func parseMACs(b []byte) (device int, macs []string, ok bool) {
	if len(b) < unix.SizeofIfInfomsg || b[0] != unix.AF_UNSPEC {
		return 0, nil, false
	}
	all := b[unix.SizeofIfInfomsg:]
	found := [][]byte{nlsock.Find(all, unix.IFLA_ADDRESS)}
	info := nlsock.Find(all, unix.IFLA_LINKINFO)
	if string(nlsock.Find(info, unix.IFLA_INFO_SLAVE_KIND)) == "bond\x00" {
		found = append(found, nlsock.Find(nlsock.Find(info, unix.IFLA_INFO_SLAVE_DATA), unix.IFLA_BOND_SLAVE_PERM_HWADDR))
	}
	var none [6]byte
	for _, mac := range found {
		if len(mac) == len(none) && [6]byte(mac) != none {
			macs = append(macs, net.HardwareAddr(mac).String())
		}
	}
	return number(b[4:]), macs, true
}
