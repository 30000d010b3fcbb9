package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Credentials are what a node uses to prove who it is and to check other nodes. They are replaced only as a whole, by
// [Secure.Reload]. Nobody may change a value after handing it over.
type Credentials struct {
	// Certificate is this node's own, with its key and a parsed Leaf.
	Certificate tls.Certificate
	// Authorities are the cluster's CA certificates: one, or two while the CA is replaced.
	Authorities []*x509.Certificate
	// Keys are the cluster keys of 32 bytes each. The first encrypts, each of them decrypts.
	Keys [][]byte
	// Revoked maps each removed node to the trust generation, a cluster-wide counter, at its removal. Certificates with that name
	// are refused if they were issued in that generation or earlier, so the node can join again with a new one.
	Revoked map[string]uint64
	// Apart is set on a node that was itself removed. It then refuses all other nodes, as "busy" rather than as revoked.
	Apart bool
}

// Errors of the certificate check.
var (
	// ErrWrongCluster means that none of this cluster's CAs has signed the certificate.
	ErrWrongCluster = errors.New("the certificate belongs to another cluster: check the address, or join this node to the right cluster")
	// ErrRevoked means that the node of the certificate was removed from the cluster.
	ErrRevoked = errors.New("the node was removed from the cluster; use a new token to rejoin")
	// ErrDisowned means that a peer has refused this node's own certificate as revoked.
	ErrDisowned = fmt.Errorf("the peer refuses this node: %w", ErrRevoked)
	// ErrWrongNode means that the certificate is of this cluster, but of another node than the expected one.
	ErrWrongNode = errors.New("the node at this address is not the expected one")
	// ErrApart is the reason for refusing a peer while Credentials.Apart is set.
	ErrApart = errors.New("this node is no longer a member of the cluster, and cannot rejoin")
)

// NodeOf returns the node that a certificate was issued for, and the trust generation in which it was issued.
// The name is the subject's common name, the generation its serial-number attribute ("g7"). The CA's
// signature protects both.
func NodeOf(cert *x509.Certificate) (name string, generation uint64, err error) {
	digits, ok := strings.CutPrefix(cert.Subject.SerialNumber, "g")
	if !ok || cert.Subject.CommonName == "" {
		return "", 0, fmt.Errorf("certificate %q is not a Systole node certificate", cert.Subject)
	}
	generation, err = strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return "", 0, fmt.Errorf("certificate of %s: generation %q is not a number", cert.Subject.CommonName, digits)
	}
	return cert.Subject.CommonName, generation, nil
}

// Verify checks a peer's certificate and returns its node name. It ignores the certificate's dates on
// purpose: an expired certificate or a wrong clock must never stop a running service.
// [Expiry] checks the dates for warnings.
func (c *Credentials) Verify(cert *x509.Certificate) (name string, err error) {
	signed := slices.ContainsFunc(c.Authorities, func(ca *x509.Certificate) bool {
		return cert.CheckSignatureFrom(ca) == nil
	})
	if !signed || cert.IsCA {
		return "", ErrWrongCluster
	}
	name, generation, err := NodeOf(cert)
	if err != nil {
		return "", err
	}
	if c.Apart && cert != c.Certificate.Leaf {
		return "", ErrApart
	}
	if c.revoked(name, generation) {
		return "", fmt.Errorf("%s: %w", name, ErrRevoked)
	}
	return name, nil
}

// revoked reports whether a certificate with this name and generation belongs to a removed node.
func (c *Credentials) revoked(name string, generation uint64) bool {
	until, removed := c.Revoked[name]
	return removed && generation <= until
}

// Expiry says in one sentence what is wrong with a certificate's dates at the time now; "" if nothing is.
func Expiry(cert *x509.Certificate, now time.Time) string {
	switch {
	case now.After(cert.NotAfter):
		return fmt.Sprintf("certificate for %s expired on %s", cert.Subject.CommonName, cert.NotAfter.UTC().Format(time.DateOnly))
	case now.Before(cert.NotBefore):
		return fmt.Sprintf("certificate for %s is not valid before %s: either this node's clock or that node's clock is wrong", cert.Subject.CommonName, cert.NotBefore.UTC().Format(time.RFC3339))
	}
	return ""
}

// validate finds mistakes at once that would otherwise cause unclear errors later.
func (c *Credentials) validate() error {
	switch {
	case c.Certificate.Leaf == nil:
		return errors.New("node certificate is missing")
	case len(c.Authorities) == 0:
		return errors.New("CA certificate is missing")
	case len(c.Keys) == 0:
		return errors.New("cluster key is missing")
	}
	for _, k := range c.Keys {
		if len(k) != KeySize {
			return fmt.Errorf("cluster key has %d bytes, expected %d", len(k), KeySize)
		}
	}
	_, err := c.Verify(c.Certificate.Leaf)
	if err != nil {
		return fmt.Errorf("this node's own certificate is not valid: %w", err)
	}
	return nil
}
