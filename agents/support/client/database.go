package client

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/lib/pq"
	"golang.org/x/sys/unix"
)

// This file asks a database on this machine whether it has room for another client. PostgreSQL and MySQL keep their
// last connections for administrators, and tell others only after a login that none is left. So the check logs in
// through the server's Unix socket, as the distributions' own scripts do. That needs no password, and leaves no failed
// login in the log.

var (
	// postgresSockets is the directory of PostgreSQL's sockets. /tmp is left out, because anybody can put one there.
	postgresSockets = "/run/postgresql"
	mysqlSockets    = []string{"/run/mysqld/mysqld.sock", "/var/lib/mysql/mysql.sock"}
)

// askPostgreSQL returns nil if the server with this port would admit a client from another host.
func askPostgreSQL(ctx context.Context, port uint16) error {
	// The result is the lesser of two counts: the free connections, and the databases that allow any.
	// The query has no result if no other host may log in, which a login through the socket would not show.
	const freeConnections = `SELECT least(current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
		- coalesce(current_setting('reserved_connections', true)::int, 0) - (SELECT count(*) - 1 FROM pg_stat_activity WHERE backend_type = 'client backend'),
		(SELECT count(*) FROM pg_database WHERE datallowconn AND NOT datistemplate AND datconnlimit <> 0))
		FROM pg_hba_file_rules WHERE type <> 'local' AND auth_method <> 'reject' AND address NOT IN ('127.0.0.1', '::1') LIMIT 1`
	socket := fmt.Sprint(postgresSockets, "/.s.PGSQL.", port)
	info, err := os.Stat(socket)
	if err != nil {
		return errors.New("the server has no socket in " + postgresSockets)
	}
	uid := info.Sys().(*syscall.Stat_t).Uid
	owner, err := user.LookupId(strconv.Itoa(int(uid)))
	if err != nil {
		return err
	}
	connector, err := pq.NewConnectorConfig(pq.Config{Host: postgresSockets, Port: port, User: owner.Username, Database: "postgres",
		SSLMode: pq.SSLModeDisable, ApplicationName: "systole-check"})
	if err != nil {
		return err
	}
	connector.Dialer(ownerDialer{ctx, socket, uid})
	if err = requireRoom(ctx, connector, freeConnections); errors.Is(err, sql.ErrNoRows) {
		return errors.New("pg_hba.conf admits no other host")
	}
	return err
}

// askMySQL returns nil if the server with this port has a free connection. It uses the first socket that exists.
func askMySQL(ctx context.Context, port uint16) (err error) {
	defer func() {
		if cause := recover(); cause != nil { // the driver trusts the length of the server's packets
			err = fmt.Errorf("the server has sent a malformed packet (%v)", cause)
		}
	}()
	for _, socket := range mysqlSockets {
		if _, err := os.Stat(socket); err != nil {
			continue
		}
		c := mysql.NewConfig()
		c.Logger, c.User, c.Net, c.Addr = &mysql.NopLogger{}, "root", "unix", socket
		connector, err := mysql.NewConnector(c)
		if err != nil {
			return err
		}
		// The socket may be that of another server on this machine, which then returns no row.
		return requireRoom(ctx, connector, fmt.Sprint(
			"SELECT CAST(@@max_connections AS SIGNED) - (SELECT COUNT(*) - 1 FROM information_schema.processlist WHERE command <> 'Daemon') FROM DUAL WHERE @@port = ", port))
	}
	return errors.New("the server has no socket at " + mysqlSockets[0])
}

// requireRoom runs a query for the number of connections that are left for ordinary clients,
// and returns an error if there is none.
func requireRoom(ctx context.Context, connector driver.Connector, query string) error {
	db := sql.OpenDB(connector)
	defer db.Close()
	var free int
	if err := db.QueryRowContext(ctx, query).Scan(&free); err != nil {
		return err
	}
	if free <= 0 {
		return errors.New("it admits no new client, because max_connections is used up, or each database has the connection limit 0")
	}
	return nil
}

// ownerDialer connects to a socket as the user who owns it, for PostgreSQL's peer authentication.
type ownerDialer struct {
	ctx    context.Context
	socket string
	uid    uint32
}

func (d ownerDialer) DialTimeout(_, _ string, _ time.Duration) (net.Conn, error) {
	return d.Dial("", "")
}

// Dial ignores the driver's address. It connects from a thread of its own, whose effective user is the socket's owner.
func (d ownerDialer) Dial(_, _ string) (conn net.Conn, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so that the thread with the other user ends with this goroutine
		const unchanged = ^uintptr(0)
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, uintptr(d.uid), unchanged); errno != 0 { // unix.Setresuid would change all threads
			err = errno
			return
		}
		conn, err = net.Dial("unix", d.socket)
	}()
	<-done
	if err == nil {
		context.AfterFunc(d.ctx, func() { conn.Close() }) // the driver does not end a login that hangs
	}
	return conn, err
}
