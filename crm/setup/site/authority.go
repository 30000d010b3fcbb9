package site

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"systole/agents/website"
)

// This file checks whether clients will trust a certificate, and whether certbot's is from the CA that the owner asks for.

// distrust returns why clients would reject a certificate, or nil.
func distrust(c tls.Certificate) error {
	chain, err := x509.ParseCertificates(slices.Concat(c.Certificate...))
	if err != nil {
		return err
	}
	return website.Distrust(chain)
}

func validUntil(c tls.Certificate) time.Time {
	chain, err := x509.ParseCertificates(slices.Concat(c.Certificate...))
	if err != nil {
		return c.Leaf.NotAfter
	}
	return website.ValidUntil(chain)
}

// isMisordered reports whether key belongs to a certificate in the chain other than the first, where it must be.
func isMisordered(chain, key []byte) bool {
	for block, rest := pem.Decode(chain); block != nil; block, rest = pem.Decode(rest) {
		if _, err := tls.X509KeyPair(rest, key); err == nil {
			return true
		}
	}
	return false
}

// checkTrust refuses an untrusted certificate only if that is almost surely a mistake: its intermediate is missing, or
// it would replace a trusted one. Otherwise, it may be from a private CA that the site's visitors know.
func (s Site) checkTrust(c tls.Certificate) error {
	why := distrust(c)
	if why == nil || s.Force {
		return nil
	}
	lacksIntermediate := len(c.Certificate) == 1 && c.Leaf.IssuingCertificateURL != nil
	current, err := tls.LoadX509KeyPair(s.path(tlsDir, chainFile), s.path(tlsDir, keyFile))
	replacesTrusted := err == nil && distrust(current) == nil
	if lacksIntermediate || replacesTrusted {
		return fmt.Errorf("%w; to use it regardless, run crm -F", why)
	}
	return nil
}

const (
	letsEncrypt     = "https://acme-v02.api.letsencrypt.org/directory"
	letsEncryptTest = "https://acme-staging-v02.api.letsencrypt.org/directory"
	certbotDefaults = "/etc/letsencrypt/cli.ini"
)

// renewalOption returns the certbot option that forces a new certificate if the requested CA differs from the current
// one. Without it, certbot would keep the old certificate, and go on renewing it at the old CA.
func (s Site) renewalOption(options []string) string {
	renewal, err := os.ReadFile(s.path(certbotDir, "renewal", lineage+".conf"))
	defaults, _ := os.ReadFile(certbotDefaults) // it is optional
	currentCA := authorityIn(asOptions(string(renewal)))
	requestedCA := authorityIn(append(asOptions(string(defaults)), options...))
	if err == nil && currentCA != requestedCA {
		return "--force-renewal"
	}
	return "--keep-until-expiring"
}

// asOptions converts a certbot configuration file into command-line options.
func asOptions(file string) (options []string) {
	for line := range strings.Lines(file) {
		name, value, _ := strings.Cut(line, "=")
		options = append(options, "--"+strings.TrimSpace(name)+"="+strings.TrimSpace(value))
	}
	return options
}

func authorityIn(options []string) string {
	authority := letsEncrypt
	for i, option := range options {
		switch name, value, joined := strings.Cut(option, "="); {
		case name == "--server" && joined:
			authority = value
		case name == "--server" && i+1 < len(options):
			authority = options[i+1]
		case (name == "--staging" || name == "--test-cert") && !strings.EqualFold(value, "false"):
			authority = letsEncryptTest
		}
	}
	return authority
}
