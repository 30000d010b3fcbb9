package wordpress

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"systole/agents/internal/ocferr"
	"systole/agents/support/process"
	"systole/resources"
)

// This file queries the site's database, and installs WordPress into an empty one.

// database has the connection settings of the site's MySQL database.
type database struct{ host, name, user, password, prefix string }

// queryTimeout bounds one query.
const queryTimeout = 5 * time.Second

// localSockets are the Unix sockets that the host "localhost" stands for, as in PHP.
var localSockets = []string{"/run/mysqld/mysqld.sock", "/var/lib/mysql/mysql.sock"}

// address converts DB_HOST for net.Dial, as WordPress interprets it.
func (d database) address() (network, addr string) {
	host, rest, ok := strings.Cut(d.host, ":")
	switch {
	case ok && strings.HasPrefix(rest, "/"):
		return "unix", rest
	case strings.Count(d.host, ":") > 1 && !strings.HasPrefix(d.host, "["): // an IPv6 address
		return "tcp", net.JoinHostPort(d.host, "3306")
	case ok:
		return "tcp", d.host
	case host == "localhost":
		for _, s := range localSockets {
			if _, err := os.Stat(s); err == nil {
				return "unix", s
			}
		}
	}
	return "tcp", net.JoinHostPort(host, "3306")
}

func (d database) open() (*sql.DB, error) {
	cfg := driver.NewConfig()
	cfg.Net, cfg.Addr = d.address()
	cfg.User, cfg.Passwd, cfg.DBName = d.user, d.password, d.name
	cfg.Timeout = queryTimeout
	cfg.Params = map[string]string{"lock_wait_timeout": "1"}
	cfg.Logger = quiet{}
	connector, err := driver.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(1) // the installation lock (GET_LOCK) belongs to one connection
	return db, nil
}

// quiet drops the driver's own log: errors are returned.
type quiet struct{}

func (quiet) Print(...any) {}

// ask connects to the database, and reports whether the site is installed in it.
func (d database) ask(ctx context.Context) (hasSite bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	db, err := d.open()
	if err != nil {
		return false, err
	}
	defer db.Close()
	return d.hasSite(ctx, db)
}

// busyReason returns why the database is busy, if that is what an error says.
func busyReason(err error) error {
	e, ok := errors.AsType[*driver.MySQLError](err)
	if !ok {
		return nil
	}
	switch e.Number {
	case 1205: // ER_LOCK_WAIT_TIMEOUT
		return errors.New("another client of the database, such as a backup, has locked the site's tables")
	case 1040:
		return errors.New("the database has reached max_connections")
	case 1203, 1226:
		return errors.New("the site's database account has reached a limit, such as max_user_connections")
	}
	return nil
}

// hasSite reports whether the site is installed in the database.
func (d database) hasSite(ctx context.Context, db *sql.DB) (bool, error) {
	var n int
	err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM `"+d.prefix+"options` WHERE option_name = 'siteurl'").Scan(&n)
	if e, ok := errors.AsType[*driver.MySQLError](err); ok && e.Number == 1146 { // no such table
		return false, nil
	}
	return n > 0, err
}

// installOnce installs the site unless the database has it. A lock in the database lets one node do it while the others wait.
func (s site) installOnce(ctx context.Context) error {
	db, err := s.db.open()
	if err != nil {
		return err
	}
	defer db.Close()
	has, err := s.db.hasSite(ctx, db)
	switch {
	case err != nil:
		return fmt.Errorf("cannot query the database: %w", err)
	case has:
		return nil
	case s.adminPassword == "":
		return ocferr.With(resources.ErrConfigured, Metadata.Wrong("admin_password", "required to install the site; set it with \"crm resource secret set\""))
	}
	lock := "systole." + s.db.name + "." + s.db.prefix
	var got sql.NullInt64
	wait := 0
	if end, ok := ctx.Deadline(); ok {
		wait = int(time.Until(end).Seconds())
	}
	if err := db.QueryRowContext(ctx, "SELECT GET_LOCK(?, ?)", lock[:min(len(lock), 64)], wait).Scan(&got); err != nil {
		return fmt.Errorf("cannot take the installation lock in the database: %w", err)
	}
	if got.Int64 != 1 {
		return errors.New("another node is installing the site and has not finished in time")
	}
	if has, err = s.db.hasSite(ctx, db); err != nil || has { // another node did it
		return err
	}
	return s.runInstaller(ctx)
}

func (s site) runInstaller(ctx context.Context) error {
	uid, gid, err := s.ids()
	if err != nil {
		return err
	}
	installation := Installation{
		Host: s.pages.URL.Host, Title: s.title, Admin: s.adminUser, AdminEmail: s.adminEmail, AdminPassword: s.adminPassword,
		UID: strconv.Itoa(uid), GID: strconv.Itoa(gid),
	}
	exit, err := process.Run(ctx, process.Command{
		Path: s.php, Stdin: []byte(installation.Script()), Dir: s.docroot,
		Env: append(installation.Env(), "PATH=/usr/local/bin:/usr/bin:/bin", "LC_ALL=C"),
	})
	if err != nil {
		return fmt.Errorf("cannot install the site: %w", err)
	}
	if out := strings.TrimSpace(string(exit.Stdout)); exit.Code != 0 || !installation.Succeeded(out) {
		output := strings.ReplaceAll(out+" "+strings.TrimSpace(string(exit.Stderr)), s.adminPassword, "(secret)")
		return fmt.Errorf("cannot install the site: %s: exit %d: %s", s.php, exit.Code, strings.ToValidUTF8(output[:min(len(output), 500)], "?"))
	}
	return nil
}
