package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/lib/pq"

	"systole/agents/internal/web"
)

var errNoRows = errors.New("the query returned no rows")

// mysql checks the server's greeting or, if a user is set, runs a query.
func (q *request) mysql(ctx context.Context) (_ success, err error) {
	defer func() {
		if cause := recover(); cause != nil { // the driver trusts the length of the server's packets
			err = fmt.Errorf("not a MySQL server: it sent a malformed packet (%v)", cause)
		}
	}()
	if q.User == "" {
		return q.mysqlGreeting(ctx)
	}
	secret, err := q.password()
	if err != nil {
		return success{}, err
	}
	query := func(secure *tls.Config) (success, error) {
		c := mysqlConfig(secure, func() (net.Conn, error) { return q.dial(ctx, "tcp") })
		c.User, c.Passwd, c.DBName = q.User, secret, q.Database
		connector, err := mysql.NewConnector(c)
		if err != nil {
			return success{}, err
		}
		return q.queryRow(ctx, connector)
	}
	a, err := query(web.TLSConfig("", false))
	_, refused := errors.AsType[*mysql.MySQLError](err)
	if err == nil || refused || errors.Is(err, errNoRows) || timedOut(ctx, err) {
		return a, err
	}
	return query(nil) // retry without TLS: Go may not support the server's version or ciphers
}

// mysqlConfig uses TLS if the server offers it, unless secure is nil.
func mysqlConfig(secure *tls.Config, dial func() (net.Conn, error)) *mysql.Config {
	c := mysql.NewConfig()
	c.Logger, c.TLS, c.AllowFallbackToPlaintext = &mysql.NopLogger{}, secure, true
	c.DialFunc = func(context.Context, string, string) (net.Conn, error) { return dial() }
	return c
}

// pgsql checks the startup exchange or, if a user is set, runs a query.
func (q *request) pgsql(ctx context.Context) (success, error) {
	if q.User == "" {
		return q.pgsqlStartup(ctx)
	}
	secret, err := q.password()
	if err != nil {
		return success{}, err
	}
	connector, err := pq.NewConnectorConfig(pq.Config{
		Host: q.server.Addr().String(), Port: q.server.Port(), User: q.User, Password: secret,
		Database: cmp.Or(q.Database, q.User), SSLMode: pq.SSLModePrefer, ApplicationName: "systole-check",
	})
	if err != nil {
		return success{}, err
	}
	connector.Dialer(pqDialer{ctx, q})
	return q.queryRow(ctx, connector)
}

// pqDialer adapts request.dial to the PostgreSQL driver.
type pqDialer struct {
	ctx context.Context
	q   *request
}

func (d pqDialer) Dial(_, _ string) (net.Conn, error) { return d.q.dial(d.ctx, "tcp") }
func (d pqDialer) DialTimeout(_, _ string, _ time.Duration) (net.Conn, error) {
	return d.Dial("", "")
}

// queryRow runs the query on a new connection, and fails unless it returns a row.
func (q *request) queryRow(ctx context.Context, connector driver.Connector) (success, error) {
	db := sql.OpenDB(connector)
	defer db.Close()
	rows, err := db.QueryContext(ctx, cmp.Or(q.Query, "SELECT 1"))
	if err != nil {
		return success{}, err
	}
	defer rows.Close()
	if !rows.Next() {
		return success{}, cmp.Or(rows.Err(), errNoRows)
	}
	return passed("the query returned a row")
}
