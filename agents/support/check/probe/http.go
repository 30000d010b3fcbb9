package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/web"
)

// http asks for one page on a connection of its own.
func (q *request) http(ctx context.Context) (success, error) {
	req, err := q.httpRequest(ctx)
	if err != nil {
		return success{}, err
	}
	transport := &http.Transport{
		DialContext:            func(ctx context.Context, network, _ string) (net.Conn, error) { return q.dial(ctx, "tcp") },
		TLSClientConfig:        q.tls.Clone(),
		DisableKeepAlives:      true,
		DisableCompression:     true, // a digest applies to the bytes as sent
		MaxResponseHeaderBytes: maxAnswer,
	}
	if q.tls == nil {
		transport.DialContext, transport.DialTLSContext = q.dialPlain, q.dialRedirected
	}
	client := http.Client{Transport: transport, CheckRedirect: func(_ *http.Request, via []*http.Request) error {
		if len(via) > q.Follow {
			return http.ErrUseLastResponse
		}
		return nil
	}}
	resp, err := client.Do(req)
	if err != nil {
		return success{}, errors.Unwrap(err) // without the URL, whose query may have a token
	}
	defer resp.Body.Close()
	// The body is read even if nothing depends on it, or the server would log a broken pipe.
	body, err := io.ReadAll(io.LimitReader(resp.Body, int64(q.BodyLimit)))
	if err != nil && q.Status.Has(resp.StatusCode) && q.needsRest(body, timedOut(ctx, err)) {
		return success{}, err
	}
	if err := q.checkResponse(resp.StatusCode, body); err != nil {
		return success{}, hangcheck.Wrong(err)
	}
	return passed("HTTP status %d", resp.StatusCode)
}

// needsRest reports whether the missing part of an incomplete body could change the result. mayContinue is true if the read
// timed out, and false if the connection broke.
func (q *request) needsRest(body []byte, mayContinue bool) bool {
	if q.NoRegex != nil {
		return !q.NoRegex.Match(body)
	}
	if q.Digest.Algorithm != "" { // a digest covers the whole body
		return true
	}
	return q.Regex != nil && (!mayContinue || !q.Regex.Match(body))
}

func (q *request) dialPlain(ctx context.Context, _, _ string) (net.Conn, error) {
	conn, err := q.dial(ctx, "tcp")
	if err != nil {
		return nil, err
	}
	return &prefixed{conn, "HTTP", "HTTP/"}, nil // fails at once if the response does not begin with "HTTP/"
}

// dialRedirected follows a redirect from HTTP to HTTPS, at the same server.
func (q *request) dialRedirected(ctx context.Context, _, target string) (net.Conn, error) {
	name, digits, _ := net.SplitHostPort(target) // the transport has joined them
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return nil, err
	}
	secure := *q
	secure.server = netip.AddrPortFrom(q.server.Addr(), uint16(port))
	secure.tls = web.TLSConfig(name, false) // as for the kind https
	return secure.dialStream(ctx)
}

// httpRequest builds the request from the options host, path, method, header and user.
func (q *request) httpRequest(ctx context.Context) (*http.Request, error) {
	scheme := "http://"
	if q.tls != nil {
		scheme = "https://"
	}
	host := q.Host
	if host == "" {
		host = strings.TrimSuffix(q.server.String(), ":"+strconv.Itoa(int(q.Kind.WellKnownPort())))
	}
	req, err := http.NewRequestWithContext(ctx, q.Method, scheme+host+q.Path, nil)
	if err != nil {
		return nil, fmt.Errorf("options host and path: %w", err)
	}
	req.Header.Set("User-Agent", "systole-check")
	for _, h := range q.Headers {
		req.Header.Add(h.Name, h.Value)
	}
	if q.User != "" {
		secret, err := q.password()
		if err != nil {
			return nil, err
		}
		req.SetBasicAuth(q.User, secret)
	}
	return req, nil
}

func (q *request) checkResponse(status int, body []byte) error {
	switch {
	case !q.Status.Has(status) && slices.Contains(overloadStatuses, status):
		return overloadError{fmt.Errorf("HTTP status %d: expected %s", status, q.Status)}
	case !q.Status.Has(status):
		return fmt.Errorf("HTTP status %d: expected %s", status, q.Status)
	case q.Regex != nil && !q.Regex.Match(body):
		return fmt.Errorf("HTTP status %d, but the body does not match the regex option", status)
	case q.NoRegex != nil && q.NoRegex.Match(body):
		return fmt.Errorf("HTTP status %d, but the body matches the regex-not option", status)
	case q.Digest.Algorithm != "" && q.Digest.Of(body) != q.Digest.Sum:
		return fmt.Errorf("HTTP status %d, but the body has an unexpected digest (%s:%s)", status, q.Digest.Algorithm, q.Digest.Of(body))
	}
	return nil
}
