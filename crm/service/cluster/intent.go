package cluster

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"

	"systole/crm/api"
	"systole/crm/consensus/transport"
	"systole/crm/service/rpc"
)

// This file makes init, join and form idempotent: it checks whether the node already is where the command would put it.

// Intent is the membership that a command asks for. Cluster, Addrs and Host are compared only if they are set.
type Intent struct {
	Cluster string
	Node    string
	Addrs   []string // of this node
	Witness bool
	Host    string // "host" or "host:port" of a node of the cluster
}

// Check returns nil if the node of a directory is as intended, and otherwise names the difference.
func (i Intent) Check(ctx context.Context, d *Dir) error {
	difference := i.difference(ctx, d)
	if difference != "" {
		return refuse(api.CodeExists, "%s already contains a cluster, but %s. %s", d.path, difference, howToLeave(d.path))
	}
	if d.revoked(ctx) {
		return refuse(api.CodeExists, "this node was removed from its cluster: stop systoled, delete %s, and join with a new token", d.path)
	}
	return nil
}

func (i Intent) difference(ctx context.Context, d *Dir) string {
	id := d.Identity()
	switch {
	case i.Cluster != "" && i.Cluster != id.Cluster:
		return "its name is " + id.Cluster + ", not " + i.Cluster
	case i.Host != "" && !d.hasHost(ctx, withPort(i.Host)):
		return i.Host + " is not one of its nodes"
	case i.Node != id.Node:
		return "this node's name in it is " + id.Node + ", not " + i.Node
	case id.Witness && !i.Witness:
		return "this node is a witness in it"
	case i.Witness && !id.Witness:
		return "this node is not a witness in it"
	}
	for _, addr := range i.Addrs {
		if !slices.Contains(d.Addresses()[id.Node], addr) {
			return "this node's address in it is " + id.Addr + ", not " + addr
		}
	}
	return ""
}

// hasHost reports whether host is in this node's cluster, by the CA that it presents. If it does not answer, its address decides.
func (d *Dir) hasHost(ctx context.Context, host string) bool {
	for _, ca := range d.Credentials().Authorities {
		c, err := transport.DialJoin(ctx, host, transport.FingerprintOf(ca))
		if err == nil {
			c.Close()
			return true
		}
		if !errors.Is(err, transport.ErrWrongCA) {
			return d.knowsHost(ctx, host)
		}
	}
	return false
}

// knowsHost reports whether host resolves to the address of a member, or of the peer that Form has invited.
func (d *Dir) knowsHost(ctx context.Context, host string) bool {
	invitedPeer, _ := d.read(fileFormPeer, false) // without it, only members count
	known := []string{string(invitedPeer)}
	for _, addrs := range d.Addresses() {
		known = append(known, addrs...)
	}
	name, port, _ := net.SplitHostPort(host)
	ips, _ := net.DefaultResolver.LookupHost(ctx, name) // an unknown name is no member's
	return slices.ContainsFunc(ips, func(ip string) bool { return slices.Contains(known, net.JoinHostPort(ip, port)) })
}

// revoked reports whether a member refuses this node's certificate.
func (d *Dir) revoked(ctx context.Context) bool {
	others := d.Addresses()
	delete(others, d.Identity().Node)
	refusals := rpc.FromAll(slices.Collect(maps.Keys(others)), func(node string) bool {
		c, err := transport.DialPeer(ctx, d.Credentials(), others[node][0], node, transport.ProtoRPC)
		if err == nil {
			c.Close()
		}
		return errors.Is(err, transport.ErrDisowned)
	})
	return slices.Contains(refusals, true)
}
