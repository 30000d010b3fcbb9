// Package script is the agent ocf:systole:script: programs of the
// administrator's own, run where and when a resource begins and ends, and one
// that is asked regularly. It takes over what keepalived called notify scripts
// and tracked scripts.
//
// That it runs is in a state file for each instance, which outlives the daemon and not a
// boot. How often in a row the check has failed is in memory only: after a restart its next result counts.
package script

import (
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
	"systole/agents/process"
	"systole/resources"
)

// Metadata describes the agent.
var Metadata = resources.Metadata{
	Name: "script", Version: "1.0", API: "1.0",
	Short: "Runs programs of your own",
	Long: "Runs one program when it starts on a node, one when it stops, and asks a third one at every monitor. In a group, the first two are told that the group comes and goes. " +
		"As a clone with attribute, the third one tells location rules how each node is: location web-by-disk web rule -inf: disk eq 0. " +
		"Commands name programs by their whole path; blanks separate arguments, quotes keep them, there is no shell. " +
		"When a node is lost, another one starts before anybody could run stop on the first: the programs must bear that. What must never run twice needs an agent of its own.",
	Parameters: []resources.Parameter{
		{Name: "start", Type: resources.ParamString, Reloadable: true, Short: "Command run at the start", Long: "What it returns is logged and does not count."},
		{Name: "stop", Type: resources.ParamString, Reloadable: true, Short: "Command run at the stop", Long: "What it returns is logged and does not count."},
		{Name: "check", Type: resources.ParamString, Reloadable: true, Short: "Command run by every monitor", Long: "Exit status 0 is well; another one, or no end within the monitor's timeout, is a failure."},
		{Name: "attribute", Type: resources.ParamString, Short: "Node attribute for the check's result", Long: "It is 1 while the check is well and 0 when it is not, and the resource itself does not fail. Left out, a failed check is a failure of the resource."},
		{Name: "rise", Type: resources.ParamInteger, Default: "1", Reloadable: true, Short: "Successes in a row that count", Long: "How many it takes after a failure."},
		{Name: "fall", Type: resources.ParamInteger, Default: "1", Reloadable: true, Short: "Failures in a row that count", Long: "How many it takes after a success."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "monitor", Timeout: "2s", Interval: "10s", Depth: "0"},
		{Name: "reload-agent", Timeout: "20s"},
		{Name: "validate-all", Timeout: "5s"},
		{Name: "meta-data", Timeout: "5s"},
	},
}

// Config is what the agent needs of the node.
type Config struct {
	Dir string // for state files
	// Attribute sets a transient attribute of this node, or removes it when value is "".
	Attribute func(ctx context.Context, op resources.Op, name, value string) error
}

// Agent is safe for concurrent use.
type Agent struct {
	cfg Config

	mu     sync.Mutex // guards checks: results in a row, by instance
	checks map[string]*results
}

// results are what the check of an instance said last.
type results struct {
	well bool // what counts
	row  int  // how many in a row said otherwise
}

// New makes the agent.
func New(cfg Config) *Agent { return &Agent{cfg: cfg, checks: map[string]*results{}} }

// MetaData is the OCF document.
func (a *Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one operation.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	v, err := Metadata.Resolve(op.Params)
	if err != nil {
		return ocferr.Configured(err)
	}
	for _, name := range []string{"start", "stop", "check"} {
		if _, err := command(v.String(name)); err != nil {
			return ocferr.Configured(Metadata.Wrong(name, "%v", err))
		}
	}
	if v.Int("rise") < 1 || v.Int("fall") < 1 {
		return ocferr.Configured(Metadata.Wrong("rise", "rise and fall are 1 at least"))
	}
	switch op.Action {
	case resources.ActionStart:
		return a.start(ctx, op, v)
	case resources.ActionStop:
		return a.stop(ctx, op, v)
	case resources.ActionMonitor, "status":
		return a.monitor(ctx, op, v)
	case "reload-agent", "validate-all":
		return resources.Result{}
	}
	return resources.Result{Code: resources.ErrUnimplemented, Reason: fmt.Sprintf("script has no action %s", op.Action)}
}

// command cuts a command line; "" means no command.
func command(s string) ([]string, error) {
	words, err := process.Words(s)
	if err == nil && len(words) > 0 && !filepath.IsAbs(words[0]) {
		err = fmt.Errorf("%q: name the program by its whole path", words[0])
	}
	return words, err
}

func (a *Agent) file(op resources.Op) string {
	return filepath.Join(a.cfg.Dir, "script-"+strings.ReplaceAll(instance(op), "/", "_")+".state")
}

func instance(op resources.Op) string {
	if op.Instance != "" {
		return op.Instance
	}
	return op.Resource
}

func (a *Agent) runs(op resources.Op) (bool, error) {
	_, err := os.Stat(a.file(op))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (a *Agent) start(ctx context.Context, op resources.Op, v resources.Values) resources.Result {
	there, err := a.runs(op)
	if there || err != nil {
		return ocferr.Result(ctx, err)
	}
	note := run(ctx, op, v.String("start"))
	if err := os.MkdirAll(a.cfg.Dir, 0o755); err != nil {
		return ocferr.Result(ctx, err)
	}
	if err := os.WriteFile(a.file(op), nil, 0o644); err != nil {
		return ocferr.Result(ctx, err)
	}
	return told(note)
}

func (a *Agent) stop(ctx context.Context, op resources.Op, v resources.Values) resources.Result {
	there, err := a.runs(op)
	if !there || err != nil {
		return ocferr.Result(ctx, err)
	}
	note := run(ctx, op, v.String("stop"))
	if name := v.String("attribute"); name != "" {
		if err := a.cfg.Attribute(ctx, op, name, ""); err != nil {
			note = errors.Join(note, err)
		}
	}
	a.mu.Lock()
	delete(a.checks, instance(op))
	a.mu.Unlock()
	if err := os.Remove(a.file(op)); err != nil {
		return ocferr.Result(ctx, err)
	}
	return told(note)
}

// told is a success with what there is to say about it.
func told(note error) resources.Result {
	if note == nil {
		return resources.Result{}
	}
	res := resources.Result{Reason: note.Error(), Output: note.Error()}
	if f, ok := errors.AsType[failed](note); ok {
		res.Output = f.with(f.exit.Text())
	}
	return res
}

// failed is the error of a program that has not exited with status 0.
type failed struct {
	program string
	exit    process.Exit
}

func (f failed) Error() string { return f.with(f.exit.LastLine()) }

func (f failed) with(words string) string {
	return strings.TrimSuffix(fmt.Sprintf("%s: exit status %d: %s", f.program, f.exit.Code, words), ": ")
}

// margin is left of an operation's time when a program is ended, so that its failure is a result and not a timeout.
const margin = 500 * time.Millisecond

// run runs a command; "" means that there is none.
func run(ctx context.Context, op resources.Op, line string) error {
	words, err := command(line)
	if err != nil || len(words) == 0 {
		return err
	}
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end.Add(-margin))
		defer cancel()
	}
	exit, err := process.Run(ctx, process.Command{Path: words[0], Args: words[1:], Service: op.Action == resources.ActionStart, Env: []string{
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8",
		"OCF_RESOURCE_INSTANCE=" + instance(op), "SYSTOLE_NODE=" + op.Node,
	}})
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", words[0], err)
	case exit.Code != 0:
		return failed{words[0], exit}
	}
	return nil
}

func (a *Agent) monitor(ctx context.Context, op resources.Op, v resources.Values) resources.Result {
	there, err := a.runs(op)
	switch {
	case err != nil:
		return ocferr.Result(ctx, err)
	case !there:
		return resources.Result{Code: resources.NotRunning}
	case op.IsProbe() || v.String("check") == "":
		return resources.Result{}
	}
	failure := run(ctx, op, v.String("check"))
	well := a.count(instance(op), failure == nil, v.Int("rise"), v.Int("fall"))
	name := v.String("attribute")
	if name == "" {
		res := told(failure)
		if !well {
			res.Code = resources.ErrGeneric
		}
		return res
	}
	value := map[bool]string{true: "1", false: "0"}[well]
	if err := a.cfg.Attribute(ctx, op, name, value); err != nil {
		return ocferr.Result(ctx, fmt.Errorf("attribute %s: %w", name, err))
	}
	return told(failure)
}

// count adds a result and returns what counts. The first one does at once.
func (a *Agent) count(instance string, well bool, rise, fall int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.checks[instance]
	if r == nil {
		r = &results{well: well}
		a.checks[instance] = r
	}
	if well == r.well {
		r.row = 0
		return well
	}
	need := fall
	if well {
		need = rise
	}
	if r.row++; r.row >= need {
		r.well, r.row = well, 0
	}
	return r.well
}
