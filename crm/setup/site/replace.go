package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/nofollow"
	"systole/crm/api/exit"
	"systole/crm/setup/template/datastep"
)

// This file replaces the site's files and database, for an import or a restore. The new content is first copied to the incoming
// directory and tested while the site runs. The web server is stopped during the swap, so visitors never see new files with the
// old database. What was replaced is kept in a directory named previous-*.

// content is the source of an import or a restore.
type content interface {
	// fill puts the content into an empty directory, in the layout of a backup.
	fill(ctx context.Context, incoming string) error
	// plan tests the incoming dumps while the site runs, and returns the databases that will be replaced.
	plan(ctx context.Context, db server, own Account) (databases []string, _ error)
	// loadSite loads what the site must not start without.
	loadSite(ctx context.Context, db server, own Account) error
	// loadRest loads everything else. If it fails, the site is started all the same.
	loadRest(ctx context.Context, db server, own Account) error
}

// replace tests the content, stops the web server, swaps files and databases, and starts and verifies the site.
func (s Site) replace(ctx context.Context, c content) error {
	db, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer db.Close()
	defer os.RemoveAll(s.path(incomingDir))

	var account Account
	var databases []string
	err = s.whileSpaceLasts(ctx, func(ctx context.Context) (err error) {
		account, databases, err = s.prepare(ctx, db, c)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	if s.DryRun {
		return nil
	}
	s.Notify("Stopping the web server, and replacing the site.")
	var previous string
	err = s.whileSpaceLasts(ctx, func(ctx context.Context) (err error) {
		previous, err = s.stopAndSave(ctx, db, databases)
		return err
	})
	if err != nil {
		restartErr := s.Cluster.StartWeb(context.WithoutCancel(ctx))
		return errors.Join(err, errors.New("nothing was changed"), restartErr, os.RemoveAll(previous))
	}
	ctx, finished := s.uninterruptible(ctx)
	defer finished()
	hadCertificate := s.HasCertificate()
	err = s.swapFiles(account, previous)
	if err == nil {
		err = c.loadSite(ctx, db, account)
	}
	if err != nil {
		return fmt.Errorf("%w\nthe web server stays stopped; run the command again, or go back with %s", err, goBackCommand(previous))
	}
	s.Notify("What was replaced is in " + previous + "; delete it when you no longer need it.")
	restErr := c.loadRest(ctx, db, account)
	schemeErr := s.adaptToHTTPS(ctx, hadCertificate)
	unix.Sync()
	s.upgradeRestored(ctx)
	s.checkWordPress(ctx, db, account)
	s.adviseOnNetwork(ctx)
	if err := errors.Join(restErr, schemeErr, s.Cluster.StartWeb(ctx)); err != nil {
		return err
	}
	return s.verifyReplaced(ctx, previous)
}

// goBackCommand undoes an import or a restore. previous has only what was replaced, so --all takes nothing else back.
func goBackCommand(previous string) string { return "crm site restore --all " + previous }

// prepare fills the incoming directory and tests it. It returns its account, and the databases to replace. The site is not touched.
func (s Site) prepare(ctx context.Context, db server, c content) (account Account, databases []string, err error) {
	incoming := s.path(incomingDir)
	if err := errors.Join(os.RemoveAll(incoming), os.Mkdir(incoming, 0o700)); err != nil {
		return Account{}, nil, err
	}
	s.Notify("Copying the files.")
	if err := c.fill(ctx, incoming); err != nil {
		return Account{}, nil, err
	}
	if err := s.checkKind(ctx); err != nil {
		return Account{}, nil, err
	}
	if !isInPlaceBackup(incoming) {
		account, err = s.accountIn(incoming)
		if err := cmp.Or(err, account.check()); err != nil {
			return Account{}, nil, err
		}
	}
	if databases, err = c.plan(ctx, db, account); err != nil {
		return Account{}, nil, err
	}
	return account, databases, s.hidePasswordsIn(ctx, incoming)
}

// checkKind refuses a backup that does not fit this kind of site. A site either has its own application files (OwnApp), or runs
// the distribution's WordPress. For the first kind, checkKind also converts a backup of the second kind, and writes the current
// URL into the incoming wp-config.php.
func (s Site) checkKind(ctx context.Context) error {
	has := func(name string) bool { return exists(s.path(incomingDir, name)) }
	inPlace := has(inPlaceFile) && has(grantsFile) && has(ownDir)
	isOwnSite := inPlace || has(accountFile) && has(ownDir)
	hasDatabases := inPlace || has(dumpFile)
	hasFiles := isOwnSite || has(contentDir)
	switch {
	case !hasDatabases || !hasFiles:
		return exit.Errorf(exit.DataErr, "this is not a backup that crm site backup has made; for a site from elsewhere, use crm site import")
	case isOwnSite && !s.OwnApp:
		return exit.Errorf(exit.DataErr, "this is the backup of your own site, or of upstream's WordPress; first run crm template lamp-pair --update app=own")
	case !s.OwnApp && exists(s.path(accountFile)):
		return exit.Errorf(exit.Unsatisfied, "the site's conversion is not finished on this machine; first repeat crm template lamp-pair --update")
	case !s.OwnApp:
		return nil
	case !isOwnSite:
		if err := s.convertBackup(ctx); err != nil {
			return err
		}
	}
	return s.setAddressIn(s.path(incomingDir), s.addressAfterRestore())
}

// stopAndSave stops the web server, and then dumps the site's database, and the others that are about to be replaced, into a new directory.
func (s Site) stopAndSave(ctx context.Context, db server, replaced []string) (previous string, err error) {
	current, err1 := s.currentAccount(ctx, db)
	existing, err2 := db.column(ctx, "SHOW DATABASES")
	if err := errors.Join(err1, err2); err != nil {
		return "", err
	}
	if err := s.Cluster.StopWeb(ctx); err != nil {
		return "", err
	}
	previous, err = os.MkdirTemp(s.Dir, previousPrefix+time.Now().Format("20060102-1504-"))
	if err != nil {
		return "", err
	}
	if slices.Contains(existing, current.Database) {
		if err := s.dump(ctx, current.Database, filepath.Join(previous, dumpFile)); err != nil {
			return previous, fmt.Errorf("the present database cannot be saved: %w; fix that error. Only if the database is damaged, "+
				"and you can do without all that it has, run DROP DATABASE %s", err, current.Database)
		}
	}
	others := slices.DeleteFunc(existing, func(name string) bool { return name == current.Database || !slices.Contains(replaced, name) })
	datastep.RemoveProbes(s.Dir, s.ServedDir())
	if s.hasOnlyPlaceholder() && len(others) == 0 { // there is no site to go back to
		return previous, nil
	}
	return previous, s.saveOthers(ctx, db, current, others, previous)
}

// swapFiles moves the old files to previous, and the incoming ones into place. If HTTPS is on, the current certificates are kept in
// place of the backup's.
func (s Site) swapFiles(a Account, previous string) error {
	defer unix.Sync()
	names, err := contentOf(s.path(incomingDir))
	if err != nil {
		return err
	}
	if !a.isKnown() && exists(s.path(accountFile)) {
		if err := os.Rename(s.path(accountFile), filepath.Join(previous, accountFile)); err != nil {
			return err
		}
	}
	hadCertificate := s.HasCertificate()
	for _, name := range names {
		if hadCertificate && slices.Contains([]string{tlsDir, certificatesDir, certbotDir}, name) {
			continue
		}
		if exists(s.path(name)) {
			if err := os.Rename(s.path(name), filepath.Join(previous, name)); err != nil {
				return err
			}
		}
		if err := os.Rename(s.path(incomingDir, name), s.path(name)); err != nil {
			return err
		}
	}
	return s.clearOpcache()
}

// adaptToHTTPS changes the links of content that may be from before HTTPS, or tells the cluster that the content has brought a certificate.
func (s Site) adaptToHTTPS(ctx context.Context, hadCertificate bool) error {
	switch {
	case hadCertificate:
		if err := s.relink(ctx, s.secureURL()); err != nil {
			s.Notify("The site's links could not be changed to HTTPS: " + err.Error() + ".")
		}
	case s.HasCertificate():
		return s.Cluster.SetURL(ctx, s.secureURL())
	}
	return nil
}

// clearOpcache empties PHP's file cache. PHP would keep using a script whose replacement has the same modification time.
func (s Site) clearOpcache() error {
	cache, err := nofollow.OpenRoot(s.path(opcacheDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer cache.Close()
	entries, err := fs.ReadDir(cache.FS(), ".")
	for _, e := range entries {
		err = errors.Join(err, cache.RemoveAll(e.Name()))
	}
	return err
}
