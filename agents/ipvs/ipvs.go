// Package ipvs is the agent ocf:systole:ipvs: the director (load balancer) of an LVS site. The agent starts and queries
// a separate process ([Child]), which keeps the kernel's table up to date. The packages below it decide (director),
// access the kernel (kernel) and parse the configuration (config). See DESIGN.md.
package ipvs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/kernel"
	"systole/agents/ipvs/table"
	"systole/resources"
)

// These are the promotion scores, by which the cluster chooses the active director among the instances of a clone.
const (
	scoreStandby  = 100
	scorePromoted = 105 // higher, because a tie would go to the node that is first in the alphabet
)

const (
	// A process that dies twice within respawnWithin fails the resource.
	respawnWithin = time.Minute
	// promotedDelay postpones the score after a promotion, because a changed score makes the cluster compute a new
	// transition before it starts the address. The first monitor writes it sooner.
	promotedDelay = time.Second
)

// Config connects the agent to the rest of the node.
type Config struct {
	Dir  string // for sockets and files; default control.DefaultDir
	Self string // program to run as the director's process; it must call agents.RunChild; default this one
	// Score sets a clone's promotion score after a delay, unless a later call replaces it first. It may be nil.
	Score func(ctx context.Context, op resources.Op, score int, delay time.Duration) error
	// Feed is the program, with arguments, that prints the cluster's weights
	// (`crm lvs feed`), and FeedEnv its environment; nil: there is none.
	Feed, FeedEnv []string
	// Tell is the command that passes changes to the cluster's alerts (`crm lvs tell`).
	// It gets FeedEnv, and may be nil.
	Tell []string
}

// Agent is safe for concurrent use.
type Agent struct{ cfg Config }

// New returns an agent with this configuration.
func New(cfg Config) *Agent { return &Agent{cfg} }

// MetaData returns the agent's OCF metadata as XML.
func (a *Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// instance is one resource on this node.
type instance struct {
	cfg   Config
	op    resources.Op
	name  string
	dir   string        // for its socket and files
	setup control.Setup // its parameters, as the process gets them
	// scoreDelay is how long the promotion score may wait.
	scoreDelay time.Duration
}

// readInstance parses the parameters. The instance has its name and directory even after an error.
func (a *Agent) readInstance(op resources.Op) (instance, error) {
	i := instance{cfg: a.cfg, op: op, name: cmp.Or(op.Instance, op.Resource)}
	i.dir = cmp.Or(a.cfg.Dir, control.DefaultDir)
	v, err := Metadata.Resolve(op.Params)
	if err != nil {
		return i, err
	}
	i.setup = control.Setup{
		Services: v.String("services"), File: v.String("config"),
		CheckDefaults: v.String("check_defaults"), Sorry: v.String("sorry"),
		Promotable: promotable(op), Feed: a.cfg.Feed, FeedEnv: a.cfg.FeedEnv,
	}
	if len(a.cfg.Tell) > 0 {
		i.setup.Tell = append(slices.Clone(a.cfg.Tell), i.name)
	}
	if i.setup.Services != "" && i.setup.File != "" {
		return i, Metadata.Wrong("config", "the services parameter is also set; set config or services, not both")
	}
	if i.setup.Sync, err = readSync(v); err != nil {
		return i, err
	}
	if i.setup.Services == "" && i.setup.File == "" && i.setup.Sync == nil {
		return i, errors.New("the ipvs resource has neither virtual services nor connection synchronisation " +
			"configured: set one of the parameters services, config or sync_interface")
	}
	return i, nil
}

func promotable(op resources.Op) bool {
	return op.Meta["promoted_max"] != "" || op.Meta["master_max"] != ""
}

// readSync returns the settings of the sync daemon, or nil without sync_interface.
func readSync(v resources.Values) (*table.Daemon, error) {
	d := table.Daemon{Interface: v.String("sync_interface"), ID: v.Int("sync_id"), MaxLen: v.Int("sync_maxlen")}
	if d.Interface == "" {
		return nil, nil
	}
	if len(d.Interface) >= unix.IFNAMSIZ {
		return nil, Metadata.Wrong("sync_interface", "%q is not a valid interface name", d.Interface)
	}
	if d.ID < 0 || d.ID > 255 {
		return nil, Metadata.Wrong("sync_id", "%d is not between 0 and 255", d.ID)
	}
	if d.MaxLen < 0 || d.MaxLen > 65507 { // the largest UDP payload; 0 means unset
		return nil, Metadata.Wrong("sync_maxlen", "%d is not between 1 and 65507", d.MaxLen)
	}
	if g := v.String("sync_group"); g != "" {
		addr, err := netip.ParseAddr(g)
		if err != nil || !addr.IsMulticast() {
			return nil, Metadata.Wrong("sync_group", "%q is not a multicast address; "+
				"expected an address such as 224.0.0.81", g)
		}
		d.Group = addr
	}
	return &d, nil
}

// Execute runs one resource operation, such as start, stop or monitor.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	i, err := a.readInstance(op)
	worksWithoutParameters := op.Action == resources.ActionStop || op.IsProbe()
	if err != nil && !worksWithoutParameters {
		return failed(resources.ErrConfigured, err)
	}
	var code resources.Code
	var note string
	switch op.Action {
	case resources.ActionStart:
		role := control.Active
		if i.setup.Promotable {
			role = control.Standby
		}
		code, err = i.assumeRole(ctx, role)
	case resources.ActionPromote:
		i.setup.Promotable, i.scoreDelay = true, promotedDelay
		code, err = i.assumeRole(ctx, control.Active)
	case resources.ActionDemote:
		i.setup.Promotable = true
		code, err = i.assumeRole(ctx, control.Standby)
	case resources.ActionStop:
		code, err = i.stop(ctx)
	case resources.ActionMonitor, "status":
		code, note, err = i.monitor(ctx)
	case resources.ActionReload, resources.ActionReloadAgent:
		code, err = i.reload(ctx)
	case resources.ActionValidateAll:
		code, err = i.validate()
	default:
		code, err = resources.ErrUnimplemented, ocferr.Unsupported("ipvs", op.Action)
	}
	if err != nil {
		res := failed(code, err)
		if ctx.Err() != nil {
			res.Status = resources.StatusTimeout
		}
		return res
	}
	res := resources.Result{Code: code, Output: note}
	if !ocferr.MayWarn(op, res) {
		return res
	}
	res = ocferr.Warn(op, res, i.checkServers(ctx))
	if i.setup.File != "" { // the file may have been edited since the director read it
		_, err = i.validate()
	}
	return ocferr.Warn(op, res, ocferr.NextStart(err))
}

func failed(code resources.Code, err error) resources.Result {
	return resources.Result{Code: code, Reason: err.Error(), Wrong: resources.WrongParams(err)}
}

// validate loads the configuration as the process will.
// A missing file is ErrInstalled, because other nodes may have it.
func (i instance) validate() (resources.Code, error) {
	if _, err := load(i.setup); errors.Is(err, fs.ErrNotExist) {
		return resources.ErrInstalled, err
	} else if err != nil {
		return resources.ErrConfigured, err
	}
	return resources.OK, nil
}

// assumeRole starts the process if necessary, and sends it the setup and the role. It waits for the first check results
// for at most half of the remaining time.
func (i instance) assumeRole(ctx context.Context, role control.Role) (resources.Code, error) {
	if code, err := i.validate(); err != nil {
		return code, err
	}
	if err := i.ensureProcess(ctx); err != nil {
		if errors.Is(err, kernel.ErrNoIPVS) {
			return resources.ErrInstalled, err
		}
		return resources.ErrGeneric, err
	}
	if _, err := i.ask(ctx, control.Request{Do: control.Configure, Setup: &i.setup}); err != nil {
		return resources.ErrGeneric, err
	}
	st, err := i.ask(ctx, control.Request{Do: control.SetRole, Role: role, Wait: i.halfTime(ctx)})
	if err != nil {
		return resources.ErrGeneric, err
	}
	i.setScore(ctx, st)
	return resources.OK, nil
}

// halfTime is half of the time that the operation has left.
func (i instance) halfTime(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline) / 2
	}
	return cmp.Or(i.op.Timeout, resources.DefaultTimeout) / 2
}

// reload sends the changed setup to the running process, which keeps its role.
func (i instance) reload(ctx context.Context) (resources.Code, error) {
	if code, err := i.validate(); err != nil {
		return code, err
	}
	if st, err := i.ask(ctx, control.Request{Do: control.Show}); err == nil {
		i.setup.Promotable = i.setup.Promotable || st.Promotable
	}
	if _, err := i.ask(ctx, control.Request{Do: control.Configure, Setup: &i.setup}); err != nil {
		return resources.ErrGeneric, err
	}
	return resources.OK, nil
}

// monitor returns the resource's state. It restarts a process that has died, since the kernel has kept forwarding.
func (i instance) monitor(ctx context.Context) (code resources.Code, note string, err error) {
	r, err := readRecord(i.recordFile())
	if err != nil {
		return resources.ErrGeneric, "", err
	}
	if r == nil { // a process writes this file when it starts, and removes it when it has cleaned up
		return resources.NotRunning, "", nil
	}
	if _, alive := i.process(); !alive {
		isRunning, err := countsAsRunning(r)
		if err != nil {
			return resources.ErrGeneric, "", err
		}
		if !isRunning {
			return resources.NotRunning, "", nil
		}
		if err := i.respawn(ctx, r); err != nil {
			return resources.ErrGeneric, "", err
		}
		note = "the director's process died and was restarted; the kernel kept forwarding in the meantime"
	}
	st, err := i.ask(ctx, control.Request{Do: control.Show})
	if err != nil {
		return resources.ErrGeneric, note, err
	}
	promoted := st.Promotable && st.Role == control.Active
	switch {
	case st.Problem != "" && promoted:
		return resources.FailedPromoted, note, errors.New(st.Problem)
	case st.Problem != "":
		return resources.ErrGeneric, note, errors.New(st.Problem)
	}
	if !i.op.IsProbe() {
		note += i.setScore(ctx, st)
		if err := i.renew(ctx, st); err != nil {
			return resources.ErrGeneric, note, err
		}
	}
	if promoted {
		return resources.RunningPromoted, note, nil
	}
	return resources.OK, note, nil
}

// respawn restarts a process that has died, and sends it the setup, which the state file does not have.
func (i instance) respawn(ctx context.Context, r *record) error {
	if past := time.Since(r.Respawned); past >= 0 && past < respawnWithin {
		return fmt.Errorf("the director's process died twice within %s", respawnWithin)
	}
	if err := i.respawnProcess(ctx); err != nil {
		return err
	}
	i.setup.Promotable = i.setup.Promotable || r.Promotable
	_, err := i.ask(ctx, control.Request{Do: control.Configure, Setup: &i.setup})
	return err
}

// countsAsRunning reports whether a resource whose process has died still counts as running. It does if the kernel has
// a service or a sync daemon from its record r.
func countsAsRunning(r *record) (bool, error) {
	// A standby without synchronisation has nothing in the kernel, even while it runs.
	ownsNothing := len(r.Owned) == 0 && len(r.Daemons) == 0
	mayHaveFirewallRules := len(r.FullNAT) > 0 // only a stop removes them
	if ownsNothing || mayHaveFirewallRules {
		return true, nil
	}
	k, err := kernel.Open()
	if errors.Is(err, kernel.ErrNoIPVS) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer k.Close()
	entries, err := k.Services()
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(entries, func(e table.Entry) bool { return slices.Contains(r.Owned, e.Key) }) {
		return true, nil
	}
	daemons, err := k.Daemons()
	return len(daemons) > 0 && len(r.Daemons) > 0, err
}

// stop asks the process to undo its changes to the kernel and exit.
// If the process is dead or hung, a new one is started for that.
func (i instance) stop(ctx context.Context) (resources.Code, error) {
	r, err := readRecord(i.recordFile())
	if err != nil {
		return resources.ErrGeneric, err
	}
	if _, alive := i.process(); r != nil || alive {
		if err := i.ensureProcess(ctx); err != nil {
			if errors.Is(err, kernel.ErrNoIPVS) { // without IPVS, there is nothing to undo
				return resources.OK, i.removeFiles()
			}
			return resources.ErrGeneric, err
		}
		pid, _ := i.process()
		_, err := i.ask(ctx, control.Request{Do: control.Stop})
		if err != nil && !errors.Is(err, control.ErrNoProcess) { // it may end before its answer is out
			return resources.ErrGeneric, err
		}
		if err := i.await(ctx, pid); err != nil {
			return resources.ErrGeneric, err
		}
	}
	if r, err := readRecord(i.recordFile()); err != nil || r != nil {
		unfinished := errors.New("the director's process exited before it finished cleaning up")
		return resources.ErrGeneric, errors.Join(unfinished, err)
	}
	return resources.OK, i.removeFiles()
}

// removeFiles removes what a process leaves behind.
func (i instance) removeFiles() error {
	for _, f := range []string{i.recordFile(), i.socket(), i.pidfile()} {
		if err := os.Remove(f); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// setScore sets this instance's promotion score. An error does not fail the resource, and is returned as a note.
func (i instance) setScore(ctx context.Context, st control.Status) (note string) {
	if !st.Promotable || i.cfg.Score == nil {
		return ""
	}
	score := scoreStandby
	if st.Role == control.Active {
		score = scorePromoted
	}
	if err := i.cfg.Score(ctx, i.op, score, i.scoreDelay); err != nil {
		return fmt.Sprintf("promotion score not set: %v", err)
	}
	return ""
}

// ask sends a request to the process.
// Only ctx bounds it: on a busy machine the process is slow, but the kernel forwards.
func (i instance) ask(ctx context.Context, r control.Request) (control.Status, error) {
	return control.Ask(ctx, i.socket(), r)
}

func (i instance) recordFile() string { return control.Record(i.dir, i.name) }
func (i instance) socket() string     { return control.Socket(i.dir, i.name) }
func (i instance) pidfile() string    { return control.PIDFile(i.dir, i.name) }

// Watch blocks until ctx is done, or returns true at the exit of the process.
func (a *Agent) Watch(ctx context.Context, op resources.Op) bool {
	i, _ := a.readInstance(op) // only the name is needed, which is set even after an error
	pid, alive := i.process()
	h, err := proc.Open(pid)
	if !alive || err != nil {
		return ctx.Err() == nil
	}
	defer h.Close()
	return h.Wait(ctx)
}
