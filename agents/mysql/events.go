package mysql

import (
	"context"
	"errors"
	"strings"
)

// Events of the server's scheduler run as their definers, whom read_only may not bind. A replica gets
// them parked (DISABLE ON SLAVE), and so they must be on a former primary, or it would write what
// nobody else has; the new primary is to run them instead.

// parkEvents makes this server's events those of a replica, on this server alone.
func (c *session) parkEvents(ctx context.Context) error {
	if err := c.exec(ctx, "SET SESSION sql_log_bin=0"); err != nil {
		return err
	}
	return errors.Join(c.alterEvents(ctx, "ENABLED", parkEvent[c.dialect]), c.exec(ctx, "SET SESSION sql_log_bin=1"))
}

// runEvents makes the parked ones run here; replicas park them again as they hear of it.
func (c *session) runEvents(ctx context.Context) error {
	return c.alterEvents(ctx, parkedEvent[c.dialect], "ENABLE")
}

func (c *session) alterEvents(ctx context.Context, status, to string) error {
	events, err := c.rows(ctx, "SELECT event_schema AS db, event_name AS name, definer AS definer FROM information_schema.events WHERE status="+quote(status))
	if err != nil {
		return err
	}
	for _, e := range events {
		at := strings.LastIndexByte(e["definer"], '@') // who alters it would become the definer
		definer := identifier(e["definer"][:max(0, at)]) + "@" + identifier(e["definer"][at+1:])
		if err := c.exec(ctx, "ALTER DEFINER="+definer+" EVENT "+identifier(e["db"])+"."+identifier(e["name"])+" "+to); err != nil {
			return err
		}
	}
	return nil
}

func identifier(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
