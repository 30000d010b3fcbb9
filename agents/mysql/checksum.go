package mysql

import (
	"context"
	"fmt"
	"strings"
)

// This file reduces a table to a value that depends on its rows only. That of CHECKSUM TABLE also depends on how they are stored.

// checksum is the zero value for a table that does not exist.
type checksum struct{ Columns, Rows, Sum string }

// userTables are those whose rows a replica must have too.
func (c *session) userTables(ctx context.Context) ([]table, error) {
	return c.tables(ctx, "table_schema NOT IN "+quoteAll(builtInSchemas)+" AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND UPPER(IFNULL(engine, '')) <> 'MEMORY'")
}

func (t table) quoted() string { return identifier(t.schema) + "." + identifier(t.name) }

// pin makes the session see a table as it is now, if its engine can.
func (c *session) pin(ctx context.Context, t table) error {
	err := c.exec(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT", "SELECT 1 FROM "+t.quoted()+" LIMIT 1")
	if missing(err) {
		return nil
	}
	return err
}

func (c *session) checksum(ctx context.Context, t table) (sum checksum, err error) {
	if err := c.exec(ctx, "SET SESSION time_zone='+00:00', sql_big_selects=1, "+statementLimit[c.dialect]+"=0"); err != nil {
		return sum, err
	}
	columns, err := c.rows(ctx, "SELECT column_name AS name, data_type AS type FROM information_schema.columns WHERE table_schema = "+quote(t.schema)+
		" AND table_name = "+quote(t.name)+" AND extra NOT LIKE '%VIRTUAL%' ORDER BY ordinal_position")
	if len(columns) == 0 {
		return sum, err
	}
	var fields []string
	for _, column := range columns {
		sum.Columns += identifier(column["name"]) + column["type"]
		fields = append(fields, "IFNULL(CRC32(CAST("+identifier(column["name"])+" AS BINARY)), -1)")
	}
	rows, err := c.rows(ctx, "SELECT COUNT(*) AS n, SUM(CRC32(CONCAT_WS(',', "+strings.Join(fields, ", ")+"))) AS s FROM "+t.quoted())
	if err != nil {
		return sum, err
	}
	sum.Rows, sum.Sum = rows[0]["n"], rows[0]["s"]
	return sum, nil
}

// checksums are those of one table at one position.
type checksums struct{ primary, replica checksum }

// difference is "" if there is none.
func (s checksums) difference() string {
	switch {
	case s.primary == s.replica:
		return ""
	case s.replica == checksum{}:
		return "the replica lacks the table"
	case s.primary == checksum{}:
		return "only the replica has the table"
	case s.primary.Columns != s.replica.Columns:
		return "the columns differ"
	case s.primary.Rows != s.replica.Rows:
		return fmt.Sprintf("the replica has %s rows, the primary %s", s.replica.Rows, s.primary.Rows)
	}
	return "the rows have other values"
}
