package dbserver

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/nofollow"
)

// This file gives a certificate to a server that would otherwise offer no TLS to its replicas.

// CertificateFile has a self-signed certificate and its key. It is in the data directory, which every security profile lets
// the server read.
const CertificateFile = "systole-replication.pem"

// ProvideCertificate adds a certificate to the server's options for replication (s.CloneArgs), unless the server makes
// its own, or the settings name one or turn TLS off. The data directory must have a database already. After an error,
// the server can still be started without TLS.
func (s *Server) ProvideCertificate(ctx context.Context, set optionfile.Settings) error {
	if set["ssl-cert"] != "" || set["ssl-key"] != "" || forbidsTLS(set) {
		return nil
	}
	d, version, err := s.Version(ctx)
	if err != nil {
		return err
	}
	if makesItsOwn := slices.Compare(version[:], dialect.Traits[d].MakesCertificateSince[:]) >= 0; makesItsOwn {
		return nil
	}
	owner, err := s.Owner()
	if err != nil {
		return err
	}
	file := filepath.Join(s.DataDir, CertificateFile)
	if !isKeyPair(file) { // the server would not start with a damaged file
		text, err := selfSigned()
		if err != nil {
			return err
		}
		if err := nofollow.Replace(file, text, 0o600); err != nil {
			return err
		}
	}
	if err := nofollow.Chown(file, owner.UID, owner.GID); err != nil {
		return err
	}
	s.CloneArgs = append(s.CloneArgs, "--ssl-cert="+file, "--ssl-key="+file)
	return nil
}

// forbidsTLS reports whether the settings turn TLS off, or allow only versions that no replica would accept.
func forbidsTLS(set optionfile.Settings) bool {
	versions, restricted := set["tls-version"]
	allowsCurrent := strings.Contains(versions, "1.2") || strings.Contains(versions, "1.3")
	return optionfile.Normalize(set["ssl"]) == "OFF" || (restricted && !allowsCurrent)
}

func isKeyPair(file string) bool {
	text, _ := nofollow.ReadFile(file) // a missing file is no pair either
	_, err := tls.X509KeyPair(text, text)
	return err == nil
}

// selfSigned returns a new certificate that does not expire, and its key, in PEM. The key is RSA, as in the certificates that
// newer servers make, because a site's ssl_cipher may allow nothing else.
func selfSigned() ([]byte, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Systole replication"},
		NotBefore: time.Unix(0, 0),
		NotAfter:  time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // "no expiry" in RFC 5280
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}),
	), nil
}
