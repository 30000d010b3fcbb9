package compare

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/peer"
	"systole/agents/mysql/internal/rpc"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// The primary compares one table at a time. It blocks writes to that table until both servers have a snapshot of it.

// Comparer is one instance's side of a comparison.
type Comparer struct {
	Node    string
	Server  *dbserver.Server // the local server, whose dialect must be known
	Attrs   attrs.Store      // says who is the primary, and where replicas run
	Peers   *peer.Group      // only for positions: the replication account cannot read tables
	Daemons rpc.Client       // asks the replicas' agents for their checksums
	Log     *slog.Logger
}

// Comparison is the result of comparing one replica's tables with the primary's.
type Comparison struct {
	Primary string `json:"primary"`
	Replica string `json:"replica"`
	// Equal is the number of tables that are the same on both.
	Equal int `json:"equal"`
	// Different are the tables that differ.
	Different []TableFinding `json:"different"`
	// Skipped are the tables that could not be compared.
	Skipped []TableFinding `json:"skipped"`
	// Error is the reason why the comparison did not finish.
	Error string `json:"error,omitempty"`
}

// TableFinding is a table that differs or was not compared.
type TableFinding struct {
	Table string `json:"table"`
	// Reason is a description for people.
	Reason string `json:"reason"`
}

const (
	// holdFor is the longest that a comparison holds back the writes to a table.
	holdFor = time.Second
	// lockAttempts is how often a comparison tries to lock a table that is in use.
	lockAttempts = 3
)

var errBehind = errors.New(`the replica is not keeping up with the primary; see "crm health"`)

// comparison is the work on one replica.
type comparison struct {
	*Comparer
	replica                  string
	primaryConn, replicaConn *session.Session // to the primary, and to the replica
}

// CompareAll compares each running replica with this instance, which must be the primary.
func (m *Comparer) CompareAll(ctx context.Context) (all []Comparison, err error) {
	nodeAttrs, err := m.Attrs.RequirePrimary(ctx)
	if err != nil {
		return nil, err
	}
	peers, err := m.Attrs.ActivePeers(ctx)
	if len(peers) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("no replica of %s is running", m.Attrs.Resource()))
	}
	slices.Sort(peers)
	for _, node := range peers {
		c := comparison{m, node, m.Server.Connect(), m.Peers.Connect(m.Peers.Address(node, nodeAttrs))}
		found := Comparison{Primary: m.Node, Replica: node}
		if err := c.run(ctx, &found); err != nil {
			found.Error = err.Error()
		}
		c.primaryConn.Close()
		c.replicaConn.Close()
		all = append(all, found)
	}
	return all, nil
}

// run compares all tables, fills in found, and sends the verdict to the replica.
func (c comparison) run(ctx context.Context, found *Comparison) error {
	tables, err := c.tablesOfBoth(ctx)
	if err != nil {
		return err
	}
	for _, t := range tables {
		switch difference, err := c.differenceIn(ctx, t); {
		case errors.Is(err, errBehind), ctx.Err() != nil:
			return cmp.Or(ctx.Err(), err)
		case err != nil:
			found.Skipped = append(found.Skipped, TableFinding{t.String(), err.Error()})
		case difference != "":
			found.Different = append(found.Different, TableFinding{t.String(), difference})
		default:
			found.Equal++
		}
	}
	different, proven := verdictOf(*found)
	if _, err := c.Attrs.RequirePrimary(ctx); err != nil || !proven {
		return err
	}
	_, err = rpc.Ask[struct{}](ctx, c.Daemons, c.replica, rpc.Request{Task: rpc.TaskVerdict, Different: different})
	return err
}

// verdictOf returns the first few tables that differ. proven is false if none differs but some were skipped, which proves
// nothing.
func verdictOf(found Comparison) (different []string, proven bool) {
	for _, f := range found.Different[:min(len(found.Different), session.MostNamed)] {
		different = append(different, f.Table)
	}
	return different, different != nil || found.Skipped == nil
}

func (c comparison) tablesOfBoth(ctx context.Context) ([]session.Table, error) {
	theirs, err := rpc.Ask[[]rpc.TableName](ctx, c.Daemons, c.replica, rpc.Request{Task: rpc.TaskTables})
	if err != nil {
		return nil, err
	}
	tables, err := c.primaryConn.UserTables(ctx)
	ours := map[rpc.TableName]bool{}
	for _, t := range tables {
		ours[rpc.TableName{Schema: t.Schema, Name: t.Name}] = true
	}
	for _, name := range theirs {
		if !ours[name] {
			tables = append(tables, session.Table{Schema: name.Schema, Name: name.Name})
		}
	}
	return tables, err
}

// differenceIn describes how a table differs; "" if it does not. A difference counts only if a second comparison also finds one.
func (c comparison) differenceIn(ctx context.Context, t session.Table) (string, error) {
	first, err := c.sumsOf(ctx, t)
	if err != nil || first.difference() == "" {
		return "", err
	}
	second, err := c.sumsOf(ctx, t)
	return second.difference(), cmp.Or(err, checkSteady(t, first, second))
}

// checkSteady fails if concurrent writes may explain a difference: the table has no snapshots, and changed between the
// comparisons.
func checkSteady(t session.Table, first, second checksums) error {
	if second.difference() != "" && t.Engine != "InnoDB" && first != second {
		return errors.New("it keeps changing, and only InnoDB tables have snapshots")
	}
	return nil
}

// sumsOf returns a table's checksums on both servers. It retries if the table cannot be locked in time.
func (c comparison) sumsOf(ctx context.Context, t session.Table) (sums checksums, err error) {
	for range lockAttempts {
		if err := c.awaitReplica(ctx, timing.ToleratedLag); err != nil {
			return sums, fmt.Errorf("%w (%w)", errBehind, err)
		}
		if sums, err = c.snapshotSums(ctx, t); err == nil || !retry.Sleep(ctx, holdFor) {
			break
		}
	}
	return sums, err
}

// awaitReplica waits until the replica has applied what the primary has now.
func (c comparison) awaitReplica(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within+timing.QueryTimeout)
	defer cancel()
	target, err := c.primaryConn.Logged(ctx)
	if err != nil {
		return err
	}
	if done, err := c.replicaConn.AwaitPosition(ctx, target, within); !done {
		return cmp.Or(err, fmt.Errorf("it has not caught up within %v", within))
	}
	return nil
}

// snapshotSums returns the checksums of a table on both servers at the same position. It blocks writes for holdFor at most.
func (c comparison) snapshotSums(ctx context.Context, t session.Table) (sums checksums, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	reader := c.Server.Connect()
	defer reader.Close()
	limit := time.AfterFunc(holdFor, func() { cancel(errors.New("it is in use by a long transaction, or the replica is too slow")) })
	own, answer, err := c.pinBoth(ctx, t, reader)
	limit.Stop()
	if err != nil {
		return sums, cmp.Or(context.Cause(ctx), err)
	}
	defer answer.Close()
	if sums.primary, err = own(ctx); err != nil {
		return sums, err
	}
	err = json.NewDecoder(answer).Decode(&sums.replica)
	if err != nil || sums.primary.Definition.Kind != kindSequence {
		return sums, err
	}
	// A read lock does not stop a sequence. If it has advanced meanwhile, ignore its value: replication overwrites that anyway.
	later, err := readChecksum(ctx, reader, t)
	if later != sums.primary {
		sums.primary.Sum, sums.replica.Sum = "", ""
	}
	return sums, err
}

// pinBoth returns the primary's snapshot, and the stream on which the replica is going to send its checksum.
func (c comparison) pinBoth(ctx context.Context, t session.Table, reader *session.Session) (pinned, io.ReadCloser, error) {
	lock := c.Server.Connect()
	defer lock.Close()
	if err := holdWrites(ctx, lock, t); err != nil {
		return nil, nil, err
	}
	own, err := pin(ctx, reader, t)
	if err != nil {
		return nil, nil, err
	}
	if err := c.awaitReplica(ctx, holdFor); err != nil {
		return nil, nil, err
	}
	answer, err := c.Daemons.Stream(ctx, c.replica,
		rpc.Request{Task: rpc.TaskChecksum, Table: rpc.TableName{Schema: t.Schema, Name: t.Name}})
	return own, answer, err
}

// holdWrites read-locks a table until the session ends. It skips a view, whose lock would extend to all its tables.
func holdWrites(ctx context.Context, c *session.Session, t session.Table) error {
	if kind, err := kindOf(ctx, c, t); kind == "" || kind == kindView {
		return err
	}
	// Only without autocommit does MariaDB wait for the transactions that have written to the table.
	return c.Exec(ctx, "SET SESSION autocommit=0, innodb_table_locks=1, lock_wait_timeout=1, innodb_lock_wait_timeout=1", "LOCK TABLES "+quotedName(t)+" READ")
}

// SendChecksum is the replica's side. It writes an empty line once it has its snapshot, and then the table's checksum.
func (m *Comparer) SendChecksum(ctx context.Context, name rpc.TableName, w io.Writer) error {
	c := m.Server.Connect()
	defer c.Close()
	t := session.Table{Schema: name.Schema, Name: name.Name}
	sum, err := pin(ctx, c, t)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(w); err != nil {
		return err
	}
	return rpc.Reply(ctx, w, sum)
}

// TableNames lists this server's tables for the primary.
func (m *Comparer) TableNames(ctx context.Context) (names []rpc.TableName, err error) {
	c := m.Server.Connect()
	defer c.Close()
	tables, err := c.UserTables(ctx)
	for _, t := range tables {
		names = append(names, rpc.TableName{Schema: t.Schema, Name: t.Name})
	}
	return names, err
}

// TakeVerdict marks this replica as flawed if tables differ, and otherwise removes that mark. Other marks stay.
func (m *Comparer) TakeVerdict(different []string) error {
	switch mark := m.Server.Flaw(); {
	case mark != "" && !strings.HasPrefix(mark, dbserver.FlawDiffers):
		return nil
	case len(different) == 0:
		return m.Server.SetFlaw("")
	}
	return m.Server.SetFlaw(dbserver.FlawDiffers + strings.Join(different, ", "))
}

// ContentDigest returns a hash of the position and tables of an idle server; "" if they cannot be read in time.
func (m *Comparer) ContentDigest(ctx context.Context, self lineage.Instance, within time.Duration) string {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	c := m.Server.Connect()
	defer c.Close()
	digest := sha256.New()
	fmt.Fprintln(digest, self.Applied)
	tables, err := c.UserTables(ctx)
	for i := 0; i < len(tables) && err == nil; i++ {
		var sum checksum
		sum, err = readChecksum(ctx, c, tables[i])
		fmt.Fprintln(digest, tables[i], sum)
	}
	if err != nil {
		m.Log.Info("cannot compare this server's tables with those of the others", "err", err)
		return ""
	}
	return fmt.Sprintf("%x", digest.Sum(nil))
}
