package mysql

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"systole/agents/internal/upkeep"
)

// This file finds the settings and tables with which a power failure loses acknowledged writes. They are only ever a warning.

// fragileEngines do not sync a write before they acknowledge it. Aria does if the table is transactional.
var fragileEngines = []string{"MYISAM", "CSV", "ARCHIVE", "MEMORY"}

// hazard is the unsafe values of a variable, as [spelled] has them, and a safe one.
type hazard struct {
	unsafe []string // nil for all but the safe one
	safe   string
}

var hazards = map[string]hazard{
	"innodb_flush_log_at_trx_commit": {[]string{"OFF", "2"}, "1"},
	"innodb_doublewrite":             {[]string{"OFF", "DETECT_ONLY"}, "ON"},
	"innodb_flush_method":            {[]string{"NOSYNC", "LITTLESYNC"}, "O_DIRECT"},
	"default_storage_engine":         {fragileEngines, "InnoDB"},
	"enforce_storage_engine":         {fragileEngines, "InnoDB"},
	"sync_binlog":                    {nil, "1"},
}

func (h hazard) has(value string) bool {
	if h.unsafe == nil {
		return value != h.safe
	}
	return slices.Contains(h.unsafe, spelled(value))
}

// redoLog is the status variable that shows MySQL's ALTER INSTANCE DISABLE INNODB REDO_LOG, which speeds up an import and lasts.
const redoLog = "innodb_redo_log_enabled"

// accepted are the patterns of accept_nondurable.
type accepted []string

func parseAccepted(text string) (accepted, error) {
	patterns := strings.Fields(strings.ReplaceAll(text, ",", " "))
	for _, p := range patterns {
		_, malformed := path.Match(p, "")
		_, setting := hazards[p]
		meaningful := setting || p == redoLog || strings.ContainsAny(p, ".*")
		if malformed != nil || !meaningful {
			return nil, fmt.Errorf("%q is not a table such as shop.cache, a setting such as sync_binlog, or * for everything", p)
		}
	}
	return patterns, nil
}

func (a accepted) has(name string) bool {
	return slices.ContainsFunc(a, func(pattern string) bool {
		matches, _ := path.Match(pattern, name)
		return matches || pattern == "*"
	})
}

// fragileSettings names the unsafe ones among the variables of a server, with their repair.
func fragileSettings(variables map[string]string, but accepted, config string) error {
	if variables[redoLog] == "OFF" && !but.has(redoLog) {
		return errors.New("a power failure would destroy the database, because its redo log is disabled; run \"ALTER INSTANCE ENABLE INNODB REDO_LOG\"")
	}
	// Crash recovery rolls back what the binary log lacks, unless InnoDB has synced the commit itself, as MariaDB does with the value 3.
	binlogDecides := variables["log_bin"] == "ON" && variables["innodb_flush_log_at_trx_commit"] != "3"
	var found, repairs []string
	for _, name := range slices.Sorted(maps.Keys(hazards)) {
		matters := name != "sync_binlog" || binlogDecides
		if matters && hazards[name].has(variables[name]) && !but.has(name) {
			found = append(found, name+"="+variables[name])
			repairs = append(repairs, name+"="+hazards[name].safe)
		}
	}
	if found == nil {
		return nil
	}
	return fmt.Errorf("a power failure can lose acknowledged writes because of %s; set %s in %s on every node, then run \"SET GLOBAL\" or restart the server",
		strings.Join(found, ", "), strings.Join(repairs, ", "), config)
}

// checkSettings asks the running server, so it also sees SET GLOBAL.
func (s server) checkSettings(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, glanceWithin)
	defer cancel()
	c := s.local()
	defer c.Close()
	names := append(slices.Collect(maps.Keys(hazards)), "log_bin", "version")
	variables, err := c.show(ctx, "VARIABLES", names...)
	if err != nil {
		return upkeep.ErrUnknown
	}
	if !strings.Contains(variables["version"], "MariaDB") {
		status, err := c.show(ctx, "STATUS", redoLog)
		if err != nil {
			return upkeep.ErrUnknown
		}
		maps.Copy(variables, status)
	}
	return fragileSettings(variables, s.accepted, s.config)
}

// show reads those of some global VARIABLES, or of the STATUS, that this server has.
func (c *session) show(ctx context.Context, what string, names ...string) (map[string]string, error) {
	rows, err := c.rows(ctx, "SHOW GLOBAL "+what+" WHERE Variable_name IN "+quoteAll(names))
	values := map[string]string{}
	for _, row := range rows {
		values[strings.ToLower(row["Variable_name"])] = row["Value"]
	}
	return values, err
}

func quoteAll(words []string) string {
	var quoted []string
	for _, w := range words {
		quoted = append(quoted, quote(w))
	}
	return "(" + strings.Join(quoted, ", ") + ")"
}

var systemSchemas = []string{"mysql", "sys", "information_schema", "performance_schema"}

// schemaDirectories change whenever a table is created, converted or dropped, and not when rows are written.
func (s server) schemaDirectories() (dirs []string) {
	entries, _ := os.ReadDir(s.datadir)
	for _, e := range entries {
		if !e.Type().IsRegular() && !strings.HasPrefix(e.Name(), "#") { // such as #innodb_redo
			dirs = append(dirs, filepath.Join(s.datadir, e.Name()))
		}
	}
	return dirs
}

type table struct{ schema, name, engine string }

// checkTables asks only for columns that the server knows without opening a table, except in schemas with Aria tables.
func (s server) checkTables(ctx context.Context) error {
	if slices.Contains(s.accepted, "*") {
		return nil
	}
	c := s.local()
	defer c.Close()
	found, err := c.tables(ctx, "table_schema NOT IN "+quoteAll(systemSchemas)+" AND UPPER(engine) IN "+quoteAll(append([]string{"ARIA"}, fragileEngines...)))
	if err != nil {
		return upkeep.ErrUnknown
	}
	var fragile []table
	asked := map[string]bool{}
	for _, t := range found {
		switch {
		case t.engine != "Aria":
			fragile = append(fragile, t)
		case !asked[t.schema]:
			asked[t.schema] = true
			unlogged, err := c.tables(ctx, "table_schema = "+quote(t.schema)+" AND engine = 'Aria' AND create_options NOT LIKE '%transactional=1%'")
			if err != nil {
				return upkeep.ErrUnknown
			}
			fragile = append(fragile, unlogged...)
		}
	}
	return fragileTables(slices.DeleteFunc(fragile, func(t table) bool { return s.accepted.has(t.schema + "." + t.name) }))
}

// tables lists those that meet a condition, sorted.
func (c *session) tables(ctx context.Context, condition string) (found []table, err error) {
	rows, err := c.rows(ctx, "SELECT table_schema AS s, table_name AS t, engine AS e FROM information_schema.tables WHERE "+condition+" ORDER BY 1, 2")
	for _, row := range rows {
		found = append(found, table{row["s"], row["t"], row["e"]})
	}
	return found, err
}

var plainName = regexp.MustCompile(`^[A-Za-z_]\w*\.\w+$`)

// String is the name for a statement.
func (t table) String() string {
	if name := t.schema + "." + t.name; plainName.MatchString(name) {
		return name
	}
	return identifier(t.schema) + "." + identifier(t.name)
}

// mostNamed is how many tables a warning names.
const mostNamed = 3

func fragileTables(tables []table) error {
	if len(tables) == 0 {
		return nil
	}
	var names []string
	for _, t := range tables[:min(len(tables), mostNamed)] {
		names = append(names, fmt.Sprintf("%s (%s)", t, t.engine))
	}
	list := strings.Join(names, ", ")
	if len(tables) > mostNamed {
		list += fmt.Sprintf(" and %d more", len(tables)-mostNamed)
	}
	return fmt.Errorf("a power failure can lose acknowledged writes to %s; run \"ALTER TABLE %s ENGINE=InnoDB\" for each such table, "+
		"or list it in the parameter accept_nondurable", list, tables[0])
}
