package previous

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"systole/conf/release"
	"systole/crm/api"
	"systole/crm/consensus/transport"
	"systole/crm/service/rpc"
)

// This file finds out which releases a cluster runs, before a daemon that does not say so itself is reloaded. Release 1.4.0 works
// with all earlier ones, so its peers must be asked too.

const (
	dialTimeout   = time.Second     // a node that is off delays the reload by this much
	statusTimeout = 5 * time.Second // a node may wait two seconds for its DC before it answers
)

// CheckReleases returns an error if the daemon at the local socket is too old, or one of the other nodes. A node that does not
// answer is left to crm/consensus/releasegate.
func CheckReleases(socket, self string, credentials transport.Credentials, addresses map[string][]string) error {
	version, err := versionOf(api.NewClient(socket))
	if err != nil {
		return fmt.Errorf("the running daemon does not say which release it is: %w", err)
	}
	if err := release.CheckPeer(self, version); err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(addresses)), func(node string) bool { return node == self })
	return cmp.Or(rpc.FromAll(others, func(node string) error {
		for _, addr := range addresses[node] {
			if version, err := versionOf(clientFor(node, addr, credentials)); err == nil {
				return release.CheckPeer(node, version)
			}
		}
		return nil
	})...)
}

func clientFor(node, addr string, credentials transport.Credentials) *api.Client {
	return api.NewClientDialer(node, func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return transport.DialPeer(ctx, credentials, addr, node, transport.ProtoAPI)
	})
}

// versionOf asks a daemon for its release, and closes the client.
func versionOf(daemon *api.Client) (string, error) {
	defer daemon.Close()
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	status, err := daemon.Status(ctx)
	return status.Version, err
}
