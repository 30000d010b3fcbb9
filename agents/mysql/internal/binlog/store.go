package binlog

import (
	"path/filepath"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
)

// Store gives access to the binary logs of one data directory, including logs that are stored outside it.
type Store struct {
	// DataDir is the server's data directory, against which relative paths are resolved.
	DataDir string
	// Dialect decides how the server completes a name.
	Dialect dialect.Dialect
	// Args are additional_parameters. A log that they name overrides all others.
	Args []string
	// Owner returns the server's user. Outside the data directory, only what that user could write is touched.
	Owner func() (disk.Owner, error)
}

// InData resolves a relative path against the data directory, as the server does.
func (s Store) InData(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(s.DataDir, path)
}
