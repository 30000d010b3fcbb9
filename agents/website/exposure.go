package website

import (
	"context"
	"net/http"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/pagecheck"
)

// This file detects a site that exposes private files or its installer to visitors.

// PublicDir returns the subdirectory from which a PHP application is meant to be served, or "" if it has none.
func PublicDir(tree string) string {
	if pagecheck.Has(tree, "index.php") && pagecheck.Has(tree, "wp-config.php") { // WordPress is always served from its top directory
		return ""
	}
	for _, dir := range []string{"public", "web", "webroot", "public_html", "htdocs", "httpdocs", "docroot", "html", "www", "pub"} {
		if pagecheck.Has(tree, dir+"/index.php") || pagecheck.Has(tree, dir+"/app.php") {
			return dir
		}
	}
	return ""
}

// checkRoot warns if the front page is forbidden because the document root is the application's top directory.
func (s site) checkRoot(ctx context.Context, front pagecheck.Page) error {
	public := PublicDir(s.directory)
	if front.Status != http.StatusForbidden || public == "" {
		return nil
	}
	page, err := s.pages.Get(ctx, "/"+public+"/index.php")
	if err != nil || page.Status == http.StatusForbidden || page.Status == http.StatusNotFound {
		return err
	}
	return ocferr.NeedsAdminf("the web server publishes all of %s, including private files; make %s/ the document root "+
		"(with lamp-pair: crm template lamp-pair --update webroot=%[2]s)", s.directory, public)
}

// checkInstaller returns an error if WordPress's installer is open. The front page may be cached, and would not show that.
func (s site) checkInstaller(ctx context.Context) error {
	const script = "/wp-admin/install.php"
	if !pagecheck.Has(s.directory, PublicDir(s.directory)+script) {
		return nil
	}
	page, _ := s.pages.Get(ctx, script) // a server may refuse it by closing the connection
	return page.OpenInstaller()
}
