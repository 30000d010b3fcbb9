package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/nofollow"
	"systole/crm/exit"
	"systole/crm/service/secret"
)

// This file replaces the site's files and database, for an import or a restore. The new content is first copied to the directory
// "incoming" and tested while the site runs. The web server is stopped during the swap, so visitors never see new files with the
// old database. What was replaced is kept in a directory named previous-*.

// content is the source of an import or a restore.
type content struct {
	// fill puts the content into an empty directory, in the layout of a backup.
	fill func(ctx context.Context, incoming string) error
	// check, if not nil, may refuse the content while its dump is in the scratch database.
	check func(context.Context, server) error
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
	err = s.whileSpaceLasts(ctx, func(ctx context.Context) (err error) {
		account, err = s.prepare(ctx, db, c)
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
		previous, err = s.stopAndSave(ctx, db, account)
		return err
	})
	if err != nil {
		restartErr := s.Cluster.StartWeb(context.WithoutCancel(ctx))
		return errors.Join(err, errors.New("nothing was changed"), restartErr, os.RemoveAll(previous))
	}
	ctx, finished := s.uninterruptible(ctx)
	defer finished()
	if err := s.swap(ctx, db, account, previous); err != nil {
		return fmt.Errorf("%w\nthe web server stays stopped; run the command again, or go back with crm site restore %s", err, previous)
	}
	s.Notify("What was replaced is in " + previous + "; delete it when you no longer need it.")
	s.upgradeRestored(ctx)
	s.checkWordPress(ctx, db, account)
	s.adviseOnNetwork(ctx)
	othersErr := s.loadOthers(ctx, db, account)
	if err := errors.Join(othersErr, s.Cluster.StartWeb(ctx)); err != nil {
		return err
	}
	return s.verifyReplaced(ctx, previous)
}

// prepare fills the incoming directory, tests its dump, and returns its database account. The site is not touched.
func (s Site) prepare(ctx context.Context, db server, c content) (_ Account, err error) {
	incoming := s.path(incomingDir)
	if err := errors.Join(os.RemoveAll(incoming), os.Mkdir(incoming, 0o700)); err != nil {
		return Account{}, err
	}
	s.Notify("Copying the files.")
	if err := c.fill(ctx, incoming); err != nil {
		return Account{}, err
	}
	if err := s.checkKind(ctx); err != nil {
		return Account{}, err
	}
	if isInPlaceBackup(incoming) {
		return Account{}, s.hidePasswordsIn(ctx, incoming)
	}
	account, err := s.accountIn(incoming)
	if err := cmp.Or(err, account.check()); err != nil {
		return Account{}, err
	}
	s.Notify("Trying the dump in a scratch database.")
	defer func() { err = errors.Join(err, db.dropScratch(context.WithoutCancel(ctx))) }()
	if err := s.tryDump(ctx, db, account.Database); err != nil {
		return Account{}, exit.Errorf(exit.DataErr, "the dump cannot be used: %w", err)
	}
	if c.check != nil {
		if err := c.check(ctx, db); err != nil {
			return Account{}, err
		}
	}
	return account, s.hidePasswordsIn(ctx, incoming)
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

func (s Site) tryDump(ctx context.Context, db server, database string) error {
	path := s.path(incomingDir, dumpFile)
	file, err := nofollow.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := adaptDump(cancellableWriter{ctx, io.Discard}, cancellableReader{ctx, file}, ""); err != nil {
		return err
	}
	owner := Account{Database: scratch, User: scratch, Password: secret.NewPassword()}
	if _, err := s.load(ctx, db, owner, path, database); err != nil {
		return err
	}
	tables, err := db.column(ctx, selectTables, scratch)
	switch {
	case err != nil:
		return err
	case tables == nil:
		return errors.New("it has no tables; make it again")
	}
	return s.checkInstalled(ctx, db, tables)
}

// stopAndSave stops the web server, and then dumps the site's database, and any other that is about to be overwritten, into a new directory.
func (s Site) stopAndSave(ctx context.Context, db server, incoming Account) (previous string, err error) {
	current, err1 := s.currentAccount(ctx, db)
	databases, err2 := db.column(ctx, "SHOW DATABASES")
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
	files := map[string]string{incoming.Database: "overwritten.sql"}
	files[current.Database] = dumpFile // replaces the entry above if both have the same name
	for database, file := range files {
		if !slices.Contains(databases, database) {
			continue
		}
		if err := s.dump(ctx, database, filepath.Join(previous, file)); err != nil {
			return "", errors.Join(
				fmt.Errorf("the present database cannot be saved: %w; if it is beyond repair, run DROP DATABASE %s first", err, database),
				os.RemoveAll(previous))
		}
	}
	// If it is not known which database is the site's, going back needs all of them.
	needsOthersToGoBack := !current.isKnown() && !s.OnlySite && !s.hasOnlyPlaceholder()
	if needsOthersToGoBack || exists(s.path(incomingDir, othersFile)) {
		if err := s.saveOthers(ctx, db, current, previous); err != nil {
			return "", errors.Join(fmt.Errorf("%w%s", err, orOnlySite(s.path(incomingDir))), os.RemoveAll(previous))
		}
	}
	return previous, nil
}

// swap moves the old files to previous and the incoming ones into place, and loads the database. If HTTPS is on, the current
// certificates are kept in place of the backup's.
func (s Site) swap(ctx context.Context, db server, a Account, previous string) error {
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
	if err := s.clearOpcache(); err != nil {
		return err
	}
	err = s.loadOwn(ctx, db, a)
	if err == nil && hadCertificate { // the content may be from before HTTPS
		if err := s.relink(ctx, s.secureURL()); err != nil {
			s.Notify("The site's links could not be changed to HTTPS: " + err.Error() + ".")
		}
	}
	if err == nil && !hadCertificate && s.HasCertificate() {
		return s.Cluster.SetURL(ctx, s.secureURL())
	}
	return err
}

// loadOwn loads the databases without which the site must not start.
func (s Site) loadOwn(ctx context.Context, db server, a Account) error {
	if !a.isKnown() {
		return s.loadOtherDatabases(ctx, db)
	}
	converted, err := s.load(ctx, db, a, s.path(incomingDir, dumpFile), "")
	if converted > 0 {
		s.Notify(fmt.Sprintf("Tables converted to InnoDB, so that a crash loses no write: %d.", converted))
	}
	return err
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

const (
	// reserve is the space that is left to the running site.
	reserve       = 32 << 20
	spaceInterval = 50 * time.Millisecond
)

// whileSpaceLasts cancels work that is about to fill the storage.
func (s Site) whileSpaceLasts(ctx context.Context, work func(context.Context) error) error {
	full := exit.Errorf(exit.CantCreate, "%s has no room for both the old and the new site; delete %s*, or grow the disk", s.Dir, s.path(previousPrefix))
	return whileRoomIn(ctx, s.Dir, full, work)
}

// whileRoomIn runs work, and cancels it with the error full when the free space in dir falls below reserve.
func whileRoomIn(ctx context.Context, dir string, full error, work func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for tick := time.Tick(spaceInterval); ctx.Err() == nil; <-tick {
			var disk unix.Statfs_t
			if unix.Statfs(dir, &disk) == nil && disk.Blocks > 0 && disk.Bavail*uint64(disk.Bsize) < reserve {
				cancel(full)
			}
		}
	}()
	err := work(ctx)
	return cmp.Or(context.Cause(ctx), err)
}
