// Package visit describes a real request to a server, such as for a web page, and its result. It does no I/O.
//
// agents/support/client sends the requests. The daemon's page checks (crm/readiness/pages) and the monitors of sites both
// interpret an HTTP status with [MeaningOf], so that one rule holds for all templates.
package visit

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net/netip"
	"strings"
	"time"
)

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
	host := cmp.Or(r.Name, address.String())
	if strings.Contains(host, ":") { // an IPv6 address
		host = "[" + host + "]"
	}
	if isDefault := r.Protocol == HTTP && r.Port == 80 || r.Protocol == HTTPS && r.Port == 443; !isDefault {
		host += fmt.Sprint(":", r.Port)
	}
	return string(r.Protocol) + "://" + host + r.Path
}

// Result is what one attempt at a [Request] has shown.
type Result struct {
	// Fault says why a client would not be content; "" if it would, or if the server is busy.
	Fault string
	// Busy is true if the server has not answered, or has answered 429, because it attends to other clients.
	Busy bool
	// Certificate is nil without TLS.
	Certificate *Certificate

	// Status is the HTTP status after redirects; 0 without an answer, and in the results of release 1.5.0.
	Status int `json:",omitempty"`
	// RedirectsTo is the other host name to which the page sends its clients, if it does.
	RedirectsTo string `json:",omitempty"`
	// RetryAfter is true if the answer has that header. FromApplication is true if it has one that only a running
	// application sends, such as a cookie.
	RetryAfter, FromApplication bool `json:",omitempty"`
	// HungUp is true if the server has accepted the connection, and has closed it without an answer.
	HungUp bool `json:",omitempty"`
	// Crowded is true if many other clients were answered at the same time. It is measured only after status 503.
	Crowded bool `json:",omitempty"`
}

// Works reports whether the request was answered well.
func (r Result) Works() bool { return r.Fault == "" && !r.Busy }

// Meaning is what an HTTP status says about a site.
type Meaning uint8

const (
	// Served is a page, a redirect, or a request for a password.
	Served Meaning = iota
	// Declined is the answer of a living server that its owner may have told to turn clients away.
	Declined
	// Unavailable is a 503 without Retry-After: a maintenance page, a rate limit or a dead backend.
	Unavailable
	// Broken is an answer that nobody configures on purpose.
	Broken
)

// MeaningOf interprets an HTTP status. retryAfter is whether the answer has that header.
func MeaningOf(status int, retryAfter bool) Meaning {
	switch {
	case status < 400, status == 401:
		return Served
	case status == 500, status == 502, status == 504:
		return Broken
	case status == 503 && !retryAfter:
		return Unavailable
	}
	return Declined
}

// Certificate is a summary of a server's TLS certificate.
type Certificate struct {
	Names []string
	// Key is a checksum of the public key.
	Key                          string
	SelfSigned, Trusted, Expired bool
	// NotBefore and NotAfter belong to the first certificate of the trusted chain to expire, or else to the leaf.
	NotBefore, NotAfter time.Time
}

// Covers reports whether a client that has asked for a name accepts the certificate's names.
func (c *Certificate) Covers(name string) bool {
	return (&x509.Certificate{DNSNames: c.Names}).VerifyHostname(name) == nil
}
