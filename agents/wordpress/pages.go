package wordpress

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/pagecheck"
)

// This file checks the pages for the monitor. A start checks none, so that a broken page cannot keep the virtual IP from
// starting.

// checkPages returns an error if visitors do not get the site, and one with the code Degraded if they do but it has a fault.
func (s site) checkPages(ctx context.Context) error {
	if s.server() == "" {
		return nil
	}
	front, err := s.pages.Front(ctx)
	if err != nil {
		return err
	}
	if err := s.checkPost(ctx); err != nil {
		return err
	}
	return ocferr.Warnings(s.pages.Warning(front, time.Now()), s.checkLogin(ctx, front))
}

func (s site) server() string { return cmp.Or(s.pages.FPM, s.pages.Address) }

func (s site) checkPost(ctx context.Context) error {
	if s.post == "" {
		return nil
	}
	post, err := s.pages.Get(ctx, "/?p="+s.post)
	switch {
	case err != nil:
		return err
	case post.Status != http.StatusOK:
		return post.Failure("post " + s.post)
	case !s.postRegex.Match(post.Body):
		return fmt.Errorf("post %s renders but does not match %q", s.post, s.postRegex)
	}
	return nil
}

// checkLogin checks that the login page renders and belongs to this site. A missing login page is accepted if the front page is
// WordPress's, because owners often move or protect it.
func (s site) checkLogin(ctx context.Context, front pagecheck.Page) error {
	login, err := s.pages.Get(ctx, "/wp-login.php")
	host := formHost(login)
	foreignFront := front.Status == http.StatusOK && !bytes.Contains(front.Body, []byte("wp-"))
	switch {
	case err != nil:
		return err
	case login.IsDown():
		return login.Failure("the login page")
	case host != "" && !strings.EqualFold(host, s.pages.URL.Hostname()):
		return fmt.Errorf("%s returned the login page of another site (%s); either another server is answering, or the WordPress in %s does not read %s",
			s.server(), host, s.docroot, s.config)
	case login.Status == http.StatusNotFound && foreignFront:
		return fmt.Errorf("%s does not serve WordPress under the name %s; add that name to the site's virtual host", s.server(), s.pages.URL.Hostname())
	}
	return nil
}

var formAction = regexp.MustCompile(`id="loginform"[^>]* action="([^"]*)"`)

// formHost returns the site that the login form is sent to. WordPress takes it from WP_SITEURL, whatever the request says.
func formHost(login pagecheck.Page) string {
	if m := formAction.FindSubmatch(login.Body); m != nil {
		if u, err := url.Parse(string(m[1])); err == nil {
			return u.Hostname()
		}
	}
	return ""
}
