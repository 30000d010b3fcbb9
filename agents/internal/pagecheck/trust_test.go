package pagecheck

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// issue makes a certificate, which signs itself if there is no issuer. All have the same key.
func issue(t *testing.T, name string, issuer *x509.Certificate) *x509.Certificate {
	return issueFor(t, name, issuer, time.Hour)
}

func issueFor(t *testing.T, name string, issuer *x509.Certificate, life time.Duration) *x509.Certificate {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(life), DNSNames: []string{name}, IsCA: true, BasicConstraintsValid: true}
	if issuer == nil {
		issuer = c
	}
	der, err1 := x509.CreateCertificate(rand.Reader, c, issuer, key.Public(), key)
	c, err2 := x509.ParseCertificate(der)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return c
}

func trust(t *testing.T, root *x509.Certificate) {
	file := t.TempDir() + "/roots"
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}), 0o644); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", file)
}

func TestDistrust(t *testing.T) {
	root := issue(t, "own", nil)
	middle := issue(t, "middle", root)
	leaf := issue(t, "leaf", middle)
	says := func(want string, issuers ...*x509.Certificate) {
		if got := Distrust(leaf, issuers, time.Now()); !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
	trust(t, issue(t, "public", nil))
	says(`unknown issuer "CN=own"`, middle)
	trust(t, root)
	says("<nil>", middle)
	says(`unknown issuer "CN=middle"`)
}

func TestAnIntermediateExpiresFirst(t *testing.T) {
	const long = 1000 * time.Hour
	root := issueFor(t, "lasting", nil, long)
	brief, renewed := issue(t, "between", root), issueFor(t, "between", root, long)
	leaf := issueFor(t, "example.com", brief, long)
	trust(t, root)
	for want, issuers := range map[string][]*x509.Certificate{
		"between":     {brief},
		"example.com": {brief, renewed},
	} {
		if got := FirstToExpire(leaf, issuers, time.Now()); got.Equal(brief) != (want == "between") {
			t.Errorf("got %v, want %q", got.Subject, want)
		}
	}
}
