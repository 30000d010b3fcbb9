// Package web checks that web servers respond.
package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/agents/support/netquery"
	"systole/resources"
)

const (
	// minTimeout is the least time that a server gets for an answer.
	minTimeout = 5 * time.Second
	// maxBody is how much of a response is read.
	maxBody = 256 << 10
)

func Connect(ctx context.Context, addr string) error {
	ctx, cancel := retry.RequestContext(ctx, minTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return conn.Close()
}

// Get asks for a page on a connection of its own: no proxy, no redirects. Any
// status below 400 is an answer; the body must match want. A user and a password
// in the URL are for the server; no error shows the password.
//
// A bad certificate and a redirect to HTTPS are errors with the code Degraded: the server serves, and a restart would not help.
func Get(ctx context.Context, page string, want *regexp.Regexp) error {
	ctx, cancel := retry.RequestContext(ctx, minTimeout)
	defer cancel()
	target, err := url.Parse(page)
	if err != nil {
		return errors.New("the URL of the page to check is not valid") // the parser's error would quote a password
	}
	ask := func(verify bool) error {
		return fetch(ctx, Request{URL: target, Verify: verify, MaxBody: maxBody}, want)
	}
	host := target.Hostname()
	loopback := host == "localhost" || net.ParseIP(host).IsLoopback() // no certificate names it, and it cannot be intercepted
	err = ask(!loopback)
	distrust, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok {
		return err
	}
	if target.User == nil { // never send a password to an unverified server
		if err := ask(false); err != nil {
			return err
		}
	}
	return ocferr.Errorf(resources.Degraded, "the certificate of %s %s", target.Host, describeCertificateError(distrust.Err))
}

// describeCertificateError says what is wrong with a certificate, without the present time.
func describeCertificateError(err error) string {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return "has expired or is not valid yet; renew it"
	}
	return "is not trusted on this node: " + err.Error()
}

// fetch makes one request and judges the response.
func fetch(ctx context.Context, req Request, want *regexp.Regexp) error {
	page := req.URL.Redacted()
	resp, err := req.Do(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("cannot get %s: %w", page, err)
	case resp.Status >= http.StatusBadRequest:
		return fmt.Errorf("cannot get %s: %d %s", page, resp.Status, http.StatusText(resp.Status))
	case want.Match(resp.Body):
		return nil
	}
	if to, err := url.Parse(resp.Location); err == nil && to.Scheme == "https" && req.URL.Scheme == "http" {
		return ocferr.Errorf(resources.Degraded, "%s redirects to HTTPS, so its content is not checked; give the resource the https:// URL", page)
	}
	return fmt.Errorf("get %s: the response does not match %q", page, want)
}

// HostPort returns the host of a URL with another port; the local host if it has none.
func HostPort(page, port string) string {
	if u, err := url.Parse(page); err == nil && u.Hostname() != "" {
		return net.JoinHostPort(u.Hostname(), port)
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// Address returns the host and port at which a page is asked for; "" if it is no URL.
func Address(page string) string {
	u, err := url.Parse(page)
	if err != nil || u.Hostname() == "" {
		return ""
	}
	return HostPort(page, cmp.Or(u.Port(), map[string]string{"https": "443"}[u.Scheme], "80"))
}

// resolveTimeout keeps a monitor from waiting for a name server.
const resolveTimeout = time.Second

// Local returns the addresses of this machine that a host and port stand for.
func Local(ctx context.Context, addr string) (local []netip.AddrPort) {
	host, port, _ := net.SplitHostPort(addr)
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for _, ip := range ips {
		if ip = ip.Unmap().WithZone(""); ip.IsLoopback() || assigned(ip) {
			local = append(local, netip.AddrPortFrom(ip, uint16(number)))
		}
	}
	return local
}

// Reachable reports whether an address is local to this machine. A virtual IP is not until it has arrived.
func Reachable(ip netip.Addr) bool { return ip.IsUnspecified() || ip.IsLoopback() || assigned(ip) }

func assigned(ip netip.Addr) bool {
	there, _ := netquery.IsAssigned(ip) // on an error, the address counts as missing
	return there
}

// Alive sends "OPTIONS *" (RFC 9110, 9.3.7), which runs no application, and accepts any HTTP response. A TLS port hangs
// up on that, but answers a plain HEAD with an error page, so no certificate is needed.
func Alive(ctx context.Context, addr string) error {
	ctx, cancel := retry.RequestContext(ctx, minTimeout)
	defer cancel()
	proxied := expectsProxy(ctx)
	err := alive(ctx, addr, proxied)
	if err != nil && alive(ctx, addr, !proxied) == nil {
		return nil
	}
	return err
}

func alive(ctx context.Context, addr string, proxied bool) error {
	ask := func(method, target string) error {
		if _, err := (Request{Method: method, URL: &url.URL{Scheme: "http", Host: addr, Opaque: target}}).send(ctx, proxied); err != nil {
			return fmt.Errorf("cannot query %s: %w", addr, err)
		}
		return nil
	}
	err := ask(http.MethodOptions, "*")
	if err != nil && ask(http.MethodHead, "/") == nil {
		return nil
	}
	return err
}

// ResolvePage turns page, a URL or a path, into a URL. A path is resolved against base or, if base is "", against 127.0.0.1:port.
func ResolvePage(page, base, port string) (string, error) {
	if page == "" || strings.HasPrefix(page, "http") {
		return page, nil
	}
	if base == "" {
		base = "http://" + net.JoinHostPort("127.0.0.1", cmp.Or(port, "80")) + "/"
	}
	b, err := url.Parse(base)
	if err != nil {
		return "", err
	}
	p, err := b.Parse("/" + strings.TrimPrefix(page, "/"))
	if err != nil {
		return "", err
	}
	return p.String(), nil
}
