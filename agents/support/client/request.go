package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"time"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/pagecheck"
	"systole/agents/internal/retry"
)

// This file sends a real request to a server, and says whether a client would be content with the answer.

// Protocol is how a [Request] is sent.
type Protocol string

// The protocols.
const (
	HTTP       Protocol = "http"
	HTTPS      Protocol = "https"
	Handshake  Protocol = "tls" // asks only for the certificate
	PostgreSQL Protocol = "postgresql"
	MySQL      Protocol = "mysql"
)

// Request is a question that real clients ask too.
type Request struct {
	Protocol Protocol
	Port     uint16
	// Name is the site's host name. Without one, the server's default site answers.
	Name string
	Path string // of a web page
}

// IsPage reports whether the request is for a web page.
func (r Request) IsPage() bool { return r.Protocol == HTTP || r.Protocol == HTTPS }

// URL returns the request as a client of an address would write it.
func (r Request) URL(address netip.Addr) string {
	host := net.JoinHostPort(cmp.Or(r.Name, address.String()), strconv.Itoa(int(r.Port)))
	isDefaultForHTTP, isDefaultForHTTPS := r.Protocol == HTTP && r.Port == 80, r.Protocol == HTTPS && r.Port == 443
	if isDefaultForHTTP || isDefaultForHTTPS {
		host = host[:len(host)-len(fmt.Sprint(":", r.Port))] // an IPv6 address keeps its brackets
	}
	return string(r.Protocol) + "://" + host + r.Path
}

// Result is the outcome of a [Request].
type Result struct {
	// Fault says why a client would not be content; "" if it would.
	Fault string
	// Busy is true if the request has had no answer, but the server attends to other clients.
	Busy bool
	// Certificate is nil without TLS.
	Certificate *Certificate
}

// Works reports whether the request was answered well.
func (r Result) Works() bool { return r.Fault == "" && !r.Busy }

const (
	// answerTimeout is how long a request may take. Few visitors wait as long.
	answerTimeout = 15 * time.Second
	// A wrong answer is asked for again, so that neither a restart of the application nor a queue that overflows now and then
	// counts. A slow request is never repeated: the server goes on working at it.
	maxTries   = 3
	retryPause = 750 * time.Millisecond
	// TryWithin bounds a call of [Request.Try].
	TryWithin = answerTimeout + 2*time.Second
)

// Try sends the request to an address. It connects to no other machine, wherever a page redirects to.
func (r Request) Try(ctx context.Context, address netip.Addr) (result Result) {
	at := netip.AddrPortFrom(address, r.Port)
	if r.Protocol == Handshake {
		result.Certificate = Ask(ctx, address, Question{Port: r.Port, TLS: true, ServerName: r.Name}).Certificate
		if result.Certificate == nil {
			result.Fault = "it offers no certificate"
		}
		return result
	}
	err := hangcheck.Visit(ctx, at.String(), answerTimeout, func(ctx context.Context) (err error) {
		for try, began := 1, time.Now(); ; try++ {
			result.Certificate, err = r.send(ctx, at)
			isLastTry, wasSlow := try == maxTries, time.Since(began) > maxTries*retryPause
			if err == nil || isLastTry || wasSlow || !retry.Sleep(ctx, retryPause) {
				return err
			}
		}
	})
	result.Busy = errors.Is(err, hangcheck.ErrBusy)
	if err != nil && !result.Busy {
		result.Fault = err.Error()
	}
	return result
}

// send makes one attempt. For HTTPS, it returns the server's certificate even if the page is faulty.
func (r Request) send(ctx context.Context, at netip.AddrPort) (*Certificate, error) {
	switch r.Protocol {
	case PostgreSQL:
		return nil, askPostgreSQL(ctx, r.Port)
	case MySQL:
		return nil, askMySQL(ctx, r.Port)
	}
	root := r
	root.Path = ""
	site, err := url.Parse(root.URL(at.Addr()))
	if err != nil {
		return nil, err
	}
	page, err := pagecheck.Site{URL: site, Address: at.String(), UserAgent: "systole-check"}.Visit(ctx, r.Path)
	if page.Certificate == nil || r.Protocol != HTTPS {
		return nil, err
	}
	return describe(slices.Insert(page.Issuers, 0, page.Certificate)), err
}
