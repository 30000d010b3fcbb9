package pagecheck

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// This file verifies a certificate chain as a client on this machine would.

// Distrust returns why this machine does not trust a certificate. On a machine without CA certificates, it returns nil.
func Distrust(leaf *x509.Certificate, issuers []*x509.Certificate, now time.Time) error {
	last := leaf
	if len(issuers) > 0 {
		last = issuers[len(issuers)-1]
	}
	_, err := trustedChains(leaf, issuers, now)
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return fmt.Errorf("%q in its chain has expired or is not valid yet; get a current chain", invalid.Cert.Subject) // x509's own text has the current time
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return fmt.Errorf("its chain ends at the unknown issuer %q; supply the intermediate certificates, use a public authority, "+
			"or add your own authority to each machine with update-ca-certificates", last.Issuer)
	}
	return err
}

// FirstToExpire returns the certificate whose expiry ends the trust in leaf: the first to expire in the longest-lived chain.
func FirstToExpire(leaf *x509.Certificate, issuers []*x509.Certificate, now time.Time) *x509.Certificate {
	byEnd := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	chains, _ := trustedChains(leaf, issuers, now) // Distrust reports the error
	if len(chains) == 0 {
		return leaf
	}
	var firsts []*x509.Certificate
	for _, chain := range chains {
		firsts = append(firsts, slices.MinFunc(chain, byEnd))
	}
	return slices.MaxFunc(firsts, byEnd)
}

func trustedChains(leaf *x509.Certificate, issuers []*x509.Certificate, now time.Time) ([][]*x509.Certificate, error) {
	options := x509.VerifyOptions{CurrentTime: now, Intermediates: x509.NewCertPool()}
	for _, issuer := range issuers {
		options.Intermediates.AddCert(issuer)
	}
	if chains, err := leaf.Verify(options); err == nil {
		return chains, nil
	}
	options.Roots = authorities() // Go reads them only once, and the administrator may have added one since
	if options.Roots == nil {
		return nil, nil
	}
	return leaf.Verify(options)
}

func authorities() *x509.CertPool {
	for _, path := range []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"} {
		pool := x509.NewCertPool()
		if text, err := os.ReadFile(cmp.Or(os.Getenv("SSL_CERT_FILE"), path)); err == nil && pool.AppendCertsFromPEM(text) {
			return pool
		}
	}
	return nil
}
