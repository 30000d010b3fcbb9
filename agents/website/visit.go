package website

import (
	"context"
	"crypto/x509"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/pagecheck"
	"systole/resources"
)

// This file lets a crm command check a site in the same way as the monitor.

// Visit requests a site's front page from this machine's web server, and returns an error if the site is down. answered is false
// if no page came at all. docroot may be "".
func Visit(ctx context.Context, url, docroot string) (answered bool, _ error) {
	s, err := read(map[string]string{"url": url})
	if err != nil {
		return false, err
	}
	s.pages.Docroot = docroot
	front, err := s.pages.Front(ctx)
	if ocferr.Impact(err) != resources.ImpactOutage {
		return true, nil
	}
	return front.Status != 0, err
}

// Answer is a web server's response.
type Answer struct {
	Status int
	Body   []byte
	// ForAnotherName is true if it came over HTTPS with a certificate that is not for the requested host name.
	ForAnotherName bool
}

// Fetch requests a URL from the web server at address, which is HOST:PORT. It follows the redirects that keep the host name.
func Fetch(ctx context.Context, url, address string) (Answer, error) {
	target, err := pagecheck.ParseURL(url)
	if err != nil {
		return Answer{}, err
	}
	path := target.Path
	target.Path = ""
	page, err := pagecheck.Site{URL: target, Address: address}.Get(ctx, path)
	answer := Answer{Status: page.Status, Body: page.Body}
	if page.Certificate != nil {
		answer.ForAnotherName = page.Certificate.VerifyHostname(target.Hostname()) != nil
	}
	return answer, err
}

// Distrust says why a client on this machine would reject a chain, which begins with the site's certificate.
func Distrust(chain []*x509.Certificate) error {
	return pagecheck.Distrust(chain[0], chain[1:], time.Now())
}

// ValidUntil returns when a client on this machine stops trusting such a chain.
func ValidUntil(chain []*x509.Certificate) time.Time {
	return pagecheck.FirstToExpire(chain[0], chain[1:], time.Now()).NotAfter
}
