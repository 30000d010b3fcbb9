// Package fence runs fence agents (/usr/sbin/fence_*) through the standard-input protocol of the fence agent API, both
// for a single call ([Agent.Use]) and as resources of class stonith ([Agent.Execute]).
//
// Package crm/control/fencing decides which device fences whom, in what order, and with what delays and retries.
package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"systole/agents/fence/sbd"
	"systole/agents/support/process"
	"systole/resources"
)

// Config is where the agents are.
type Config struct {
	SbinDir string // default /usr/sbin
	RunDir  string // remembers which devices were started here; default /run/resource-agents
	// Nodes says how many nodes check the same devices; nil means at most two. It is a pointer so that a Config stays comparable.
	Nodes *func() int
}

const prefix = "fence_"

func (c Config) sbin() string { return cmp.Or(c.SbinDir, "/usr/sbin") }
func (c Config) run() string  { return cmp.Or(c.RunDir, "/run/resource-agents") }

// Call is one use of a device.
type Call struct {
	// Params are the device's, pcmk_* ones included.
	Params map[string]string
	// Action: on, off, reboot, status, monitor, list, list-status, validate-all or metadata.
	Action string
	// Target is the node, and Port its name on the device. Both are empty for an action without a target. NodeID may be
	// empty.
	Target, Port, NodeID string
	// Boot is the newest known boot of the target. Only sbd needs it.
	Boot uint64
	// Check is set if the call only tests the device.
	Check Check
}

// Agent is one fence agent. It is safe for concurrent use.
type Agent struct {
	cfg  Config
	typ  string
	path string

	mu   sync.Mutex // guards meta and doc, which are cached because each query starts Python
	meta *resources.Metadata
	doc  []byte

	logins sync.Map // from loginKey to *login
}

// Find returns the agent of a type, such as "fence_ipmilan".
func (c Config) Find(typ string) (*Agent, error) {
	path := filepath.Join(c.sbin(), typ)
	if !strings.HasPrefix(typ, prefix) || strings.ContainsRune(typ, '/') {
		return nil, fmt.Errorf("stonith:%s: fence agent names must begin with %s", typ, prefix)
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("fence agent %s is not installed: %s does not exist", typ, path)
	case err != nil:
		return nil, fmt.Errorf("cannot access the fence agent %s: %w", typ, err)
	case info.IsDir() || info.Mode()&0o111 == 0:
		return nil, fmt.Errorf("fence agent %s: %s is not executable", typ, path)
	}
	return &Agent{cfg: c, typ: typ, path: path}, nil
}

// Types returns the fence agents installed, sorted.
func (c Config) Types() (types []string) {
	paths, _ := filepath.Glob(filepath.Join(c.sbin(), prefix+"*"))
	for _, p := range paths {
		if _, err := c.Find(filepath.Base(p)); err == nil {
			types = append(types, filepath.Base(p))
		}
	}
	return types
}

// MetaData returns the agent's metadata in XML.
func (a *Agent) MetaData(ctx context.Context) ([]byte, error) {
	_, doc, err := a.metadata(ctx)
	return doc, err
}

func (a *Agent) metadata(ctx context.Context) (*resources.Metadata, []byte, error) {
	a.mu.Lock()
	meta, doc := a.meta, a.doc
	a.mu.Unlock()
	if meta != nil {
		return meta, doc, nil
	}
	exit, err := a.exec(ctx, "action=metadata\n", false)
	if err == nil && exit.Code != 0 {
		err = fmt.Errorf("exit %d: %s", exit.Code, reason(exit.Text()))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot get the metadata of %s: %w", a.typ, err)
	}
	if meta, err = resources.ParseMetadata(exit.Stdout); err != nil {
		return nil, nil, fmt.Errorf("cannot parse the metadata of %s: %w", a.typ, err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.meta, a.doc = meta, exit.Stdout
	return meta, exit.Stdout, nil
}

// environment is that of fence agents. They get their parameters on standard input.
var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}

func (a *Agent) exec(ctx context.Context, input string, urgent bool) (process.Exit, error) {
	if ctx.Err() != nil {
		return process.Exit{}, fmt.Errorf("the fence agent was not started: %w", context.Cause(ctx))
	}
	exit, err := process.Run(ctx, process.Command{Path: a.path, Env: environment, Stdin: []byte(input), Urgent: urgent, Abrupt: urgent})
	if err == nil && exit.Killed {
		err = fmt.Errorf("the fence agent did not finish in time: %w", context.Cause(ctx))
	}
	return exit, err
}

// Use calls the device once. Only Code OK with StatusDone is success; for status, Code 2 means that the target is off.
// If the device has no reboot action, it gets off and then on, and the target counts as fenced once off has succeeded.
func (a *Agent) Use(ctx context.Context, c Call) resources.Result {
	if a.typ == resources.FenceSBD && c.Target != "" {
		return bySBD(ctx, sbd.Machine{Run: sbd.Installed}, c)
	}
	meta, doc, err := a.metadata(ctx)
	if err != nil {
		return failure(ctx, err)
	}
	if c.Action == "metadata" {
		return resources.Result{Stdout: doc}
	}
	if c.Action != "reboot" || meta.Offers("reboot") {
		return a.rateLimited(ctx, meta, c, func() resources.Result { return a.once(ctx, meta, c) })
	}
	c.Action = actionName(c.Params, "off")
	res := a.once(ctx, meta, c)
	if res.Status != resources.StatusDone || res.Code != resources.OK {
		return res
	}
	c.Action = actionName(c.Params, "on")
	if on := a.once(ctx, meta, c); on.Code != resources.OK || on.Status != resources.StatusDone {
		res.Output = fmt.Sprintf("%s was powered off, but could not be powered back on: %s", c.Target, on.Reason)
	}
	return res
}

// actionName returns the device's name for an action, which pcmk_off_action and the like can change.
func actionName(params map[string]string, action string) string {
	return cmp.Or(params["pcmk_"+action+"_action"], action)
}

// statusOff is what "status" exits with for a target that is off.
const statusOff = 2

func (a *Agent) once(ctx context.Context, meta *resources.Metadata, c Call) resources.Result {
	c.Params = withoutOwnTimeouts(meta, c.Params)
	input, err := Input(meta, c)
	if err != nil {
		return resources.Result{Status: resources.StatusDone, Code: resources.ErrConfigured, Reason: err.Error()}
	}
	exit, err := a.exec(ctx, input, c.Target != "") // a call with a target is urgent, because a recovery may wait for it
	login := loginSettings(meta, c.Params)
	if err != nil {
		res := failure(ctx, err)
		res.Output = exit.Text()
		if logged := lastError(res.Output); logged != "" { // anything else that it has printed, such as Python's warnings, is not the cause
			res.Reason += ": " + logged
		}
		if res.Status == resources.StatusTimeout {
			res.Reason += advice(login)
		}
		return res
	}
	res := resources.Result{Output: exit.Text(), Stdout: exit.Stdout}
	switch {
	case exit.Code == 0:
	case exit.Code == statusOff && c.Action == actionName(c.Params, "status"):
		res.Code = statusOff
	default:
		res.Code, res.Reason = resources.ErrGeneric, fmt.Sprintf("%s %s: exit %d: %s", a.typ, c.Action, exit.Code, reason(res.Output))
		// A monitor does nothing but log in, so advise checking the login, unless the agent rejected its parameters first.
		if c.Action == actionName(c.Params, "monitor") && login != nil && !usageHint.MatchString(res.Output) {
			res.Reason += advice(login)
		}
	}
	return res
}

// ownTimeouts are a fence agent's internal timeouts, of a few seconds each. disable_timeout sets them all to 0 (unlimited).
var ownTimeouts = []string{"login_timeout", "power_timeout", "shell_timeout"}

// withoutOwnTimeouts disables the agent's own timeouts, except for those that the user has set, so that the cluster's applies.
func withoutOwnTimeouts(meta *resources.Metadata, params map[string]string) map[string]string {
	const disable = "disable_timeout"
	isSet := func(name string) bool { return params[name] != "" }
	if meta.Parameter(disable) == nil || isSet(disable) {
		return params
	}
	all := map[string]string{}
	maps.Copy(all, params)
	if !slices.ContainsFunc(ownTimeouts, isSet) {
		all[disable] = "true"
		return all
	}
	for _, name := range ownTimeouts {
		if !isSet(name) && meta.Parameter(name) != nil {
			all[name] = "0"
		}
	}
	return all
}

func failure(ctx context.Context, err error) resources.Result {
	res := resources.Result{Status: resources.StatusError, Code: resources.ErrGeneric, Reason: err.Error()}
	switch {
	case ctx.Err() != nil:
		res.Status = resources.StatusTimeout
	case errors.Is(err, fs.ErrNotExist):
		res.Status, res.Code = resources.StatusNotInstalled, resources.ErrInstalled
	}
	return res
}

// Input returns the agent's standard input: one "name=value" per line, without the parameters that only the cluster uses.
func Input(meta *resources.Metadata, c Call) (string, error) {
	var b strings.Builder
	var errs []error
	line := func(name, value string) {
		if strings.ContainsAny(name+value, "\n\r\x00") || strings.ContainsAny(name, "= ") {
			errs = append(errs, fmt.Errorf("parameter %q of %s cannot be passed to the fence agent: names and values must not contain line breaks, and names must not contain spaces or \"=\"", name, meta.Name))
			return
		}
		b.WriteString(name + "=" + value + "\n")
	}
	if c.Target != "" {
		line("nodename", c.Target)
		if c.NodeID != "" {
			line("nodeid", c.NodeID)
		}
	}
	argument := hostArgument(meta, c.Params)
	for _, name := range slices.Sorted(maps.Keys(c.Params)) {
		if isClusterParam(name) || name == "action" || (name == argument && c.Params[name] == "dynamic") {
			continue
		}
		line(name, c.Params[name])
	}
	line("action", c.Action)
	portIsFixed := c.Params[argument] != "" && c.Params[argument] != "dynamic"
	if c.Target != "" && argument != "" && !portIsFixed {
		line(argument, cmp.Or(c.Port, c.Target))
	}
	return b.String(), errors.Join(errs...)
}

// hostArgument returns the parameter that names the target, "" for none.
func hostArgument(meta *resources.Metadata, params map[string]string) string {
	switch arg := params["pcmk_host_argument"]; {
	case arg == "none":
		return ""
	case arg != "":
		return arg
	case meta.Parameter("plug") != nil:
		return "plug"
	case meta.Parameter("port") != nil:
		return "port"
	}
	return ""
}

// isClusterParam reports whether a parameter is for the cluster, and not for the device.
func isClusterParam(name string) bool {
	return strings.HasPrefix(name, "pcmk_") || strings.HasPrefix(name, "CRM_meta_") ||
		name == "provides" || name == "stonith-timeout" || name == "crm_feature_set"
}

// Execute runs the device as a resource. A start and each recurring monitor check that the device works. A stop only
// removes the marker of the start, and a probe only reads that marker.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	marker := filepath.Join(a.cfg.run(), "stonith-"+strings.ReplaceAll(cmp.Or(op.Instance, op.Resource), "/", "_"))
	switch op.Action {
	case resources.ActionStart:
		res := a.monitor(ctx, op.Params, Asked)
		if res.Code == resources.OK && res.Status == resources.StatusDone {
			if err := mark(marker); err != nil {
				return failure(ctx, err)
			}
		}
		return res
	case resources.ActionStop:
		if err := os.Remove(marker); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return failure(ctx, err)
		}
		return resources.Result{}
	case resources.ActionMonitor, "status":
		if _, err := os.Stat(marker); errors.Is(err, fs.ErrNotExist) {
			return resources.Result{Code: resources.NotRunning}
		}
		if op.IsProbe() {
			return resources.Result{}
		}
		return a.monitor(ctx, op.Params, Routine)
	case resources.ActionValidateAll:
		return a.Use(ctx, Call{Params: op.Params, Action: "validate-all"})
	}
	return resources.Result{Code: resources.ErrUnimplemented, Reason: fmt.Sprintf("fence devices do not support the action %q", op.Action)}
}

// monitorTries is the default of pcmk_monitor_retries.
const monitorTries = 2

// monitor asks the device whether it works. All tries share the operation's timeout.
func (a *Agent) monitor(ctx context.Context, params map[string]string, check Check) resources.Result {
	tries, err := strconv.Atoi(params["pcmk_monitor_retries"])
	if err != nil {
		tries = monitorTries
	}
	for {
		res := a.Use(ctx, Call{Params: params, Action: actionName(params, "monitor"), Check: check})
		tries--
		if tries <= 0 || res.Status != resources.StatusDone || res.Code != resources.ErrGeneric {
			return res
		}
	}
}

func mark(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(time.Now().UTC().Format(time.RFC3339)+"\n"), 0o644)
}
