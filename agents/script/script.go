// Package script has three agents for what keepalived calls tracking and notification:
//
//   - ocf:systole:script runs the administrator's programs where a resource begins and ends, and asks one regularly;
//   - ocf:systole:track keeps the state of a link, or the number in a file, in a node attribute;
//   - ocf:systole:notify tells programs whether a node is master, backup or faulty.
//
// None of them may ever keep an address from moving: what a program returns, and an attribute that
// cannot be written, are reported and are no failure.
//
// That an instance runs is in a state file, which outlives the daemon and not a boot. How often in a row
// a check has failed is in memory only: after a restart its next result counts.
package script

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// Metadata describes the agent.
var Metadata = resources.Metadata{
	Name: "script", Version: "1.0", API: "1.1",
	Short: "Runs programs of your own",
	Long: "Runs one program when it starts on a node, one when it stops, and asks a third one at every monitor. In a group, the first two are told that the group comes and goes. " +
		"As a clone with attribute, the third one tells location rules how each node is: location web-by-disk web rule -inf: not_defined disk or disk eq 0. " +
		"Commands name programs by their whole path; blanks separate arguments, quotes keep them, there is no shell. " +
		"When a node is lost, another one starts before anybody could run stop on the first: the programs must bear that. What must never run twice needs an agent of its own.",
	Parameters: []resources.Parameter{
		{Name: "start", Type: resources.ParamString, Reloadable: true, Short: "Command run at the start", Long: "The start waits for it until shortly before its timeout; then it goes on in the background, even beside a later stop. What it returns is logged and does not count."},
		{Name: "stop", Type: resources.ParamString, Reloadable: true, Short: "Command run at the stop", Long: "The stop waits for it until shortly before its timeout; then it goes on in the background. What it returns is logged and does not count."},
		{Name: "check", Type: resources.ParamString, Reloadable: true, Short: "Command run by every monitor", Long: "Exit status 0 is well; another one, or no end within the monitor's timeout, is a failure."},
		{Name: "attribute", Type: resources.ParamString, Short: "Node attribute for the check's result", Long: "It is 1 while the check is well and 0 when it is not, and the resource itself does not fail. Before the first result it is not defined. Left out, a failed check is a failure of the resource."},
		{Name: "rise", Type: resources.ParamInteger, Default: "1", Reloadable: true, Short: "Successes in a row that count", Long: "How many it takes after a failure."},
		{Name: "fall", Type: resources.ParamInteger, Default: "1", Reloadable: true, Short: "Failures in a row that count", Long: "How many it takes after a success."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "monitor", Timeout: "1500ms", Interval: "10s", Depth: "0"},
		{Name: "reload-agent", Timeout: "20s"},
		{Name: "validate-all", Timeout: "5s"},
		{Name: "meta-data", Timeout: "5s"},
	},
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
	if err := commands(&Metadata, v, "start", "stop", "check"); err != nil {
		return ocferr.Configured(err)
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

func (a *Agent) start(ctx context.Context, op resources.Op, v resources.Values) resources.Result {
	there, err := a.cfg.state("script", op).read(nil)
	if there || err != nil {
		return ocferr.Result(ctx, err)
	}
	note := a.cfg.hook(ctx, op, v.String("start"))
	if err := a.cfg.state("script", op).write(nil); err != nil {
		return ocferr.Result(ctx, err)
	}
	return told(note)
}

func (a *Agent) stop(ctx context.Context, op resources.Op, v resources.Values) resources.Result {
	there, err := a.cfg.state("script", op).read(nil)
	if !there || err != nil {
		return ocferr.Result(ctx, err)
	}
	note := a.cfg.hook(ctx, op, v.String("stop"))
	if name := v.String("attribute"); name != "" {
		note = errors.Join(note, a.cfg.publish(ctx, op, name, ""))
	}
	a.mu.Lock()
	delete(a.checks, instance(op))
	a.mu.Unlock()
	if err := a.cfg.state("script", op).remove(); err != nil {
		return ocferr.Result(ctx, err)
	}
	return told(note)
}

func (a *Agent) monitor(ctx context.Context, op resources.Op, v resources.Values) resources.Result {
	there, err := a.cfg.state("script", op).read(nil)
	switch {
	case err != nil:
		return ocferr.Result(ctx, err)
	case !there:
		return resources.Result{Code: resources.NotRunning}
	case v.String("check") == "", op.IsProbe() && v.String("attribute") == "":
		return resources.Result{}
	}
	// A probe writes the attribute too, because the cluster may have forgotten it together with the resource.
	var failure error
	well, known := a.counted(instance(op))
	if !known || !op.IsProbe() {
		failure = run(ctx, op, v.String("check"))
		well = a.count(instance(op), failure == nil, v.Int("rise"), v.Int("fall"))
	}
	name := v.String("attribute")
	if name == "" {
		res := told(failure)
		if !well {
			res.Code = resources.ErrGeneric
		}
		return res
	}
	value := map[bool]string{true: "1", false: "0"}[well]
	return told(errors.Join(failure, a.cfg.publish(ctx, op, name, value)))
}

// counted returns what counts, if there is a result.
func (a *Agent) counted(instance string) (well, known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.checks[instance]
	return r != nil && r.well, r != nil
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
