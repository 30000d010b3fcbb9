package web

import (
	"context"
	"fmt"
	"net"
	"sync"
)

// This file reaches servers that expect the PROXY protocol of a load balancer, and hang up on other clients.

// proxiedServers is the set of servers that have last answered this process with the PROXY protocol. Such a server
// logs an error for each request without it.
var proxiedServers sync.Map

type proxyKey struct{}

// ExpectProxy makes requests try the PROXY protocol first. Both ways are tried anyway; this only avoids an error in the log.
func ExpectProxy(ctx context.Context) context.Context {
	return context.WithValue(ctx, proxyKey{}, true)
}

func expectsProxy(ctx context.Context) bool { return ctx.Value(proxyKey{}) != nil }

// dialAsProxy begins a connection with a header of version 1 that has the connection's own addresses.
func dialAsProxy(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	from := conn.LocalAddr().(*net.TCPAddr)
	to := conn.RemoteAddr().(*net.TCPAddr)
	family := "TCP6"
	if to.IP.To4() != nil {
		family = "TCP4"
	}
	if _, err := fmt.Fprintf(conn, "PROXY %s %s %s %d %d\r\n", family, from.IP, to.IP, from.Port, to.Port); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
