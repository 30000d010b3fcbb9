package systemd

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// stateFile is a JSON file in [Config.StateDir], which carries what one operation has found out about a unit to the
// next, also across a restart of the daemon. Without that directory, nothing is stored.
type stateFile[T any] struct{ dir, name string }

func (n stateFile[T]) path() string { return filepath.Join(n.dir, n.name) }

func (n stateFile[T]) read() (value T, found bool) {
	if n.dir == "" {
		return value, false
	}
	text, err := os.ReadFile(n.path())
	found = err == nil && json.Unmarshal(text, &value) == nil
	return value, found
}

func (n stateFile[T]) write(value T) (kept bool) {
	text, err := json.Marshal(value)
	if err != nil || n.dir == "" || os.MkdirAll(n.dir, 0o755) != nil {
		return false
	}
	return renameio.WriteFile(n.path(), text, 0o600, renameio.WithTempDir(n.dir)) == nil
}

func (n stateFile[T]) remove() {
	if n.dir != "" {
		_ = os.Remove(n.path()) // mostly there is none
	}
}
