package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
)

// This file stores the addresses of all nodes on disk.

// Addresses are the "ip:port" addresses of nodes, by name.
type Addresses map[string][]string

// Addresses returns the last known addresses of all nodes, including this one.
func (d *Dir) Addresses() Addresses {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := Addresses{}
	for _, m := range append(slices.Clone(d.members), Member{Name: d.identity.Node, Addr: d.identity.Addr}) {
		if known := d.links[m.Name]; len(known) > 0 {
			all[m.Name] = slices.Clone(known)
		} else if m.Addr != "" {
			all[m.Name] = []string{m.Addr}
		}
	}
	return all
}

// ownerOf returns the member that has an address, or "". The address in Raft counts only for a member without known links.
func (d *Dir) ownerOf(addr string, members []Member) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range members {
		links := d.links[m.Name]
		if slices.Contains(links, addr) || (len(links) == 0 && m.Addr == addr) {
			return m.Name
		}
	}
	return ""
}

// setAddresses replaces the addresses of the given nodes. What has not changed is not written.
func (d *Dir) setAddresses(changed Addresses) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := Addresses{}
	maps.Copy(next, d.links)
	maps.Copy(next, changed)
	if !maps.EqualFunc(next, d.links, slices.Equal) {
		if err := d.writeJSON(fileLinks, next); err != nil {
			return err
		}
		d.links = next
	}
	// The identity file has this node's first address too.
	if own := changed[d.identity.Node]; len(own) > 0 && own[0] != d.identity.Addr {
		id := d.identity
		id.Addr = own[0]
		if err := d.writeJSON(fileIdentity, id); err != nil {
			return err
		}
		d.identity = id
	}
	return nil
}

// check rejects invalid and duplicate addresses, and nodes with too many links.
func (a Addresses) check() error {
	owners := map[string]string{}
	for _, node := range slices.Sorted(maps.Keys(a)) {
		if n := len(a[node]); n > transport.MaxLinks {
			return refuse(api.CodeUsage, "node %s would have %d links; the limit is %d", node, n, transport.MaxLinks)
		}
		for _, addr := range a[node] {
			if err := checkNode(node, addr); err != nil {
				return err
			}
			if owner, taken := owners[addr]; taken {
				if owner == node {
					return refuse(api.CodeExists, "node %s already has the address %s", node, addr)
				}
				return refuse(api.CodeExists, "nodes %s and %s cannot both have the address %s", owner, node, addr)
			}
			owners[addr] = node
		}
	}
	return nil
}

// Readdress stores new addresses for some nodes, which may include this one. The daemon must be stopped.
func Readdress(d *Dir, changed Addresses, user string, now time.Time) (report Report, err error) {
	all := d.Addresses()
	for _, node := range slices.Sorted(maps.Keys(changed)) {
		if all[node] == nil {
			return Report{}, refuse(api.CodeNoSuch, "there is no node %s; known nodes: %s", node, strings.Join(slices.Sorted(maps.Keys(all)), ", "))
		}
		report.Done = append(report.Done, fmt.Sprintf("Node %s is at %s.", node, strings.Join(changed[node], ", ")))
	}
	maps.Copy(all, changed)
	if err := all.check(); err != nil {
		return Report{}, err
	}
	if err := d.setAddresses(changed); err != nil {
		return Report{}, err
	}
	return report, d.audit(Audit{now.UTC(), user, "address", strings.Join(report.Done, " ")})
}

// expandLinks returns one copy of each member for each of its addresses.
func expandLinks(members []Member, known Addresses) []Member {
	all := slices.Clone(members)
	for _, m := range members {
		for _, addr := range known[m.Name] {
			if addr != m.Addr {
				all = append(all, Member{Name: m.Name, Addr: addr})
			}
		}
	}
	return all
}
