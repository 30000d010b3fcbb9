package session

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	driver "github.com/go-sql-driver/mysql"
	"golang.org/x/sys/unix"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/timing"
)

// This file connects to a server, runs statements, and classifies their errors.

// Session is a connection to one server. Every query is bounded by its context.
type Session struct {
	DB       *sql.DB // has at most one connection; nil if openErr is set
	where    string  // the address, for messages
	Dialect  dialect.Dialect
	openErr  error        // every query returns it
	Listener atomic.Int32 // the process behind a local socket, once it is connected
}

func (c *Session) Close() {
	if c.DB != nil {
		c.DB.Close()
	}
}

// TLS is the TLS configuration for connections between instances. CA, Cert and Key are paths.
type TLS struct {
	Require       bool // if false, TLS is used where the server offers it, and the paths are ignored
	CA, Cert, Key string
}

// configs returns the configurations to try, in order. nil stands for plain text.
func (o TLS) configs(network string) ([]*tls.Config, error) {
	switch {
	case network == "unix":
		return []*tls.Config{nil}, nil
	case !o.Require:
		return []*tls.Config{{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true}, nil}, nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: o.CA == ""} // as replicas without a CA do
	if o.CA != "" {
		pem, err := os.ReadFile(o.CA)
		if err != nil {
			return nil, fmt.Errorf("cannot read the file named in replication_master_ssl_ca: %w", err)
		}
		c.RootCAs = x509.NewCertPool()
		c.RootCAs.AppendCertsFromPEM(pem)
	}
	if o.Cert != "" {
		pair, err := tls.LoadX509KeyPair(o.Cert, o.Key)
		if err != nil {
			return nil, fmt.Errorf("cannot load the files named in replication_master_ssl_cert and replication_master_ssl_key: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return []*tls.Config{c}, nil
}

// Open logs in with the first of the accounts that the server accepts.
func Open(d dialect.Dialect, network, addr string, o TLS, accounts ...Account) *Session {
	c := &Session{where: addr, Dialect: d}
	cfg := driver.NewConfig()
	cfg.Net, cfg.Addr = network, addr
	cfg.Timeout = timing.QueryTimeout
	cfg.InterpolateParams = true // one round trip
	cfg.Logger = quiet{}
	cfg.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		c.Listener.Store(listenerOf(conn))
		return conn, err
	}
	var configs []*tls.Config
	if configs, c.openErr = o.configs(network); c.openErr != nil {
		return c
	}
	transports := fallback{triesNext: isTLSFailure}
	for _, cfg.TLS = range configs {
		logins := fallback{triesNext: IsDenied}
		for _, a := range accounts {
			cfg.User, cfg.Passwd = a.User, a.Password
			var login withOwnDefaults
			if login.Connector, c.openErr = driver.NewConnector(cfg); c.openErr != nil {
				return c
			}
			logins.connectors = append(logins.connectors, login)
		}
		transports.connectors = append(transports.connectors, logins)
	}
	c.DB = sql.OpenDB(transports)
	c.DB.SetMaxOpenConns(1) // a single connection, so that SET SESSION applies to later statements
	return c
}

// fallback is a connector that tries several others in order.
type fallback struct {
	connectors []sqldriver.Connector
	triesNext  func(error) bool // reports whether the next connector may succeed after this error
}

func (f fallback) Driver() sqldriver.Driver { return f.connectors[0].Driver() }

func (f fallback) Connect(ctx context.Context) (conn sqldriver.Conn, err error) {
	for _, connector := range f.connectors {
		if conn, err = connector.Connect(ctx); err == nil || !f.triesNext(err) {
			break
		}
	}
	return conn, err
}

// isTLSFailure reports whether the server offers no TLS, or none that this program speaks.
func isTLSFailure(err error) bool {
	return errors.Is(err, driver.ErrNoTLS) || strings.Contains(err.Error(), "tls: ") // crypto/tls has no type for most of its errors
}

// quiet drops the driver's own log: errors are returned.
type quiet struct{}

func (quiet) Print(...any) {}

// Exec runs statements one after the other.
func (c *Session) Exec(ctx context.Context, statements ...string) error {
	if c.openErr != nil {
		return c.openErr
	}
	for _, s := range statements {
		if _, err := c.DB.ExecContext(ctx, s); err != nil {
			return fmt.Errorf("%s: %s: %w", c.where, verb(s), err)
		}
	}
	return nil
}

// verb returns the beginning of a statement: what follows may hold a password.
func verb(statement string) string {
	words := strings.Fields(statement)
	return strings.Join(words[:min(3, len(words))], " ")
}

// Value runs a query, and returns the only field of its first row.
func (c *Session) Value(ctx context.Context, query string, args ...any) (string, error) {
	if c.openErr != nil {
		return "", c.openErr
	}
	var s sql.NullString
	if err := c.DB.QueryRowContext(ctx, query, args...).Scan(&s); err != nil {
		return "", fmt.Errorf("%s: %w", c.where, err)
	}
	return s.String, nil
}

// Rows runs a query, and returns each row as a map from column name to value.
func (c *Session) Rows(ctx context.Context, query string) (all []map[string]string, err error) {
	err = c.EachRow(ctx, query, func(row map[string]string) { all = append(all, row) })
	return all, err
}

// EachRow is like Rows, but passes the rows to take one by one, for a result that may be too large for memory.
func (c *Session) EachRow(ctx context.Context, query string, take func(map[string]string)) error {
	if c.openErr != nil {
		return c.openErr
	}
	rows, err := c.DB.QueryContext(ctx, query)
	if err != nil {
		return fmt.Errorf("%s: %w", c.where, err)
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		return fmt.Errorf("%s: %w", c.where, err)
	}
	for rows.Next() {
		fields := make([]sql.NullString, len(names))
		into := make([]any, len(names))
		for i := range fields {
			into[i] = &fields[i]
		}
		if err := rows.Scan(into...); err != nil {
			return fmt.Errorf("%s: %w", c.where, err)
		}
		row := map[string]string{}
		for i, name := range names {
			row[name] = fields[i].String
		}
		take(row)
	}
	return rows.Err()
}

// Quote makes a string literal, for the statements that take no parameters.
func Quote(s string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, "\x00", `\0`, "\n", `\n`, "\r", `\r`, "\x1a", `\Z`).Replace(s) + "'"
}

// HasCode reports whether an error is the server's, with one of the numbers.
func HasCode(err error, numbers ...uint16) bool {
	e, ok := errors.AsType[*driver.MySQLError](err)
	return ok && slices.Contains(numbers, e.Number)
}

// IsMissing reports whether an error says that a table or database is not there.
func IsMissing(err error) bool { return HasCode(err, 1049, 1146) }

// IsLockTimeout reports whether a statement gave up waiting for locks.
func IsLockTimeout(err error) bool { return HasCode(err, 1205) }

// IsTooManyConnections reports whether a login was refused because the server, or the account, has all the connections it may have.
func IsTooManyConnections(err error) bool { return HasCode(err, 1040, 1203, 1226) }

// NoRoom is the format of the message for an error that [IsTooManyConnections] recognises.
const NoRoom = "the server is running, but has no free connection for the agent (%w): raise max_connections. Also, do not let applications log in as an administrator, or they may take the connection reserved for administrators"

// IsDenied reports whether a login was refused for its user or password, or because the account has expired or is
// locked. For an unknown user, MySQL may report a missing plugin.
func IsDenied(err error) bool { return HasCode(err, 1045, 1698, 1524, 1820, 1862, 3118, 4151) }

// IsOn reads a global boolean variable.
func (c *Session) IsOn(ctx context.Context, variable dialect.Phrase) (bool, error) {
	value, err := c.Value(ctx, "SELECT @@global."+variable[c.Dialect])
	return err == nil && optionfile.IsOn(value), err
}

// SetSwitch sets a global boolean variable.
func (c *Session) SetSwitch(ctx context.Context, variable dialect.Phrase, on bool) error {
	return c.Exec(ctx, fmt.Sprintf("SET GLOBAL %s=%t", variable[c.Dialect], on))
}

// Show returns the named global variables that this server has, by lower-case name. what is "VARIABLES" or "STATUS".
func (c *Session) Show(ctx context.Context, what string, names ...string) (map[string]string, error) {
	rows, err := c.Rows(ctx, "SHOW GLOBAL "+what+" WHERE Variable_name IN "+QuoteAll(names))
	values := map[string]string{}
	for _, row := range rows {
		values[strings.ToLower(row["Variable_name"])] = row["Value"]
	}
	return values, err
}

// QuoteAll makes a list of string literals, in parentheses.
func QuoteAll(words []string) string {
	var quoted []string
	for _, w := range words {
		quoted = append(quoted, Quote(w))
	}
	return "(" + strings.Join(quoted, ", ") + ")"
}

// ExecUnlogged runs statements without writing them to the binary log, so they are not replicated.
func (c *Session) ExecUnlogged(ctx context.Context, statements ...string) error {
	if err := c.Exec(ctx, "SET SESSION sql_log_bin=0"); err != nil {
		return err
	}
	err := c.Exec(ctx, statements...)
	return errors.Join(err, c.Exec(ctx, "SET SESSION sql_log_bin=1, timestamp=DEFAULT"))
}

// Identifier quotes a name for a statement.
func Identifier(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// listenerOf returns the process that listens at the other end of a local connection; 0 if that is not known.
func listenerOf(c net.Conn) (pid int32) {
	local, ok := c.(*net.UnixConn)
	if !ok {
		return 0
	}
	if raw, err := local.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // on error, pid stays 0
			if cred, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
				pid = cred.Pid
			}
		})
	}
	return pid
}

// Account is a database user and its password.
type Account struct{ User, Password string }
