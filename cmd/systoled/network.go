package main

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"systole/crm/consensus/releasegate"
	"systole/crm/consensus/transport"
	"systole/crm/service/cluster"
)

// This file opens the network to the other nodes, and gives the services their access to it.

// openWire opens the port for the other nodes. Nothing is sent yet.
func (d *daemon) openWire() (err error) {
	d.wire, err = transport.Open(transport.Options{Bind: d.conf.Bind.String(), Credentials: d.dir.Credentials(), Log: d.log.With("part", "transport")})
	return err
}

// openNetwork opens all links to the other nodes. Only a failure of the first link is an error.
func (d *daemon) openNetwork() error {
	if err := d.openWire(); err != nil {
		return err
	}
	known := d.dir.Addresses()
	first := d.advertised()
	more := slices.DeleteFunc(known[d.id.Node][1:], func(addr string) bool { return addr == first })
	if err := d.wire.ListenAlso(more); err != nil {
		d.log.Warn("cannot listen on an additional cluster link's address yet", "err", err)
	}
	own := append([]string{first}, more...)
	d.wire.SendFrom(own)
	d.fabric = transport.OpenMesh(d.wire, transport.MeshOptions{Name: d.id.Node, Own: own, Peers: known})
	d.gated = releasegate.New(d.fabric, d.id.Node, d.askRelease, d.log.With("part", "membership"))
	return nil
}

// peerClient returns an HTTP client for requests to other nodes. The host in a URL is the node's name.
func (d *daemon) peerClient() *http.Client {
	return &http.Client{Transport: transport.RoundTripper(d.gated, transport.ProtoRPC)}
}

// members returns the current members. The cluster directory is only the fallback, because it lags by some seconds after a join.
func (d *daemon) members() []cluster.Member {
	if all, err := d.node.Host().Members(context.Background()); err == nil {
		return all
	}
	return d.dir.Members()
}

// reload hands new credentials to everything that uses them.
func (d *daemon) reload(c transport.Credentials) error {
	return errors.Join(d.wire.Reload(c), d.gossip.SetKeys(c.Keys), d.vault.Rekey(c.Keys), d.dir.Reseal(d.vault.Rekey))
}
