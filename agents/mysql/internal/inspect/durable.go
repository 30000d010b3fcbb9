package inspect

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/agents/internal/routinecheck"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// This file finds the settings and tables with which a power failure loses acknowledged writes. They are only ever a warning.

// checkSettings warns of unsafe variables. It asks the running server, so it also sees SET GLOBAL.
func (n inspector) checkSettings(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timing.WarningTimeout)
	defer cancel()
	c := n.server.Connect()
	defer c.Close()
	names := append(slices.Collect(maps.Keys(optionfile.Hazards)), "log_bin", "version")
	variables, err := c.Show(ctx, "VARIABLES", names...)
	if err != nil {
		return routinecheck.ErrUnknown
	}
	if !strings.Contains(variables["version"], "MariaDB") {
		status, err := c.Show(ctx, "STATUS", optionfile.RedoLog)
		if err != nil {
			return routinecheck.ErrUnknown
		}
		maps.Copy(variables, status)
	}
	return optionfile.FragileSettings(variables, n.server.Accepted, n.server.Config)
}

// checkTables warns of tables that are not crash-safe. Its queries open no table, except in schemas with Aria tables.
func (n inspector) checkTables(ctx context.Context) error {
	if slices.Contains(n.server.Accepted, "*") {
		return nil
	}
	c := n.server.Connect()
	defer c.Close()
	found, err := c.Tables(ctx, "table_schema NOT IN "+session.QuoteAll(session.SystemSchemas)+" AND UPPER(engine) IN "+session.QuoteAll(append([]string{"ARIA"}, optionfile.FragileEngines...)))
	if err != nil {
		return routinecheck.ErrUnknown
	}
	var fragile []session.Table
	asked := map[string]bool{} // the schemas already searched for non-transactional Aria tables
	for _, t := range found {
		switch {
		case t.Engine != "Aria":
			fragile = append(fragile, t)
		case !asked[t.Schema]:
			asked[t.Schema] = true
			unlogged, err := c.Tables(ctx, "table_schema = "+session.Quote(t.Schema)+" AND engine = 'Aria' AND create_options NOT LIKE '%transactional=1%'")
			if err != nil {
				return routinecheck.ErrUnknown
			}
			fragile = append(fragile, unlogged...)
		}
	}
	return fragileTables(slices.DeleteFunc(fragile,
		func(t session.Table) bool { return n.server.Accepted.Has(t.Schema + "." + t.Name) }))
}

func fragileTables(tables []session.Table) error {
	if len(tables) == 0 {
		return nil
	}
	var names []string
	for _, t := range tables[:min(len(tables), session.MostNamed)] {
		names = append(names, fmt.Sprintf("%s (%s)", t, t.Engine))
	}
	list := strings.Join(names, ", ")
	if len(tables) > session.MostNamed {
		list += fmt.Sprintf(" and %d more", len(tables)-session.MostNamed)
	}
	return fmt.Errorf("a power failure can lose acknowledged writes to %s; run \"ALTER TABLE %s ENGINE=InnoDB\" for each such table, "+
		"or list it in the parameter accept_nondurable", list, tables[0])
}
