package mysql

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
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	driver "github.com/go-sql-driver/mysql"
)

// session asks one server. Every question is bounded by its context.
type session struct {
	db       *sql.DB
	where    string
	dialect  dialect
	wrong    error        // of its making; the first question returns it
	listener atomic.Int32 // the process behind a local socket, once it is connected
}

// Close ends the connections.
func (c *session) Close() {
	if c.db != nil {
		c.db.Close()
	}
}

// local is a session at this node's server, by its socket.
func (s server) local() *session {
	return open(s.dialect, "unix", s.socket, tlsOptions{}, s.logins()...)
}

// remote is a session at another instance.
func (r *replica) remote(addr string) *session {
	return open(r.dialect, "tcp", addr, r.tls, r.peerLogin())
}

// tlsOptions are how instances trust each other.
type tlsOptions struct {
	require       bool
	ca, cert, key string
}

func (o tlsOptions) config() (*tls.Config, error) {
	if !o.require {
		return nil, nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: o.ca == ""} // as replicas without a CA do
	if o.ca != "" {
		pem, err := os.ReadFile(o.ca)
		if err != nil {
			return nil, fmt.Errorf("cannot read the file named in replication_master_ssl_ca: %w", err)
		}
		c.RootCAs = x509.NewCertPool()
		c.RootCAs.AppendCertsFromPEM(pem)
	}
	if o.cert != "" {
		pair, err := tls.LoadX509KeyPair(o.cert, o.key)
		if err != nil {
			return nil, fmt.Errorf("cannot load the files named in replication_master_ssl_cert and replication_master_ssl_key: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// open logs in with the first of the accounts that the server accepts.
func open(d dialect, network, addr string, o tlsOptions, accounts ...account) *session {
	c := &session{where: addr, dialect: d}
	cfg := driver.NewConfig()
	cfg.Net, cfg.Addr = network, addr
	cfg.Timeout = askWithin
	cfg.InterpolateParams = true // one round trip
	cfg.Logger = quiet{}
	// The server's defaults for sessions are the site's, and must not change what the agent's statements do.
	cfg.Params = map[string]string{"sql_mode": escapes, "autocommit": "1", "completion_type": "0", "sql_select_limit": "18446744073709551615"}
	cfg.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		c.listener.Store(listenerOf(conn))
		return conn, err
	}
	if cfg.TLS, c.wrong = o.config(); c.wrong != nil {
		return c
	}
	logins := make(firstAccepted, len(accounts))
	for i, a := range accounts {
		cfg.User, cfg.Passwd = a.user, a.password
		if logins[i], c.wrong = driver.NewConnector(cfg); c.wrong != nil {
			return c
		}
	}
	c.db = sql.OpenDB(isolated{logins})
	c.db.SetMaxOpenConns(1) // SET SESSION holds for what follows
	return c
}

// firstAccepted tries one login after the other.
type firstAccepted []sqldriver.Connector

func (f firstAccepted) Driver() sqldriver.Driver { return f[0].Driver() }

func (f firstAccepted) Connect(ctx context.Context) (conn sqldriver.Conn, err error) {
	for _, login := range f {
		if conn, err = login.Connect(ctx); !denied(err) {
			break
		}
	}
	return conn, err
}

// isolated gives each connection the one isolation level that works with every binlog_format. The variable's name differs
// between versions, so it takes a statement.
type isolated struct{ sqldriver.Connector }

func (i isolated) Connect(ctx context.Context) (sqldriver.Conn, error) {
	conn, err := i.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := conn.(sqldriver.ExecerContext).ExecContext(ctx, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", nil); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// escapes is the server's own mode, but that a backslash escapes: quote relies on it.
const escapes = "TRIM(BOTH ',' FROM REPLACE(REPLACE(@@sql_mode,'NO_BACKSLASH_ESCAPES',''),',,',','))"

// quiet drops the driver's own log: errors are returned.
type quiet struct{}

func (quiet) Print(...any) {}

// exec runs statements one after the other.
func (c *session) exec(ctx context.Context, statements ...string) error {
	if c.wrong != nil {
		return c.wrong
	}
	for _, s := range statements {
		if _, err := c.db.ExecContext(ctx, s); err != nil {
			return fmt.Errorf("%s: %s: %w", c.where, verb(s), err)
		}
	}
	return nil
}

// verb is the beginning of a statement: what follows may hold a password.
func verb(statement string) string {
	words := strings.Fields(statement)
	return strings.Join(words[:min(3, len(words))], " ")
}

// word is the only field of the only row.
func (c *session) word(ctx context.Context, query string, args ...any) (string, error) {
	if c.wrong != nil {
		return "", c.wrong
	}
	var s sql.NullString
	if err := c.db.QueryRowContext(ctx, query, args...).Scan(&s); err != nil {
		return "", fmt.Errorf("%s: %w", c.where, err)
	}
	return s.String, nil
}

// rows are an answer's fields by name.
func (c *session) rows(ctx context.Context, query string) (all []map[string]string, err error) {
	err = c.eachRow(ctx, query, func(row map[string]string) { all = append(all, row) })
	return all, err
}

// eachRow is for an answer that may be too long to keep.
func (c *session) eachRow(ctx context.Context, query string, take func(map[string]string)) error {
	if c.wrong != nil {
		return c.wrong
	}
	rows, err := c.db.QueryContext(ctx, query)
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

// quote makes a string literal, for the statements that take no parameters.
func quote(s string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, "\x00", `\0`, "\n", `\n`, "\r", `\r`, "\x1a", `\Z`).Replace(s) + "'"
}

// refusal tells whether an error is the server's, with one of the numbers.
func refusal(err error, numbers ...uint16) bool {
	e, ok := errors.AsType[*driver.MySQLError](err)
	return ok && slices.Contains(numbers, e.Number)
}

// missing tells whether an error says that a table or database is not there.
func missing(err error) bool { return refusal(err, 1049, 1146) }

// timedOut tells whether a statement gave up waiting for locks.
func timedOut(err error) bool { return refusal(err, 1205) }

// crowded tells whether a login was refused because the server, or the account, has all the connections it may have.
func crowded(err error) bool { return refusal(err, 1040, 1203, 1226) }

const noRoom = "the server is running, but has no free connection for the agent (%w): raise max_connections. Also, do not let applications log in as an administrator, or they may take the connection reserved for administrators"

// denied tells whether a login was refused for its user or password, or the account has expired or is locked. MySQL may tell an unknown user that its plugin is missing.
func denied(err error) bool { return refusal(err, 1045, 1698, 1524, 1820, 1862, 3118, 4151) }

// isOn reads a variable's value. Switches answer 0 or 1, and lists of degrees with a name: MariaDB 12
// made one of read_only. Only what says so is off.
func isOn(value string) bool { return value != "0" && value != "OFF" }

// isOn reads a switch of the server.
func (c *session) isOn(ctx context.Context, variable phrase) (bool, error) {
	value, err := c.word(ctx, "SELECT @@global."+variable[c.dialect])
	return err == nil && isOn(value), err
}

// turn sets a switch of the server.
func (c *session) turn(ctx context.Context, variable phrase, on bool) error {
	return c.exec(ctx, fmt.Sprintf("SET GLOBAL %s=%t", variable[c.dialect], on))
}

// refuseWrites makes the server as read-only as its version can.
func (c *session) refuseWrites(ctx context.Context) error {
	err := c.exec(ctx, seal[c.dialect])
	if refusal(err, 1231) { // no such value
		err = c.exec(ctx, "SET GLOBAL read_only=ON")
	}
	return err
}

// admitAgent lets this agent write its tables on a server that is read-only.
func (c *session) admitAgent(ctx context.Context) error {
	sealed, err := c.word(ctx, askSealed[c.dialect])
	if err != nil || !isOn(sealed) {
		return err
	}
	return c.exec(ctx, unseal[c.dialect])
}

// kill ends the threads that meet a condition.
func (c *session) kill(ctx context.Context, condition string) error {
	threads, err := c.rows(ctx, "SELECT id AS id FROM information_schema.processlist WHERE "+condition)
	for _, thread := range threads {
		_ = c.exec(ctx, "KILL "+thread["id"]) // it may just have ended
	}
	return err
}

// endClients ends the connections of all clients there are, and waits until what they had under way
// is done or undone; a long transaction may go on being undone, and nothing of it stays.
func (c *session) endClients(ctx context.Context) error {
	var ended map[string]bool
	for until := time.Now().Add(lockWait * time.Second); ; {
		users, err := c.rows(ctx, "SELECT id AS id FROM information_schema.processlist WHERE id <> CONNECTION_ID() AND user <> 'system user' AND command NOT LIKE 'Binlog Dump%' AND command <> 'Daemon'")
		if err != nil {
			return err
		}
		if ended == nil {
			ended = map[string]bool{}
			for _, u := range users {
				ended[u["id"]] = true
				_ = c.exec(ctx, "KILL "+u["id"]) // it may just have ended
			}
		}
		if time.Now().After(until) || !slices.ContainsFunc(users, func(u map[string]string) bool { return ended[u["id"]] }) {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
}

// The agent's own database. The term table is replicated with everything else,
// so holding a row is holding the history up to it.
const (
	termTable = "systole.term"
	beatTable = "systole.beat"
)

// instance asks a server what it holds.
func (c *session) instance(ctx context.Context, node string) (Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	i := Instance{Node: node}
	first, err := c.rows(ctx, askPosition[c.dialect])
	if err != nil {
		return i, err
	}
	i.ReadOnly = isOn(first[0]["ro"])
	if i.Applied, err = union(first[0]["logged"], first[0]["applied"]); err != nil {
		return i, fmt.Errorf("%s: %w", node, err)
	}
	if i.History, err = c.history(ctx); err != nil {
		return i, err
	}
	if n := len(i.History); n > 0 {
		i.Term, i.Nonce = i.History[n-1].Term, i.History[n-1].Nonce
	}
	r, err := c.replication(ctx)
	if i.Filter = r.filter; err == nil && r.keeps {
		i.Received = r.received
	}
	return i, err
}

func union(a, b string) (Position, error) {
	p, err1 := ParsePosition(a)
	q, err2 := ParsePosition(b)
	return p.Union(q), errors.Join(err1, err2)
}

// history is the table of terms; empty where there is none yet.
func (c *session) history(ctx context.Context) (out []Promotion, err error) {
	rows, err := c.rows(ctx, "SELECT term, node, nonce, at FROM "+termTable+" ORDER BY term")
	if missing(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		p := Promotion{Node: row["node"], Nonce: row["nonce"]}
		if _, err := fmt.Sscan(row["term"], &p.Term); err != nil {
			return nil, fmt.Errorf("%s: table %s: term %q: %w", c.where, termTable, row["term"], err)
		}
		if p.At, err = ParsePosition(row["at"]); err != nil {
			return nil, fmt.Errorf("%s: table %s: %w", c.where, termTable, err)
		}
		out = append(out, p)
	}
	return out, nil
}

// logged is how far the server's log reaches.
func (c *session) logged(ctx context.Context) (all Position, err error) {
	for _, query := range askLogged[c.dialect] {
		text, err := c.word(ctx, query)
		if err != nil {
			return all, err
		}
		p, err := ParsePosition(text)
		if err != nil {
			return all, err
		}
		all = all.Union(p)
	}
	return all, nil
}

// replication is what a server says of itself as a replica.
type replication struct {
	configured bool
	source     string // host:port
	fetching   bool   // connected, or trying to
	connected  bool
	applying   bool
	received   Position
	keeps      bool   // what it has received; else it will throw that away
	lag        string // seconds; "" if not known
	fetchError string
	refused    bool // the source does not have what it asks for next
	denied     bool // the source refuses the password that it was given
	applyError string
	applyErrno string
	filter     string
	delay      int // seconds by which it applies late on purpose
}

func (c *session) replication(ctx context.Context) (r replication, err error) {
	d := c.dialect
	rows, err := c.rows(ctx, showReplica[d])
	if err != nil || len(rows) == 0 {
		return r, err
	}
	s := rows[0]
	r = replication{
		configured: true, source: net.JoinHostPort(s[columnHost[d]], s[columnPort[d]]),
		fetching: s[columnFetching[d]] != "No", connected: s[columnFetching[d]] == "Yes", applying: s[columnApplying[d]] == "Yes",
		lag: s[columnLag[d]], fetchError: s["Last_IO_Error"], refused: s["Last_IO_Errno"] == lostPlace[d], applyError: s["Last_SQL_Error"],
		denied: s["Last_IO_Errno"] == "1045", applyErrno: s["Last_SQL_Errno"],
	}
	r.keeps = r.fetching || r.applying || traits[d].keepsBacklog
	columns := settings{}
	for column, value := range s {
		columns.set(column, value)
	}
	r.filter = columns.filter()
	r.delay, _ = seconds(s["SQL_Delay"])
	r.received, err = ParsePosition(s[columnReceived[d]])
	return r, err
}

// variables are the present values of the options that must always hold.
func (c *session) variables(ctx context.Context) (settings, error) {
	var columns []string
	for _, o := range cloneOptions[c.dialect] {
		if o.holds == always {
			columns = append(columns, "@@global."+strings.ReplaceAll(o.name, "-", "_")+" AS "+identifier(o.name))
		}
	}
	rows, err := c.rows(ctx, "SELECT "+strings.Join(columns, ", "))
	if err != nil {
		return nil, err
	}
	return rows[0], nil
}

// commits are a primary's counters of semi-synchronous replication.
type commits struct {
	confirmers  int // connections that confirm, also dead ones
	waiting     int // now
	confirmed   int // so far
	unconfirmed int // so far, that returned without a confirmation
}

// stuck tells whether commits wait, and none was confirmed since an earlier look at which some did.
func (c commits) stuck(before commits) bool {
	return c.waiting > 0 && before.waiting > 0 && c.confirmed == before.confirmed
}

func (c *session) commits(ctx context.Context) (commits, error) {
	prefix := counters[c.dialect]
	rows, err := c.rows(ctx, "SHOW GLOBAL STATUS LIKE "+quote(prefix+"%"))
	n := map[string]int{}
	for _, row := range rows {
		n[strings.TrimPrefix(row["Variable_name"], prefix)], _ = strconv.Atoi(row["Value"]) // some are words
	}
	return commits{n["clients"], n["wait_sessions"], n["yes_tx"], n["no_tx"]}, err
}

// reach waits until the server has applied a position, at most for d.
func (c *session) reach(ctx context.Context, p Position, d time.Duration) (done bool, err error) {
	if p.String() == "" {
		return true, nil
	}
	late, err := c.word(ctx, awaitPosition[c.dialect], p.String(), max(d, time.Millisecond).Seconds()) // for MySQL 0 is for ever
	return late == "0", err
}
