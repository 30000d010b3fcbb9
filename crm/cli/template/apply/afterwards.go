package apply

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"systole/agents/check/probe"
	"systole/crm/cli/template"
	"systole/crm/consensus/wake"
	"systole/crm/service/inspect"
)

// This file tests a new site's port before the template says that the server answers.

const (
	serverListensWithin = 10 * time.Second
	serverAnswersWithin = 5 * time.Second
)

// afterwards is the last word of a template whose site is running.
func (s *setup) afterwards(ctx context.Context, site template.Site) string {
	server := site.Server.At
	if !server.IsValid() {
		return site.Afterwards
	}
	running := "WARNING: the " + s.template.Noun + " is running"
	awaitPort(ctx, server)
	machines, err := inspect.Cluster(ctx, s.client, inspect.Questions{Hosts: []string{server.String()}})
	if err != nil {
		return fmt.Sprintf("%s, but %s could not be tested: %v\n", running, server, err)
	}
	for _, m := range machines {
		if len(m.Silent) > 0 {
			return fmt.Sprintf("%s, but %s cannot connect to %s; check the firewall, and where the server listens\n", running, m.Node, server)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, serverAnswersWithin)
	defer cancel()
	if site.Server.Check != template.TCPCheck && probe.Alive(ctx, server) != nil {
		return fmt.Sprintf("%s, but the server at %s does not answer; run crm health\n", running, server)
	}
	return site.Afterwards
}

// awaitPort gives a server time to listen, because its unit may be active before that.
func awaitPort(ctx context.Context, server netip.AddrPort) {
	ctx, cancel := context.WithTimeout(ctx, serverListensWithin)
	defer cancel()
	wake.Until(ctx, 200*time.Millisecond, func() bool {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", server.String())
		return err == nil && conn.Close() == nil
	})
}
