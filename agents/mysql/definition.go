package mysql

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
)

// This file describes a table without its rows. SHOW CREATE TABLE would not do: its counters and spelling differ between equal servers.

// tableKind is the server's table_type; "" for a table that does not exist.
type tableKind string

const (
	kindVersioned tableKind = "SYSTEM VERSIONED"
	kindSequence  tableKind = "SEQUENCE"
	kindView      tableKind = "VIEW"
)

// definition has a digest of each part.
type definition struct {
	Kind                           tableKind
	Columns, Keys, Triggers, Query string
}

// where selects a table's rows in information_schema.
func (t table) where() string {
	return " WHERE table_schema = " + quote(t.schema) + " AND table_name = " + quote(t.name)
}

func (c *session) kindOf(ctx context.Context, t table) (tableKind, error) {
	kind, err := c.word(ctx, "SELECT MAX(table_type) FROM information_schema.tables"+t.where())
	return tableKind(kind), err
}

func (c *session) definition(ctx context.Context, t table) (d definition, err error) {
	if d.Kind, err = c.kindOf(ctx, t); d.Kind == "" {
		return d, err
	}
	if d.Kind == kindView {
		d.Query, err = c.digest(ctx, "SELECT view_definition, check_option, security_type FROM information_schema.views"+t.where())
		return d, err
	}
	d.Columns, err = c.digest(ctx, "SELECT ordinal_position, column_name, data_type, character_maximum_length, numeric_precision, numeric_scale, is_nullable "+
		"FROM information_schema.columns"+t.where())
	if err != nil {
		return d, err
	}
	d.Keys, err = c.digest(ctx,
		"SELECT index_name, non_unique, seq_in_index, column_name, sub_part FROM information_schema.statistics"+t.where(),
		"SELECT column_name, referenced_table_schema, referenced_table_name, referenced_column_name FROM information_schema.key_column_usage"+t.where(),
		"SELECT constraint_type FROM information_schema.table_constraints"+t.where())
	if err != nil {
		return d, err
	}
	d.Triggers, err = c.digest(ctx, "SELECT trigger_name, action_timing, event_manipulation FROM information_schema.triggers "+
		"WHERE event_object_schema = "+quote(t.schema)+" AND event_object_table = "+quote(t.name))
	return d, err
}

// digest stands for the rows of some queries, in any order.
func (c *session) digest(ctx context.Context, queries ...string) (string, error) {
	var rows []string
	for _, query := range queries {
		if err := c.eachRow(ctx, query, func(row map[string]string) { rows = append(rows, fmt.Sprintf("%q", row)) }); err != nil {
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
