package oracle

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/lib/pq"
)

const (
	address  = "10.77.0.100" // the virtual IP of every site
	shopName = "shop.example.org"
	// The client is in another network, which the machines reach only through their default route.
	clientAddress = "198.51.100.2"
	router        = "10.77.0.1"
	patience      = 4 * time.Second // of the client, for each request
)

// request is one request of a visit.
type request struct{ method, url string }

var (
	page           = request{http.MethodGet, "http://" + address + "/"}
	securePage     = request{http.MethodGet, "https://" + address + "/"}
	upload         = request{http.MethodPut, "http://" + address + "/up/file"}
	storePage      = request{http.MethodGet, "http://" + address + ":8080/"}
	shopPage       = request{http.MethodGet, "http://" + shopName + "/"}
	secureShopPage = request{http.MethodGet, "https://" + shopName + "/"}
	query          = request{"SELECT 1", "postgres://shop@" + address + "/postgres?sslmode=disable"}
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
		cert := &x509.Certificate{NotBefore: from, NotAfter: from.AddDate(0, 0, 90), IPAddresses: []net.IP{net.ParseIP(address)}, DNSNames: []string{shopName}}
		cert.Subject.CommonName = address
		der, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
		must(t, err)
		files[path] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		trusted.AppendCertsFromPEM(files[path])
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: trusted},
		DialContext: func(_ context.Context, network, to string) (net.Conn, error) { return dialer{}.Dial(network, to) }}
	return client{&http.Client{Transport: transport, Timeout: patience}, requests}, files
}

// dialer connects from the client's address to the virtual IP, whatever name it is given.
type dialer struct{}

func (d dialer) Dial(network, to string) (net.Conn, error) {
	return d.DialTimeout(network, to, patience)
}

func (dialer) DialTimeout(network, to string, limit time.Duration) (net.Conn, error) {
	_, port, err := net.SplitHostPort(to)
	if err != nil {
		return nil, err
	}
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(clientAddress)}, Timeout: limit}
	conn, err := from.Dial(network, net.JoinHostPort(address, port))
	if err != nil {
		return nil, err
	}
	return conn, conn.SetDeadline(time.Now().Add(limit))
}

// visit returns nil if all requests succeed.
func (c client) visit() error {
	for _, r := range c.requests {
		send := c.fetch
		if r == query {
			send = ask
		}
		if err := send(r); err != nil {
			return fmt.Errorf("%s %s: %w", r.method, r.url, err)
		}
	}
	return nil
}

var errDeclined = errors.New("declined")

func (c client) fetch(r request) error {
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
	if resp.StatusCode/100 == 4 {
		return fmt.Errorf("%w with status %d", errDeclined, resp.StatusCode)
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		return errors.New(resp.Status)
	}
	return nil
}

func ask(r request) error {
	connector, err := pq.NewConnector(r.url)
	if err != nil {
		return err
	}
	connector.Dialer(dialer{})
	db := sql.OpenDB(connector)
	defer db.Close()
	_, err = db.Exec(r.method)
	return err
}

func (c client) served() bool { return c.visit() == nil }
