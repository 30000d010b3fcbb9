package datastep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file creates the data of a new site of lamp-pair. Passwords never appear in a command line or in an error.

// CreateSite creates a site's database and files on a blank disk, which becomes the source of a mirror, or on an export
// that has no site. It leaves the storage unmounted. After a failure, the disk is blank again.
type CreateSite struct {
	Storage Storage
	Layout  Layout
	// Database is the server's program, and Config its option file.
	Database string
	Config   string
	// Upstream is zero unless WordPress is installed from an archive.
	Upstream Upstream
	// KeepsExisting is true if an export may have the site from before its machines were lost. That site is then kept.
	KeepsExisting bool
}

func (c CreateSite) Run(ctx context.Context, h Host) error {
	if err := os.MkdirAll(c.Storage.Mount, 0o755); err != nil {
		return err
	}
	if c.Storage.Kind == NFS {
		return c.onExport(ctx, h)
	}
	return c.onMirror(ctx, h)
}

// onExport creates the site on NFS. If mounting fails, it does not unmount, because something else may be mounted there.
func (c CreateSite) onExport(ctx context.Context, h Host) error {
	if err := h.uninterrupted(ctx, c.Storage.mount); err != nil {
		return err
	}
	ops := []operation{c.checkExport, c.populate}
	if hasSite, _ := exists(c.Layout.path(databaseDir)); hasSite && c.KeepsExisting {
		ops = []operation{c.Storage.mark(HasData)}
	}
	err := h.inOrder(ctx, ops...)
	_ = h.uninterrupted(ctx, c.Storage.unmount) // if this fails, the cluster simply uses the existing mount
	return err
}

// onMirror makes the blank disk a DRBD primary, formats it and fills it. After a failure, it wipes the disk again.
func (c CreateSite) onMirror(ctx context.Context, h Host) error {
	s := c.Storage
	if err := h.inOrder(ctx, program("modprobe", "drbd"), s.checkBlank, s.createMetadata); err != nil {
		return err
	}
	err := h.inOrder(ctx,
		s.DRBD.adm("up"),
		s.DRBD.adm("primary", "--force"),
		program("mkfs.ext4", "-q", "-E", "nodiscard", s.DRBD.device()),
		program("mount", s.DRBD.device(), s.Mount),
		c.populate)
	cleanup := []operation{s.unmount, s.DRBD.adm("secondary")} // the cluster takes the mirror over as a secondary
	if err != nil {
		cleanup = append(cleanup, s.DRBD.adm("down"), program("wipefs", "--quiet", "--all", s.Source))
	}
	for _, p := range cleanup {
		_ = h.uninterrupted(ctx, p) // may have nothing to undo; the next run detects any leftovers
	}
	return err
}

func (c CreateSite) checkExport(context.Context, Host) error {
	const (
		hasSite  = "%s already has a directory named mysql or wp-content; specify an export that has neither"
		hasFiles = "%s already has a directory named www; rename it, or specify another export"
	)
	refuse := func(name, refusal string) error {
		found, err := exists(c.Layout.path(name))
		if found {
			return fmt.Errorf(refusal, c.Storage.Source)
		}
		if errors.Is(err, os.ErrPermission) { // createDatabase reports this, with advice
			return nil
		}
		return err
	}
	err := cmp.Or(refuse(databaseDir, hasSite), refuse(contentDir, hasSite))
	if err == nil && c.isUpstream() {
		err = refuse(ownDir, hasFiles)
	}
	return err
}

func (c CreateSite) isUpstream() bool { return c.Upstream != Upstream{} }

func (c CreateSite) newDatabase() string { return c.Layout.path(databaseDir + newSuffix) }

func (c CreateSite) populate(ctx context.Context, h Host) error {
	ops := []operation{removeTree(c.newDatabase()), c.createDatabase}
	if c.isUpstream() {
		ops = append(ops, c.installWordPress)
	}
	finish := func(ctx context.Context, h Host) error { return h.uninterrupted(ctx, c.finish) }
	return h.inOrder(ctx, append(ops, finish)...)
}

// finish renames the new directories to their final names, and marks the storage. It must not be interrupted, because
// the next run would refuse an export that has only one of them.
func (c CreateSite) finish(ctx context.Context, h Host) error {
	var ops []operation
	if c.isUpstream() {
		ops = append(ops,
			program("cp", "-a", filepath.Join(c.Upstream.Staged, accountFile), c.Layout.Dir),
			renameOp(c.newFiles(), c.Layout.path(ownDir)))
	}
	ops = append(ops,
		c.Layout.Run,
		func(context.Context, Host) error { return c.Layout.addProbe() },
		renameOp(c.newDatabase(), c.Layout.path(databaseDir)),
		syncOp(c.Layout.Dir),
		c.Storage.mark(HasData))
	return h.inOrder(ctx, ops...)
}

func (c CreateSite) createDatabase(ctx context.Context, h Host) error {
	sql, passwords, err := c.firstStatements(ctx, h)
	if err != nil {
		return err
	}
	err = h.run(ctx, "install", "-d", "-m", "700", "-o", databaseUser, "-g", databaseUser, c.newDatabase())
	if err != nil {
		return fmt.Errorf("root cannot write to the storage; an NFS export needs no_root_squash\n%w", err)
	}
	if c.Layout.Server == MySQL {
		return redactPasswords(c.initializeMySQL(ctx, h, sql), passwords...)
	}
	return redactPasswords(c.initializeMariaDB(ctx, h, sql), passwords...)
}

// firstStatements returns the SQL that sets up the accounts, and the passwords in it.
func (c CreateSite) firstStatements(ctx context.Context, h Host) (sql string, passwords []string, err error) {
	sql = "FLUSH PRIVILEGES;\n"
	if c.Layout.Server == MySQL {
		root, err := h.Cluster.Secret(ctx, "db", "test_passwd")
		if err != nil {
			return "", nil, err
		}
		sql = "ALTER USER root@localhost IDENTIFIED BY '" + sqlEscaper.Replace(root) + "';\n"
		passwords = append(passwords, root)
	}
	var password string
	switch {
	case c.Layout.Package != "":
		password, err = h.Cluster.Secret(ctx, "wordpress", "db_password")
	case c.isUpstream():
		password, err = c.Upstream.databasePassword()
	default:
		return sql, passwords, nil
	}
	sql += "CREATE DATABASE wordpress;\n" +
		"CREATE USER wordpress@localhost IDENTIFIED BY '" + sqlEscaper.Replace(password) + "';\n" +
		"GRANT ALL ON wordpress.* TO wordpress@localhost;\n"
	return sql, append(passwords, password), err
}

var sqlEscaper = strings.NewReplacer(`\`, `\\`, `'`, `''`)

// redactPasswords removes passwords from an error, since a server may quote the statement that has failed.
func redactPasswords(err error, passwords ...string) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	for _, password := range passwords {
		if password != "" {
			text = strings.NewReplacer(sqlEscaper.Replace(password), "******", password, "******").Replace(text)
		}
	}
	return errors.New(text)
}

func (c CreateSite) initializeMariaDB(ctx context.Context, h Host, sql string) error {
	install := c.command(ctx, h, "mariadb-install-db", "--auth-root-authentication-method=socket", "--skip-test-db")
	if err := h.run(ctx, install...); err != nil {
		return err
	}
	_, err := h.Programs.Run(ctx, Command{Args: c.command(ctx, h, c.Database, "--bootstrap"), Stdin: sql})
	return err
}

// initializeMySQL creates the database. The SQL has passwords, so it goes into a private file in /run, a tmpfs.
func (c CreateSite) initializeMySQL(ctx context.Context, h Host, sql string) error {
	f, err := os.CreateTemp(h.systemPath("run"), "systole-site.")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(sql)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	initialize := c.command(ctx, h, c.Database, "--initialize-insecure", "--innodb-doublewrite=OFF",
		"--innodb-flush-log-at-trx-commit=0", "--init-file="+f.Name())
	return h.inOrder(ctx, program("chown", databaseUser, f.Name()), program(initialize...))
}

// command returns a command line that runs the database server or its installer on the new database. The command starts as the
// database user, because AppArmor may forbid the server to switch users itself. It starts as root only if the database user
// cannot read the option file.
func (c CreateSite) command(ctx context.Context, h Host, program string, args ...string) []string {
	asUser := []string{"setpriv", "--reuid=" + databaseUser, "--regid=" + databaseUser, "--init-groups"}
	if unreadable, _ := h.succeeds(ctx, append(asUser, "test", "!", "-r", c.Config)...); unreadable {
		asUser = nil
	}
	return slices.Concat(asUser, []string{program, "--defaults-file=" + c.Config, "--datadir=" + c.newDatabase()}, args)
}
