// Package probe checks the health of servers, with one prober for each kind of agents/support/check. Each probe uses a
// connection of its own, ends at the context's deadline whatever the server does, and describes its result in one
// phrase for an administrator. It keeps no state between probes, and starts nothing that outlives one.
package probe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"

	"systole/agents/support/check"
)

// Prober probes one server once. It is safe for concurrent use.
type Prober func(ctx context.Context) check.Result

// request is a check that is prepared for probing. It has one method for each kind of check.
type request struct {
	check.Spec
	server netip.AddrPort // the port is 0 for kinds without one
	tls    *tls.Config    // nil without TLS
	run    func(context.Context) (success, error)
}

// New returns the prober of a check, or an error if the check cannot work whatever the server does.
func New(c check.Check) (Prober, error) {
	q, err := prepare(c)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) check.Result {
		ctx, hostAlive := withAliveFlag(ctx)
		a, err := q.run(ctx)
		if err != nil {
			_, overloaded := errors.AsType[overloadError](err)
			late := timedOut(ctx, err)
			alive := hostAlive.Load() // the machine accepted the connection or answered a ping
			return check.Result{Reason: q.describe(ctx, err), Slow: late && alive || overloaded, Silent: late && !alive}
		}
		return check.Result{OK: true, Weight: a.weight, Reason: a.text}
	}, nil
}

// prepare picks the method for a check's kind, and works out its address and TLS settings.
func prepare(c check.Check) (*request, error) {
	q := &request{Spec: c.Spec}
	q.run = map[check.Kind]func(context.Context) (success, error){
		check.None: q.none, check.TCP: q.tcp, check.DNS: q.dns, check.SMTP: q.smtp, check.FTP: q.ftp,
		check.IMAP: q.imap, check.POP3: q.pop3, check.LDAP: q.ldap, check.MySQL: q.mysql, check.PgSQL: q.pgsql,
		check.Ping: q.ping, check.UDP: q.udp, check.Script: q.script, check.File: q.file,
		check.HTTP: q.http, check.HTTPS: q.http, check.Page: q.page, check.Alive: q.alive,
	}[c.Spec.Kind]
	if q.run == nil {
		return nil, fmt.Errorf("check %s: unknown kind of check", c.Spec.Kind)
	}
	if err := q.setServer(c.Target); err != nil {
		return nil, fmt.Errorf("check %s of %s: %w", c.Spec.Kind, c.Target, err)
	}
	if err := q.setUpTLS(); err != nil {
		return nil, fmt.Errorf("check %s of %s: %w", c.Spec.Kind, c.Target, err)
	}
	return q, nil
}

// success is the result of a probe that has passed: a description for people, and the server's weight.
type success struct {
	text   string
	weight check.Weight
}

func passed(format string, args ...any) (success, error) {
	return success{text: fmt.Sprintf(format, args...)}, nil
}

func (q *request) none(context.Context) (success, error) { return passed("not checked") }

// setServer chooses the address and port to probe, from the target and the options connect-to and port.
func (q *request) setServer(target netip.AddrPort) error {
	addr, port := target.Addr(), target.Port()
	if q.ConnectTo.IsValid() {
		addr = q.ConnectTo
	}
	if q.Port != 0 {
		port = q.Port
	}
	if port == 0 {
		port = q.UsualPort()
	}
	q.server = netip.AddrPortFrom(addr.Unmap(), port)
	switch q.Kind {
	case check.None, check.File, check.Script:
		return nil
	case check.Ping:
		port = 1 // ping needs no port
	}
	if !addr.IsValid() {
		return errors.New("no address to check: specify a server or set connect-to=…")
	}
	if port == 0 {
		return errors.New("no port: set port=…")
	}
	if q.Source.IsValid() && q.Source.Is4() != q.server.Addr().Is4() {
		return fmt.Errorf("option source: %s is not in the same address family (IPv4 or IPv6) as the server", q.Source)
	}
	return nil
}

// maxAnswer bounds what is read of one answer.
const maxAnswer = 64 << 10
