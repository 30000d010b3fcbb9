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

// This file refuses a dump in which WordPress would not find its site. It would offer its installer to the first visitor.

// checkInstalled takes the tables of the scratch database.
func (s Site) checkInstalled(ctx context.Context, db server, tables []string) error {
	tree := s.path(incomingDir, ownDir)
	config := s.configIn(tree)
	prefix, known := s.TablePrefix, true
	if s.OwnApp {
		prefix, known = readSettings(config)["table_prefix"]
	}
	hasCore := !s.OwnApp || exists(filepath.Join(s.docroot(tree), "wp-load.php"))
	switch {
	case !known && (config == "" || s.Force):
		return nil
	case !known:
		installed := installedPrefixes(ctx, db, tables)
		if err := s.checkComputedPrefix(config, installed); err != nil {
			return err
		}
		if prefix, known = defaultPrefix(config); !known {
			prefix = slices.MinFunc(installed, func(a, b string) int { return len(a) - len(b) }) // a network's main site
		}
	case !slices.Contains(tables, prefix+"options"):
		return fmt.Errorf("it has no table %soptions; check the site's table prefix ($table_prefix), and that this is the site's dump", prefix)
	case hasCore && installedPrefixes(ctx, db, []string{prefix + "options"}) == nil:
		return fmt.Errorf("its table %soptions has no siteurl, so WordPress is not installed in it; make the dump again, with the data", prefix)
	}
	if s.Force {
		return nil
	}
	return checkCoreTables(ctx, db, tables, prefix, readSettings(config))
}

// checkCoreTables finds a cut in a dump that has no footer. The users come last in the alphabet.
func checkCoreTables(ctx context.Context, db server, tables []string, prefix string, settings map[string]string) error {
	const remedy = "make the dump again, or go on regardless with crm -F"
	users := cmp.Or(settings["CUSTOM_USER_TABLE"], prefix+"users")
	var core []string
	for _, name := range contentTables {
		core = append(core, prefix+name)
	}
	core = append(core, cmp.Or(settings["CUSTOM_USER_META_TABLE"], prefix+"usermeta"), users)
	if missing := slices.DeleteFunc(core, func(table string) bool { return slices.Contains(tables, table) }); len(missing) > 0 {
		return fmt.Errorf("it is incomplete, because it lacks %s; "+remedy, strings.Join(missing, ", "))
	}
	found, err := db.column(ctx, "SELECT 1 FROM "+scratch+"."+quoted(users)+" LIMIT 1")
	if err == nil && found == nil {
		return fmt.Errorf("it is incomplete, because %s is empty; "+remedy, users)
	}
	return err
}

// contentTables are those that every WordPress has, beside its options and its users.
var contentTables = []string{"commentmeta", "comments", "postmeta", "posts", "term_relationships", "term_taxonomy", "terms"}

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

// installedPrefixes applies WordPress's own test.
func installedPrefixes(ctx context.Context, db server, tables []string) (prefixes []string) {
	for _, table := range tables {
		prefix, isOptions := strings.CutSuffix(table, "options")
		if !isOptions {
			continue
		}
		query := "SELECT option_value FROM " + scratch + "." + quoted(table) + " WHERE option_name = 'siteurl' AND option_value <> ''"
		if urls, _ := db.column(ctx, query); urls != nil { // a plugin's table has other columns
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}
