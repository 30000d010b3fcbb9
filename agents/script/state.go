package script

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"systole/agents/support/netquery/silence"
	"systole/resources"
)

// This file has what the agents keep on the node and in the cluster: state files and attributes.

// Config is what the agents need of the node.
type Config struct {
	Dir string // for state files
	// Attribute sets a transient attribute of this node, or removes it when value is "".
	Attribute func(ctx context.Context, op resources.Op, name, value string) error
	Log       *slog.Logger // nil discards
	// Silences are the devices on which the cluster hears nobody. Nil means none.
	Silences *silence.List
	// Hide takes an operation's secrets out of a text for the log. It may be nil.
	Hide func(op resources.Op, text string) string
}

// loggable returns the text of an error, which may quote a program or a server, without the operation's secrets.
func (c Config) loggable(op resources.Op, err error) string {
	switch {
	case err == nil:
		return ""
	case c.Hide == nil:
		return err.Error()
	}
	return c.Hide(op, err.Error())
}

func instance(op resources.Op) string { return cmp.Or(op.Instance, op.Resource) }

// stateFile exists while an instance runs. It is empty, or has JSON.
type stateFile string

func (c Config) state(agent string, op resources.Op) stateFile {
	return stateFile(filepath.Join(c.Dir, agent+"-"+strings.ReplaceAll(instance(op), "/", "_")+".state"))
}

// read reports whether the instance runs, and fills in its state unless that is nil.
func (f stateFile) read(state any) (runs bool, err error) {
	doc, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil && state != nil {
		_ = json.Unmarshal(doc, state) // a damaged file must not keep the instance from stopping
	}
	return err == nil, err
}

func (f stateFile) write(state any) (err error) {
	var doc []byte
	if state != nil {
		if doc, err = json.Marshal(state); err != nil {
			return err
		}
	}
	dir := filepath.Dir(string(f))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return renameio.WriteFile(string(f), doc, 0o644, renameio.WithTempDir(dir))
}

// remove records that the instance has stopped. A missing file is not an error.
func (f stateFile) remove() error {
	if err := os.Remove(string(f)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// publishTimeout bounds the wait for a cluster that has no DC at the moment. The next monitor writes the attribute again.
const publishTimeout = 3 * time.Second

// publish sets an attribute of this node, or removes it when value is "".
func (c Config) publish(ctx context.Context, op resources.Op, name, value string) error {
	end := time.Now().Add(publishTimeout)
	if deadline, ok := ctx.Deadline(); ok && deadline.Add(-margin/5).Before(end) {
		end = deadline.Add(-margin / 5)
	}
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	if err := c.Attribute(ctx, op, name, value); err != nil {
		return fmt.Errorf("attribute %s: %w", name, err)
	}
	return nil
}
