package pagecheck

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/support/footprint"
	"systole/resources/visit"
)

// This file distinguishes a site that refuses the monitor on purpose from one that has lost its front page. A marker
// file records that the page has been served since the resource started, and holds the path of the index file at that
// time.

// WithHistory returns a copy of the site whose checks read and write the marker file.
func (s Site) WithHistory(server hangcheck.Server) Site {
	s.servedMark = servedMark(server)
	s.resource = server.Op.Resource
	return s
}

func servedMark(server hangcheck.Server) string {
	if server.Dir == "" {
		return ""
	}
	return filepath.Join(server.Dir, "visitor-"+filepath.Base(server.Op.Resource)+".served")
}

func (s Site) served() (index string, ever bool) {
	text, err := os.ReadFile(s.servedMark)
	return string(text), err == nil
}

func (s Site) noteServed() {
	index := s.index()
	if noted, ever := s.served(); s.servedMark == "" || ever && noted == index {
		return
	}
	if os.MkdirAll(filepath.Dir(s.servedMark), 0o755) == nil {
		_ = os.WriteFile(s.servedMark, []byte(index), 0o600) // without the file, a later 403 is taken as intended
	}
}

func (s Site) index() string {
	for _, name := range []string{"index.php", "app.php", "index.html", "index.htm"} {
		if Has(s.Docroot, name) {
			return filepath.Join(s.Docroot, name)
		}
	}
	return ""
}

// lostIndex returns an error if the front page has status 403 or 404, and the site's index file has disappeared.
func (s Site) lostIndex(front Page) error {
	if front.Status != http.StatusForbidden && front.Status != http.StatusNotFound {
		return nil
	}
	expected, _ := s.served()
	if s.isWordPress() {
		expected = filepath.Join(s.Docroot, "index.php")
	}
	if expected == "" || s.index() != "" {
		return nil
	}
	return fmt.Errorf("the front page has status %d, and %s is missing; restore the site's files", front.Status, expected)
}

// neverFound returns an error if a WordPress site has had status 404 since its start. WordPress always has a front page, so the
// request has not reached it.
func (s Site) neverFound(front Page) error {
	if _, ever := s.served(); ever || front.Status != http.StatusNotFound || !s.isWordPress() {
		return nil
	}
	return front.Failure("the front page")
}

// refusalWarning warns of a front page that turns visitors away. It is no outage, because the owner may have closed the site.
func (s Site) refusalWarning(front Page, now time.Time) error {
	_, ever := s.served()
	isClosedByWordPress := front.Status == http.StatusServiceUnavailable && s.isWordPress() && Has(s.Docroot, maintenanceFile)
	switch {
	case front.meaning() != visit.Declined, isClosedByWordPress && s.updating(now):
		return nil
	case isClosedByWordPress:
		return ocferr.Advisef("WordPress is in maintenance mode, so visitors get status 503; unless that is intended, "+
			"check whether an update has failed, and delete %s", filepath.Join(s.Docroot, maintenanceFile))
	case front.Status == http.StatusForbidden && !ever: // a private site
		return nil
	case front.Status == http.StatusForbidden:
		return ocferr.Advisef("the front page used to answer, but now has status 403, perhaps for every visitor; "+
			"check the access rules and file permissions. "+
			"If this is intended, allow requests from this machine, or run crm resource restart %s", s.resource)
	case ever:
		return ocferr.Advisef("the front page used to answer, but now has status %d; %s", front.Status, refusalAdvice)
	}
	return ocferr.Advisef("the front page has status %d; %s", front.Status, refusalAdvice)
}

const refusalAdvice = "unless that is intended, check the settings of the site and of the web server"

// isCrowded is a variable for the tests, which have no other hosts.
var isCrowded = footprint.IsCrowded

// limitsRush reports whether a page is nginx's own 503, which never means a dead backend, and many visitors are being answered.
func (s Site) limitsRush(ctx context.Context, front Page) bool {
	if front.meaning() != visit.Unavailable || !bytes.Contains(front.Body, []byte("<center>nginx")) {
		return false
	}
	port := uint16(80)
	if front.Certificate != nil {
		port = 443
	}
	return slices.ContainsFunc([]netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}, func(family netip.Addr) bool {
		crowded, _ := isCrowded(ctx, netip.AddrPortFrom(family, port)) // an error means that nobody was seen
		return crowded
	})
}
