package fencesetup

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"systole/crm/api"
	"systole/crm/config/cib"
)

// This file lists the machines of Proxmox through its API, because "list" of fence_pve 4.12 crashes on IDs that are JSON numbers.

const proxmoxAgent = "fence_pve"

// proxmoxAPI is one login session with the Proxmox API.
type proxmoxAPI struct {
	transport *http.Transport // used without an http.Client, because following a redirect could leak the password
	base      string
	ticket    string
}

// listProxmox returns what the agent's "list" action should print: one line "ID,NAME" for each machine.
func listProxmox(ctx context.Context, params map[string]string) Answer {
	p := proxmoxAPI{
		transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: currentRoots(), InsecureSkipVerify: cib.True(params["ssl_insecure"])}},
		base:      "https://" + net.JoinHostPort(strings.Trim(params["ip"], "[]"), cmp.Or(params["ipport"], "8006")) + "/api2/json/",
	}
	defer p.transport.CloseIdleConnections()
	var login struct{ Ticket string }
	credentials := url.Values{"username": {params["username"]}, "password": {params["password"]}}
	if err := p.call(ctx, http.MethodPost, "access/ticket", credentials, &login); err != nil {
		return Answer{Failure: "the login has failed: " + err.Error()}
	}
	p.ticket = login.Ticket
	var machines []struct {
		VMID       json.Number
		Name, Type string
	}
	if err := p.call(ctx, http.MethodGet, "cluster/resources?type=vm", nil, &machines); err != nil {
		return Answer{Failure: "the machines cannot be listed: " + err.Error()}
	}
	var list strings.Builder
	for _, m := range machines {
		if m.Type == params["vmtype"] {
			fmt.Fprintf(&list, "%s,%s\n", m.VMID, m.Name)
		}
	}
	return Answer{Output: list.String()}
}

// currentRoots rereads the system's CA bundle, which Go reads only once, so that a newly trusted certificate counts. It returns
// nil, which selects Go's cached copy, if it finds no bundle.
func currentRoots() *x509.CertPool {
	roots := x509.NewCertPool()
	for _, bundle := range []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"} {
		if text, err := os.ReadFile(bundle); err == nil && roots.AppendCertsFromPEM(text) {
			return roots
		}
	}
	return nil
}

func (p proxmoxAPI) call(ctx context.Context, method, path string, form url.Values, data any) error {
	req, err := http.NewRequestWithContext(ctx, method, p.base+path, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	if form != nil {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if p.ticket != "" {
		req.Header.Set("Cookie", "PVEAuthCookie="+p.ticket)
	}
	resp, err := p.transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answered with HTTP status %d", req.URL.Host, resp.StatusCode)
	}
	return json.NewDecoder(io.LimitReader(resp.Body, api.MaxBody)).Decode(&struct{ Data any }{data})
}
