package compare

import (
	"context"
	"fmt"
	"strings"

	"systole/agents/mysql/internal/session"
)

// This file computes a checksum of a table's definition and rows. CHECKSUM TABLE would also depend on how they are stored.

// checksum summarises a table: its definition, its number of rows, and a sum over them. It is zero for a missing table.
type checksum struct {
	Definition definition
	Rows, Sum  string
}

func quotedName(t session.Table) string {
	return session.Identifier(t.Schema) + "." + session.Identifier(t.Name)
}

// pinned computes the checksum of a table from the snapshot that pin has opened.
type pinned func(context.Context) (checksum, error)

// pin opens a snapshot of a table, if its engine supports that. Views and sequences have no snapshots, and are read at once.
func pin(ctx context.Context, c *session.Session, t session.Table) (pinned, error) {
	kind, err := kindOf(ctx, c, t)
	if err != nil {
		return nil, err
	}
	if kind == "" || kind == kindView || kind == kindSequence {
		sum, err := readChecksum(ctx, c, t)
		return func(context.Context) (checksum, error) { return sum, nil }, err
	}
	err = c.Exec(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT", "SELECT 1 FROM "+quotedName(t)+" LIMIT 1")
	return func(ctx context.Context) (checksum, error) { return readChecksum(ctx, c, t) }, err
}

// readChecksum computes the checksum of a table as the session sees it now.
func readChecksum(ctx context.Context, c *session.Session, t session.Table) (sum checksum, err error) {
	if err := c.Exec(ctx, "SET SESSION time_zone='+00:00'"); err != nil {
		return sum, err
	}
	sum.Definition, err = readDefinition(ctx, c, t)
	kind := sum.Definition.Kind
	if err != nil || kind == "" || kind == kindView {
		return sum, err
	}
	columns, err := c.Rows(ctx, "SELECT column_name AS name, data_type AS type, generation_expression AS made FROM information_schema.columns"+whereTable(t)+
		" AND extra NOT LIKE '%VIRTUAL%' ORDER BY ordinal_position")
	if err != nil {
		return sum, err
	}
	rows, err := c.Rows(ctx, sumQuery(t, kind, columns))
	if err != nil {
		return sum, err
	}
	sum.Rows, sum.Sum = rows[0]["n"], rows[0]["s"]
	return sum, nil
}

// sumQuery returns a query for the number of rows (n), and for a sum of their CRCs (s) that does not depend on their order.
func sumQuery(t session.Table, kind tableKind, columns []map[string]string) string {
	var fields []string
	var history string
	if kind == kindVersioned {
		history = " FOR SYSTEM_TIME ALL"
	}
	for _, column := range columns {
		value := session.Identifier(column["name"])
		isPeriod := column["made"] == "ROW START" || column["made"] == "ROW END"
		switch {
		case isPeriod && column["type"] == "bigint": // each server keeps its own history, by its own transaction ids
			history = ""
			continue
		case column["type"] == "float": // a FLOAT prints with only six digits, so convert it to DOUBLE
			value += " + 0e0"
		}
		fields = append(fields, "IFNULL(CRC32(CAST("+value+" AS BINARY)), -1)")
	}
	sum := "SELECT COUNT(*) AS n, SUM(CRC32(CONCAT_WS(',', " + strings.Join(fields, ", ") + "))) AS s FROM " + quotedName(t)
	if history == "" {
		return sum
	}
	// For a system-versioned table, sum both the history and the current rows: the history does not show which rows are current.
	return "SELECT ever.n AS n, CONCAT_WS(',', ever.s, present.s) AS s FROM (" + sum + history + ") AS ever, (" + sum + ") AS present"
}

// checksums are those of one table at one position.
type checksums struct{ primary, replica checksum }

// difference describes how the two checksums differ; "" if they do not.
func (s checksums) difference() string {
	switch {
	case s.primary == s.replica:
		return ""
	case s.primary.Definition != s.replica.Definition:
		return s.primary.Definition.difference(s.replica.Definition)
	case s.primary.Definition.Kind == kindSequence:
		return "the sequence has another value or other options"
	case s.primary.Definition.Kind == kindVersioned:
		return "the rows or their history differ"
	case s.primary.Rows != s.replica.Rows:
		return fmt.Sprintf("the replica has %s rows, the primary %s", s.replica.Rows, s.primary.Rows)
	}
	return "the rows have other values"
}
