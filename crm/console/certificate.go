package console

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/google/renameio/v2"
)

// These files in the console's directory hold its TLS certificate. An administrator may replace them, also with links.
const (
	certificateName = "certificate.pem"
	keyName         = "key.pem"
)

// A self-signed certificate is valid for a little less than the 825 days that browsers accept.
const (
	selfSignedLifetime = 800 * 24 * time.Hour
	renewBefore        = 30 * 24 * time.Hour
	selfSignedIssuer   = "Systole console (made by this machine)"
)

// certificates loads the console's certificate, reloads it when its files change, and creates one if there is none.
type certificates struct {
	dir string
	log *slog.Logger

	mu       sync.Mutex
	current  *tls.Certificate
	modTimes [2]time.Time // the modification times of the files in use
	invalid  [2]time.Time // the modification times of the last files that failed to load, so that the error is logged once
}

// CheckCertificate loads the certificate in dir as the console does when it starts.
func CheckCertificate(dir string) error {
	_, err := (&certificates{dir: dir}).get(nil)
	return err
}

// get implements tls.Config.GetCertificate. If new files are invalid, it keeps the previous certificate.
func (c *certificates) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cert, key := filepath.Join(c.dir, certificateName), filepath.Join(c.dir, keyName)
	var modTimes [2]time.Time
	for i, path := range []string{cert, key} {
		if st, err := os.Stat(path); err == nil {
			modTimes[i] = st.ModTime()
		}
	}
	if c.current != nil && modTimes == c.modTimes && !needsRenewal(c.current) {
		return c.current, nil
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	bothMissing := modTimes == [2]time.Time{}
	if bothMissing || err == nil && needsRenewal(&pair) {
		if err = writeSelfSigned(c.dir); err == nil {
			pair, err = tls.LoadX509KeyPair(cert, key)
		}
	}
	if err != nil {
		err = fmt.Errorf("cannot load the console certificate: %w; fix %s and %s, or remove both to have them regenerated", err, cert, key)
		if c.current == nil {
			return nil, err
		}
		if c.invalid != modTimes {
			c.invalid = modTimes
			c.log.Error("the console continues to use its previous certificate", "err", err)
		}
		return c.current, nil
	}
	c.current, c.modTimes = &pair, modTimes
	return c.current, nil
}

// needsRenewal reports whether a certificate was created by the console and expires soon.
func needsRenewal(c *tls.Certificate) bool {
	return c.Leaf != nil && c.Leaf.Issuer.CommonName == selfSignedIssuer && time.Until(c.Leaf.NotAfter) < renewBefore
}

func writeSelfSigned(dir string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	serial := make([]byte, 16)
	rand.Read(serial) // never fails
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(serial), Subject: pkix.Name{CommonName: selfSignedIssuer},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(selfSignedLifetime), DNSNames: []string{host, "localhost"}, IPAddresses: addresses(),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(dir, 0o700),
		renameio.WriteFile(filepath.Join(dir, keyName), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600),
		renameio.WriteFile(filepath.Join(dir, certificateName), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o644))
}

// addresses returns this machine's IP addresses, except for link-local ones.
func addresses() (all []net.IP) {
	found, _ := net.InterfaceAddrs() // after an error, the certificate has only host names
	for _, a := range found {
		if n, ok := a.(*net.IPNet); ok && !n.IP.IsLinkLocalUnicast() {
			all = append(all, n.IP)
		}
	}
	return all
}

// fingerprint returns a certificate's SHA-256 fingerprint, which users can compare with their browser's.
func fingerprint(c *tls.Certificate) string {
	sum := sha256.Sum256(c.Certificate[0])
	return fmt.Sprintf("%X", sum[:])
}
