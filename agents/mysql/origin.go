package mysql

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"
)

// The rows of the table of terms are the identity of the data: only a descendant of the primary's data has them. This file decides
// about a server that has no such row yet.

// originTable has one row about the first primary: whether it had tables, and their digest if another server had some too.
const originTable = "systole.origin"

// digestWithin is how long the first promotion may read its tables. A larger copy has to be rebuilt.
const digestWithin = 10 * time.Second

// recordOrigin is for the first promotion. It runs before anything else is written.
func (r *replica) recordOrigin(ctx context.Context, c *session, self Instance, kept map[string]map[string]string) error {
	has, err := r.hasTables(ctx, c)
	if err != nil {
		return err
	}
	others, err := r.rivals(ctx, kept)
	if err != nil {
		return err
	}
	var digest string
	if has && len(others.withTables) > 0 {
		digest = r.contentDigest(ctx, self, min(digestWithin, remaining(ctx)/2))
	}
	return c.exec(ctx, "CREATE DATABASE IF NOT EXISTS systole",
		"CREATE TABLE IF NOT EXISTS "+originTable+" (had_tables BOOL PRIMARY KEY, digest VARCHAR(64) NOT NULL) ENGINE=InnoDB",
		fmt.Sprintf("REPLACE INTO %s VALUES (%t, %s)", originTable, has, quote(digest)))
}

// contentDigest stands for the position and the rows of a server that nobody writes to; "" if they cannot be read in time.
func (r *replica) contentDigest(ctx context.Context, self Instance, within time.Duration) string {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	c := r.local()
	defer c.Close()
	digest := sha256.New()
	fmt.Fprintln(digest, self.Applied)
	tables, err := c.userTables(ctx)
	for i := 0; i < len(tables) && err == nil; i++ {
		var sum checksum
		sum, err = c.checksum(ctx, tables[i])
		fmt.Fprintln(digest, tables[i], sum)
	}
	if err != nil {
		r.log.Info("cannot compare this server's tables with those of the others", "err", err)
		return ""
	}
	return fmt.Sprintf("%x", digest.Sum(nil))
}

// checkOrigin refuses a server that is new to the clone, unless replication will make it equal to the primary.
func (r *replica) checkOrigin(ctx context.Context, c *session, self Instance, primary string, kept map[string]map[string]string) error {
	ask, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	p := r.remote(r.address(primary, kept))
	defer p.Close()
	origin, err := p.rows(ask, "SELECT * FROM "+originTable)
	if err != nil && !missing(err) {
		return err
	}
	// Releases up to 1.1.0 record neither origin nor tables, and give no copies.
	mayHaveOlderData, digest := r.daemon != nil && kept[primary][r.tablesAttr()] == "true", ""
	if len(origin) > 0 {
		mayHaveOlderData, digest = isOn(origin[0]["had_tables"]), origin[0]["digest"]
	}
	has, err := r.hasTables(ask, c)
	switch {
	case err != nil, !has && !mayHaveOlderData:
		return err
	case !has:
		return DivergedError{r.op.Node, primary, "this instance is empty, and the primary has data that is older than its binary log"}
	}
	if related, err := relatedByReplication(ask, self, c, p); err != nil || related {
		return err
	}
	if digest != "" && digest == r.contentDigest(ctx, self, 2*digestWithin) {
		return nil
	}
	return DivergedError{r.op.Node, primary, "this instance has tables of its own, and nothing shows that they are a copy of the primary's"}
}

// relatedByReplication tells whether one of two servers has got its position from the other. [Joins] has compared the positions,
// which is enough for MySQL. MariaDB's are not unique: any two servers begin with 0-1-1.
func relatedByReplication(ctx context.Context, self Instance, own, other *session) (bool, error) {
	if unwritten := self.Applied.String() == ""; unwritten || own.dialect == mySQL {
		return !unwritten, nil
	}
	for _, c := range []*session{own, other} {
		if fetched, err := c.fetched(ctx); err != nil || fetched.String() == self.Applied.String() {
			return err == nil, err
		}
	}
	return false, nil
}
