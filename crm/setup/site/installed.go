package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// This file checks that a database holds a complete WordPress site. Otherwise, WordPress would offer its installer to
// the first visitor. A "gap" is a phrase that says what is missing, such as "it lacks wp_posts".

// checkInstalled refuses a dump unless it has a complete WordPress installation for the files being imported. The
// dump has been loaded into the scratch database, whose tables are given. "known" below means that the table prefix could be
// read as a literal from the configuration.
func (s Site) checkInstalled(ctx context.Context, db server, tables []string) error {
	tree := s.path(incomingDir, ownDir)
	config := s.configIn(tree)
	prefix, known := s.tablePrefix(readSettings(config))
	isWordPress := s.isWordPress(tree)
	switch {
	case !known && (config == "" || s.Force):
		return nil
	case !known:
		installed := installedPrefixes(ctx, db, scratch, tables)
		if err := s.checkComputedPrefix(config, installed); err != nil {
			return err
		}
		prefix, known = defaultPrefix(config)
		if !known {
			prefix = slices.MinFunc(installed, func(a, b string) int { return len(a) - len(b) }) // a multisite's main site
		}
	case !slices.Contains(tables, prefix+"options"):
		return fmt.Errorf("it has no table %soptions; check the site's table prefix ($table_prefix), and that this is the site's dump", prefix)
	case isWordPress && installedPrefixes(ctx, db, scratch, []string{prefix + "options"}) == nil:
		return fmt.Errorf("its table %soptions has no siteurl, so WordPress is not installed in it; make the dump again, with the data", prefix)
	}
	if s.Force {
		return nil
	}
	gap, err := coreGap(ctx, db, scratch, tables, prefix, readSettings(config))
	if gap != "" {
		return fmt.Errorf("it is incomplete, because %s; make the dump again, or go on regardless with crm -F", gap)
	}
	return err
}

// currentGap returns the gap of the running site's database, or "". It does not guess among several table prefixes.
func (s Site) currentGap(ctx context.Context, db server, database string) (string, error) {
	tables, err := db.column(ctx, selectTables, database)
	if err != nil {
		return "", err
	}
	tree := s.path(ownDir)
	settings := s.settingsIn(tree)
	installed := installedPrefixes(ctx, db, database, tables)
	prefix, known := s.tablePrefix(settings)
	isWordPress := s.isWordPress(tree)
	switch {
	case tables == nil:
		return "it has no tables", nil
	case !known && isWordPress && installed == nil:
		return "WordPress is not installed in it", nil
	case !known && isWordPress && len(installed) == 1:
		prefix = installed[0]
	case !known:
		return "", nil
	case !slices.Contains(tables, prefix+"options"):
		return "it lacks " + prefix + "options", nil
	case isWordPress && !slices.Contains(installed, prefix):
		return prefix + "options has no siteurl", nil
	}
	return coreGap(ctx, db, database, tables, prefix, settings)
}

// isWordPress reports whether the site in tree is WordPress, with its files in the document root.
func (s Site) isWordPress(tree string) bool {
	return !s.OwnApp || exists(filepath.Join(s.docroot(tree), "wp-load.php"))
}

// dumpGap returns the gap of an incoming backup whose dump has these tables, or "".
func (s Site) dumpGap(tables []string) string {
	tree := s.path(incomingDir, ownDir)
	settings := s.settingsIn(tree)
	prefix, known := s.tablePrefix(settings)
	switch {
	case tables == nil:
		return "it has no tables"
	case !known:
		return ""
	case !slices.Contains(tables, prefix+"options"):
		return "it lacks " + prefix + "options"
	}
	return tableGap(tables, prefix, settings)
}

func usersTable(prefix string, settings map[string]string) string {
	return cmp.Or(settings["CUSTOM_USER_TABLE"], prefix+"users")
}

// tableGap checks for WordPress's standard tables.
func tableGap(tables []string, prefix string, settings map[string]string) string {
	var core []string
	for _, name := range contentTables {
		core = append(core, prefix+name)
	}
	core = append(core, cmp.Or(settings["CUSTOM_USER_META_TABLE"], prefix+"usermeta"), usersTable(prefix, settings))
	if missing := slices.DeleteFunc(core, func(table string) bool { return slices.Contains(tables, table) }); len(missing) > 0 {
		return "it lacks " + strings.Join(missing, ", ")
	}
	return ""
}

// coreGap checks for WordPress's standard tables and at least one user. This also detects a truncated dump without a
// footer, because the users table is dumped last.
func coreGap(ctx context.Context, db server, database string, tables []string, prefix string, settings map[string]string) (string, error) {
	if gap := tableGap(tables, prefix, settings); gap != "" {
		return gap, nil
	}
	users := usersTable(prefix, settings)
	found, err := db.column(ctx, "SELECT 1 FROM "+quoted(database)+"."+quoted(users)+" LIMIT 1")
	if err == nil && found == nil {
		return users + " is empty", nil
	}
	return "", err
}

// contentTables are those that every WordPress has, beside its options and its users.
var contentTables = []string{"commentmeta", "comments", "postmeta", "posts", "term_relationships", "term_taxonomy", "terms"}

// checkComputedPrefix checks a dump for a wp-config.php whose table prefix is not a literal.
func (s Site) checkComputedPrefix(config string, installed []string) error {
	const remedy = "write $table_prefix = '%s'; in wp-config.php, or go on regardless with crm -F"
	prefix, hasDefault := defaultPrefix(config)
	switch {
	case installed == nil:
		return errors.New("WordPress is not installed in it; check that this is the site's dump, with the data")
	case hasDefault && !slices.Contains(installed, prefix):
		return fmt.Errorf("it has no site in %soptions, where WordPress would look; "+remedy, prefix, installed[0])
	case !hasDefault && !s.Served.ClosesInstaller():
		return fmt.Errorf("the site computes its table prefix, and a wrong one would open WordPress's installer; "+remedy, installed[0])
	}
	return nil
}

// installedPrefixes returns the table prefixes that WordPress would regard as installed: their options have a siteurl.
func installedPrefixes(ctx context.Context, db server, database string, tables []string) (prefixes []string) {
	for _, table := range tables {
		prefix, isOptions := strings.CutSuffix(table, "options")
		if !isOptions {
			continue
		}
		query := "SELECT option_value FROM " + quoted(database) + "." + quoted(table) + " WHERE option_name = 'siteurl' AND option_value <> ''"
		if urls, _ := db.column(ctx, query); urls != nil { // a plugin's table has other columns
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}
