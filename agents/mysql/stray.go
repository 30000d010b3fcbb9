package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A stray transaction is one that a replica has logged itself. One that changed no data is taken out of its history. Any other
// marks the replica, so that a switch does not carry the change to the good copy.

// strays are those of one replica.
type strays struct {
	count   uint64
	without Position // the replica's position without them
	ids     []string // that its server may have had
}

var errMoreStrays = errors.New("statements are being run on this replica, and written to its binary log")

// findStrays leaves a server that wrote its newest term itself to [Joins].
func (r *replica) findStrays(ctx context.Context, c *session) (strays, error) {
	self, err := c.instance(ctx, r.op.Node)
	if err != nil || !self.isCopy() {
		return strays{}, err
	}
	newest := self.History[len(self.History)-1]
	ids, err := r.serverIDs(ctx, c, self.Term+1)
	if err != nil {
		return strays{}, err
	}
	if c.dialect == mySQL {
		uuid, err := c.word(ctx, "SELECT @@global.server_uuid")
		return straysOfSet(self.Applied.set, newest.At.set, uuid, ids), err
	}
	fetched, err := c.fetched(ctx)
	return straysOfDomains(self.Applied, fetched, ids), err
}

// fetched is how far MariaDB has come as a replica.
func (c *session) fetched(ctx context.Context) (Position, error) {
	text, err := c.word(ctx, "SELECT @@global.gtid_slave_pos")
	if err != nil {
		return Position{}, err
	}
	return ParsePosition(text)
}

// straysOfSet finds what a MySQL server has written since the term began.
func straysOfSet(executed, began gtidSet, uuid string, ownIDs []string) strays {
	without := gtidSet{}
	maps.Copy(without, executed)
	delete(without, uuid)
	if len(began[uuid]) > 0 {
		without[uuid] = began[uuid]
	}
	return strays{executed.size(uuid) - min(executed.size(uuid), began.size(uuid)), Position{set: without}, ownIDs}
}

// straysOfDomains relies on strict mode, in which MariaDB applies nothing behind a stray transaction.
func straysOfDomains(applied, fetched Position, ownIDs []string) strays {
	found := strays{without: fetched, ids: ownIDs}
	for domain, last := range applied.domains {
		if before := fetched.domains[domain].Seq; last.Seq > before && slices.Contains(ownIDs, fmt.Sprint(last.Server)) {
			found.count += last.Seq - before
		}
	}
	return found
}

// settleStrays removes the stray transactions, or marks the replica.
func (r *replica) settleStrays(ctx context.Context, c *session) error {
	found, err := r.findStrays(ctx, c)
	if err != nil || found.count == 0 || strings.HasPrefix(r.marked(), flawStray) {
		return err
	}
	seen, err := c.readStrays(ctx, found)
	if err != nil {
		return fmt.Errorf("cannot read the transactions that were run on this replica: %w", err)
	}
	again, err := r.findStrays(ctx, c)
	switch {
	case err != nil, again.count == 0:
		return err
	case seen.harmful != "":
		return r.remark(flawStray + seen.harmful)
	case again.count != found.count:
		return errMoreStrays
	case seen.count < found.count:
		return r.remark(flawStray + "a statement that is no longer in the binary log")
	}
	r.log.Warn("resetting this replica's binary log, to remove a statement that was run here and changed no data", "statement", seen.harmless)
	return r.dropStrays(ctx, c, found.count, seen.harmless)
}

// outOfOrder is the error with which MariaDB stops applying behind a stray transaction.
const outOfOrder = "1950"

// dropStrays starts the binary log afresh. The replica goes on fetching, and so keeps what it has confirmed.
func (r *replica) dropStrays(ctx context.Context, c *session, count uint64, statement string) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*askWithin)
	defer cancel()
	now, err := c.replication(ctx)
	if err != nil {
		return err
	}
	if c.dialect == mySQL { // its position moves on behind a stray transaction
		if err := c.stopApplying(ctx); err != nil {
			return err
		}
	}
	defer func() {
		if now.keeps && (now.applying || now.applyErrno == outOfOrder) {
			err = errors.Join(err, c.exec(ctx, startReplica[c.dialect]+" SQL_THREAD"))
		}
	}()
	found, err := r.findStrays(ctx, c)
	if err != nil || found.count != count {
		return cmp.Or(err, errMoreStrays)
	}
	before := r.marked()
	if err := r.remark(flawStray + statement); err != nil { // between the next two statements, the position is wrong
		return err
	}
	if err := c.exec(ctx, resetLog[c.dialect], "SET GLOBAL "+logBegins[c.dialect]+"="+quote(found.without.String())); err != nil {
		return err
	}
	return r.remark(before)
}

// strayReading is what the binary log says of the stray transactions.
type strayReading struct {
	without           Position
	inside            bool // the last event belonged to one
	count             uint64
	harmless, harmful string // a statement of each kind
}

// readStrays reads the logs from the newest on, until it has seen all stray transactions.
func (c *session) readStrays(ctx context.Context, found strays) (strayReading, error) {
	seen := strayReading{without: found.without}
	logs, err := c.rows(ctx, "SHOW BINARY LOGS")
	for _, log := range slices.Backward(logs) {
		if err != nil || seen.count >= found.count {
			break
		}
		seen.inside = false
		err = c.eachRow(ctx, "SHOW BINLOG EVENTS IN "+quote(log["Log_name"]), func(event map[string]string) {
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
func (s *strayReading) add(kind, info string) {
	if _, statement, qualified := strings.Cut(info, "`; "); qualified && strings.HasPrefix(info, "use `") {
		info = statement
	}
	switch {
	case kind == "Gtid":
		if s.inside = !s.without.Covers(gtidIn(info)); s.inside {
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
func gtidIn(info string) Position {
	for word := range strings.FieldsSeq(info) {
		if p, err := ParsePosition(strings.Trim(word, "'")); err == nil {
			return p
		}
	}
	return Position{}
}

// excerpt is the beginning of a statement. It ends before the first string, which may be a password.
func excerpt(statement string) string {
	if quoted := strings.IndexAny(statement, `'"`); quoted >= 0 {
		statement = statement[:quoted] + "…"
	}
	return fmt.Sprintf("%.100s", strings.Join(strings.Fields(strings.ToValidUTF8(statement, "?")), " "))
}

// withoutQuery shortens the statement in an error of replication to its excerpt.
func withoutQuery(message string) string {
	if before, query, has := strings.Cut(message, "Query: '"); has {
		return before + "Query: " + excerpt(query)
	}
	return message
}
