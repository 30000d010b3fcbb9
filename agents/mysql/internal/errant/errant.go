package errant

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// A stray (errant) transaction is one that was run on a replica itself, so the primary lacks it. If it changed no data, like
// FLUSH, it is removed from the replica's position. Otherwise the replica is marked as flawed, so that it is not promoted.

// Cleaner finds and removes the stray transactions of one replica.
type Cleaner struct {
	Node   string           // its name determines the server_ids that the server has had
	Server *dbserver.Server // stores the flaw mark
	Log    *slog.Logger
}

// Found describes the stray transactions of one replica.
type Found struct {
	Count   uint64        // with 0, the other fields mean nothing
	without gtid.Position // the replica's position without them
	ids     []string      // the server_ids that the replica may have had
}

var errMoreStrays = errors.New("statements are being run on this replica, and written to its binary log")

// Find counts a replica's stray transactions. It finds none on a former primary, which [lineage.Joins] checks instead.
func (s *Cleaner) Find(ctx context.Context, c *session.Session) (Found, error) {
	self, err := c.Instance(ctx, s.Node)
	if err != nil || !lineage.IsCopy(self) {
		return Found{}, err
	}
	newest := self.History[len(self.History)-1]
	ids, err := c.ServerIDs(ctx, s.Node, self.Term+1)
	if err != nil {
		return Found{}, err
	}
	if c.Dialect == dialect.MySQL {
		uuid, err := c.Value(ctx, "SELECT @@global.server_uuid")
		count, without := gtid.WrittenSince(self.Applied, newest.At, uuid)
		return Found{count, without, ids}, err
	}
	fetched, err := c.Fetched(ctx)
	return Found{gtid.WrittenLocally(self.Applied, fetched, ids), fetched, ids}, err
}

// Settle removes the stray transactions if all are harmless, and otherwise marks the replica's data as flawed.
func (s *Cleaner) Settle(ctx context.Context, c *session.Session) error {
	found, err := s.Find(ctx, c)
	if err != nil || found.Count == 0 || strings.HasPrefix(s.Server.Flaw(), dbserver.FlawStray) {
		return err
	}
	seen, err := readStrays(ctx, c, found)
	if err != nil {
		return fmt.Errorf("cannot read the transactions that were run on this replica: %w", err)
	}
	again, err := s.Find(ctx, c) // more may have been run while the log was read
	switch {
	case err != nil, again.Count == 0:
		return err
	case seen.harmful != "":
		return s.Server.SetFlaw(dbserver.FlawStray + seen.harmful)
	case again.Count != found.Count:
		return errMoreStrays
	case seen.count < found.Count:
		return s.Server.SetFlaw(dbserver.FlawStray + "a statement that is no longer in the binary log")
	}
	s.Log.Warn("resetting this replica's binary log, to remove a statement that was run here and changed no data",
		"statement", seen.harmless)
	return s.dropStrays(ctx, c, found.Count, seen.harmless)
}

// OutOfOrder is the error with which MariaDB stops applying behind a stray transaction.
const OutOfOrder = "1950"

// dropStrays resets the binary log to a position without the stray transactions. The replica goes on fetching meanwhile.
func (s *Cleaner) dropStrays(ctx context.Context, c *session.Session, count uint64, statement string) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*timing.QueryTimeout)
	defer cancel()
	now, err := c.Replication(ctx)
	if err != nil {
		return err
	}
	if c.Dialect == dialect.MySQL { // unlike MariaDB, it goes on applying after a stray transaction
		if err := c.StopApplying(ctx); err != nil {
			return err
		}
	}
	defer func() {
		if now.KeepsBacklog && (now.Applying || now.ApplyErrno == OutOfOrder) {
			err = errors.Join(err, c.Exec(ctx, dialect.StartReplica[c.Dialect]+" SQL_THREAD"))
		}
	}()
	found, err := s.Find(ctx, c)
	if err != nil || found.Count != count {
		return cmp.Or(err, errMoreStrays)
	}
	before := s.Server.Flaw()
	if err := s.Server.SetFlaw(dbserver.FlawStray + statement); err != nil { // in case of a crash between the next two statements
		return err
	}
	if err := c.Exec(ctx, dialect.ResetLog[c.Dialect],
		"SET GLOBAL "+dialect.LogStartVariable[c.Dialect]+"="+session.Quote(found.without.String())); err != nil {
		return err
	}
	return s.Server.SetFlaw(before)
}

// logScan collects the stray transactions while the binary log is read.
type logScan struct {
	without           gtid.Position // the replica's position without them
	inside            bool          // the current event belongs to a stray transaction
	count             uint64
	harmless, harmful string // a statement of each kind
}

// readStrays reads the logs from the newest on, until it has seen all stray transactions.
func readStrays(ctx context.Context, c *session.Session, found Found) (logScan, error) {
	seen := logScan{without: found.without}
	logs, err := c.Rows(ctx, "SHOW BINARY LOGS")
	for _, log := range slices.Backward(logs) {
		if err != nil || seen.count >= found.Count {
			break
		}
		seen.inside = false
		err = c.EachRow(ctx, "SHOW BINLOG EVENTS IN "+session.Quote(log["Log_name"]), func(event map[string]string) {
			if slices.Contains(found.ids, event["Server_id"]) {
				seen.add(event["Event_type"], event["Info"])
			}
		})
	}
	return seen, err
}

// neutralEvents change no data.
var neutralEvents = []string{"Xid", "Rotate", "Stop", "Format_desc", "Gtid_list", "Previous_gtids", "Binlog_checkpoint", "Start_encryption", "Intvar", "RAND", "User var"}

// add takes one row of SHOW BINLOG EVENTS.
func (s *logScan) add(kind, info string) {
	if _, statement, qualified := strings.Cut(info, "`; "); qualified && strings.HasPrefix(info, "use `") {
		info = statement
	}
	switch {
	case kind == "Gtid":
		s.inside = !s.without.Covers(gtidIn(info))
		if s.inside {
			s.count++
		}
	case !s.inside, s.harmful != "", slices.Contains(neutralEvents, kind), info == "BEGIN", info == "COMMIT":
	case kind == "Query" && changesNoData(info):
		s.harmless = excerpt(info)
	case kind == "Table_map":
		_, name, _ := strings.Cut(info, "(")
		s.harmful = "a write to " + excerpt(strings.TrimSuffix(name, ")"))
	default:
		s.harmful = cmp.Or(excerpt(info), kind)
	}
}

// gtidIn reads "BEGIN GTID 0-1-5" and "SET @@SESSION.GTID_NEXT= 'uuid:5'".
func gtidIn(info string) gtid.Position {
	for word := range strings.FieldsSeq(info) {
		if p, err := gtid.ParsePosition(strings.Trim(word, "'")); err == nil {
			return p
		}
	}
	return gtid.Position{}
}

// excerpt returns the beginning of a statement. It ends before the first string, which may be a password.
func excerpt(statement string) string {
	if quoted := strings.IndexAny(statement, `'"`); quoted >= 0 {
		statement = statement[:quoted] + "…"
	}
	return fmt.Sprintf("%.100s", strings.Join(strings.Fields(strings.ToValidUTF8(statement, "?")), " "))
}

// WithoutQuery shortens the statement in an error of replication to its excerpt.
func WithoutQuery(message string) string {
	if before, query, has := strings.Cut(message, "Query: '"); has {
		return before + "Query: " + excerpt(query)
	}
	return message
}
