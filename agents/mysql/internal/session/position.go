package session

import (
	"context"
	"fmt"
	"time"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/timing"
)

// This file queries a server's replication position and its history of promotions.

// ServerIDs returns the server's current server_id, and those that the agent gives to node in the terms before term.
func (c *Session) ServerIDs(ctx context.Context, node string, term uint64) ([]string, error) {
	now, err := c.Value(ctx, "SELECT @@global.server_id")
	ids := []string{now}
	for earlier := range term {
		ids = append(ids, fmt.Sprint(gtid.ServerID(node, earlier)))
	}
	return ids, err
}

// The agent's own tables. They are replicated, so a server that has a row also has everything written before it.
const (
	TermTable = "systole.term" // one row for each promotion
	BeatTable = "systole.beat" // the target of TestWrite
)

// Instance returns the server's position, promotions and read-only state. node is copied into the result.
func (c *Session) Instance(ctx context.Context, node string) (lineage.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, timing.QueryTimeout)
	defer cancel()
	i := lineage.Instance{Node: node}
	first, err := c.Rows(ctx, dialect.AskPosition[c.Dialect])
	if err != nil {
		return i, err
	}
	i.ReadOnly = optionfile.IsOn(first[0]["ro"])
	if i.Applied, err = gtid.ParseUnion(first[0]["logged"], first[0]["applied"]); err != nil {
		return i, fmt.Errorf("%s: %w", node, err)
	}
	if i.History, err = c.history(ctx); err != nil {
		return i, err
	}
	if n := len(i.History); n > 0 {
		i.Term, i.Nonce = i.History[n-1].Term, i.History[n-1].Nonce
	}
	r, err := c.Replication(ctx)
	i.Flaw = r.Filter
	if err == nil && r.KeepsBacklog {
		i.Received = r.Received
	}
	return i, err
}

// history returns the rows of TermTable; none if that table does not exist yet.
func (c *Session) history(ctx context.Context) (out []lineage.Promotion, err error) {
	rows, err := c.Rows(ctx, "SELECT term, node, nonce, at FROM "+TermTable+" ORDER BY term")
	if IsMissing(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		p := lineage.Promotion{Node: row["node"], Nonce: row["nonce"]}
		if _, err := fmt.Sscan(row["term"], &p.Term); err != nil {
			return nil, fmt.Errorf("%s: table %s: term %q: %w", c.where, TermTable, row["term"], err)
		}
		if p.At, err = gtid.ParsePosition(row["at"]); err != nil {
			return nil, fmt.Errorf("%s: table %s: %w", c.where, TermTable, err)
		}
		out = append(out, p)
	}
	return out, nil
}

// Logged returns the position of the binary log, which includes the commits that are under way.
func (c *Session) Logged(ctx context.Context) (all gtid.Position, err error) {
	for _, query := range dialect.AskLogged[c.Dialect] {
		text, err := c.Value(ctx, query)
		if err != nil {
			return all, err
		}
		p, err := gtid.ParsePosition(text)
		if err != nil {
			return all, err
		}
		all = all.Union(p)
	}
	return all, nil
}

// AwaitPosition waits until the server has applied a position, at most for d.
func (c *Session) AwaitPosition(ctx context.Context, p gtid.Position, d time.Duration) (done bool, err error) {
	if p.String() == "" {
		return true, nil
	}
	late, err := c.Value(ctx, dialect.AwaitPosition[c.Dialect], p.String(), max(d, time.Millisecond).Seconds()) // MySQL takes 0 as no limit
	return late == "0", err                                                                                     // both dialects return 0 on success
}

// Fetched returns MariaDB's gtid_slave_pos: how far it has come as a replica.
func (c *Session) Fetched(ctx context.Context) (gtid.Position, error) {
	text, err := c.Value(ctx, "SELECT @@global.gtid_slave_pos")
	if err != nil {
		return gtid.Position{}, err
	}
	return gtid.ParsePosition(text)
}
