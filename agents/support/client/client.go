// Package client connects to a service as its clients would.
package client

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"syscall"
	"time"

	"systole/agents/internal/pagecheck"
	"systole/agents/internal/web"
	"systole/resources/visit"
)

// Question says how to test one port. Without HTTP or TLS, nothing is sent to it.
type Question struct {
	Port uint16
	HTTP bool
	// TLS asks for the certificate, as HTTP also does. ServerName chooses it.
	TLS        bool   `json:",omitempty"`
	ServerName string `json:",omitempty"`
}

// Answer is what a client sees.
type Answer struct {
	Port uint16
	// Refusal is the reason why the connection failed, or "" if it succeeded.
	Refusal string
	// Status is that of "GET /"; 0 without HTTP.
	Status      int
	Certificate *visit.Certificate
}

const (
	connectTimeout = 2 * time.Second
	// greetingTimeout is how long to wait for a server that sends first, as those for mail, SSH and MySQL do.
	greetingTimeout = 200 * time.Millisecond
	// Within is the timeout of one call of [Ask].
	Within = 8 * time.Second
)

// IsLocal reports whether this machine would answer for an address itself.
func IsLocal(address netip.Addr) bool { return web.Reachable(address) }

// Ask connects to a port, and returns what a client sees there.
func Ask(ctx context.Context, address netip.Addr, q Question) Answer {
	ctx, cancel := context.WithTimeout(ctx, Within)
	defer cancel()
	a := Answer{Port: q.Port}
	target := url.URL{Scheme: "http", Host: netip.AddrPortFrom(address, q.Port).String(), Path: "/"}
	conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", target.Host)
	if err != nil {
		a.Refusal = "no answer"
		if errno, ok := errors.AsType[syscall.Errno](err); ok {
			a.Refusal = errno.Error()
		}
		return a
	}
	if !q.HTTP && !q.TLS || greets(conn) {
		conn.Close()
		return a
	}
	if q.Port != 80 {
		a.Certificate = handshake(ctx, conn, q.ServerName)
	}
	conn.Close() // a server may take one client at a time
	if !q.HTTP {
		return a
	}
	if a.Certificate != nil {
		target.Scheme = "https"
	}
	response, _ := web.Request{URL: &target, UserAgent: "systole-check"}.Do(ctx) // it may speak another protocol
	a.Status = response.Status
	return a
}

// greets reports whether the server sends data or closes the connection before the client has sent anything.
func greets(conn net.Conn) bool {
	_ = conn.SetReadDeadline(time.Now().Add(greetingTimeout)) // if this fails, the read fails too
	_, err := conn.Read(make([]byte, 1))
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// handshake returns the server's certificate, even if the server demands a client certificate. It is nil without TLS.
func handshake(ctx context.Context, conn net.Conn, serverName string) (c *visit.Certificate) {
	_ = conn.SetDeadline(time.Now().Add(connectTimeout))
	_ = tls.Client(conn, &tls.Config{ServerName: serverName, InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
		c = describe(s.PeerCertificates)
		return nil
	}}).HandshakeContext(ctx)
	return c
}

func describe(chain []*x509.Certificate) *visit.Certificate {
	leaf, intermediates := chain[0], x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, distrust := leaf.Verify(x509.VerifyOptions{Intermediates: intermediates})
	c := &visit.Certificate{Names: leaf.DNSNames, Key: fmt.Sprintf("%x", sha256.Sum256(leaf.RawSubjectPublicKeyInfo)),
		SelfSigned: slices.Equal(leaf.RawIssuer, leaf.RawSubject), Trusted: distrust == nil, Expired: time.Now().After(leaf.NotAfter)}
	first := pagecheck.FirstToExpire(leaf, chain[1:], time.Now())
	c.NotBefore, c.NotAfter = first.NotBefore, first.NotAfter
	if len(c.Names) == 0 {
		c.Names = []string{leaf.Subject.CommonName}
	}
	return c
}
