package oracle

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// address is the virtual IP of every site.
const address = "10.77.0.100"

// request is one request of a visit.
type request struct{ method, url string }

var (
	page       = request{http.MethodGet, "http://" + address + "/"}
	securePage = request{http.MethodGet, "https://" + address + "/"}
	upload     = request{http.MethodPut, "http://" + address + "/up/file"}
)

// client is a visitor outside the cluster. It opens a connection for each request, and verifies the certificate.
type client struct {
	http     *http.Client
	requests []request
}

// newClient also returns the files for the servers, by path: a key, its certificate, and two that are out of date.
func newClient(t *testing.T, requests []request) (client, map[string][]byte) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	files := map[string][]byte{"/etc/ssl/site/key.pem": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})}
	trusted := x509.NewCertPool()
	for path, firstDay := range map[string]int{"/etc/ssl/site/cert.pem": -1, "/root/expired.pem": -91, "/root/future.pem": 2} {
		from := time.Now().AddDate(0, 0, firstDay)
		cert := &x509.Certificate{NotBefore: from, NotAfter: from.AddDate(0, 0, 90), IPAddresses: []net.IP{net.ParseIP(address)}}
		cert.Subject.CommonName = address
		der, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
		must(t, err)
		files[path] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		trusted.AppendCertsFromPEM(files[path])
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: trusted}}
	return client{&http.Client{Transport: transport, Timeout: 4 * time.Second}, requests}, files
}

// visit returns nil if all requests succeed.
func (c client) visit() error {
	for _, r := range c.requests {
		body := ""
		if r == upload {
			body = strings.Repeat("x", 64<<10)
		}
		req, err := http.NewRequest(r.method, r.url, strings.NewReader(body))
		if err != nil {
			return err
		}
		resp, err := c.http.Do(req)
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode >= http.StatusMultipleChoices {
			return fmt.Errorf("%s %s: %s", r.method, r.url, resp.Status)
		}
	}
	return nil
}

func (c client) served() bool { return c.visit() == nil }
