// Package pagecheck requests the pages of a site from one server, as a browser would, for the monitors of the agents wordpress and website,
// and for the checks of virtual IPs.
//
// It never connects to another machine than the one it is given, wherever a page redirects to. It does not need to trust a
// certificate, because it sends nothing secret.
package pagecheck

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"

	"systole/agents/internal/fastcgi"
	"systole/agents/internal/web"
	"systole/resources/visit"
)

// Site says where the pages are. Set either Address or FPM. A monitor takes the result of [Site.WithHistory], calls
// [Site.Front] and [Site.Warning] within [Check], and passes the result through [Site.ConfirmOutage].
type Site struct {
	URL     *url.URL // as browsers see it
	Address string   // HOST:PORT of a web server
	FPM     string   // the address of a php-fpm pool
	Docroot string   // where the scripts are; only a pool needs it
	// UserAgent is sent to a web server; it may be "".
	UserAgent string

	servedMark, resource string // see [Site.WithHistory]
}

// ParseURL reads the address of a site.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || defaultPorts[u.Scheme] == "" {
		return nil, fmt.Errorf("%q is not a valid site address; expected a URL such as http://blog.example.org", text)
	}
	return u, nil
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// Page is one response.
type Page struct {
	Path        string // after redirects
	Status      int
	Location    string
	Header      http.Header
	Body        []byte
	Certificate *x509.Certificate // nil without TLS
	Issuers     []*x509.Certificate
}

func (p Page) redirects() bool { return p.Status/100 == 3 && p.Location != "" }

// HasRetryAfter reports whether the server has said when to ask again, as a maintenance page does.
func (p Page) HasRetryAfter() bool { return p.Header.Get("Retry-After") != "" }

func (p Page) meaning() visit.Meaning { return visit.MeaningOf(p.Status, p.HasRetryAfter()) }

// IsDown reports whether the status shows an outage, as opposed to a page or a refusal that the owner may have configured.
func (p Page) IsDown() bool { return p.meaning() == visit.Broken || p.meaning() == visit.Unavailable }

const (
	maxPage      = 4 << 20
	maxRedirects = 6
)

// Get requests a page, and follows redirects that keep the site's host name.
func (s Site) Get(ctx context.Context, path string) (Page, error) {
	first, err := s.URL.Parse(strings.TrimSuffix(s.URL.Path, "/") + path)
	if err != nil {
		return Page{}, err
	}
	request := s.requestHTTP
	if s.FPM != "" {
		request = s.requestFPM
	}
	target := first
	for range maxRedirects {
		page, err := request(ctx, target)
		page.Path = target.Path
		if err != nil || !page.redirects() {
			return page, err
		}
		target, err = target.Parse(page.Location)
		if err != nil || !strings.EqualFold(target.Hostname(), s.URL.Hostname()) {
			return page, nil
		}
	}
	return Page{}, fmt.Errorf("%s redirects too many times", first)
}

// requestFPM runs what a web server would: the script that is named, or else index.php.
func (s Site) requestFPM(ctx context.Context, target *url.URL) (Page, error) {
	script := strings.TrimPrefix(target.Path, strings.TrimSuffix(s.URL.Path, "/"))
	if !strings.HasSuffix(script, ".php") {
		script = "/index.php"
	}
	r, err := fastcgi.Ask(ctx, s.FPM, fastcgi.Request{
		Script: filepath.Join(s.Docroot, filepath.Clean(script)), URL: target.String(), Root: s.Docroot,
		Params: map[string]string{"SCRIPT_NAME": script},
	})
	if err != nil {
		return Page{}, err
	}
	return Page{Status: r.Status, Location: r.Header.Get("Location"), Header: r.Header, Body: r.Body}, nil
}

func (s Site) requestHTTP(ctx context.Context, target *url.URL) (Page, error) {
	address := s.addressFor(target)
	r, err := web.Request{URL: target, Address: address, UserAgent: s.UserAgent, MaxBody: maxPage}.Do(ctx)
	if network, ok := errors.AsType[*net.OpError](err); ok && network.Addr != nil {
		err = network.Err // without the client's port, which would make each monitor's reason a new one
	}
	if err != nil {
		return Page{}, fmt.Errorf("cannot get %s from %s: %w", target, address, err)
	}
	return Page{Status: r.Status, Location: r.Location, Header: r.Header, Body: r.Body, Certificate: r.Certificate, Issuers: r.Issuers}, nil
}

// addressFor returns the address to dial for target: s.Address, or another port after a redirect between HTTP and HTTPS.
func (s Site) addressFor(target *url.URL) string {
	host, port, _ := net.SplitHostPort(s.Address)
	configuredScheme := s.URL.Scheme
	for scheme, usual := range defaultPorts {
		if port == usual {
			configuredScheme = scheme
		}
	}
	if target.Scheme == configuredScheme {
		return s.Address
	}
	return net.JoinHostPort(host, cmp.Or(target.Port(), defaultPorts[target.Scheme]))
}
