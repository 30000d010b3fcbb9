package oracle

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
)

// This file has the clients of one side. They are outside its machines, and verify its certificates.

// The addresses of the clients. The visitor is in the owner's office, which a site still admits while it is closed or in maintenance.
const visitor, outsider = clientAddress, "203.0.113.9"

// userAgent lets the application leave the clients' own requests out of its log.
const userAgent = "visitor"

// clients reach one side at its address, whatever name they ask for.
type clients struct {
	address string
	trusted *x509.CertPool
	hostKey string // the one that the SSH client saw first
}

func (c *clients) dial(from, port string) (net.Conn, error) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: patience}
	return d.Dial("tcp", net.JoinHostPort(c.address, port))
}

func (c *clients) request(from, method, url, body string, limit time.Duration) reply {
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: c.trusted},
		DialContext: func(_ context.Context, _, to string) (net.Conn, error) {
			return c.dial(from, to[strings.LastIndex(to, ":")+1:])
		}}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		panic(err) // the test has made the URL
	}
	req.Header.Set("User-Agent", userAgent)
	return readReply(transport.RoundTrip(req))
}

func readReply(resp *http.Response, err error) (r reply) {
	if err != nil {
		return reply{}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return reply{}
	}
	if r.status = resp.StatusCode; r.status == http.StatusOK {
		r.body = string(body)
	}
	if resp.TLS != nil {
		r.certificate = int(resp.TLS.PeerCertificates[0].SerialNumber.Int64())
	}
	return r
}

const shopURL = "https://" + shopName

// put sends data to the shop, and reports whether it was acknowledged.
func (c *clients) put(path, data string) bool {
	return c.request(visitor, http.MethodPut, shopURL+path, data, timeout).status == http.StatusOK
}

// pages requests each site under both of its names, as the visitor and as the outsider. A side that is down has none.
func (c *clients) pages(sites []string, withData bool) map[string]reply {
	conn, err := c.dial(visitor, "443")
	if err != nil {
		return nil
	}
	conn.Close()
	pages := map[string]reply{}
	for _, site := range sites {
		for _, url := range []string{"https://" + site + ".example.org/", "http://" + site + ".example.net/"} {
			pages["visitor "+url] = c.request(visitor, http.MethodGet, url, "", patience)
			pages["outsider "+url] = c.request(outsider, http.MethodGet, url, "", patience)
		}
	}
	if withData {
		pages["visitor "+shopURL+"/data"] = c.request(visitor, http.MethodGet, shopURL+"/data", "", patience)
	}
	return pages
}

// query sends one line through the proxy's TCP port, and returns the backend's answer as if it were a page.
func (c *clients) query() reply {
	conn, err := c.dial(visitor, backendPort)
	if err != nil {
		return reply{}
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience)) // if this or the write fails, so does the read
	fmt.Fprintln(conn, "QUERY")
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return reply{}
	}
	return reply{status: http.StatusOK, body: strings.TrimSpace(line)}
}

// beginSlowRequest sends half of a request to the shop, as a visitor with a slow line does. finish sends the rest.
func (c *clients) beginSlowRequest() (finish func() reply) {
	plain, err := c.dial(visitor, "443")
	if err != nil {
		return func() reply { return reply{} }
	}
	conn := tls.Client(plain, &tls.Config{RootCAs: c.trusted, ServerName: shopName})
	_ = conn.SetDeadline(time.Now().Add(timeout)) // if this or a write fails, so does the read
	fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: %s\r\nUser-Agent: %s\r\nConnection: close\r\nContent-Length: 2\r\n\r\na", shopName, userAgent)
	return func() reply {
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		fmt.Fprint(conn, "b")
		return readReply(http.ReadResponse(bufio.NewReader(conn), nil))
	}
}

// rush requests a site's front page 25 times a second.
func (c *clients) rush(site string, length time.Duration) {
	var requests sync.WaitGroup
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(time.Second / 25) {
		requests.Go(func() { c.request(outsider, http.MethodGet, "http://"+site+".example.org/", "", patience) })
	}
	requests.Wait()
}

// logIn goes on if the host key has changed, so that this does not hide a refused password.
func (c *clients) logIn(account string) (l login) {
	conn, err := c.dial(visitor, "22")
	if err != nil {
		return l
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * patience)) // if this fails, so does the login
	_, _, _, err = ssh.NewClientConn(conn, c.address, &ssh.ClientConfig{
		User: account, Auth: []ssh.AuthMethod{ssh.Password(account)},
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			if c.hostKey == "" {
				c.hostKey = ssh.FingerprintSHA256(key)
			}
			l.hostKeyChanged = c.hostKey != ssh.FingerprintSHA256(key)
			return nil
		},
	})
	l.admitted = err == nil
	return l
}
