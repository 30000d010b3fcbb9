package transport

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
)

// This file is for a new node that wants to join: it has a token and no certificate yet.

// Fingerprint is the SHA-256 of a CA certificate. A join token contains it.
type Fingerprint [sha256.Size]byte

// FingerprintOf a certificate.
func FingerprintOf(ca *x509.Certificate) Fingerprint { return sha256.Sum256(ca.Raw) }

// ErrWrongCA means that a server cannot prove that it belongs to the cluster of the token.
var ErrWrongCA = errors.New("the host is not in the cluster that issued this token: check the host name, or create a new token on that host")

// DialJoin opens a ProtoJoin stream without any credentials. It sends nothing before the server has
// shown a node certificate that the CA with this fingerprint has signed.
func DialJoin(ctx context.Context, addr string, ca Fingerprint) (net.Conn, error) {
	c := &conn{}
	cfg := &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{alpn(ProtoJoin)},
		InsecureSkipVerify: true, // VerifyConnection pins the CA
		VerifyConnection: func(cs tls.ConnectionState) error {
			return pinned(cs.PeerCertificates, ca)
		},
	}
	if err := c.open(ctx, dialConfig{deadPeer: DefaultDeadPeer}, addr, cfg); err != nil {
		return nil, err
	}
	return c, nil
}

// pinned checks that the first certificate belongs to a node and is signed by the CA with the
// fingerprint. The server sends that CA certificate too.
func pinned(chain []*x509.Certificate, want Fingerprint) error {
	leaf := chain[0]
	for _, ca := range chain[1:] {
		if FingerprintOf(ca) == want && !leaf.IsCA && leaf.CheckSignatureFrom(ca) == nil {
			return nil
		}
	}
	return ErrWrongCA
}
