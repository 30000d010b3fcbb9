package site

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"systole/agents/support/nofollow"
	"systole/agents/website"
	"systole/crm/api/exit"
	"systole/crm/service/secret"
)

// This file brings in a site from another server. It never changes the directory or the dump that it is given.

// Import replaces the site with the files in dir and an SQL dump. If a is zero, the account is read from wp-config.php.
func (s Site) Import(ctx context.Context, dir, dump string, a Account) error {
	if !s.OwnApp {
		return exit.Errorf(exit.Unsatisfied, "this site runs the distribution's WordPress; to replace it with your own, first run crm template lamp-pair --update app=own")
	}
	dir, err := checkDocroot(ctx, dir)
	if err != nil {
		return err
	}
	if info, err := os.Stat(dump); err != nil || !info.Mode().IsRegular() {
		return exit.Errorf(exit.NoInput, "%s is not a file; specify the site's SQL dump", dump)
	}
	dump, err = realPath(dump)
	if err != nil {
		return exit.With(exit.NoInput, err)
	}
	if within(dir, dump) {
		return exit.Errorf(exit.Unsafe, "anyone could download %s from the site; move it out of %s", dump, dir)
	}
	if !hasIndex(dir) && !hasIndex(s.docroot(dir)) && website.PublicDir(dir) == "" {
		return exit.Errorf(exit.NoInput, "%s has no index.php; specify the unpacked directory that the old web server served", dir)
	}
	if err := s.checkExposure(dir); err != nil {
		return err
	}
	s.warnOfArchives(dir)
	a, err = s.accountOf(dir, a)
	if err != nil {
		return err
	}
	wasAdministrator := slices.Contains(reservedUsers, a.User)
	if wasAdministrator {
		a.User, a.Password = plainUser, secret.NewPassword()
	}
	if err := a.check(); err != nil {
		return err
	}
	account, err := json.Marshal(a)
	if err != nil {
		return err
	}
	fill := func(ctx context.Context, incoming string) error {
		docroot := filepath.Join(incoming, ownDir)
		if err := os.WriteFile(filepath.Join(incoming, accountFile), account, 0o600); err != nil {
			return err
		}
		if err := copyDump(ctx, dump, filepath.Join(incoming, dumpFile)); err != nil {
			return err
		}
		if err := run(exec.CommandContext(ctx, "cp", "-RP", "--preserve=mode,timestamps", "--", dir, docroot)); err != nil {
			return err
		}
		if wasAdministrator {
			if err := s.setLogin(docroot, a); err != nil {
				return err
			}
		}
		return run(exec.CommandContext(ctx, "chown", "-R", s.WebUser+":"+s.WebUser, docroot))
	}
	return s.replace(ctx, foreignSite{s, fill})
}

// foreignSite is the [content] of an import. Its dump is not trusted, so it is adapted, tried, and loaded as the site's own user.
type foreignSite struct {
	Site
	copyTo func(ctx context.Context, incoming string) error
}

func (f foreignSite) fill(ctx context.Context, incoming string) error { return f.copyTo(ctx, incoming) }

func (f foreignSite) plan(ctx context.Context, db server, own Account) (databases []string, err error) {
	f.Notify("Trying the dump in a scratch database.")
	defer func() { err = errors.Join(err, db.dropScratch(context.WithoutCancel(ctx))) }()
	if err := f.tryDump(ctx, db, own.Database); err != nil {
		return nil, exit.Errorf(exit.DataErr, "the dump cannot be used: %w", err)
	}
	return []string{own.Database}, f.checkIncomingNetwork(ctx, db)
}

func (f foreignSite) loadSite(ctx context.Context, db server, own Account) error {
	converted, err := f.load(ctx, db, own, f.path(incomingDir, dumpFile), "")
	if converted > 0 {
		f.Notify(fmt.Sprintf("Tables converted to InnoDB, so that a crash loses no write: %d.", converted))
	}
	return err
}

func (foreignSite) loadRest(context.Context, server, Account) error { return nil }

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

// plainUser is the database user for an imported site that used to log in as the server's administrator.
const plainUser = "imported_site"

// setLogin writes a database account into the copied wp-config.php. Writing there as root is safe, because only root can reach
// the copy, and checkDocroot has refused links that lead out of it.
func (s Site) setLogin(tree string, a Account) error {
	s.Notify("The site logs in to its database as an administrator; the copy of wp-config.php gets the user " + a.User + " and a new password.")
	config := replaceConstant(replaceConstant(s.configIn(tree), "DB_USER", a.User), "DB_PASSWORD", a.Password)
	return os.WriteFile(s.configPath(tree), []byte(config), 0o640)
}

// checkDocroot returns the real path of the directory to import. It refuses files that would not work on this cluster.
func checkDocroot(ctx context.Context, dir string) (string, error) {
	dir, err := realPath(dir)
	if err != nil {
		return "", exit.With(exit.NoInput, err)
	}
	return dir, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case entry.Type() == fs.ModeSymlink:
			return checkLink(dir, path)
		case !entry.IsDir() && !entry.Type().IsRegular():
			return exit.Errorf(exit.DataErr, "%s is a device, a socket or a named pipe; remove it", path)
		case entry.Name() == ".htaccess", entry.Name() == ".user.ini":
			return checkServerSettings(path)
		}
		return nil
	})
}

func checkLink(dir, path string) error {
	target, err := os.Readlink(path)
	leaves := filepath.IsAbs(target) || !within(dir, filepath.Join(filepath.Dir(path), target))
	if end, err := filepath.EvalSymlinks(path); err == nil && !within(dir, end) { // by way of another link
		leaves = true
	}
	if leaves {
		return exit.Errorf(exit.DataErr, "%s is a link to %s, which would not fail over; replace the link with a copy (cp -aL)", path, target)
	}
	return err
}

// checkServerSettings refuses an .htaccess or .user.ini with lines that work only on the old server: a hosting company's PHP
// handler, or a firewall plugin's auto_prepend_file with an absolute path.
func checkServerSettings(path string) error {
	foreignPHP := regexp.MustCompile(`(?i)^\s*(SetHandler|AddHandler|AddType)\s+\S*(php-?\d|lsphp|fcgi)`)
	prepends := regexp.MustCompile(`^\s*(php_value\s+)?auto_prepend_file[\s='"]+/`)
	text, err := nofollow.ReadFile(path)
	for i, line := range strings.Split(string(text), "\n") {
		switch {
		case foreignPHP.MatchString(line):
			return exit.Errorf(exit.DataErr, "%s:%d chooses the old server's PHP, so this one would publish the source files; remove that line", path, i+1)
		case prepends.MatchString(line) && !strings.Contains(line, Dir):
			return exit.Errorf(exit.DataErr, "%s:%d has a path of the old server; change it to one in %s", path, i+1, filepath.Join(Dir, ownDir))
		}
	}
	return err
}

// realPath returns an absolute path without links. It refuses links that package nofollow does not trust.
func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	if _, err := nofollow.Stat(path); err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

func within(dir, path string) bool { return strings.HasPrefix(path+"/", dir+"/") }

// configPath returns where WordPress finds wp-config.php: in the document root, or else in the directory above.
func (s Site) configPath(tree string) string {
	path := filepath.Join(s.docroot(tree), "wp-config.php")
	above := filepath.Join(s.docroot(tree), "../wp-config.php")
	if !exists(path) && within(tree, above) && exists(above) {
		return above
	}
	return path
}

// configIn returns the text of wp-config.php, or "" for a site that is not WordPress. It follows no link out of the site.
func (s Site) configIn(tree string) string {
	path := s.configPath(tree)
	if target, err := filepath.EvalSymlinks(path); err == nil && within(tree, target) {
		path = target
	}
	php, _ := nofollow.ReadFile(path)
	return string(php)
}

func (s Site) settingsIn(tree string) map[string]string { return readSettings(s.configIn(tree)) }

// accountOf returns the given account, or else the one in wp-config.php. It refuses a site with a remote database.
func (s Site) accountOf(tree string, given Account) (Account, error) {
	config := s.configPath(tree)
	if exists(filepath.Join(s.docroot(tree), "wp-load.php")) && !exists(config) {
		return Account{}, exit.Errorf(exit.NoInput, "%s is missing; copy it from the old server, where it may be in the directory above", config)
	}
	settings := s.settingsIn(tree)
	local := []string{"", "localhost", "localhost:3306", "127.0.0.1", "127.0.0.1:3306", "localhost:" + s.Socket, "localhost:/var" + s.Socket}
	if host := settings["DB_HOST"]; !slices.Contains(local, host) {
		return Account{}, exit.Errorf(exit.DataErr, "%s would go on using the database at %s; set DB_HOST to localhost", config, host)
	}
	if given != (Account{}) {
		return given, given.check()
	}
	for _, name := range []string{"DB_NAME", "DB_USER", "DB_PASSWORD"} {
		if _, found := settings[name]; !found {
			return Account{}, exit.Errorf(exit.Usage, "%s cannot be read from %s; specify the site's database with --db-name and --db-user", name, config)
		}
	}
	return Account{Database: settings["DB_NAME"], User: settings["DB_USER"], Password: settings["DB_PASSWORD"]}, nil
}
