// Package dummy has the agents ocf:systole:Dummy, Stateful and Delay, which only record that they run. They are for
// tests, examples and simulations.
//
// Each instance has a state file, which survives a restart of the daemon but not a boot. Virtual nodes keep it in memory.
package dummy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/agents/support/nofollow"
	"systole/resources"
)

// Config is what the agents need of the node.
type Config struct {
	// Dir is for state files; "" keeps the state in memory.
	Dir string
	// Score sets the promotion score of Stateful's instances; nil leaves it.
	Score func(ctx context.Context, op resources.Op, score int) error
}

// Agent is Dummy, Stateful or Delay. It is safe for concurrent use.
type Agent struct {
	cfg    Config
	meta   *resources.Metadata
	states states
}

// New returns the agent of a type: "Dummy", "Stateful" or "Delay".
func New(typ string, cfg Config) *Agent {
	for _, m := range all {
		if m.Name == typ {
			a := &Agent{cfg: cfg, meta: m, states: files(cfg.Dir)}
			if cfg.Dir == "" {
				a.states = &memory{m: map[string]string{}}
			}
			return a
		}
	}
	panic("no dummy agent of type " + typ)
}

// states stores the state of each instance by the name of its state file: "started", "promoted", or "" for stopped.
type states interface {
	get(name string) (string, error)
	set(name, state string) error
}

// MetaData returns the agent's OCF metadata in XML.
func (a *Agent) MetaData(context.Context) ([]byte, error) { return a.meta.XML(), nil }

const (
	started  = "started"
	promoted = "promoted"
)

// Execute runs one operation.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	v, err := a.meta.Resolve(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	if op.Action != "status" && !a.meta.Offers(string(op.Action)) {
		return resources.Result{Code: resources.ErrUnimplemented, Reason: ocferr.Unsupported(a.meta.Name, op.Action).Error()}
	}
	if d := a.pause(v, op); d > 0 && !retry.Sleep(ctx, d) {
		return resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric, Reason: context.Cause(ctx).Error()}
	}
	name := cmp.Or(v.String("state"), a.meta.Name+"-"+strings.ReplaceAll(cmp.Or(op.Instance, op.Resource), "/", "_")+".state")
	state, err := a.states.get(name)
	if err != nil {
		return failed(err)
	}
	if a.meta.Name == "Dummy" && op.Action == resources.ActionStart && v.String("fail_start_on") != "" && v.String("fail_start_on") == op.Node {
		return resources.Result{Code: resources.ErrGeneric, Reason: "the start failed on purpose, because fail_start_on is set to " + op.Node}
	}
	return a.act(ctx, op, name, state)
}

func (a *Agent) act(ctx context.Context, op resources.Op, name, state string) resources.Result {
	needsRunning := op.Action == resources.ActionMigrateTo || op.Action == resources.ActionPromote || op.Action == resources.ActionDemote
	if needsRunning && state == "" {
		return resources.Result{Code: resources.NotRunning}
	}
	next, score := state, 0
	switch op.Action {
	case resources.ActionMonitor, "status":
		return resources.Result{Code: codes[state]}
	case resources.ActionStart, resources.ActionMigrateFrom:
		next = cmp.Or(state, started)
		score = scoreStarted
	case resources.ActionStop:
		next, score = "", scoreNone
	case resources.ActionMigrateTo:
		next = ""
	case resources.ActionPromote:
		next, score = promoted, scorePromoted
	case resources.ActionDemote:
		next, score = started, scoreStarted
	default: // notify, reload, validate-all: nothing to do
		return resources.Result{}
	}
	if err := a.states.set(name, next); err != nil {
		return failed(err)
	}
	if a.cfg.Score != nil && score != 0 && a.meta == &statefulMeta {
		if err := a.cfg.Score(ctx, op, score); err != nil {
			return resources.Result{Output: fmt.Sprintf("promotion score not set: %v", err)}
		}
	}
	return resources.Result{}
}

// The promotion scores of Pacemaker's Stateful; scoreNone takes it away.
const (
	scoreNone     = -1
	scoreStarted  = 5
	scorePromoted = 10
)

var codes = map[string]resources.Code{"": resources.NotRunning, started: resources.OK, promoted: resources.RunningPromoted}

func failed(err error) resources.Result {
	return resources.Result{Code: resources.ErrGeneric, Reason: err.Error()}
}

func (a *Agent) pause(v resources.Values, op resources.Op) time.Duration {
	if a.meta != &delayMeta {
		return v.Duration("op_sleep")
	}
	switch op.Action {
	case resources.ActionStart:
		return v.Duration("startdelay")
	case resources.ActionStop:
		return v.Duration("stopdelay")
	case resources.ActionMonitor:
		if !op.IsProbe() {
			return v.Duration("mondelay")
		}
	}
	return 0
}

// files keeps states in files of a directory, or where their absolute name says.
type files string

func (d files) path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(string(d), name)
}

func (d files) get(name string) (string, error) {
	b, err := nofollow.ReadFile(d.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if state := strings.TrimSpace(string(b)); state == promoted {
		return promoted, nil
	}
	return started, nil // an empty file, as touch makes it, is a running resource too
}

func (d files) set(name, state string) error {
	if state == "" {
		if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if err := nofollow.MkdirAll(filepath.Dir(d.path(name)), 0o755); err != nil {
		return err
	}
	return nofollow.WriteFile(d.path(name), []byte(state+"\n"), 0o644)
}

// memory keeps states of a virtual node.
type memory struct {
	mu sync.Mutex
	m  map[string]string
}

func (s *memory) get(name string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.m[name], nil
}

func (s *memory) set(name, state string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.m[name] = state
	return nil
}
