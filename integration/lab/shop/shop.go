// Package shop is a PHP site that is light enough for the lab's machines, and its visitors. WordPress keeps those
// machines so busy that an outage says more about them than about the cluster, so a test that compares times uses this
// site.
//
// A [Crowd] sends requests at a fixed rate, whatever becomes of the earlier ones, and never repeats one. Its [Log] says
// what the visitors saw.
package shop

import (
	"context"
	"embed"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"systole/integration/lab"
)

//go:embed site shop.sql
var files embed.FS

// Import is a script that makes the shop the site of a lamp-pair with app=own. It runs on the active machine, after
// [Deliver].
const Import = "cp -r /lab/$(hostname)/shop .; " +
	"echo open-all-hours | crm site import --yes --db-name shop --db-user shop shop/site shop/shop.sql"

// Deliver gives a machine the files for [Import].
func Deliver(n *lab.Node) error {
	return fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := files.ReadFile(name)
		if err != nil {
			return err
		}
		_, err = n.Write("shop/"+name, string(text), 0o644)
		return err
	})
}

// RequestTimeout is how long a visitor waits for an answer. A connection that is held back for 20 s is tried again only after
// 35 s.
const RequestTimeout = 45 * time.Second

// signature ends each good answer, and is followed by the name of the machine.
const signature = "served by "

// client opens a connection for each request, so it never repeats one.
var client = http.Client{Timeout: RequestTimeout, Transport: &http.Transport{DisableKeepAlives: true}}

// URL is where a shop is served, such as http://10.77.0.100.
type URL string

// FrontPage asks for a page that uses the database and then keeps its worker for some time. It returns the machine that
// ran PHP.
func (u URL) FrontPage(ctx context.Context, keep time.Duration) (machine string, err error) {
	_, machine, err = u.ask(ctx, frontPage(keep), "")
	return machine, err
}

// FrontPageAt asks for that page at any address, such as that of one web machine.
func (u URL) FrontPageAt(ctx context.Context, at netip.Addr, keep time.Duration) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, string(u)+frontPage(keep), nil)
	if err != nil {
		return err
	}
	request.URL.Host = at.String() // the header Host still names the site
	_, _, err = fetch(request)
	return err
}

func frontPage(keep time.Duration) string { return fmt.Sprint("/index.php?wait=", keep.Seconds()) }

// ask gets a page, or posts a body to it.
func (u URL) ask(ctx context.Context, path, body string) (page, machine string, err error) {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(ctx, method, string(u)+path, strings.NewReader(body))
	if err != nil {
		return "", "", err
	}
	return fetch(request)
}

func fetch(request *http.Request) (page, machine string, err error) {
	response, err := client.Do(request)
	if err != nil {
		return "", "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return "", "", err
	}
	page, machine, signed := strings.Cut(string(text), signature)
	if response.StatusCode != http.StatusOK || !signed {
		return "", "", fmt.Errorf("status %d, %d bytes", response.StatusCode, len(text))
	}
	return page, machine, nil
}
