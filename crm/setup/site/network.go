package site

import (
	"context"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"systole/agents/support/nofollow"
	"systole/crm/api/exit"
	"systole/crm/setup/template/form"
)

// This file supports a WordPress network (multisite): several sites in one database, each with a host name and a path.

// network lists the sites that visitors can reach. It is empty for a single WordPress, and for other applications.
type network []blog

// blog is one site of a network.
type blog struct {
	domain string
	prefix string // of its tables
}

// networkIn reads the list of sites from a database. dir has the WordPress files, laid out like the site's directory. The result
// is nil unless their settings turn multisite on.
func (s Site) networkIn(ctx context.Context, db server, dir, database string) (n network, _ error) {
	settings, _ := nofollow.ReadFile(filepath.Join(dir, "settings.php")) // only the distribution's WordPress needs one
	config := s.configIn(filepath.Join(dir, ownDir))
	if !definesNetwork(config) && !definesNetwork(string(settings)) {
		return nil, nil
	}
	tables, err := db.column(ctx, selectTables, database)
	prefix, known := s.tablePrefix(readSettings(config))
	if !known {
		prefix, known = defaultPrefix(config)
	}
	if err != nil || !known {
		return nil, err
	}
	if !slices.Contains(tables, prefix+"blogs") {
		return nil, exit.Errorf(exit.DataErr, "the site is a WordPress network, but its database lacks %sblogs; "+
			"use a dump of the whole network, or remove MULTISITE from the site's settings", prefix)
	}
	rows, err := db.column(ctx, "SELECT CONCAT(blog_id, ' ', LOWER(domain)) FROM "+quoted(database)+"."+
		quoted(prefix+"blogs")+" WHERE archived = '0' AND spam = 0 AND deleted = 0 ORDER BY blog_id")
	for _, row := range rows {
		id, domain, _ := strings.Cut(row, " ")
		b := blog{domain: domain, prefix: prefix + id + "_"}
		if id == "1" {
			b.prefix = prefix
		}
		n = append(n, b)
	}
	return n, err
}

// currentNetwork reads the network of the running site.
func (s Site) currentNetwork(ctx context.Context) (network, error) {
	a, err := s.accountIn(s.Dir)
	database := s.wordpressDatabase(a)
	if err != nil || database == "" {
		return nil, err
	}
	db, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	return s.networkIn(ctx, db, s.Dir, database)
}

// checkIncomingNetwork refuses to import a network if some of its sites would not work here. Its dump is in the scratch database.
func (s Site) checkIncomingNetwork(ctx context.Context, db server) error {
	if s.Force {
		return nil
	}
	n, err := s.networkIn(ctx, db, s.path(incomingDir), scratch)
	if err != nil || n == nil {
		return err
	}
	problem := s.networkProblem(n)
	if !s.isWordPress(s.path(incomingDir, ownDir)) {
		problem = "WordPress is not in the document root, where the rules and the timer for a network expect it; " +
			"move it there"
	}
	if problem == "" {
		return nil
	}
	return exit.Errorf(exit.Unsatisfied,
		"only a part of this WordPress network would work, because %s, or go on regardless with crm -F", problem)
}

// networkProblem returns why the web server would not serve all of a network, with the remedy, or "".
func (s Site) networkProblem(n network) string {
	const update = "; run crm template lamp-pair --update"
	served := slices.Concat(s.Names, []string{s.Address}, s.Served.Names())
	subdomains := "*." + strings.TrimPrefix(n[0].domain, "www.") // as WordPress names new sites
	var missing []string
	for _, b := range n {
		switch _, err := form.Host.Parse(b.domain); {
		case err != nil:
			return "the domain of the site with the tables " + b.prefix + "* is not a plain host name; correct it"
		case covers(served, b.domain), covers(missing, b.domain):
		case covers([]string{subdomains}, b.domain):
			missing = append(missing, subdomains)
		default:
			missing = append(missing, b.domain)
		}
	}
	switch {
	case !covers(served, n[0].domain):
		return "the web server does not serve " + n[0].domain + update + " host=" + n[0].domain
	case missing != nil:
		aliases := strings.Join(slices.Concat(s.Names[1:], missing), ",")
		return "the web server does not serve " + strings.Join(missing, ", ") + update + " 'aliases=" + aliases + "'"
	case !s.Served.HasNetworkRules():
		return "systole-site.conf lacks the rules for a network" + update
	}
	return ""
}

// adviseOnNetwork reports what a network that has just been put in place still needs.
func (s Site) adviseOnNetwork(ctx context.Context) {
	n, _ := s.currentNetwork(ctx) // this is only advice
	if n == nil {
		return
	}
	if problem := s.networkProblem(n); problem != "" {
		s.Notify("Only a part of the WordPress network works, because " + problem + ".")
	}
	hasOtherNames := slices.ContainsFunc(n, func(b blog) bool { return b.domain != n[0].domain })
	if hasOtherNames && s.HasCertificate() && !exists(s.path(tlsDir, keepHostFile)) {
		s.Notify("HTTPS is not set up for the network's other host names; run crm site https again.")
	}
}

func isWildcard(name string) bool { return strings.HasPrefix(name, "*.") }

// covers reports whether a web server with some names answers for a domain.
func covers(names []string, domain string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		name = strings.ToLower(name)
		return name == domain || isWildcard(name) && strings.HasSuffix(domain, name[1:])
	})
}

// expandWildcards replaces wildcard names with the sites that they cover, because an HTTP challenge cannot prove a wildcard.
func (n network) expandWildcards(names []string) []string {
	plain := slices.DeleteFunc(slices.Clone(names), isWildcard)
	for _, b := range n {
		if _, err := form.Host.Parse(b.domain); err == nil && covers(names, b.domain) && !covers(plain, b.domain) {
			plain = append(plain, b.domain)
		}
	}
	return plain
}

// relink gives each site's address and links another scheme. Every site keeps its host name.
func (n network) relink(ctx context.Context, db server, database, oldScheme, newScheme string) (err error) {
	for _, b := range n {
		table := func(name string) string { return quoted(database) + "." + quoted(b.prefix+name) }
		from, to := oldScheme+b.domain, newScheme+b.domain
		err = errors.Join(err,
			db.relinkPosts(ctx, table("posts"), from, to),
			db.exec(ctx, "UPDATE "+table("options")+" SET option_value = REPLACE(option_value, ?, ?) "+
				"WHERE option_name IN ('home', 'siteurl')", from, to))
	}
	return err
}

// definesNetwork reports whether some PHP turns MULTISITE on, outside its comments.
func definesNetwork(php string) bool {
	code := phpToken().ReplaceAllStringFunc(php, func(token string) string {
		if token[0] == '/' || token[0] == '#' {
			return " "
		}
		return token
	})
	const turnsOn = `(?i)(define\s*\(\s*['"]MULTISITE['"]\s*,|const\s+MULTISITE\s*=)\s*['"]?(true|1)`
	return regexp.MustCompile(turnsOn).MatchString(code)
}
