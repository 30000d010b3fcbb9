package site

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	driver "github.com/go-sql-driver/mysql"

	"systole/crm/exit"
)

// This file saves and restores the rest of the database server: the databases besides the site's, and the accounts. Only a
// restore loads them, never an import. They are loaded as root and unchanged, because their views and triggers may belong to any
// account, and use any database.

// serverAccounts belong to the installation, and are in no backup.
var serverAccounts = slices.Concat(reservedUsers, []string{"", "PUBLIC", "debian-sys-maint", "systole_agent"})

func (db server) otherDatabases(ctx context.Context, own string) ([]string, error) {
	all, err := db.column(ctx, "SHOW DATABASES")
	return slices.DeleteFunc(all, func(name string) bool {
		strayDirectory := strings.HasPrefix(name, "#mysql50#")
		return name == own || strayDirectory || slices.Contains(reservedDatabases, name)
	}), err
}

// saveOthers writes the dumps of the other databases and of the accounts into dir.
func (s Site) saveOthers(ctx context.Context, db server, own Account, dir string) error {
	others, err1 := db.otherDatabases(ctx, own.Database)
	statements, err2 := s.accountStatements(ctx, db, own)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if len(others) > 0 {
		if err := s.dumpWith(ctx, filepath.Join(dir, othersFile), others, "--add-drop-database", "--databases"); err != nil {
			return fmt.Errorf("the other databases (%s) cannot be saved: %w; repair or drop what is broken", strings.Join(others, ", "), err)
		}
	}
	if !own.isKnown() {
		if err := os.WriteFile(filepath.Join(dir, inPlaceFile), []byte(inPlaceNote), 0o600); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, grantsFile), []byte(strings.Join(append(statements, ""), ";\n")), 0o600)
}

// accountStatements returns SQL that creates all accounts and roles, and then grants their rights. For the site's own user, it
// saves only the grants for local connections. That user's password and remote hosts (a farm's machines) are left out, because
// the cluster on which the backup is restored has its own.
func (s Site) accountStatements(ctx context.Context, db server, own Account) ([]string, error) {
	accounts, err := s.logins(ctx, db)
	if err != nil {
		return nil, err
	}
	var creations, changes []string
	for _, a := range accounts {
		isLocal := slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, a.host)
		name := quoted(a.user) + "@" + quoted(a.host)
		switch {
		case slices.Contains(serverAccounts, a.user), a.user == own.User && !isLocal:
			continue
		case a.isRole:
			name = quoted(a.user)
			creations = append(creations, "CREATE ROLE IF NOT EXISTS "+name)
		case a.user != own.User || a.host != "localhost":
			shown, err := db.column(ctx, "SHOW CREATE USER "+name)
			if err != nil {
				return nil, err
			}
			creations = append(creations, createOrAlter(shown[0])...)
			if roles := defaultRoles(shown[0]); roles != "" {
				changes = append(changes, "ALTER USER "+name+roles)
			}
		}
		grants, err := db.column(ctx, "SHOW GRANTS FOR "+name)
		if err != nil {
			return nil, err
		}
		for i, grant := range grants {
			grants[i] = withoutPassword(grant)
		}
		changes = append(grants, changes...)
	}
	return append(creations, changes...), nil
}

// defaultRoles returns the DEFAULT ROLE clause of MySQL's CREATE USER, or "". It must wait until the roles exist.
func defaultRoles(creation string) string {
	_, rest, found := strings.Cut(creation, " DEFAULT ROLE ")
	if !found {
		return ""
	}
	roles, _, _ := strings.Cut(rest, " REQUIRE ")
	return " DEFAULT ROLE " + roles
}

// createOrAlter turns the output of SHOW CREATE USER into statements that work whether or not the account exists.
func createOrAlter(shown string) []string {
	definition := strings.Replace(strings.TrimPrefix(shown, "CREATE USER "), defaultRoles(shown), "", 1)
	return []string{"CREATE USER IF NOT EXISTS " + definition, "ALTER USER " + definition}
}

// withoutPassword removes the IDENTIFIED clause that MariaDB repeats in an account's first grant.
func withoutPassword(grant string) string {
	rights, login, _ := strings.Cut(grant, "` IDENTIFIED ")
	switch {
	case login == "":
		return grant
	case strings.Contains(login, " WITH GRANT OPTION"):
		return rights + "` WITH GRANT OPTION"
	}
	return rights + "`"
}

type login struct {
	user, host string
	isRole     bool // in MySQL, a role is an account like any other
}

func (s Site) logins(ctx context.Context, db server) (all []login, _ error) {
	isRole := "BINARY is_role = 'Y'"
	if s.MySQL {
		isRole = "FALSE"
	}
	rows, err := db.QueryContext(ctx, "SELECT user, host, "+isRole+" FROM mysql.user")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var l login
		if err := rows.Scan(&l.user, &l.host, &l.isRole); err != nil {
			return nil, err
		}
		all = append(all, l)
	}
	return all, rows.Err()
}

// checkOthers refuses a dump of the other databases that is truncated, or has an overlong line.
func checkOthers(ctx context.Context, dir string) error {
	path := filepath.Join(dir, othersFile)
	if !exists(path) {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	err = newLineReader(bufio.NewReader(cancellableReader{ctx, file})).each(func(p piece) error {
		if p.first && !p.last && !patterns().rows.Match(p.text) {
			return errLineTooLong
		}
		return nil
	})
	if err != nil {
		return exit.Errorf(exit.DataErr, "%s in the backup cannot be used: %w%s", othersFile, err, orOnlySite(dir))
	}
	const tailBytes = 200
	if _, err := file.Seek(-tailBytes, io.SeekEnd); err != nil {
		_, _ = file.Seek(0, io.SeekStart) // a shorter file is read whole
	}
	end, err := io.ReadAll(file)
	if err == nil && !bytes.Contains(end, []byte("\n-- Dump completed")) {
		return exit.Errorf(exit.DataErr, "%s in the backup is incomplete; use another backup%s", othersFile, orOnlySite(dir))
	}
	return err
}

// orOnlySite returns the advice to use --only-site, if the backup in dir can be restored that way.
func orOnlySite(dir string) string {
	if isInPlaceBackup(dir) || !exists(filepath.Join(dir, grantsFile)) {
		return ""
	}
	return ", or add --only-site"
}

// loadOthers loads a backup's other databases, and then its accounts, because a grant on a table needs that table.
func (s Site) loadOthers(ctx context.Context, db server, own Account) error {
	var databasesErr error
	if own.isKnown() { // otherwise, loadOwn has loaded them
		databasesErr = s.loadOtherDatabases(ctx, db)
	}
	accountsErr := s.loadIncoming(grantsFile, func(statements io.Reader) error { return db.grant(ctx, statements) })
	if err := errors.Join(databasesErr, accountsErr); err != nil {
		const remedy = "unpack that file from the backup, correct it, and load it as root"
		return fmt.Errorf("the site is restored, but %w; %s", err, remedy)
	}
	return nil
}

func (s Site) loadOtherDatabases(ctx context.Context, db server) error {
	return s.loadIncoming(othersFile, func(dump io.Reader) error { return s.execute(ctx, db, s.Root, dump) })
}

// loadIncoming executes a file, if the backup has it.
func (s Site) loadIncoming(name string, execute func(io.Reader) error) error {
	file, err := os.Open(s.path(incomingDir, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	if err := execute(file); err != nil {
		return fmt.Errorf("%s is not loaded: %w", name, err)
	}
	return nil
}

// staleRights has the error numbers for a grant on a missing column, table or routine, or to a site's renamed user.
var staleRights = []uint16{1054, 1146, 1305, 1133, 1410}

// grant runs every statement, and returns the first error, without the server's message, which may have a password hash.
func (db server) grant(ctx context.Context, statements io.Reader) (first error) {
	lines := bufio.NewScanner(statements)
	lines.Split(scanStatement)
	for number := 1; lines.Scan(); number += strings.Count(lines.Text(), "\n") {
		err := db.exec(ctx, strings.TrimRight(lines.Text(), ";\r\n"))
		refusal, refused := errors.AsType[*driver.MySQLError](err)
		switch {
		case !refused:
			first = cmp.Or(first, err)
		case !slices.Contains(staleRights, refusal.Number):
			first = cmp.Or(first, fmt.Errorf("the server refuses line %d with error %d", number, refusal.Number))
		}
	}
	return cmp.Or(first, lines.Err())
}

// scanStatement is a [bufio.SplitFunc] for one statement on each line, in which a quoted name may contain newlines. A
// string always ends at ";\n", because MariaDB does not escape everything that it shows.
func scanStatement(data []byte, atEOF bool) (advance int, statement []byte, _ error) {
	var quote byte
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '\n' && quote == 0, c == '\n' && quote == '\'' && data[i-1] == ';':
			return i + 1, data[:i+1], nil
		case c == '\\' && quote == '\'':
			i++
		case c == quote:
			quote = 0
		case quote == 0 && (c == '`' || c == '\''):
			quote = c
		}
	}
	if atEOF && len(data) > 0 {
		return len(data), data, nil
	}
	return 0, nil, nil
}
