package compare

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"systole/agents/mysql/internal/session"
)

// This file describes a table without its rows. SHOW CREATE TABLE would not do: its counters and spelling differ between equal servers.

// tableKind is the server's table_type; "" for a table that does not exist.
type tableKind string

const (
	kindVersioned tableKind = "SYSTEM VERSIONED"
	kindSequence  tableKind = "SEQUENCE"
	kindView      tableKind = "VIEW"
)

// definition describes a table by a digest of each of its aspects. Query is set only for a view.
type definition struct {
	Kind                           tableKind
	Columns, Keys, Triggers, Query string
}

// whereTable selects a table's rows in information_schema.
func whereTable(t session.Table) string {
	return " WHERE table_schema = " + session.Quote(t.Schema) + " AND table_name = " + session.Quote(t.Name)
}

func kindOf(ctx context.Context, c *session.Session, t session.Table) (tableKind, error) {
	kind, err := c.Value(ctx, "SELECT MAX(table_type) FROM information_schema.tables"+whereTable(t))
	return tableKind(kind), err
}

func readDefinition(ctx context.Context, c *session.Session, t session.Table) (d definition, err error) {
	if d.Kind, err = kindOf(ctx, c, t); d.Kind == "" {
		return d, err
	}
	if d.Kind == kindView {
		d.Query, err = digestRows(ctx, c, "SELECT view_definition, check_option, security_type FROM information_schema.views"+whereTable(t))
		return d, err
	}
	d.Columns, err = digestRows(ctx, c, "SELECT ordinal_position, column_name, data_type, character_maximum_length, numeric_precision, numeric_scale, is_nullable "+
		"FROM information_schema.columns"+whereTable(t))
	if err != nil {
		return d, err
	}
	d.Keys, err = digestRows(ctx, c,
		"SELECT index_name, non_unique, seq_in_index, column_name, sub_part FROM information_schema.statistics"+whereTable(t),
		"SELECT column_name, referenced_table_schema, referenced_table_name, referenced_column_name FROM information_schema.key_column_usage"+whereTable(t),
		"SELECT constraint_type FROM information_schema.table_constraints"+whereTable(t))
	if err != nil {
		return d, err
	}
	d.Triggers, err = digestRows(ctx, c, "SELECT trigger_name, action_timing, event_manipulation FROM information_schema.triggers "+
		"WHERE event_object_schema = "+session.Quote(t.Schema)+" AND event_object_table = "+session.Quote(t.Name))
	return d, err
}

// digestRows returns a hash of the rows of some queries, which does not depend on their order.
func digestRows(ctx context.Context, c *session.Session, queries ...string) (string, error) {
	var rows []string
	for _, query := range queries {
		add := func(row map[string]string) { rows = append(rows, fmt.Sprintf("%q", row)) }
		if err := c.EachRow(ctx, query, add); err != nil {
			return "", err
		}
	}
	slices.Sort(rows)
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, rows))), nil
}

func (k tableKind) noun() string {
	switch k {
	case kindView:
		return "view"
	case kindSequence:
		return "sequence"
	case kindVersioned:
		return "versioned table"
	}
	return "table"
}

// difference compares the primary's definition with a replica's; "" if they are equal.
func (d definition) difference(replica definition) string {
	switch {
	case d == replica:
		return ""
	case replica.Kind == "":
		return "the replica lacks the " + d.Kind.noun()
	case d.Kind == "":
		return "only the replica has the " + replica.Kind.noun()
	case d.Kind != replica.Kind:
		return fmt.Sprintf("the replica has a %s, the primary a %s", replica.Kind.noun(), d.Kind.noun())
	case d.Columns != replica.Columns:
		return "the columns differ"
	case d.Keys != replica.Keys:
		return "the keys or constraints differ"
	case d.Triggers != replica.Triggers:
		return "the triggers differ"
	}
	return "the view has another definition"
}
