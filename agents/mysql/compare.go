package mysql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"systole/agents/internal/retry"
)

// The primary compares one table at a time. It holds back writes to that table until both servers have a snapshot of it.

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

// TableName is a table in a [Request].
type TableName struct{ Schema, Name string }

const (
	// holdFor is the longest that a comparison holds back the writes to a table.
	holdFor = time.Second
	// lockAttempts is how often it tries that for a table that is in use.
	lockAttempts = 3
)

var errBehind = errors.New(`the replica is not keeping up with the primary; see "crm health"`)

// comparison is the work on one replica.
type comparison struct {
	*replica
	node        string
	here, there *session
}

func (r *replica) compareAll(ctx context.Context) (all []Comparison, err error) {
	kept, err := r.asPrimary(ctx)
	if err != nil {
		return nil, err
	}
	peers, err := r.activePeers(ctx)
	if len(peers) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("no replica of %s is running", r.name()))
	}
	slices.Sort(peers)
	for _, node := range peers {
		c := comparison{r, node, r.local(), r.remote(r.address(node, kept))}
		found := Comparison{Primary: r.op.Node, Replica: node}
		if err := c.run(ctx, &found); err != nil {
			found.Error = err.Error()
		}
		c.here.Close()
		c.there.Close()
		all = append(all, found)
	}
	return all, nil
}

func (c comparison) run(ctx context.Context, found *Comparison) error {
	tables, err := c.tablesOfBoth(ctx)
	if err != nil {
		return err
	}
	var names []string
	for _, t := range tables {
		switch difference, err := c.differenceIn(ctx, t); {
		case errors.Is(err, errBehind), ctx.Err() != nil:
			return cmp.Or(ctx.Err(), err)
		case err != nil:
			found.Skipped = append(found.Skipped, TableFinding{t.String(), err.Error()})
		case difference != "":
			found.Different = append(found.Different, TableFinding{t.String(), difference})
			names = append(names, t.String())
		default:
			found.Equal++
		}
	}
	if _, err := c.asPrimary(ctx); err != nil || names == nil && found.Skipped != nil { // then nothing is proven
		return err
	}
	_, err = askDaemon[struct{}](ctx, c.replica, c.node, Request{Task: taskVerdict, Different: names[:min(len(names), mostNamed)]})
	return err
}

func (c comparison) tablesOfBoth(ctx context.Context) ([]table, error) {
	theirs, err := askDaemon[[]TableName](ctx, c.replica, c.node, Request{Task: taskTables})
	if err != nil {
		return nil, err
	}
	tables, err := c.here.userTables(ctx)
	ours := map[TableName]bool{}
	for _, t := range tables {
		ours[TableName{t.schema, t.name}] = true
	}
	for _, name := range theirs {
		if !ours[name] {
			tables = append(tables, table{schema: name.Schema, name: name.Name})
		}
	}
	return tables, err
}

// differenceIn believes a difference only if it shows twice. Without snapshots, it must be the same both times.
func (c comparison) differenceIn(ctx context.Context, t table) (string, error) {
	first, err := c.sumsOf(ctx, t)
	if err != nil || first.difference() == "" {
		return "", err
	}
	second, err := c.sumsOf(ctx, t)
	if err == nil && second.difference() != "" && t.engine != "InnoDB" && first != second {
		err = errors.New("it keeps changing, and only InnoDB tables have snapshots")
	}
	return second.difference(), err
}

func (c comparison) sumsOf(ctx context.Context, t table) (sums checksums, err error) {
	for range lockAttempts {
		if err := c.level(ctx, toleratedLag); err != nil {
			return sums, fmt.Errorf("%w (%w)", errBehind, err)
		}
		if sums, err = c.snapshotSums(ctx, t); err == nil || !retry.Sleep(ctx, holdFor) {
			break
		}
	}
	return sums, err
}

// level waits until the replica has applied what the primary has now.
func (c comparison) level(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within+askWithin)
	defer cancel()
	target, err := c.here.logged(ctx)
	if err != nil {
		return err
	}
	if done, err := c.there.reach(ctx, target, within); !done {
		return cmp.Or(err, fmt.Errorf("it has not caught up within %v", within))
	}
	return nil
}

func (c comparison) snapshotSums(ctx context.Context, t table) (sums checksums, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	reader := c.local()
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
	// A read lock does not stop a sequence. But if it has just advanced, that replaces its only row on the replica too.
	later, err := reader.checksum(ctx, t)
	if later != sums.primary {
		sums.primary.Sum, sums.replica.Sum = "", ""
	}
	return sums, err
}

// pinBoth returns the primary's snapshot, and the stream on which the replica is going to send its checksum.
func (c comparison) pinBoth(ctx context.Context, t table, reader *session) (pinned, io.ReadCloser, error) {
	lock := c.local()
	defer lock.Close()
	if err := lock.holdWrites(ctx, t); err != nil {
		return nil, nil, err
	}
	own, err := reader.pin(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	if err := c.level(ctx, holdFor); err != nil {
		return nil, nil, err
	}
	answer, err := c.request(ctx, c.node, Request{Task: taskChecksum, Table: TableName{t.schema, t.name}})
	return own, answer, err
}

// holdWrites lasts until the session ends. It leaves a view alone, whose lock would extend to all its tables.
func (c *session) holdWrites(ctx context.Context, t table) error {
	if kind, err := c.kindOf(ctx, t); kind == "" || kind == kindView {
		return err
	}
	// Only without autocommit does MariaDB wait for the transactions that have written to the table.
	return c.exec(ctx, "SET SESSION autocommit=0, innodb_table_locks=1, lock_wait_timeout=1, innodb_lock_wait_timeout=1", "LOCK TABLES "+t.quoted()+" READ")
}

// sendChecksum begins its answer as soon as it has the snapshot.
func (r *replica) sendChecksum(ctx context.Context, name TableName, w io.Writer) error {
	c := r.local()
	defer c.Close()
	t := table{schema: name.Schema, name: name.Name}
	sum, err := c.pin(ctx, t)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(w); err != nil {
		return err
	}
	return reply(ctx, w, sum)
}

func (r *replica) tableNames(ctx context.Context) (names []TableName, err error) {
	c := r.local()
	defer c.Close()
	tables, err := c.userTables(ctx)
	for _, t := range tables {
		names = append(names, TableName{t.schema, t.name})
	}
	return names, err
}

// takeVerdict marks a replica that differs. One that no longer does loses that mark.
func (r *replica) takeVerdict(different []string) error {
	switch mark := r.marked(); {
	case mark != "" && !strings.HasPrefix(mark, flawDiffers):
		return nil
	case len(different) == 0:
		return r.remark("")
	}
	return r.remark(flawDiffers + strings.Join(different, ", "))
}
