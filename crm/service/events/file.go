package events

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"

	"systole/crm/api"
)

// File is a [Storage] at the given path, with one JSON event per line. Appends are not synced: events lost in a power cut
// are derived from the log again, or fetched from other nodes.
type File string

// Load returns all valid lines. One invalid line is the remainder of a write that a crash has cut short; more are an error.
func (f File) Load() (out []api.HistoryEvent, err error) {
	b, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	damaged := 0
	for line := range bytes.Lines(b) {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var e api.HistoryEvent
		if json.Unmarshal(line, &e) != nil || e.ID == "" {
			damaged++
			continue
		}
		out = append(out, e)
	}
	if damaged > 1 {
		err = errors.Join(err, fmt.Errorf("%s: %d lines are damaged", f, damaged))
	}
	return out, err
}

// Append adds lines. It first writes a line break, in case a crash has left the last line incomplete.
func (f File) Append(events []api.HistoryEvent) error {
	if err := os.MkdirAll(filepath.Dir(string(f)), 0o700); err != nil {
		return err
	}
	w, err := os.OpenFile(string(f), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = w.Write(append([]byte("\n"), lines(events)...))
	return errors.Join(err, w.Close())
}

// Replace rewrites the file, and syncs it.
func (f File) Replace(events []api.HistoryEvent) error {
	if err := os.MkdirAll(filepath.Dir(string(f)), 0o700); err != nil {
		return err
	}
	return renameio.WriteFile(string(f), lines(events), 0o600)
}

func lines(events []api.HistoryEvent) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	for _, e := range events {
		_ = enc.Encode(e) // plain data, into memory
	}
	return b.Bytes()
}
