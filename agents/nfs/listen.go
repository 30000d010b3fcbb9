package nfs

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// This file makes the running NFS server listen on specific addresses, even on virtual IPs that the node does not have yet.

const port = 2049

// loopback is the only address on which rpc.nfsd opens a socket when the parameter listen is set.
var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// listen adds a socket for each address, except for loopback and repetitions.
func (p paths) listen(addresses []netip.Addr) error {
	for i, address := range addresses {
		if address == loopback || slices.Contains(addresses[:i], address) {
			continue
		}
		if err := p.addSocket(address); err != nil {
			return fmt.Errorf("the NFS server cannot listen on %s: %w", address, err)
		}
	}
	return nil
}

// addSocket hands a listening socket to the kernel's server, which keeps it after we close it (fs/nfsd/nfsctl.c, write_ports).
func (p paths) addSocket(address netip.Addr) error {
	family, local := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Port: port, Addr: address.As16()})
	if address.Is4() {
		family, local = unix.AF_INET, &unix.SockaddrInet4{Port: port, Addr: address.As4()}
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
		unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_FREEBIND, 1))
	if err != nil {
		return err
	}
	if err := unix.Bind(fd, local); err != nil {
		return err
	}
	if err := unix.Listen(fd, unix.SOMAXCONN); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(p.nfsd, "portlist"), []byte(strconv.Itoa(fd)+"\n"), 0)
}
