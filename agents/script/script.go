// Package script has four agents for what keepalived calls tracking and notification:
//
//   - ocf:systole:check keeps the result of a health check in a node attribute;
//   - ocf:systole:script runs the administrator's programs when a resource starts and stops, and a check at regular intervals;
//   - ocf:systole:track keeps the state of a link, or the number in a file, in a node attribute;
//   - ocf:systole:notify runs programs when a node becomes master, backup or faulty.
//
// None of them may ever keep an address from moving: a program that fails, or an attribute that
// cannot be written, is reported but does not fail the operation.
//
// A state file records that an instance is running; it survives a restart of the daemon, but not a reboot. The count
// of consecutive check results is kept in memory only, so after a restart the next result takes effect at once.
package script

import (
	"context"
	"errors"
	"sync"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// Metadata describes the agent.
var Metadata = resources.Metadata{
	Name: "script", Version: "1.0", API: "1.1",
	Short: "Runs your own start, stop and check programs",
	Long: "Runs one program when the resource starts on a node, another when it stops, and a check program at every monitor operation. In a group, the start and stop programs act as hooks that run when the group starts and stops. " +
		"If you clone the resource and set attribute=disk, for example, each node stores its check result in the node attribute disk. A location rule can then use that attribute, as in \"location web-by-disk web rule -inf: not_defined disk or disk eq 0\". " +
		"Each command must start with the absolute path of a program. Commands are not run by a shell: arguments are separated by spaces, and can be quoted. " +
		"If a node is lost, the resource starts on another node even though the stop program never ran on the lost node. Your programs must be able to handle this. For a service that must never run on two nodes at once, use a dedicated agent instead of this one.",
	Parameters: []resources.Parameter{
		{Name: "start", Type: resources.ParamString, Reloadable: true, Short: "Command to run when the resource starts", Long: "The start operation waits for the command to finish, but stops waiting shortly before the operation times out. An unfinished command keeps running in the background, even during a later stop or a restart of systoled. A nonzero exit status is logged but does not fail the start."},
		{Name: "stop", Type: resources.ParamString, Reloadable: true, Short: "Command to run when the resource stops", Long: "The stop operation waits for the command to finish, but stops waiting shortly before the operation times out. An unfinished command keeps running in the background. A nonzero exit status is logged but does not fail the stop."},
		{Name: "check", Type: resources.ParamString, Reloadable: true, Short: "Command to run at every monitor operation", Long: "The check passes if the command exits with status 0. It fails on any other status, or if the command does not finish within the monitor timeout."},
		{Name: "attribute", Type: resources.ParamString, Short: "Node attribute that holds the check result", Long: "The attribute is 1 while the check passes, 0 while it fails, and undefined until the first result. If this parameter is set, a failed check changes the attribute but does not make the resource fail. Without this parameter, a failed check makes the resource fail."},
		{Name: "rise", Type: resources.ParamInteger, Default: "1", Reloadable: true, Short: "Consecutive successes needed to become healthy", Long: "A failing check must pass this many times in a row before it is considered to be passing again."},
		{Name: "fall", Type: resources.ParamInteger, Default: "1", Reloadable: true, Short: "Consecutive failures needed to become unhealthy", Long: "A passing check must fail this many times in a row before it is considered to be failing."},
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

// Agent is the agent ocf:systole:script. It is safe for concurrent use.
type Agent struct {
	cfg Config

	mu     sync.Mutex // guards checks: results in a row, by instance
	checks map[string]*results
}

// results is the state of an instance's check, with the hysteresis of rise and fall.
type results struct {
	healthy bool // the state in effect
	streak  int  // how many consecutive results have contradicted it
}

// New returns the agent.
func New(cfg Config) *Agent { return &Agent{cfg: cfg, checks: map[string]*results{}} }

// MetaData returns the agent's OCF metadata in XML.
func (a *Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one operation.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	v, err := Metadata.Resolve(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	if err := commands(&Metadata, v, "start", "stop", "check"); err != nil {
		return ocferr.InvalidParameters(err)
	}
	for _, count := range []string{"rise", "fall"} {
		if v.Int(count) < 1 {
			return ocferr.InvalidParameters(Metadata.Wrong(count, "the value must be at least 1"))
		}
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
	return resources.Result{Code: resources.ErrUnimplemented, Reason: ocferr.Unsupported("script", op.Action).Error()}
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
	return successWith(note)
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
	return successWith(note)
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
	healthy, known := a.health(instance(op))
	if !known || !op.IsProbe() {
		failure = run(ctx, op, v.String("check"))
		healthy = a.count(instance(op), failure == nil, v.Int("rise"), v.Int("fall"))
	}
	name := v.String("attribute")
	if name == "" {
		res := successWith(failure)
		if !healthy {
			res.Code = resources.ErrGeneric
		}
		return res
	}
	value := map[bool]string{true: "1", false: "0"}[healthy]
	return successWith(errors.Join(failure, a.cfg.publish(ctx, op, name, value)))
}

// health returns whether the instance's check currently counts as passing. known is false before the first result.
func (a *Agent) health(instance string) (healthy, known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.checks[instance]
	return r != nil && r.healthy, r != nil
}

// count records a check result, and returns the health after applying rise and fall. The first result takes effect at once.
func (a *Agent) count(instance string, healthy bool, rise, fall int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.checks[instance]
	if r == nil {
		r = &results{healthy: healthy}
		a.checks[instance] = r
	}
	if healthy == r.healthy {
		r.streak = 0
		return healthy
	}
	need := fall
	if healthy {
		need = rise
	}
	r.streak++
	if r.streak >= need {
		r.healthy, r.streak = healthy, 0
	}
	return r.healthy
}
