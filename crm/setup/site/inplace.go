package site

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"systole/agents/support/nofollow"
	"systole/crm/setup/template/datastep"
)

// This file detects an application that was installed in place, by its own installer, rather than imported. Its
// database is not known, so its [Account] is zero, and all databases and accounts are saved as "others" (others.go).

// inPlaceNote is the text of [inPlaceFile], for whoever unpacks the backup.
const inPlaceNote = "This site was not imported. Its databases, if it has any, are in " + othersFile + ".\n"

func (a Account) isKnown() bool { return a.Database != "" }

func isInPlaceBackup(dir string) bool { return exists(filepath.Join(dir, inPlaceFile)) }

func isBackup(dir string) bool { return exists(filepath.Join(dir, dumpFile)) || isInPlaceBackup(dir) }

// currentAccount returns the database account that was recorded for the site, or zero if another application has been installed
// in its place since. If the site has merely lost its database, the account is still returned: its backup then fails, and does
// not push a good backup out of the rotation.
func (s Site) currentAccount(ctx context.Context, db server) (Account, error) {
	recorded, err := s.accountIn(s.Dir)
	if err != nil || !s.OwnApp || !recorded.isKnown() {
		return recorded, err
	}
	if s.wordpressDatabase(recorded) != recorded.Database {
		return Account{}, nil
	}
	tables, err := db.column(ctx, selectTables, recorded.Database)
	tree := s.path(ownDir)
	inUse := tables != nil || s.configIn(tree) != "" || hasPassword(tree, recorded.Password)
	if inUse {
		return recorded, err
	}
	return Account{}, err
}

// hasPassword reports whether a settings file in tree contains the password. An unreadable file counts as a match.
func hasPassword(tree, password string) (found bool) {
	settings := regexp.MustCompile(settingsPattern)
	err := filepath.WalkDir(tree+"/", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || !settings.MatchString(entry.Name()) {
			return err
		}
		file, err := nofollow.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		text, err := io.ReadAll(io.LimitReader(file, maxSettings))
		found = bytes.Contains(text, []byte(password))
		if found {
			return fs.SkipAll
		}
		return err
	})
	return found || err != nil
}

// hasOnlyPlaceholder reports whether the document root still has nothing but the template's placeholder page.
func (s Site) hasOnlyPlaceholder() bool {
	docroot := s.docroot(s.path(ownDir))
	entries, _ := os.ReadDir(docroot) // tar reports what cannot be read
	page, _ := nofollow.ReadFile(filepath.Join(docroot, "index.php"))
	return len(entries) == 1 && string(page) == datastep.Placeholder
}
