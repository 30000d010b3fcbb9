package session

import (
	"context"
	"regexp"
)

// UserTables returns the user's tables, views and sequences, except MEMORY tables, whose rows are lost at a restart.
func (c *Session) UserTables(ctx context.Context) ([]Table, error) {
	return c.Tables(ctx, "table_schema NOT IN "+QuoteAll(BuiltInSchemas)+" AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED', 'SEQUENCE', 'VIEW') AND UPPER(IFNULL(engine, '')) <> 'MEMORY'")
}

// SystemSchemas belong to the server itself.
var SystemSchemas = []string{"mysql", "sys", "information_schema", "performance_schema"}

// Table is a table, a sequence, or a view, which has no engine.
type Table struct{ Schema, Name, Engine string }

// Tables lists the tables that meet an SQL condition on information_schema.tables, sorted.
func (c *Session) Tables(ctx context.Context, condition string) (found []Table, err error) {
	rows, err := c.Rows(ctx, "SELECT table_schema AS s, table_name AS t, engine AS e FROM information_schema.tables WHERE "+condition+" ORDER BY 1, 2")
	for _, row := range rows {
		found = append(found, Table{row["s"], row["t"], row["e"]})
	}
	return found, err
}

var plainName = regexp.MustCompile(`^[A-Za-z_]\w*\.\w+$`)

// String returns schema.name, quoted only if SQL needs that.
func (t Table) String() string {
	if name := t.Schema + "." + t.Name; plainName.MatchString(name) {
		return name
	}
	return Identifier(t.Schema) + "." + Identifier(t.Name)
}

// MostNamed is the maximum number of tables that a warning lists by name.
const MostNamed = 3

// BuiltInSchemas hold no data of the user's.
var BuiltInSchemas = append([]string{"systole"}, SystemSchemas...)
