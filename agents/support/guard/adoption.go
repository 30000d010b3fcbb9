package guard

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"

	"systole/agents/internal/addrs"
	"systole/agents/internal/links"
	"systole/agents/support/guard/ruleset"
)

// This file lets a new daemon adopt the nftables tables of the previous one. It distinguishes them from tables that
// were loaded from a saved firewall, whose addresses may be long out of date.

// writerID identifies the boot and the daemon that wrote a table. It is stored as the comment of the table's first rule.
type writerID struct{ boot, daemon string }

const writerFormat = "do not save this table: boot %s daemon %s"

func newWriterID(runDir string) writerID {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it, all boots get the same ID
	return writerID{boot: fmt.Sprintf("%.4x", sha256.Sum256(boot)), daemon: fmt.Sprintf("%.4x", sha256.Sum256([]byte(runDir)))}
}

func (s writerID) String() string { return fmt.Sprintf(writerFormat, s.boot, s.daemon) }

func (n *nft) writerOf(t *nftables.Table) (s writerID) {
	for _, comment := range n.comments(t, chainOut) {
		if _, err := fmt.Sscanf(comment, writerFormat, &s.boot, &s.daemon); err == nil {
			return s
		}
	}
	return writerID{}
}

// tables returns our tables by name, without those of another daemon on this machine.
func (n *nft) tables() (map[string]*nftables.Table, error) {
	all, err := n.conn.ListTablesOfFamily(nftables.TableFamilyNetdev)
	ours := map[string]*nftables.Table{}
	for _, t := range all {
		if strings.HasPrefix(t.Name, tablePrefix) && !n.ofOtherDaemon(t) {
			ours[t.Name] = t
		}
	}
	return ours, err
}

func (n *nft) ofOtherDaemon(t *nftables.Table) bool {
	s := n.writerOf(t)
	return s.boot == n.writerID.boot && s.daemon != n.writerID.daemon
}

func deviceOf(t *nftables.Table) string {
	return ruleset.Unescape(strings.TrimPrefix(t.Name, tablePrefix))
}

// exists is false only if the device is known to be missing.
func exists(device string) bool {
	_, err := links.Find(device)
	return !errors.Is(err, links.ErrUnusable)
}

// elements returns the contents of some sets of a table. A missing set is empty.
func (n *nft) elements(t *nftables.Table, names ...string) (map[Address]nftables.SetElement, error) {
	all := map[Address]nftables.SetElement{}
	for _, name := range names {
		elements, err := n.conn.GetSetElements(&nftables.Set{Table: t, Name: name})
		if err != nil && !errors.Is(err, syscall.ENOENT) {
			return nil, err
		}
		for _, e := range elements {
			if ip, ok := netip.AddrFromSlice(e.Key); ok {
				all[Address{deviceOf(t), ip}] = e
			}
		}
	}
	return all, nil
}

// claimTimeout is how long an adopted address that may be outdated stays guarded, unless an agent calls Protect for it again.
const claimTimeout = 10 * time.Second

// protected adopts and returns the addresses in our tables. An address may be outdated if its table was saved in an earlier boot,
// or if no device has the address. Such an address is marked as unconfirmed, and is released after claimTimeout.
func (n *nft) protected() (as []Address, err error) {
	tables, err := n.tables()
	if err != nil {
		return nil, err
	}
	for _, t := range tables {
		guarded, err := n.elements(t, setGuarded4, setGuarded6)
		if err != nil {
			return nil, err
		}
		boot := n.writerOf(t).boot
		fromEarlierBoot := boot != "" && boot != n.writerID.boot
		for a := range guarded {
			n.addrs[a] = true
			n.frames.add(a)
			as = append(as, a)
			if fromEarlierBoot {
				n.unconfirmed[a] = boottime() + claimTimeout
			}
		}
	}
	onMachine, err := configured()
	if err != nil {
		return nil, err
	}
	for _, a := range as {
		if !onMachine[a.Addr] {
			n.unconfirmed[a] = boottime() + claimTimeout
		}
	}
	return as, nil
}

// loopbackIndex is the index of lo in every network namespace.
const loopbackIndex = 1

// configured returns the addresses of all devices except lo, where nothing is guarded.
func configured() (map[netip.Addr]bool, error) {
	all, err := addrs.Dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	onMachine := map[netip.Addr]bool{}
	for _, a := range all {
		if ip, ok := netip.AddrFromSlice(a.IP); ok && a.LinkIndex != loopbackIndex {
			onMachine[ip.Unmap()] = true
		}
	}
	return onMachine, err
}
