package site

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	driver "github.com/go-sql-driver/mysql"
)

// This file saves the rest of the database server: the databases besides the site's, and the accounts. It also restores the accounts.

// serverAccounts belong to the installation, and are in no backup.
var serverAccounts = slices.Concat(reservedUsers, []string{"", "PUBLIC", "debian-sys-maint", "systole_agent"})

func (db server) otherDatabases(ctx context.Context, own string) ([]string, error) {
	all, err := db.column(ctx, "SHOW DATABASES")
	return slices.DeleteFunc(all, func(name string) bool {
		strayDirectory := strings.HasPrefix(name, "#mysql50#")
		return name == own || strayDirectory || slices.Contains(reservedDatabases, name)
	}), err
}

// saveOthers writes the dumps of some other databases, and of the accounts, into dir.
func (s Site) saveOthers(ctx context.Context, db server, own Account, others []string, dir string) error {
	statements, err := s.accountStatements(ctx, db, own)
	if err != nil {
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
		name := a.String()
		switch {
		case slices.Contains(serverAccounts, a.user), a.user == own.User && !isLocal:
			continue
		case a.isRole:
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

// String returns the account's name in SQL.
func (l login) String() string {
	if l.isRole {
		return quoted(l.user)
	}
	return quoted(l.user) + "@" + quoted(l.host)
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

// loadAccounts creates the backup's accounts that the server lacks, and gives the site's user its rights. Other existing accounts
// are only changed with [Scope.All], because another site may have been given a new password since.
func (s Site) loadAccounts(ctx context.Context, db server, own Account) error {
	file, err := os.Open(s.path(incomingDir, grantsFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	existing, err := s.logins(ctx, db)
	if err != nil {
		return err
	}
	siteUser := cmp.Or(own.User, s.settingsIn(s.path(ownDir))["DB_USER"])
	var untouched []string
	for _, l := range existing {
		if !s.Scope.All && l.user != siteUser {
			untouched = append(untouched, l.String())
		}
	}
	if err := db.grant(ctx, file, untouched); err != nil {
		return fmt.Errorf("%s is not loaded: %w", grantsFile, err)
	}
	if own.isKnown() { // the backup may have the grant of an earlier release
		return s.grantDatabase(ctx, db, own)
	}
	return nil
}

// accountPattern finds the account that a statement of grantsFile changes. It skips the quoted names before the keyword.
var accountPattern = sync.OnceValue(func() *regexp.Regexp {
	const name = "(?:`[^`]*`)+"
	return regexp.MustCompile("^(?:[^`]|" + name + ")*?(?:ALTER USER | TO | FOR | FROM )(" + name + "(?:@" + name + ")?)")
})

// changedAccount returns the account that a statement changes, as [login.String] formats it, or "".
func changedAccount(statement string) string {
	if found := accountPattern().FindStringSubmatch(statement); found != nil {
		return found[1]
	}
	return ""
}

// staleRights has the error numbers for a grant on a missing column, table or routine, or to a site's renamed user.
var staleRights = []uint16{1054, 1146, 1305, 1133, 1410}

// grant runs the statements that do not change an untouched account. It returns the first error, without the server's message, which may have a password hash.
func (db server) grant(ctx context.Context, statements io.Reader, untouched []string) (first error) {
	lines := bufio.NewScanner(statements)
	lines.Split(scanStatement)
	for number := 1; lines.Scan(); number += strings.Count(lines.Text(), "\n") {
		if slices.Contains(untouched, changedAccount(lines.Text())) {
			continue
		}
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
