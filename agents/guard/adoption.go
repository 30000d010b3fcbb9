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

	"systole/agents/guard/ruleset"
	"systole/agents/internal/addrs"
	"systole/agents/internal/links"
)

// This file lets a new daemon adopt the nftables tables of the previous one. It distinguishes them from tables that
// were loaded from a saved firewall, whose addresses may be long out of date.

// stamp identifies the boot and the daemon that wrote a table. It is the first rule's comment; release 1.0.0 wrote none.
type stamp struct{ boot, daemon string }

const stampFormat = "do not save this table: boot %s daemon %s"

func newStamp(runDir string) stamp {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it, all boots get the same stamp
	return stamp{boot: fmt.Sprintf("%.4x", sha256.Sum256(boot)), daemon: fmt.Sprintf("%.4x", sha256.Sum256([]byte(runDir)))}
}

func (s stamp) String() string { return fmt.Sprintf(stampFormat, s.boot, s.daemon) }

func (n *nft) stampOf(t *nftables.Table) (s stamp) {
	for _, comment := range n.comments(t, chainOut) {
		if _, err := fmt.Sscanf(comment, stampFormat, &s.boot, &s.daemon); err == nil {
			return s
		}
	}
	return stamp{}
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
	s := n.stampOf(t)
	return s.boot == n.stamp.boot && s.daemon != n.stamp.daemon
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

// claimTimeout is how long an unconfirmed address stays guarded unless an agent protects it again.
const claimTimeout = 10 * time.Second

// protected adopts the addresses in our tables.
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
		boot := n.stampOf(t).boot
		saved := boot != "" && boot != n.stamp.boot
		for a, e := range guarded {
			if e.Timeout != 0 { // a daemon up to 1.3.0 has released it, and the first inspection removes it
				_ = flushUnresolved(a) // a failure must not keep the other addresses from their lease
				continue
			}
			n.addrs[a] = true
			n.frames.add(a)
			as = append(as, a)
			if saved {
				n.unconfirmed[a] = boottime() + claimTimeout
			}
		}
	}
	present, err := configured()
	if err != nil {
		return nil, err
	}
	for _, a := range as {
		if !present[a.Addr] {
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
	present := map[netip.Addr]bool{}
	for _, a := range all {
		if ip, ok := netip.AddrFromSlice(a.IP); ok && a.LinkIndex != loopbackIndex {
			present[ip.Unmap()] = true
		}
	}
	return present, err
}
