package web

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
)

// This file reaches servers that expect the PROXY protocol of a load balancer, and hang up on other clients.

type proxyKey struct{}

// ExpectProxy makes requests try the PROXY protocol first. That only spares the server's log a complaint: both ways are tried.
func ExpectProxy(ctx context.Context) context.Context {
	return context.WithValue(ctx, proxyKey{}, true)
}

// unanswered marks a request that the server may not have understood.
type unanswered struct{ error }

func (u unanswered) Unwrap() error { return u.error }

// eitherWay asks with and without the PROXY protocol, until the server has understood.
func eitherWay(ctx context.Context, ask func(*http.Transport) error) error {
	expected := ctx.Value(proxyKey{}) != nil
	var first error
	for _, proxied := range []bool{expected, !expected} {
		t := &http.Transport{DisableKeepAlives: true}
		if proxied {
			t.DialContext = dialAsProxy
		}
		err := ask(t)
		t.CloseIdleConnections()
		if _, again := errors.AsType[unanswered](err); !again {
			return err
		}
		if first == nil {
			first = err
		}
	}
	return first
}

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
