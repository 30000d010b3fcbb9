package cluster

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"time"
)

// Certificate lifetimes. An expiry date causes renewal and warnings, but never a refused connection
// (see transport.Credentials.Verify).
const (
	caLife   = 30 * 365 * 24 * time.Hour
	certLife = 365 * 24 * time.Hour
	// renewBefore is how long before its expiry a certificate is renewed. It leaves time to notice a failing renewal.
	renewBefore = 120 * 24 * time.Hour
	// warnBefore is how long before its expiry the status warns of a certificate.
	warnBefore = 30 * 24 * time.Hour
	// backdate makes a new certificate valid from an hour ago, in case the nodes' clocks differ a little.
	backdate = time.Hour
)

// authority is the cluster's certificate authority (CA), with its private key.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(clusterName string, now time.Time) (*authority, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	tmpl := &x509.Certificate{
		SerialNumber: serial(),
		Subject:      pkix.Name{CommonName: "Systole cluster " + clusterName},
		NotBefore:    now.Add(-backdate), NotAfter: now.Add(caLife),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, &key.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("cannot create a CA: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("cannot create a CA: %w", err)
	}
	return &authority{cert, key}, nil
}

// issue signs a certificate for node. Only the public key is taken from the request. The certificate records the current
// [Trust] generation, so that a revocation rejects only the certificates that were issued before it.
func (a *authority) issue(request []byte, node string, generation uint64, now time.Time) (der []byte, err error) {
	csr, err := x509.ParseCertificateRequest(request)
	if err != nil {
		return nil, fmt.Errorf("invalid certificate request from %s: %w", node, err)
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, fmt.Errorf("invalid certificate request from %s: %w", node, err)
	}
	if k, ok := csr.PublicKey.(*ecdsa.PublicKey); !ok || k.Curve != elliptic.P256() {
		return nil, fmt.Errorf("invalid certificate request from %s: the key must be of type ECDSA P-256", node)
	}
	tmpl := &x509.Certificate{
		SerialNumber: serial(),
		Subject:      pkix.Name{CommonName: node, SerialNumber: fmt.Sprintf("g%d", generation)},
		NotBefore:    now.Add(-backdate), NotAfter: now.Add(certLife),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err = x509.CreateCertificate(rand.Reader, tmpl, a.cert, csr.PublicKey, a.key)
	if err != nil {
		return nil, fmt.Errorf("cannot sign the certificate for %s: %w", node, err)
	}
	return der, nil
}

// request makes a certificate request for a key.
func request(node string, key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: node}}, key)
	if err != nil {
		return nil, fmt.Errorf("cannot create a certificate request: %w", err)
	}
	return der, nil
}

func newKey() (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("cannot generate a key: %w", err)
	}
	return key, nil
}

// serial returns a positive number of 159 bits (RFC 5280, 4.1.2.2 allows 160).
func serial() *big.Int {
	b := random(20)
	b[0] &= 0x7f
	return new(big.Int).SetBytes(b)
}

// renewalDue reports whether a certificate expires soon, is not valid yet, or was not signed by the current CA, issuer.
func renewalDue(cert, issuer *x509.Certificate, now time.Time) bool {
	// A certificate from the future was made while a clock was wrong.
	return now.After(cert.NotAfter.Add(-renewBefore)) || now.Before(cert.NotBefore) || cert.CheckSignatureFrom(issuer) != nil
}

const (
	pemCertificate = "CERTIFICATE"
	pemKey         = "EC PRIVATE KEY"
)

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func encodeKey(key *ecdsa.PrivateKey) (Secret, error) {
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("cannot encode a key: %w", err)
	}
	return encodePEM(pemKey, der), nil
}

var errNotPEM = errors.New("the content is not in the expected format")

func decodePEM(kind string, b []byte) ([]byte, error) {
	block, _ := pem.Decode(b)
	if block == nil || block.Type != kind {
		return nil, errNotPEM
	}
	return block.Bytes, nil
}

func decodeKey(b []byte) (*ecdsa.PrivateKey, error) {
	der, err := decodePEM(pemKey, b)
	if err != nil {
		return nil, err
	}
	return x509.ParseECPrivateKey(der)
}
