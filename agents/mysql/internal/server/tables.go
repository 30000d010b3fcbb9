package server

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/mysql/internal/session"
)

// This file tells whether a server has data of the user's.

// SchemaDirectories change whenever a table is created, converted or dropped, and not when rows are written.
func (s Server) SchemaDirectories() (dirs []string) {
	entries, _ := os.ReadDir(s.DataDir)
	for _, e := range entries {
		if !e.Type().IsRegular() && !strings.HasPrefix(e.Name(), "#") { // such as #innodb_redo
			dirs = append(dirs, filepath.Join(s.DataDir, e.Name()))
		}
	}
	return dirs
}

// HasTableFiles looks into the data directory, so it also works while the server is stopped.
func (s Server) HasTableFiles() bool {
	return slices.ContainsFunc(s.SchemaDirectories(), func(dir string) bool {
		if slices.Contains(session.BuiltInSchemas, filepath.Base(dir)) {
			return false
		}
		files, _ := os.ReadDir(dir) // it may be a socket
		return slices.ContainsFunc(files, func(f os.DirEntry) bool {
			return slices.Contains([]string{".frm", ".ibd", ".sdi"}, filepath.Ext(f.Name()))
		})
	})
}

// HasTables also asks the server, because a table in one of MySQL's shared tablespaces has no file.
func (s Server) HasTables(ctx context.Context, c *session.Session) (bool, error) {
	if s.HasTableFiles() {
		return true, nil
	}
	found, err := c.Rows(ctx, "SELECT 1 FROM information_schema.tables WHERE table_schema NOT IN "+session.QuoteAll(session.BuiltInSchemas)+" LIMIT 1")
	return len(found) > 0, err
}
