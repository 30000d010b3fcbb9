package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
)

// Request is an HTTP request of an agent. It uses a new connection and no proxy, and does not follow redirects. The caller
// interprets the status, and package hangcheck interprets a missing answer.
type Request struct {
	URL *url.URL // a user and a password in it are sent to the server
	// Method is GET, Address is the URL's, and UserAgent is "systole" by default.
	Method, Address, UserAgent string
	// Verify demands a certificate that this node trusts.
	Verify bool
	// MaxBody is how many bytes of the body are read.
	MaxBody int64
}

// Response is a server's answer.
type Response struct {
	Status      int
	Location    string
	Header      http.Header
	Body        []byte
	Certificate *x509.Certificate   // nil without TLS
	Issuers     []*x509.Certificate // the rest of the chain that the server has sent
}

// Do sends the request. Some servers require a load balancer's PROXY header and others reject it, so Do tries the way that
// worked last, and then the other. If only the body cannot be read, it returns the error with the rest of the response.
func (r Request) Do(ctx context.Context) (Response, error) {
	server := r.URL.Scheme + "://" + cmp.Or(r.Address, r.URL.Host)
	_, proxied := proxiedServers.Load(server)
	proxied = proxied || expectsProxy(ctx)
	response, err := r.send(ctx, proxied)
	if !understood(response, err) {
		if second, secondErr := r.send(ctx, !proxied); understood(second, secondErr) {
			response, err, proxied = second, secondErr, !proxied
		}
	}
	switch {
	case response.Status == 0: // no response: keep what is known about the server
	case proxied && response.Status < http.StatusBadRequest:
		proxiedServers.Store(server, true)
	default: // an error page may be the answer to the PROXY header itself
		proxiedServers.Delete(server)
	}
	return response, err
}

func understood(r Response, err error) bool {
	_, distrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return distrusted || r.Status != 0 && r.Status != http.StatusBadRequest
}

func (r Request) send(ctx context.Context, proxied bool) (Response, error) {
	dial := new(net.Dialer).DialContext
	if proxied {
		dial = dialAsProxy
	}
	transport := &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   TLSConfig("", r.Verify),
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return dial(ctx, network, cmp.Or(r.Address, address))
		},
	}
	defer transport.CloseIdleConnections()
	request := &http.Request{Method: r.Method, URL: r.URL, Header: http.Header{"User-Agent": {cmp.Or(r.UserAgent, "systole")}}}
	if user := r.URL.User; user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}
	raw, err := transport.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return Response{}, err
	}
	defer raw.Body.Close()
	response := Response{Status: raw.StatusCode, Location: raw.Header.Get("Location"), Header: raw.Header}
	if raw.TLS != nil {
		response.Certificate = raw.TLS.PeerCertificates[0]
		response.Issuers = raw.TLS.PeerCertificates[1:]
	}
	response.Body, err = io.ReadAll(io.LimitReader(raw.Body, r.MaxBody))
	return response, err
}
