package cluster

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"

	"systole/crm/api"
)

// This file derives mutual TLS authentication from the shared secret of [Form].

// Limits of the secret's length, in bytes. Anybody who connects can test guesses offline, so a password would be too weak.
const (
	minFormSecret = 32
	maxFormSecret = 1024
)

var errOtherSecret = errors.New("the other machine was given another secret, cluster name or address")

// ReadFormSecret reads the secret for [Form]. White space around it does not count.
func ReadFormSecret(r io.Reader) (Secret, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxFormSecret+1))
	if err != nil {
		return nil, fmt.Errorf("cannot read the secret: %w", err)
	}
	secret := bytes.TrimSpace(text)
	if len(secret) < minFormSecret || len(text) > maxFormSecret {
		return nil, refuse(api.CodeUsage, "the secret must have %d to %d random characters: create one with openssl rand -hex 32", minFormSecret, maxFormSecret)
	}
	return secret, nil
}

// key derives the key with which the machine at the address from authenticates itself to the one at to.
func (o FormOptions) key(from, to string) (ed25519.PrivateKey, error) {
	seed, err := hkdf.Key(sha256.New, o.Secret, nil, fmt.Sprintf("systole form %s %s %s", o.Cluster, from, to), ed25519.SeedSize)
	if err != nil {
		return nil, err
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// tlsConfig returns a configuration, for both client and server, that accepts only the peer's derived key.
func (o FormOptions) tlsConfig() (*tls.Config, error) {
	own, err := o.key(o.Addr.String(), o.Peer.String())
	if err != nil {
		return nil, err
	}
	peer, err := o.key(o.Peer.String(), o.Addr.String())
	if err != nil {
		return nil, err
	}
	blank := &x509.Certificate{SerialNumber: serial()}
	der, err := x509.CreateCertificate(rand.Reader, blank, blank, own.Public(), own)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{"systole/form"},
		Certificates:           []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: own}},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // VerifyConnection pins the key
		VerifyConnection: func(cs tls.ConnectionState) error {
			presented, ok := cs.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
			if !ok || !presented.Equal(peer.Public()) {
				return errOtherSecret
			}
			return nil
		},
	}, nil
}
