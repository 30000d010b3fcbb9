package usage

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/crm/readiness"
	"systole/crm/readiness/pages"
	"systole/crm/view/lists"
	"systole/resources/servers"
)

// This file reads a server's sites, certificates and document roots from its configuration. The readiness checks need
// them to know what clients ask for, and which pages a standby must have.

// errRejected means that a server's configuration test has failed. The reason is left to the validation, as it may have secrets.
var errRejected = errors.New("the server rejects its configuration")

// Offer asks the server's own program for its configuration. Call it only if [Server.CanBeAsked], and only while the server
// cannot be started or probed: nginx binds its ports meanwhile. The stamps are valid even with an error.
func (s Server) Offer(ctx context.Context) (pages.Offer, Stamps, error) {
	began := time.Now()
	fromFiles := s.accountFromFiles(ctx)
	a, ok := s.accountFromProgram(ctx, fromFiles)
	a.sources = slices.Concat(a.sources, fromFiles.sources)
	if !ok {
		mayBeMissing := lists.Filter(fromFiles.named, HasPEMName)
		return pages.Offer{}, s.stampAll(ctx, slices.Concat(a.sources, s.unit.Settings, mayBeMissing), began), errRejected
	}
	return s.offerIn(ctx, a, began)
}

// OfferInFiles is like [Server.Offer] for any server, and runs none of its programs. So it misses the names in Apache's macros,
// and cannot tell that a file is half edited.
func (s Server) OfferInFiles(ctx context.Context) (pages.Offer, Stamps, error) {
	began := time.Now()
	a := s.accountFromFiles(ctx)
	if a.sites == nil { // it is no web server, or its main file is not known
		c, err := s.configuration(ctx)
		if err != nil {
			return pages.Offer{}, Stamps{}, err
		}
		a.named, a.sources = c.paths, slices.Concat(a.sources, s.Config, c.files)
	}
	return s.offerIn(ctx, a, began)
}

func (s Server) offerIn(ctx context.Context, a account, began time.Time) (pages.Offer, Stamps, error) {
	o := pages.Offer{Sites: a.sites, LimitsRate: a.limitsRate}
	certificates := s.certificates(ctx, a.named)
	sources := slices.Concat(a.sources, s.unit.Settings)
	for _, path := range slices.Sorted(maps.Keys(certificates)) {
		found := certificates[path]
		o.Certificates = append(o.Certificates, readiness.Validity{Subject: "in " + path, From: found.NotBefore, Till: found.NotAfter})
		o.Sites = append(o.Sites, sitesOnlyIn(found, o.Sites)...)
		sources = append(sources, path)
		if dir := filepath.Dir(path); slices.Contains(a.named, dir) { // the server loads all of it
			sources = append(sources, dir)
		}
	}
	return o, s.stampAll(ctx, sources, began), ctx.Err()
}

// sitesOnlyIn returns a site for each plain name of a certificate that none of some sites has, at all of their ports for TLS.
func sitesOnlyIn(certificate *x509.Certificate, sites []pages.Site) (more []pages.Site) {
	var listens []pages.Listen
	isTaken := map[string]bool{"": true}
	for _, s := range sites {
		listens = appendNew(listens, lists.Filter(s.Listens, func(l pages.Listen) bool { return l.TLS })...)
		for _, name := range append([]string{s.Name}, s.Aliases...) {
			isTaken[name] = true
		}
	}
	for _, name := range certificate.DNSNames {
		site := pages.Site{Listens: listens, FromCertificate: true}
		if addName(&site, name); !isTaken[site.Name] && listens != nil {
			more, isTaken[site.Name] = append(more, site), true
		}
	}
	return more
}

// DocumentRoots returns the directories of a well-known web server's pages, unless they are on shared storage.
func (s Server) DocumentRoots(ctx context.Context) ([]string, error) {
	dirs := s.accountFromFiles(ctx).allRoots()
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !s.isPrerequisite(dir) || isInvalidPattern(dir) })
	return lists.SortedSet(withTargets(dirs)), ctx.Err()
}

func (o outline) allRoots() []string {
	dirs := slices.Clone(o.roots)
	for _, site := range o.sites {
		dirs = append(dirs, site.Roots...)
	}
	return lists.SortedSet(dirs)
}

// flags returns the existing local files for which Apache's configuration tests, or the .htaccess at the top of a document root.
// For HAProxy, it returns the servers that are disabled.
func (s Server) flags(ctx context.Context) (existing []string) {
	if !s.Server.Says503ForDeadBackend {
		return nil
	}
	a := s.accountFromFiles(ctx)
	if s.Server.Title != servers.Apache.Title {
		return disabledServers(ctx, a.sockets)
	}
	tested := slices.Clone(a.flags)
	for _, root := range a.allRoots() {
		own := parseApache(string(s.readText(root+"/.htaccess")), func(string) []file { return nil })
		for _, path := range slices.Concat(a.flags, own.flags) {
			tested = append(tested, strings.Replace(path, documentRootVariable, root, 1))
		}
	}
	return lists.Filter(lists.SortedSet(tested), func(path string) bool {
		if !filepath.IsAbs(path) || s.Shared(path) {
			return false
		}
		_, err := os.Stat(path)
		return err == nil
	})
}
