package dbserver

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/mysql/internal/session"
)

// SchemaDirectories lists the directories of the databases. They change when a table is created, converted or dropped,
// but not when rows are written.
func (s Server) SchemaDirectories() (dirs []string) {
	entries, _ := os.ReadDir(s.DataDir)
	for _, e := range entries {
		if !e.Type().IsRegular() && !strings.HasPrefix(e.Name(), "#") { // such as #innodb_redo
			dirs = append(dirs, filepath.Join(s.DataDir, e.Name()))
		}
	}
	return dirs
}

// HasTableFiles reports whether the data directory has files of user tables. It also works while the server is stopped.
func (s Server) HasTableFiles() bool {
	return slices.ContainsFunc(s.SchemaDirectories(), func(dir string) bool {
		if slices.Contains(session.BuiltInSchemas, filepath.Base(dir)) {
			return false
		}
		files, _ := os.ReadDir(dir) // dir may be a socket file
		return slices.ContainsFunc(files, func(f os.DirEntry) bool {
			return slices.Contains([]string{".frm", ".ibd", ".sdi"}, filepath.Ext(f.Name()))
		})
	})
}

// HasTables is like HasTableFiles, but also asks the server, because a table in a shared tablespace of MySQL has no file.
func (s Server) HasTables(ctx context.Context, c *session.Session) (bool, error) {
	if s.HasTableFiles() {
		return true, nil
	}
	found, err := c.Rows(ctx, "SELECT 1 FROM information_schema.tables WHERE table_schema NOT IN "+session.QuoteAll(session.BuiltInSchemas)+" LIMIT 1")
	return len(found) > 0, err
}
