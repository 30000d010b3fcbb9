package role

import (
	"context"
	"fmt"
	"time"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// This file decides whether a server that has never been in the clone may become a replica. Such a server has no row in
// the table of terms, which otherwise proves that its data derives from the primary's.

// OriginTable has one row about the first primary: whether it had tables, and a digest of them if another server had tables too.
const OriginTable = "systole.origin"

// digestTimeout is how long the first promotion may read its tables. A larger copy has to be rebuilt.
const digestTimeout = 10 * time.Second

// recordOrigin fills OriginTable at the first promotion. It must run before anything else is written.
func (o *Operation) recordOrigin(
	ctx context.Context, c *session.Session, self lineage.Instance, nodeAttrs attrs.NodeAttrs,
) error {
	has, err := o.server.HasTables(ctx, c)
	if err != nil {
		return err
	}
	others, err := o.otherNodes(ctx, nodeAttrs)
	if err != nil {
		return err
	}
	var digest string
	if has && len(others.withTables) > 0 {
		digest = o.comparer.ContentDigest(ctx, self, min(digestTimeout, timing.Remaining(ctx)/2))
	}
	return c.Exec(ctx, "CREATE DATABASE IF NOT EXISTS systole",
		"CREATE TABLE IF NOT EXISTS "+OriginTable+" (had_tables BOOL PRIMARY KEY, digest VARCHAR(64) NOT NULL) ENGINE=InnoDB",
		fmt.Sprintf("REPLACE INTO %s VALUES (%t, %s)", OriginTable, has, session.Quote(digest)))
}

// checkOrigin refuses a new server (session c), unless replication will make it equal to the primary (session p).
func (o *Operation) checkOrigin(
	ctx context.Context, c, p *session.Session, self lineage.Instance, primary string,
	nodeAttrs attrs.NodeAttrs,
) error {
	ask, cancel := context.WithTimeout(ctx, timing.QueryTimeout)
	defer cancel()
	origin, err := p.Rows(ask, "SELECT * FROM "+OriginTable)
	if err != nil && !session.IsMissing(err) {
		return err
	}
	// A primary that Systole 1.1.0 or earlier has set up may have neither the row nor the attribute. Then an empty replica is accepted.
	mayHaveOlderData := o.cfg.Daemon != nil && nodeAttrs[primary][o.attrs.TablesAttr()] == "true"
	var digest string
	if len(origin) > 0 {
		mayHaveOlderData, digest = optionfile.IsOn(origin[0]["had_tables"]), origin[0]["digest"]
	}
	has, err := o.server.HasTables(ask, c)
	switch {
	case err != nil, !has && !mayHaveOlderData:
		return err
	case !has:
		return lineage.DivergedError{Node: o.op.Node, Primary: primary,
			What: "this instance is empty, and the primary has data that is older than its binary log"}
	}
	if related, err := relatedByReplication(ask, self, c, p); err != nil || related {
		return err
	}
	if digest != "" && digest == o.comparer.ContentDigest(ctx, self, 2*digestTimeout) { // it has the same tables as the first primary had
		return nil
	}
	return lineage.DivergedError{Node: o.op.Node, Primary: primary,
		What: "this instance has tables of its own, and nothing shows that they are a copy of the primary's"}
}

// relatedByReplication reports whether one of two servers got its position by replicating from the other. For MySQL, whose GTIDs
// are globally unique, the check in [lineage.Joins] proves that. Two unrelated MariaDB servers both begin with 0-1-1.
func relatedByReplication(ctx context.Context, self lineage.Instance, own, other *session.Session) (bool, error) {
	if unwritten := self.Applied.String() == ""; unwritten || own.Dialect == dialect.MySQL {
		return !unwritten, nil
	}
	for _, c := range []*session.Session{own, other} {
		if fetched, err := c.Fetched(ctx); err != nil || fetched.String() == self.Applied.String() {
			return err == nil, err
		}
	}
	return false, nil
}
