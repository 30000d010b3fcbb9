package standby

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"systole/agents/support/footprint"
	"systole/agents/systemd"
	"systole/crm/config/cib"
	"systole/crm/control/fencing"
	"systole/crm/readiness"
	"systole/crm/service/standby/samefiles"
	"systole/crm/service/standby/usage"
	"systole/resources"
)

// This file runs single checks. It dispatches on the kind of check, and implements validations and file comparisons.

// quietTimeout is how long a validation may wait at the [Gate] for the node to be idle, in addition to its own timeout.
const quietTimeout = 5 * time.Second

// inspector runs the checks of one round or request, and caches what they share. It is not safe for concurrent use.
type inspector struct {
	Config
	checker   *Checker
	began     time.Time
	machine   usage.Machine
	workloads func() []readiness.Workload
	usages    map[string]usageReply    // by resource
	failing   func(readiness.Key) bool // reports whether a check's last result was a fault
	doc       *cib.CIB                 // the CIB from which cluster and tasks were read
	cluster   *readiness.Cluster
	tasks     []readiness.Task
	// busy is set once a check has timed out waiting for the node to be idle. Later checks of the round then do not wait.
	busy        bool
	skipDevices bool
	purpose     fencing.Purpose
	peerNeeds   map[string]needsReply // by node
	listeners   func() []footprint.Listener
	// These two are set only in a round of all checks, and are nil when the inspector serves a single request.
	watchdog       *watchdog
	lastDataSearch *dataSearch
}

func (c *Checker) newInspector() *inspector {
	in := &inspector{Config: c.cfg, checker: c, began: time.Now(), usages: map[string]usageReply{},
		failing: func(readiness.Key) bool { return false }, peerNeeds: map[string]needsReply{}, listeners: sync.OnceValue(footprint.Listeners)}
	in.refresh()
	return in
}

// refresh rereads the CIB if it has changed: a failover or a maintenance may begin during a round.
func (in *inspector) refresh() {
	now := in.CIB()
	if now != in.doc {
		in.doc = now
		in.cluster = readiness.Read(now.Root(), time.Now())
		in.tasks = slices.Concat(in.cluster.UnmountTasks(in.Node), readiness.WithVersions(in.cluster.Tasks(in.Node)),
			in.cluster.StoppedBanTasks(in.Node), in.cluster.StrayTasks(in.Node))
		in.workloads = sync.OnceValue(func() []readiness.Workload { return in.cluster.Workloads(in.Node) })
		in.machine = usage.In(in.cluster, &in.checker.cache)
	}
}

func (in *inspector) check(ctx context.Context, task readiness.Task) readiness.Finding {
	switch {
	case task.Check == readiness.Files:
		return in.compareFiles(ctx, task)
	case task.Check == readiness.Stray:
		return in.checkStray(ctx, task)
	case task.Check == readiness.Unmountable:
		return in.checkHolders(ctx, task)
	case task.Check == readiness.LeftBehind:
		return in.checkData(ctx, task)
	case task.Check == readiness.Jobs:
		return in.checkJobs(ctx, task)
	case task.Check == readiness.Versions:
		return in.compareVersions(ctx, task)
	case task.Check == readiness.Watched:
		return in.checkMonitored(ctx, task)
	case task.Check == readiness.Enabled:
		return in.checkEnabled(ctx, task)
	case task.Targets != nil:
		return in.checkDevice(ctx, task)
	}
	return in.addUnmetNeeds(ctx, task, in.validation(ctx, task))
}

// native reports whether Systole itself validates for an agent, as it does for units.
func (in *inspector) native(agent resources.AgentID) bool {
	return readiness.IsUnit(agent) || in.Native(agent)
}

// validation runs a task's validate-all. A new fault from another vendor's agent is compared with the active node.
func (in *inspector) validation(ctx context.Context, task readiness.Task) readiness.Finding {
	found, res := in.validateInTurn(ctx, task)
	_, faulty := found.Problem()
	// No need to ask the active node if software is missing here, or if an earlier round has already verified this fault.
	needsComparison := !in.native(task.Op.Agent) && readiness.Ran(res) && res.Code != resources.ErrInstalled
	if faulty && needsComparison && !in.failing(task.Key) {
		return in.compareWithActive(ctx, found, task, res.Code)
	}
	return found
}

// validateInTurn validates when the gate allows it, and starts over whenever a real operation interrupts.
func (in *inspector) validateInTurn(ctx context.Context, task readiness.Task) (found readiness.Finding, res resources.Result) {
	ctx, cancel := context.WithTimeout(ctx, quietTimeout+task.Op.Timeout)
	defer cancel()
	validate := func(ctx context.Context) { found, res = in.validate(ctx, task.Key) }
	for !in.busy {
		if in.Gate.whenQuiet(ctx, task.Op.Agent, validate) {
			return found, res
		}
		in.busy = ctx.Err() != nil
	}
	return readiness.Finding{Key: task.Key, Node: in.Node}.With(readiness.Unanswered, "the node is busy with other operations"), res
}

func (in *inspector) validate(ctx context.Context, key readiness.Key) (readiness.Finding, resources.Result) {
	in.refresh()
	i := slices.IndexFunc(in.tasks, func(task readiness.Task) bool { return task.Key == key })
	if i < 0 || ctx.Err() != nil {
		return readiness.Finding{Key: key, Node: in.Node}.With(readiness.Unanswered, "the cluster changed during the check"), resources.Result{}
	}
	task := in.tasks[i]
	res := in.validateWithTimeout(ctx, task.Op)
	return in.judge(task, res), res
}

func (in *inspector) judge(task readiness.Task, res resources.Result) readiness.Finding {
	return in.cluster.Judge(task, res, readiness.Machine{Native: in.native, Resolve: samefiles.Resolve, Exists: exists})
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func (in *inspector) validateWithTimeout(ctx context.Context, op resources.Op) resources.Result {
	ctx, cancel := context.WithTimeout(ctx, op.Timeout)
	defer cancel()
	res := in.runValidateAll(ctx, op)
	if ctx.Err() != nil {
		return resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric}
	}
	return res
}

// runValidateAll runs the agent's validate-all. An init script has nothing to validate, except that it exists.
func (in *inspector) runValidateAll(ctx context.Context, op resources.Op) resources.Result {
	agent, err := in.Lookup(op.Agent)
	if err == nil && op.Agent.Class != resources.ClassOCF {
		_, err = agent.MetaData(ctx)
	}
	if err != nil {
		return resources.Result{Status: resources.StatusNotInstalled, Code: resources.ErrInstalled, Reason: err.Error()}
	}
	res := agent.Execute(systemd.WithShared(ctx, in.machine.Shared), op)
	if op.Agent.Class != resources.ClassOCF && res.Code == resources.ErrUnimplemented {
		return resources.Result{}
	}
	mayBeUsage := res.Code == resources.ErrGeneric || res.Code == resources.ErrArgs // many scripts exit so on an unknown action
	if mayBeUsage && ctx.Err() == nil && !in.native(op.Agent) && lacksValidation(ctx, agent) {
		res.Code = resources.ErrUnimplemented
	}
	return res
}

func lacksValidation(ctx context.Context, agent resources.Agent) bool {
	doc, err := agent.MetaData(ctx)
	if err != nil {
		return false
	}
	m, err := resources.ParseMetadata(doc)
	return err == nil && !slices.ContainsFunc(m.Actions, func(a resources.ActionSpec) bool { return a.Name == string(resources.ActionValidateAll) })
}

func (in *inspector) compareFiles(ctx context.Context, task readiness.Task) readiness.Finding {
	f := readiness.Finding{Key: task.Key, Node: in.Node, Peer: task.Peer}
	in.watchdog.limitToFileReads()
	scope := samefiles.Scope{Patterns: task.Patterns, Units: task.Units, Accounts: task.Accounts}
	found, err := in.Compare(ctx, task.Peer, in.Node, scope.In(in.cluster))
	switch {
	case errors.Is(err, samefiles.ErrNoAnswer):
		return f.With(readiness.Unanswered, err.Error())
	case err != nil:
		return f.With(readiness.Unreadable, err.Error())
	case len(found.AccountChanges()) > 0:
		f.OfAccounts = true
		var parts []string
		for _, change := range found.AccountChanges() {
			parts = append(parts, change.Describe())
		}
		return f.With(readiness.Faulty, joinFirst(parts, ", "))
	case len(found.Differences) > 0:
		f.Upgrading = in.checker.Upgrading(ctx, task.Peer, in.Node)
		var parts []string
		for _, difference := range found.Differences {
			parts = append(parts, difference.Path+" ("+found.Describe(difference)+")")
		}
		return f.With(readiness.Faulty, joinFirst(parts, ", "))
	}
	for _, compared := range found.Accounts {
		if compared.IsPending {
			return f.With(readiness.Unanswered, compared.Unchecked)
		} else if compared.Unchecked != "" {
			return f.With(readiness.NotChecked, compared.Unchecked)
		}
	}
	return f.With(readiness.Passed, "")
}

// compareWithActive returns the fault f, which another vendor's agent has found, unless the active node gets the same
// exit code. Some agents fail even where their resource runs well, as ocf:heartbeat:nginx does on Debian.
func (in *inspector) compareWithActive(ctx context.Context, f readiness.Finding, task readiness.Task, code resources.Code) readiness.Finding {
	ctx, cancel := context.WithTimeout(ctx, quietTimeout+task.Op.Timeout)
	defer cancel()
	there, err := controlRoute.Ask(ctx, in.Peers, task.Peer, f.Resource)
	if err != nil {
		return f.With(readiness.Unanswered, "its agent's complaint ("+f.Detail+") cannot be verified: "+err.Error())
	}
	if there == code {
		return f.With(readiness.NotChecked, "its agent also complains on "+task.Peer+", where it runs ("+f.Detail+")")
	}
	return f
}

// validateForPeer validates a resource that runs here and returns the exit code, for [inspector.compareWithActive] on a standby.
func (c *Checker) validateForPeer(ctx context.Context, resource string) (code resources.Code, err error) {
	in := c.newInspector()
	op, runs := in.cluster.ControlValidation(resource, in.Node)
	if !runs {
		return 0, errors.New("the cluster does not manage it on " + in.Node + " now")
	}
	ctx, cancel := context.WithTimeout(ctx, quietTimeout+op.Timeout)
	defer cancel()
	validate := func(ctx context.Context) { code = in.validateWithTimeout(ctx, op).Code }
	if !in.Gate.whenQuiet(ctx, op.Agent, validate) {
		return 0, errors.New(in.Node + " is busy with other operations")
	}
	return code, nil
}
