package main

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"time"

	"systole/conf/release"
	"systole/crm/api"
	"systole/crm/consensus/transport"
	"systole/crm/service/rpc"
)

// This file asks the other nodes for their releases before a reload. The running daemon may work with older releases
// than its successor does, which would then keep those nodes out.

const (
	peerDialTimeout   = time.Second     // a node that is off delays the reload by this much
	peerStatusTimeout = 5 * time.Second // a node may wait two seconds for its DC before it answers
)

// checkPeerReleases returns an error if another node runs a release that is too old. A node that does not answer is left
// to crm/consensus/releasegate.
func checkPeerReleases(self string, credentials transport.Credentials, addresses map[string][]string) error {
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(addresses)), func(node string) bool { return node == self })
	return cmp.Or(rpc.FromAll(others, func(node string) error {
		for _, addr := range addresses[node] {
			if version, err := versionOf(peerClient(node, addr, credentials)); err == nil {
				return release.CheckPeer(node, version)
			}
		}
		return nil
	})...)
}

func peerClient(node, addr string, credentials transport.Credentials) *api.Client {
	return api.NewClientDialer(node, func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, peerDialTimeout)
		defer cancel()
		return transport.DialPeer(ctx, credentials, addr, node, transport.ProtoAPI)
	})
}

// versionOf asks a daemon for its release, and closes the client.
func versionOf(daemon *api.Client) (string, error) {
	defer daemon.Close()
	ctx, cancel := context.WithTimeout(context.Background(), peerStatusTimeout)
	defer cancel()
	status, err := daemon.Status(ctx)
	return status.Version, err
}
