package site

import (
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
		return s.checkComputedPrefix(config, installedPrefixes(ctx, db, tables))
	case !slices.Contains(tables, prefix+"options"):
		return fmt.Errorf("it has no table %soptions; check the site's table prefix ($table_prefix), and that this is the site's dump", prefix)
	case hasCore && installedPrefixes(ctx, db, []string{prefix + "options"}) == nil:
		return fmt.Errorf("its table %soptions has no siteurl, so WordPress is not installed in it; make the dump again, with the data", prefix)
	}
	return nil
}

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
