package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/pagecheck"
	"systole/agents/support/footprint"
	"systole/resources/visit"
)

// This file sends a real request to a server, and describes the answer.

const (
	// answerTimeout is how long a request may take. Few visitors wait as long.
	answerTimeout = 15 * time.Second
	// TryWithin bounds a call of [Try], unless the machine pauses.
	TryWithin = answerTimeout + 2*time.Second
)

// Try sends a request to an address, once. It connects to no other machine, wherever a page redirects to.
func Try(ctx context.Context, r visit.Request, address netip.Addr) (result visit.Result) {
	at := netip.AddrPortFrom(address, r.Port)
	if r.Protocol == visit.Handshake {
		result.Certificate = Ask(ctx, address, Question{Port: r.Port, TLS: true, ServerName: r.Name}).Certificate
		if result.Certificate == nil {
			result.Fault = "it offers no certificate"
		}
		return result
	}
	err := hangcheck.Visit(ctx, at.String(), answerTimeout, func(ctx context.Context) (err error) {
		result, err = send(ctx, r, at)
		return err
	})
	if result.Busy = errors.Is(err, hangcheck.ErrBusy); err != nil && !result.Busy {
		result.Fault, result.HungUp = err.Error(), isHangUp(err)
	}
	if errors.Is(err, hangcheck.ErrOverflow) {
		result.Crowded, _ = footprint.IsCrowded(ctx, at) // an error means that nobody was seen
	}
	return result
}

// send returns what the answer shows even if it is faulty, such as the server's certificate.
func send(ctx context.Context, r visit.Request, at netip.AddrPort) (result visit.Result, _ error) {
	switch r.Protocol {
	case visit.PostgreSQL:
		return result, askPostgreSQL(ctx, r.Port)
	case visit.MySQL:
		return result, askMySQL(ctx, r.Port)
	}
	root := r
	root.Path = ""
	site, err := url.Parse(root.URL(at.Addr()))
	if err != nil {
		return result, err
	}
	page, err := pagecheck.Site{URL: site, Address: at.String(), UserAgent: "systole-check"}.Visit(ctx, r.Path)
	result.Status, result.RetryAfter = page.Status, page.HasRetryAfter()
	result.FromApplication = page.Header.Get("Set-Cookie") != "" || page.Header.Get("X-Powered-By") != ""
	if away, err := url.Parse(page.Location); err == nil && page.Status/100 == 3 {
		result.RedirectsTo = strings.ToLower(away.Hostname())
	}
	if page.Certificate != nil && r.Protocol == visit.HTTPS {
		result.Certificate = describe(slices.Insert(page.Issuers, 0, page.Certificate))
	}
	return result, err
}

// isHangUp reports whether a server has ended the connection or the TLS handshake instead of answering.
func isHangUp(err error) bool {
	network, isNetwork := errors.AsType[*net.OpError](err)
	isAlert := isNetwork && network.Op == "remote error"
	return isAlert || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
