package site

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
)

// This file handles the URLs and server paths that WordPress stores in its database.

// tablePrefix returns WordPress's table prefix, given the settings of wp-config.php. known is false if they have none.
func (s Site) tablePrefix(settings map[string]string) (prefix string, known bool) {
	if !s.OwnApp {
		return s.TablePrefix, true
	}
	prefix, known = settings["table_prefix"]
	return prefix, known
}

// wordpressDatabase returns the database that wp-config.php names, or else the account's.
func (s Site) wordpressDatabase(a Account) string {
	if !s.OwnApp {
		return a.Database
	}
	return cmp.Or(s.settingsIn(s.path(ownDir))["DB_NAME"], a.Database)
}

// wordpressTable returns the quoted name of one of the site's tables, or "" if the site is not WordPress.
func (s Site) wordpressTable(a Account, name string) string {
	prefix, found := s.TablePrefix, true
	if s.OwnApp {
		prefix, found = s.settingsIn(s.path(ownDir))["table_prefix"]
	}
	database := s.wordpressDatabase(a)
	if !found || database == "" {
		return ""
	}
	return quoted(database) + "." + quoted(prefix+name)
}

// checkWordPress warns of URLs and paths in an imported site that still refer to its old server.
func (s Site) checkWordPress(ctx context.Context, db server, a Account) {
	options := s.wordpressTable(a, "options")
	if options == "" || !s.OwnApp {
		return
	}
	settings := s.settingsIn(s.path(ownDir))
	setting := func(constant, option string) string {
		if value, defined := settings[constant]; defined {
			return value
		}
		values, _ := db.column(ctx, "SELECT option_value FROM "+options+" WHERE option_name = ?", option) // this is only advice
		return strings.Join(values, "")
	}
	switch home, err := url.Parse(setting("WP_HOME", "home")); {
	case err != nil || home.Host == "":
	case !slices.Contains(s.Names, home.Host):
		s.Notify("The site calls itself " + home.String() + ". To serve that name, run crm template lamp-pair --update host=" + home.Hostname() +
			"; to rename the site, set WP_HOME and WP_SITEURL in " + s.configPath(s.path(ownDir)) + ".")
	case home.Scheme == "https" && !s.HasCertificate():
		s.Notify("The site expects HTTPS; run crm site https.")
	}
	if uploads := setting("WP_CONTENT_DIR", "upload_path"); filepath.IsAbs(uploads) && !within(s.Dir, uploads) {
		s.Notify("Uploads would go to " + uploads + ", which does not fail over; remove WP_CONTENT_DIR from wp-config.php, or the folder under Settings, Media.")
	}
}

// relink changes the site's URL, and the links in its posts, from HTTP to HTTPS or back, because browsers block mixed
// content. It leaves PHP-serialised values alone, which a change of length would corrupt.
func (s Site) relink(ctx context.Context, to string) error {
	if err := s.SetAddress(to); err != nil {
		return err
	}
	a, err := s.accountIn(s.Dir)
	posts, options := s.wordpressTable(a, "posts"), s.wordpressTable(a, "options")
	if err != nil || posts == "" {
		return err
	}
	db, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer db.Close()
	scheme, newScheme := "http://", "https://"
	if strings.HasPrefix(to, scheme) {
		scheme, newScheme = newScheme, scheme
	}
	database := s.wordpressDatabase(a)
	if tables, err := db.column(ctx, selectTables, database); tables == nil { // the installer has yet to run
		return err
	}
	n, err := s.networkIn(ctx, db, s.Dir, database)
	if n != nil {
		return errors.Join(err, n.relink(ctx, db, database, scheme, newScheme))
	}
	for _, name := range append([]string{s.Address}, s.Names...) {
		from := scheme + name
		err = errors.Join(err,
			db.relinkPosts(ctx, posts, from, to),
			db.exec(ctx, "UPDATE "+options+" SET option_value = ? WHERE option_name IN ('home', 'siteurl') AND option_value = ?", to, from))
	}
	return err
}

func (db server) relinkPosts(ctx context.Context, table, from, to string) error {
	const change = " SET post_content = REPLACE(post_content, ?, ?) WHERE INSTR(post_content, ?)"
	return db.exec(ctx, "UPDATE "+table+change, from+"/", to+"/", from+"/")
}
