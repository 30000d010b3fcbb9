package site

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	driver "github.com/go-sql-driver/mysql"

	"systole/agents/support/nofollow"
	"systole/crm/api/exit"
)

// This file creates, dumps and loads the site's database. An imported dump is loaded as the site's own database user, never
// as root, so its statements cannot touch another database.

// Account is a database, and the user who owns it.
type Account struct {
	Database string `json:"database"`
	User     string `json:"user"`
	Password string `json:"password"`
}

// scratch is the name of the temporary database, and of its user, in which a dump is tested.
const scratch = "systole_incoming"

var (
	reservedDatabases = []string{"mysql", "sys", "information_schema", "performance_schema", scratch}
	reservedUsers     = []string{"root", "mysql", "mariadb.sys", "mysql.sys", "mysql.session", "mysql.infoschema", scratch}
)

// These are the longest names that both MySQL and MariaDB accept.
const maxDatabaseName, maxUserName = 64, 32

func (a Account) check() error {
	switch {
	case a.Database == "" || len(a.Database) > maxDatabaseName || slices.Contains(reservedDatabases, strings.ToLower(a.Database)):
		return exit.Errorf(exit.DataErr, "a site cannot use the database name %q; set another name in the site's configuration", a.Database)
	case a.User == "" || len(a.User) > maxUserName || slices.Contains(reservedUsers, a.User):
		return exit.Errorf(exit.DataErr, "a site cannot use the database user %q; set another user in the site's configuration, and it will be created", a.User)
	}
	return nil
}

// accountIn returns the account of the site in a directory. It is zero for an own site that was not imported.
func (s Site) accountIn(dir string) (a Account, err error) {
	if !s.OwnApp {
		return s.WordPress, nil
	}
	if isInPlaceBackup(dir) {
		return Account{}, nil
	}
	text, err := nofollow.ReadFile(filepath.Join(dir, accountFile))
	if errors.Is(err, fs.ErrNotExist) {
		return Account{}, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &a)
	}
	return a, err
}

// server is a connection to the database server, as [Site.Root].
type server struct{ *sql.DB }

func (s Site) connect(ctx context.Context) (server, error) {
	cfg := driver.NewConfig()
	cfg.Net = "unix"
	cfg.Addr = s.Socket
	cfg.User = s.Root.User
	cfg.Passwd = s.Root.Password
	cfg.InterpolateParams = true                                           // CREATE USER takes no placeholders
	cfg.Params = map[string]string{"sql_mode": "'NO_ENGINE_SUBSTITUTION'"} // WordPress has zero dates
	if s.MySQL {
		cfg.Params["print_identified_with_as_hex"] = "ON" // for SHOW CREATE USER
	} else {
		cfg.Params["sql_mode"] = "'NO_ENGINE_SUBSTITUTION,NO_AUTO_CREATE_USER'" // a grant must not make an account without a password
	}
	cfg.Logger = &driver.NopLogger{}
	connector, err := driver.NewConnector(cfg)
	if err != nil {
		return server{}, err
	}
	db := sql.OpenDB(connector)
	if err := db.PingContext(ctx); err != nil {
		db.Close()
		return server{}, exit.Errorf(exit.Unavailable, "the site's database server does not answer: %w; see crm health", err)
	}
	return server{db}, nil
}

func quoted(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func (db server) exec(ctx context.Context, statement string, values ...string) error {
	_, err := db.ExecContext(ctx, statement, arguments(values)...)
	return err
}

// column runs a query with one column, and returns its values.
func (db server) column(ctx context.Context, query string, values ...string) (all []string, err error) {
	rows, err := db.QueryContext(ctx, query, arguments(values)...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var value string
		if err := rows.Scan(&value); err != nil {
			return nil, err
		}
		all = append(all, value)
	}
	return all, rows.Err()
}

func arguments(values []string) (all []any) {
	for _, v := range values {
		all = append(all, v)
	}
	return all
}

const selectTables = "SELECT table_name FROM information_schema.tables WHERE table_schema = ?"

// create makes an empty database and its user, in place of any with those names.
func (s Site) create(ctx context.Context, db server, a Account) error {
	if err := db.dropDatabase(ctx, a.Database); err != nil {
		return err
	}
	return errors.Join(
		db.exec(ctx, "CREATE DATABASE "+quoted(a.Database)+" CHARACTER SET utf8mb4"),
		s.ensureUser(ctx, db, a),
		s.grantDatabase(ctx, db, a))
}

// dropDatabase drops a database even if tables of other databases have foreign keys to it. With the checks on, the server would
// fail after dropping some of the tables. The keys stay, and apply again once their tables are back.
func (db server) dropDatabase(ctx context.Context, database string) error {
	session, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer session.Close()
	if _, err := session.ExecContext(ctx, "SET foreign_key_checks = 0"); err != nil {
		return err
	}
	_, dropErr := session.ExecContext(ctx, "DROP DATABASE IF EXISTS "+quoted(database))
	_, resetErr := session.ExecContext(context.WithoutCancel(ctx), "SET foreign_key_checks = DEFAULT") // the session is used again
	return errors.Join(dropErr, resetErr)
}

// noSuchGrant is the server's error number for revoking a right that the user does not have.
const noSuchGrant = 1141

// grantDatabase gives an account all rights on its database, and on no other. In a grant, "_" and "%" are wildcards unless they are
// escaped. Releases up to 1.4.0 did not escape them, so that the user of my_blog also got my-blog; such a grant is revoked.
func (s Site) grantDatabase(ctx context.Context, db server, a Account) error {
	user := login{user: a.User, host: "localhost"}.String()
	pattern := strings.NewReplacer(`\`, `\\`, "_", `\_`, "%", `\%`).Replace(a.Database)
	// With this setting, MySQL has no wildcards. MariaDB does not know it.
	if partialRevokes, _ := db.column(ctx, "SELECT @@partial_revokes"); slices.Contains(partialRevokes, "1") {
		pattern = a.Database
	}
	if err := db.exec(ctx, "GRANT ALL ON "+quoted(pattern)+".* TO "+user); err != nil || pattern == a.Database {
		return err
	}
	err := db.exec(ctx, "REVOKE ALL ON "+quoted(a.Database)+".* FROM "+user)
	if refusal, refused := errors.AsType[*driver.MySQLError](err); refused && refusal.Number == noSuchGrant {
		return nil
	}
	return err
}

// NarrowGrant corrects the rights of a running site whose database has a wildcard in its name; see grantDatabase.
func (s Site) NarrowGrant(ctx context.Context) error {
	a, err := s.accountIn(s.Dir)
	if err != nil || !strings.ContainsAny(a.Database, "_%") {
		return err
	}
	db, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer db.Close()
	// The owner may have replaced the grant with narrower ones.
	const unescaped = "SELECT db FROM mysql.db WHERE db = ? AND user = ? AND host = 'localhost' AND drop_priv = 'Y'"
	if found, err := db.column(ctx, unescaped, a.Database, a.User); found == nil {
		return err
	}
	return s.grantDatabase(ctx, db, a)
}

// hasContent reports whether a database exists, and has a table, a view or a routine.
func (db server) hasContent(ctx context.Context, database string) (bool, error) {
	const routines = "SELECT routine_name FROM information_schema.routines WHERE routine_schema = ?"
	found, err := db.column(ctx, selectTables+" UNION ALL "+routines, database, database)
	return found != nil, err
}

// ensureUser creates a user, or sets its password if that differs: a server's policy may refuse the same password again.
func (s Site) ensureUser(ctx context.Context, db server, a Account) error {
	found, err := db.column(ctx, "SELECT user FROM mysql.user WHERE user = ? AND host = 'localhost'", a.User)
	switch {
	case err != nil:
		return err
	case len(found) == 0:
		return db.exec(ctx, "CREATE USER ?@localhost IDENTIFIED BY ?", a.User, a.Password)
	case s.canLogIn(ctx, a):
		return nil
	}
	return db.exec(ctx, "ALTER USER ?@localhost IDENTIFIED BY ?", a.User, a.Password)
}

// canLogIn reports whether an account can log in and run a query, which it cannot with an expired password.
func (s Site) canLogIn(ctx context.Context, a Account) bool {
	s.Root = a
	db, err := s.connect(ctx)
	if err != nil {
		return false
	}
	defer db.Close()
	return db.exec(ctx, "SELECT 1") == nil
}

// dropScratch drops the scratch database and its user. It first kills the statements of an interrupted test, which
// would hold their locks until they finish.
func (db server) dropScratch(ctx context.Context) error {
	const sessions = "SELECT id FROM information_schema.processlist WHERE user = ? OR info LIKE ?"
	ids, err := db.column(ctx, sessions, scratch, "ALTER TABLE "+quoted(scratch)+"%")
	for _, id := range ids {
		_ = db.exec(ctx, "KILL "+id) // it may have ended
	}
	return errors.Join(err,
		db.dropDatabase(ctx, scratch),
		db.exec(ctx, "DROP USER IF EXISTS ?@localhost", scratch))
}

// makeDurable converts all tables to InnoDB, because other engines lose acknowledged writes in a crash.
func (db server) makeDurable(ctx context.Context, database string) (converted int, err error) {
	tables, err := db.column(ctx, selectTables+" AND engine <> 'InnoDB'", database)
	for _, table := range tables {
		if err := db.exec(ctx, "ALTER TABLE "+quoted(database)+"."+quoted(table)+" ENGINE=InnoDB ROW_FORMAT=DYNAMIC"); err != nil {
			return 0, fmt.Errorf("the table %s cannot be converted to InnoDB: %w; change its definition in the dump", table, err)
		}
	}
	return len(tables), err
}

// client prepares a client program, given its names in MySQL and in MariaDB. The password is not on its command line.
func (s Site) client(ctx context.Context, mysql, mariadb string, as Account, args ...string) *exec.Cmd {
	program := mariadb
	if s.MySQL {
		program = mysql
	}
	if beside := filepath.Join(filepath.Dir(s.Database), program); exists(beside) {
		program = beside
	}
	common := []string{"--no-defaults", "--socket=" + s.Socket, "--user=" + as.User, "--default-character-set=utf8mb4", "--max-allowed-packet=1G"}
	cmd := exec.CommandContext(ctx, program, append(common, args...)...)
	cmd.Env = []string{"MYSQL_PWD=" + as.Password}
	return cmd
}

// dump writes a consistent copy of a database to a file.
func (s Site) dump(ctx context.Context, database, path string) error {
	return s.dumpWith(ctx, path, []string{database})
}

func (s Site) dumpWith(ctx context.Context, path string, databases []string, options ...string) error {
	db, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer db.Close()
	skipped, err1 := s.skipStaleViews(ctx, db, databases)
	specific, err2 := s.serverDumpOptions(ctx, db, databases)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	const unlocked = "--skip-add-locks" // a locked table cannot use its sequence
	args := slices.Concat(options, skipped, specific, []string{unlocked, "--"}, databases)
	return writeLarge(path, func(w io.Writer) error {
		cmd := s.client(ctx, "mysqldump", "mariadb-dump", s.Root, append([]string{"--single-transaction", "--routines", "--events", "--hex-blob"}, args...)...)
		cmd.Stdout = w
		return run(cmd)
	})
}

// serverDumpOptions returns the options that only one of the dump programs has.
func (s Site) serverDumpOptions(ctx context.Context, db server, databases []string) ([]string, error) {
	if s.MySQL {
		return mysqlDumpOptions(ctx, db, databases)
	}
	const (
		versioned = selectTables + " AND table_type = 'SYSTEM VERSIONED'"
		// mariadb-dump fails if it is asked for the history of a table that is versioned by transaction IDs.
		byTransaction = "SELECT table_name FROM information_schema.columns WHERE table_schema = ? AND generation_expression = 'ROW START' AND data_type = 'bigint'"
	)
	var hasHistory, cannotDump bool
	for _, database := range databases {
		tables, err1 := db.column(ctx, versioned, database)
		refused, err2 := db.column(ctx, byTransaction, database)
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		hasHistory = hasHistory || tables != nil
		cannotDump = cannotDump || refused != nil
	}
	if !hasHistory {
		return nil, nil
	}
	const option = "--dump-history"                                                  // since MariaDB 10.11
	help, _ := s.client(ctx, "mysqldump", "mariadb-dump", s.Root, "--help").Output() // the dump reports a missing program
	if cannotDump || !bytes.Contains(help, []byte(option)) {
		s.Notify("The history of the system-versioned tables in " + strings.Join(databases, ", ") +
			" is not saved; that needs MariaDB 10.11, and tables that are all versioned by time.")
		return nil, nil
	}
	return []string{option}, nil
}

func mysqlDumpOptions(ctx context.Context, db server, databases []string) ([]string, error) {
	// To read the GTIDs, mysqldump would lock all tables, and visitors would wait behind the slowest running query.
	const withoutGTIDs = "--set-gtid-purged=OFF"
	for _, database := range databases {
		routines, err := db.column(ctx, "SELECT routine_name FROM information_schema.routines WHERE routine_schema = ?", database)
		if err != nil || routines != nil {
			return []string{withoutGTIDs}, err
		}
	}
	// mysqldump 8.4 fails when it looks for the routines of a database with a quote, a backslash or a newline in its name.
	return []string{withoutGTIDs, "--skip-routines"}, nil
}

// staleView has the server's error numbers for a view whose table, column, function or definer no longer exists.
var staleView = []uint16{1356, 1449}

// skipStaleViews returns the dump options that leave out broken views, at which the dump would fail. Views store no data.
func (s Site) skipStaleViews(ctx context.Context, db server, databases []string) (options []string, _ error) {
	for _, database := range databases {
		views, err := db.column(ctx, selectTables+" AND table_type = 'VIEW'", database)
		if err != nil {
			return nil, err
		}
		for _, view := range views {
			err := db.exec(ctx, "SHOW FIELDS FROM "+quoted(database)+"."+quoted(view)) // the dump reports any other error
			if refusal, refused := errors.AsType[*driver.MySQLError](err); refused && slices.Contains(staleView, refusal.Number) {
				name := database + "." + view
				s.Notify("The view " + name + " is not saved, because something that it needs no longer exists; repair or drop the view.")
				options = append(options, "--ignore-table="+name)
			}
		}
	}
	return options, nil
}

// load replaces an account's database with an imported dump, and returns how many tables it converted to InnoDB. If the dump is loaded
// under another name, qualifier is the database's original name, which is stripped from table names; otherwise it is "".
func (s Site) load(ctx context.Context, db server, a Account, path, qualifier string) (converted int, err error) {
	file, err := nofollow.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	if err := s.create(ctx, db, a); err != nil {
		return 0, err
	}
	collations := db.collations(ctx)
	statements, feed := io.Pipe()
	defer statements.Close()
	go func() { feed.CloseWithError(adaptDump(feed, cancellableReader{ctx, file}, qualifier, collations...)) }()
	if err := s.execute(ctx, db, a, statements, "--database="+a.Database); err != nil {
		return 0, err
	}
	return db.makeDurable(ctx, a.Database)
}

// execute feeds a dump to the client program. It raises the server's max_allowed_packet to the maximum meanwhile, because a
// dumped row can be far longer than the statements that created it.
func (s Site) execute(ctx context.Context, db server, as Account, statements io.Reader, args ...string) (err error) {
	const setLimit, longest = "SET GLOBAL max_allowed_packet = ", "1073741824"
	before, err := db.column(ctx, "SELECT @@global.max_allowed_packet")
	if err != nil {
		return err
	}
	if err := db.exec(context.WithoutCancel(ctx), setLimit+longest); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.exec(context.WithoutCancel(ctx), setLimit+before[0])) }()
	if !s.MySQL { // the tables and rows may have been made without these checks
		args = append(args, "--init-command=SET innodb_strict_mode = 0, check_constraint_checks = 0")
	}
	cmd := s.client(ctx, "mysql", "mariadb", as, append([]string{"--binary-mode", "--local-infile=0"}, args...)...)
	cmd.Stdin = statements
	return run(cmd)
}

// collations lists the server's collations. Only newer MariaDB has full_collation_name. Errors are ignored, because an
// unlisted collation is merely replaced.
func (db server) collations(ctx context.Context) []string {
	const from = " FROM information_schema.collation_character_set_applicability"
	names, err := db.column(ctx, "SELECT full_collation_name"+from)
	if err != nil {
		names, _ = db.column(ctx, "SELECT collation_name"+from)
	}
	return names
}
