package ipvs

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"time"

	"github.com/google/renameio/v2"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/fullnat"
	"systole/agents/ipvs/table"
)

// record is the state file that outlasts a crash of the director's process. It lists what a stop must undo, and exists
// from the beginning of the start to the end of the stop.
type record struct {
	Role       control.Role `json:"role"`
	Promotable bool         `json:"promotable"`
	// Owned are services that are, or were about to be, in the kernel because of us.
	Owned []table.Key `json:"owned"`
	// Daemons are the sync daemons we may have started.
	Daemons []table.DaemonState `json:"daemons"`
	// Former are the values of settings before we changed them, by path below /proc/sys.
	Former map[string]string `json:"former"`
	// Timeouts are the kernel's original connection timeouts, or nil if we have not changed them.
	Timeouts *table.Timeouts `json:"timeouts,omitempty"`
	// FullNAT names, for each address family, the firewall backend in which we may have rules.
	FullNAT map[table.Family]fullnat.Backend `json:"fullnat,omitempty"`
	// Respawned is when a monitor last had to start the process again.
	Respawned time.Time `json:"respawned,omitzero"`
}

// readRecord reads the file; nil without one.
func readRecord(path string) (*record, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r := &record{}
	if err := json.Unmarshal(data, r); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

func (r *record) write(path string) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return renameio.WriteFile(path, append(data, '\n'), 0o600)
}

// with returns a copy of a map with one more entry.
func with[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	next := maps.Clone(m)
	if next == nil {
		next = map[K]V{}
	}
	next[key] = value
	return next
}

func without[K comparable, V any](m map[K]V, key K) map[K]V {
	next := maps.Clone(m)
	delete(next, key)
	return next
}
