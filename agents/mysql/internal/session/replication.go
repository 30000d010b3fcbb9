package session

import (
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/timing"
)

// This file reads and controls a server's replication.

// StopFetching disconnects a replica from its source. It goes on applying.
func (c *Session) StopFetching(ctx context.Context) error {
	if c.Dialect == dialect.MySQL {
		return c.Exec(ctx, "STOP REPLICA IO_THREAD")
	}
	return c.Kill(ctx, "command = 'Slave_IO'")
}

// StopApplying stops the SQL thread; the caller must have applied or given up what was received. MySQL would wait a minute for
// the rest of a partly received transaction, so after a second its threads are killed, which rolls that back.
func (c *Session) StopApplying(ctx context.Context) error {
	stop := dialect.StopReplica[c.Dialect] + " SQL_THREAD"
	if c.Dialect == dialect.MySQL {
		soon, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if err := c.Exec(soon, stop); soon.Err() == nil {
			return err
		}
		if err := c.Kill(ctx, "user = 'system user'"); err != nil {
			return err
		}
	}
	return c.Exec(ctx, stop)
}

// Seconds reads a lag or delay, which may be unknown.
func Seconds(lag string) (int, bool) {
	n, err := strconv.Atoi(lag)
	return n, err == nil
}

// Replication is a server's state as a replica, from SHOW REPLICA STATUS.
type Replication struct {
	Configured   bool          // a source is set; otherwise all other fields are zero
	Source       string        // host:port
	TLS          bool          // it is configured to use TLS
	Fetching     bool          // the I/O thread runs: it is connected, or trying to connect
	Connected    bool          // implies Fetching; stays true for some seconds after the source has died
	Applying     bool          // the SQL thread runs
	Received     gtid.Position // what has been fetched; valid only while KeepsBacklog is true
	KeepsBacklog bool          // transactions that are received but not applied will not be discarded
	Lag          string        // in seconds; "" if unknown
	Delay        int           // the configured replication delay, in seconds
	Filter       string        // the first replication filter that is set, or ""

	FetchError      string // the last error of the I/O thread, or ""
	PositionRefused bool   // the source does not have the transactions that the replica needs next
	LoginDenied     bool   // the source has rejected the password
	TLSFailed       bool   // the source offers no TLS, or the handshake has failed
	ApplyError      string // the last error of the SQL thread; it may quote a password, so shorten it before showing it
	ApplyErrno      string
}

// Replication reads the state of the server's first replication channel.
func (c *Session) Replication(ctx context.Context) (r Replication, err error) {
	d := c.Dialect
	rows, err := c.Rows(ctx, dialect.ShowReplica[d])
	if err != nil || len(rows) == 0 {
		return r, err
	}
	s := rows[0]
	r = Replication{
		Configured: true, Source: net.JoinHostPort(s[dialect.ColumnHost[d]], s[dialect.ColumnPort[d]]),
		Fetching: s[dialect.ColumnFetching[d]] != "No", Connected: s[dialect.ColumnFetching[d]] == "Yes",
		Applying: s[dialect.ColumnApplying[d]] == "Yes",
		Lag:      s[dialect.ColumnLag[d]], FetchError: s["Last_IO_Error"],
		PositionRefused: s["Last_IO_Errno"] == dialect.ErrnoMissingPosition[d], ApplyError: s["Last_SQL_Error"],
		LoginDenied: s["Last_IO_Errno"] == "1045", ApplyErrno: s["Last_SQL_Errno"],
		TLS: s[dialect.ColumnTLS[d]] == "Yes", TLSFailed: s["Last_IO_Errno"] == "2026",
	}
	r.KeepsBacklog = r.Fetching || r.Applying || dialect.Traits[d].KeepsBacklog
	columns := optionfile.Settings{}
	for column, value := range s {
		columns.Set(column, value)
	}
	r.Filter = columns.Filter()
	r.Delay, _ = Seconds(s["SQL_Delay"])
	r.Received, err = gtid.ParsePosition(s[dialect.ColumnReceived[d]])
	return r, err
}

// OffersTLS reports whether the server accepts connections with TLS. The dialect need not be known.
func (c *Session) OffersTLS(ctx context.Context) (bool, error) {
	variables, err := c.Show(ctx, "VARIABLES", "have_ssl")
	if have, known := variables["have_ssl"]; known || err != nil {
		return have == "YES", err
	}
	status, err := c.Show(ctx, "STATUS", "Ssl_server_not_after") // MySQL only tells when the certificate in use expires
	return status["ssl_server_not_after"] != "", err
}

// Variables returns the current values of the variables that [optionfile.Required] marks as Always.
func (c *Session) Variables(ctx context.Context) (optionfile.Settings, error) {
	var columns []string
	for _, o := range optionfile.Required[c.Dialect] {
		if o.Holds == optionfile.Always {
			columns = append(columns, "@@global."+strings.ReplaceAll(o.Name, "-", "_")+" AS "+Identifier(o.Name))
		}
	}
	rows, err := c.Rows(ctx, "SELECT "+strings.Join(columns, ", "))
	if err != nil {
		return nil, err
	}
	return rows[0], nil
}

// Commits are a primary's counters of semi-synchronous replication, in which a replica confirms (acknowledges) each commit.
type Commits struct {
	Confirmers  int // connections that confirm, also dead ones
	Waiting     int // commits that wait for a confirmation now
	confirmed   int // commits confirmed so far
	Unconfirmed int // commits so far that returned without a confirmation
}

// Stuck reports whether commits were waiting in both samples, and none was confirmed in between.
func (c Commits) Stuck(before Commits) bool {
	return c.Waiting > 0 && before.Waiting > 0 && c.confirmed == before.confirmed
}

func (c *Session) Commits(ctx context.Context) (Commits, error) {
	prefix := dialect.SemiSyncStatusPrefix[c.Dialect]
	rows, err := c.Rows(ctx, "SHOW GLOBAL STATUS LIKE "+Quote(prefix+"%"))
	n := map[string]int{}
	for _, row := range rows {
		n[strings.TrimPrefix(row["Variable_name"], prefix)], _ = strconv.Atoi(row["Value"]) // some are words
	}
	return Commits{n["clients"], n["wait_sessions"], n["yes_tx"], n["no_tx"]}, err
}

// TestWrite commits a dummy row. If commits wait for a confirmation, success proves that a replica has all earlier writes.
func (c *Session) TestWrite(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timing.ProbeTimeout)
	defer cancel()
	return c.Exec(ctx, "INSERT INTO "+BeatTable+" VALUES (1, 1) ON DUPLICATE KEY UPDATE beat = beat + 1")
}
