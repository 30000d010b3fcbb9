package wordpress

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"systole/agents/internal/fastcgi"
	"systole/agents/internal/retry"
	"systole/agents/internal/web"
)

// page is one answer.
type page struct {
	status   int
	location string
	body     []byte
}

const (
	maxPage      = 4 << 20
	maxRedirects = 3
	pageWithin   = 10 * time.Second
)

// renders asks for the login page and the chosen post, as far as it is known whom to ask.
func (s site) renders(ctx context.Context) error {
	if s.fpm == "" && s.address == "" {
		return nil
	}
	login, err := s.fetch(ctx, "/wp-login.php")
	if err != nil {
		return err
	}
	if !login.isLogin() {
		return fmt.Errorf("the login page does not render: status %d%s", login.status, said(login))
	}
	if host := login.formHost(); host != "" && !strings.EqualFold(host, s.url.Hostname()) {
		return retry.Final(fmt.Errorf("%s returned the login page of another site (%s); %s", cmp.Or(s.fpm, s.address), host, s.remedy()))
	}
	if s.post == "" {
		return nil
	}
	post, err := s.fetch(ctx, "/?p="+s.post)
	if err != nil {
		return err
	}
	if post.status != http.StatusOK {
		return fmt.Errorf("post %s does not render: status %d%s", s.post, post.status, said(post))
	}
	if !s.postRegex.Match(post.body) {
		return fmt.Errorf("post %s renders but does not match %q", s.post, s.postRegex)
	}
	return nil
}

func (p page) isLogin() bool {
	return p.status == http.StatusOK && bytes.Contains(p.body, []byte(`id="loginform"`))
}

var formAction = regexp.MustCompile(`id="loginform"[^>]* action="([^"]*)"`)

// formHost is the site that the login form is sent to. WordPress takes it from WP_SITEURL, whatever the request says.
func (p page) formHost() string {
	if m := formAction.FindSubmatch(p.body); m != nil {
		if u, err := url.Parse(string(m[1])); err == nil {
			return u.Hostname()
		}
	}
	return ""
}

func (s site) remedy() string {
	return fmt.Sprintf("either another server is answering, or the WordPress installation in %s does not read %s", s.docroot, s.config)
}

// glanceWithin bounds a question that only a working site has to answer.
const glanceWithin = 2 * time.Second

// unserved is asked while the instance is not active, when its configuration refuses every page. A server on this machine that
// shows the login page anyway has another copy of the site, unless it passes requests on to the PHP of other nodes.
func (s site) unserved(ctx context.Context) error {
	network, addr := "tcp", s.address
	if s.fpm != "" {
		network, addr = fastcgi.Address(s.fpm)
	}
	if network == "tcp" && len(web.Local(ctx, addr)) == 0 {
		return nil
	}
	glance, cancel := context.WithTimeout(ctx, glanceWithin)
	defer cancel()
	if login, err := s.fetch(glance, "/wp-login.php"); err != nil || !login.isLogin() || s.fpm == "" && s.showsUploads(ctx) {
		return nil
	}
	return fmt.Errorf("%s is already serving a WordPress site although this resource has not started: %s", addr, s.remedy())
}

// showsUploads tells whether the web server has this site's uploads.
func (s site) showsUploads(ctx context.Context) bool {
	uid, gid, err := s.ids()
	if err != nil {
		return false
	}
	token := rand.Text()
	file := filepath.Join(s.uploads, "systole-"+token+".txt")
	defer as(uid, gid, func() error { return os.Remove(file) })
	if as(uid, gid, func() error { return os.WriteFile(file, []byte(token), 0o644) }) != nil {
		return false
	}
	p, err := s.fetch(ctx, "/wp-content/uploads/"+filepath.Base(file))
	return err == nil && string(p.body) == token
}

// said is what WordPress itself says of its most frequent faults.
func said(p page) string {
	for _, words := range []string{"Error establishing a database connection", "There has been a critical error", "This node does not serve the site"} {
		if bytes.Contains(p.body, []byte(words)) {
			return ": " + words
		}
	}
	return ""
}

// fetch asks for a page of the site and follows redirects within it.
func (s site) fetch(ctx context.Context, path string) (page, error) {
	ctx, cancel := context.WithTimeout(ctx, pageWithin)
	defer cancel()
	target, err := s.url.Parse(strings.TrimSuffix(s.url.Path, "/") + path)
	if err != nil {
		return page{}, err
	}
	for range maxRedirects {
		p, err := s.ask(ctx, target)
		if err != nil || p.status < 300 || p.status > 399 || p.location == "" {
			return p, err
		}
		next, err := target.Parse(p.location)
		if err != nil || next.Host != s.url.Host {
			return p, fmt.Errorf("%s redirects away from the site, to %q", target, p.location)
		}
		target = next
	}
	return page{}, fmt.Errorf("%s redirects too many times", target)
}

func (s site) ask(ctx context.Context, target *url.URL) (page, error) {
	if s.fpm != "" {
		return s.askFPM(ctx, target)
	}
	return s.askWeb(ctx, target)
}

// askFPM runs what a web server would: the script named, else WordPress's front.
func (s site) askFPM(ctx context.Context, target *url.URL) (page, error) {
	script := strings.TrimPrefix(target.Path, strings.TrimSuffix(s.url.Path, "/"))
	if !strings.HasSuffix(script, ".php") {
		script = "/index.php"
	}
	r, err := fastcgi.Ask(ctx, s.fpm, fastcgi.Request{Script: filepath.Join(s.docroot, filepath.Clean(script)), URL: target.String(), Root: s.docroot,
		Params: map[string]string{"SCRIPT_NAME": script}})
	if err != nil {
		return page{}, err
	}
	return page{r.Status, r.Header.Get("Location"), r.Body}, nil
}

// askWeb asks a web server by its own address and the site's name.
func (s site) askWeb(ctx context.Context, target *url.URL) (page, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return page{}, err
	}
	var d net.Dialer
	t := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return d.DialContext(ctx, network, s.address)
	}}
	defer t.CloseIdleConnections()
	resp, err := t.RoundTrip(req)
	if err != nil {
		return page{}, fmt.Errorf("cannot get %s from %s: %w", target, s.address, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxPage))
	if err != nil {
		return page{}, fmt.Errorf("cannot get %s from %s: %w", target, s.address, err)
	}
	return page{resp.StatusCode, resp.Header.Get("Location"), body}, nil
}
