package pagecheck

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/resources"
)

// This file checks a website's front page for a monitor, and turns what it finds into an outage or a warning.

const (
	// settleTime outlasts the 2 to 3 s for which PHP's opcache goes on using a file that has changed.
	settleTime = 3500 * time.Millisecond
	// checkTimeout bounds a whole check, because the cluster's next transition waits for a resource's first monitor.
	checkTimeout = 15 * time.Second
)

// Server describes the web server to package hangcheck. If the server hangs, its own resource fails, and the page check does not.
func (s Site) Server(dir string, op resources.Op) hangcheck.Server {
	return hangcheck.Server{Dir: dir, Op: op, Kind: hangcheck.Watched, Address: cmp.Or(s.FPM, s.Address)}
}

// Check runs a check of pages, and repeats it after settleTime if it fails. It never abandons a slow page to ask again:
// PHP goes on rendering that page, so each attempt would be slower than the one before.
func Check(ctx context.Context, server hangcheck.Server, check hangcheck.Question) error {
	timeout := min(checkTimeout, hangcheck.LongRound(ctx))
	if wasDown(server) { // the previous monitor saw an outage too, so a retry would only cost time
		return server.Page(ctx, timeout, check)
	}
	return server.Page(ctx, timeout, func(ctx context.Context) error { return retryAfterSettling(ctx, check) })
}

// retryAfterSettling runs check. If that fails within settleTime, it waits until settleTime is over, and runs check once more.
func retryAfterSettling(ctx context.Context, check hangcheck.Question) error {
	settling, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	for {
		err := check(ctx)
		if err == nil || ocferr.Impact(err) == resources.ImpactAdvisory || settling.Err() != nil {
			return err
		}
		<-settling.Done()
		if ctx.Err() != nil {
			return err
		}
	}
}

// Front requests the front page. It returns an outage unless visitors get that page, a redirect, a request for a password, or a
// refusal that the owner may have configured. [Site.Warning] reports the last.
func (s Site) Front(ctx context.Context) (Page, error) {
	page, err := s.Get(ctx, "/")
	if err == nil && s.limitsRush(ctx, page) {
		return page, ocferr.Advisef("nginx answers with status 503 while it has many visitors, probably because of a rate limit")
	}
	if err == nil {
		err = s.checkFront(page)
	}
	if err = cmp.Or(s.lostIndex(page), s.neverFound(page), err); err != nil {
		return page, ocferr.Outage(err)
	}
	if page.Status == http.StatusOK {
		s.noteServed()
	}
	return page, nil
}

// checkFront returns an error if the front page is an error, an installer, PHP source, truncated or blank.
func (s Site) checkFront(page Page) error {
	blank := page.Status == http.StatusOK && len(bytes.TrimSpace(page.Body)) == 0
	switch {
	case page.OpenInstaller() != nil:
		return page.OpenInstaller()
	case installerPath().MatchString(page.Path), installerPath().MatchString(page.Location):
		return errors.New("the front page leads to the site's installer; " + missingTablesAdvice)
	case page.IsDown(), page.endsInFatalError():
		return page.Failure("the front page")
	case bytes.HasPrefix(page.Body, []byte("<?php")):
		return errors.New("the web server sends PHP files as source text; enable its PHP module, and check the handlers in .htaccess")
	case page.isTruncated(s.isWordPress()):
		return errors.New("the front page breaks off, probably at a fatal error in PHP; see " + errorLog())
	case blank && s.isWordPress():
		return errors.New("the front page is blank; check that the site's theme is installed, and see " + errorLog())
	}
	return nil
}

// endsInFatalError finds an error that came after PHP had sent the status.
func (p Page) endsInFatalError() bool {
	return bytes.Contains(p.Body, []byte(`class="wp-die-message"><p>There has been a critical error`)) ||
		bytes.HasPrefix(p.Body, []byte("<br />\n<b>Fatal error</b>")) || bytes.HasPrefix(p.Body, []byte("<br />\n<b>Parse error</b>"))
}

// errorLog names the log that probably has PHP's errors on this machine, for a message.
func errorLog() string {
	logs := slices.DeleteFunc([]string{"/var/log/apache2/error.log", "/var/log/httpd/error_log", "/var/log/nginx/error.log"}, func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || info.Size() == 0
	})
	return strings.TrimSuffix("the web server's error log, "+strings.Join(logs, " or "), ", ")
}

var installerPath = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`/(install(er|ation)?(/index)?|setup-config)\.php\b`)
})

const missingTablesAdvice = "check the site's database name and table prefix, or restore its database"

// OpenInstaller returns an error if the page is WordPress's installer, with which any visitor could take over the site.
func (p Page) OpenInstaller() error {
	hasForm := bytes.Contains(p.Body, []byte(`<form id="setup"`))
	if p.Status == http.StatusOK && hasForm && installerPath().MatchString(p.Path) {
		return errors.New("any visitor can take over the site, because its installer is open; " + missingTablesAdvice)
	}
	return nil
}

// Failure returns the error for a page that does not render. It quotes WordPress's message for frequent faults.
func (p Page) Failure(name string) error {
	for _, words := range []string{"Error establishing a database connection", "There has been a critical error", "This node does not serve the site"} {
		if bytes.Contains(p.Body, []byte(words)) {
			return fmt.Errorf("%s does not render: status %d: %s; see %s", name, p.Status, words, errorLog())
		}
	}
	return fmt.Errorf("%s does not render: status %d; see %s", name, p.Status, errorLog())
}

// Warning returns the faults of a front page that is not down: a redirect to another site, a refusal, or a bad certificate.
func (s Site) Warning(front Page, now time.Time) error {
	host := s.URL.Hostname()
	if away, err := url.Parse(front.Location); err == nil && front.redirects() {
		return ocferr.NeedsAdminf("the front page of %s redirects to %s; correct the address in the site's settings, or in the url parameter", host, away.Host)
	}
	return ocferr.Warnings(s.refusalWarning(front, now), certificateWarning(host, front, now))
}

// certificateWarning checks a certificate's name and chain. The daemon reports its expiry, as for any virtual IP.
func certificateWarning(host string, front Page, now time.Time) error {
	c := front.Certificate
	switch {
	case c == nil, now.After(c.NotAfter):
		return nil
	case c.VerifyHostname(host) != nil:
		return ocferr.NeedsAdminf("the web server's certificate is not valid for %s; get one for that name", host)
	}
	if err := Distrust(c, front.Issuers, now); err != nil {
		return ocferr.Advisef("clients may reject the certificate of %s: %w", host, err)
	}
	return nil
}
