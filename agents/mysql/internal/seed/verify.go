package seed

import (
	"context"
	"fmt"
	"math/rand/v2"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/rpc"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// This file checks that a server can read the copy on which it has started. It starts even without the right keys,
// engines or compression plugins.

var keySetting = dialect.Phrase{"file_key_management_filename", "the keyring"}

// Verify fails if a newly installed copy has a table that this server cannot read but the primary can. It takes a third of the
// remaining time at most; if that is too little for all tables, it reads a random sample.
func (s *Seeder) Verify(ctx context.Context, primary func(context.Context) (string, error)) error {
	if !s.OnTrial() {
		return nil
	}
	reading, cancel := context.WithTimeout(ctx, timing.Remaining(ctx)/3)
	defer cancel()
	c := s.Server.Connect()
	defer c.Close()
	tables, err := storedTables(reading, c)
	if err != nil && reading.Err() == nil {
		return err
	}
	for _, i := range rand.Perm(len(tables)) {
		readErr := readRow(reading, c, tables[i])
		if reading.Err() != nil {
			break
		}
		if readErr != nil && !s.isBrokenOn(ctx, primary, tables[i]) {
			return fmt.Errorf("%s cannot read %s in the copy; give it the primary's plugins and keys (%s): %w",
				s.Node, tables[i], keySetting[s.Server.Dialect], readErr)
		}
	}
	if reading.Err() != nil {
		s.Log.Warn("there was no time to check all tables of the copy")
	}
	return ctx.Err()
}

// storedTables lists the tables to verify. It leaves out engines that might query another server, but includes tables
// with an unknown engine or none, which is how a table that cannot be opened appears.
func storedTables(ctx context.Context, c *session.Session) ([]session.Table, error) {
	const otherEngines = "SELECT UPPER(engine) FROM information_schema.engines WHERE support IN ('YES', 'DEFAULT') " +
		"AND UPPER(engine) NOT IN ('INNODB', 'ARIA', 'MYISAM', 'ROCKSDB')"
	return c.Tables(ctx, "table_schema NOT IN "+session.QuoteAll(session.SystemSchemas)+" AND table_type <> 'VIEW' "+
		"AND UPPER(IFNULL(engine, '')) NOT IN ("+otherEngines+")")
}

func readRow(ctx context.Context, c *session.Session, t session.Table) error {
	_, err := c.Rows(ctx, "SELECT 1 FROM "+session.Identifier(t.Schema)+"."+session.Identifier(t.Name)+" LIMIT 1")
	return err
}

// isBrokenOn reports whether the primary confirms that it cannot read t either.
func (s *Seeder) isBrokenOn(ctx context.Context, primary func(context.Context) (string, error), t session.Table) bool {
	ctx, cancel := context.WithTimeout(ctx, timing.Remaining(ctx)/3)
	defer cancel()
	node, err := primary(ctx)
	if err != nil || s.Daemons.Open == nil {
		return false
	}
	q := rpc.Request{Task: rpc.TaskReadable, Table: rpc.TableName{Schema: t.Schema, Name: t.Name}}
	readable, err := rpc.Ask[bool](ctx, s.Daemons, node, q)
	return err == nil && !readable
}

// IsReadable reports whether this server can read a table. It answers [rpc.TaskReadable].
func (s *Seeder) IsReadable(ctx context.Context, t rpc.TableName) (bool, error) {
	c := s.Server.Connect()
	defer c.Close()
	if err := c.Exec(ctx, "DO 1"); err != nil { // a failed login says nothing about the table
		return false, err
	}
	err := readRow(ctx, c, session.Table{Schema: t.Schema, Name: t.Name})
	return err == nil || session.IsLockTimeout(err), ctx.Err()
}
