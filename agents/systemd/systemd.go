// Package systemd runs systemd units as resources, over D-Bus.
//
// An active unit gets a drop-in below /run/systemd/system, so that systemd does not restart it, and leaves its stop at shutdown
// to the cluster daemon. The package also writes drop-ins that keep a unit from starting without its file systems ([Guards]),
// and small state files that record a hung server, a daemon that systemd does not watch, or a running package upgrade. Requests
// to systemd are retried until the operation times out.
package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/routinecheck"
	"systole/agents/internal/startprogress"
	"systole/resources"
)

// Bus is the part of systemd's D-Bus interface this package needs.
type Bus interface {
	// Queue asks for a job and does not wait for it.
	Queue(ctx context.Context, verb Verb, unit string, order Order) error
	// Ahead lists the jobs that a job waits for; none if it runs or has ended.
	Ahead(ctx context.Context, job uint32) ([]Job, error)
	// Kill sends KILL to all processes of a unit.
	Kill(ctx context.Context, unit string) error
	// State of a unit, loading it if need be; an unknown unit is not an error.
	State(ctx context.Context, unit string) (State, error)
	// Reload has systemd read unit files and drop-ins again.
	Reload(ctx context.Context) error
	// UnitFiles are the names of all installed unit files.
	UnitFiles(ctx context.Context) ([]string, error)
	Close()
}

// Config is what the package needs of the node.
type Config struct {
	// Readings lets frequent monitors share a reading of their unit. If it is nil, each reads the unit.
	Readings *Readings
	// Dial connects to systemd; nil is the system's own.
	Dial func(context.Context) (Bus, error)
	// RunDir is for drop-ins; default /run/systemd/system.
	RunDir string
	// GuardDir is for the drop-ins of [Guards]; default /etc/systemd/system.control.
	GuardDir string
	// Daemon is the unit that must stop before any resource; default systoled.service.
	Daemon string
	// PackageLock is locked while packages are installed; by default, the locks of dpkg and rpm count.
	PackageLock string
	// WriteDisk returns when a write has reached the disk with the cluster's state. Nil means that stalls go unnoticed.
	WriteDisk func() error
	// StateDir is where monitors keep their state files until the next boot. With "", they keep none.
	StateDir string
	// Copies connects the instances of a cloned unit. If it is nil, a hung instance fails even if it is the last one.
	Copies Copies
	// StartsAfter returns the units of this node that the cluster starts before a resource. Nil means none.
	StartsAfter func(resource string) []string

	members func() []int // stands in for the control group in tests
}

// Agent is one unit. It has no state and is safe for concurrent use.
type Agent struct {
	cfg  Config
	unit string
}

// New returns the agent of a unit; a name without suffix is a service.
func (c Config) New(name string) (*Agent, error) {
	if name == "" || strings.ContainsAny(name, "/ \t\n") || name[0] == '.' {
		return nil, fmt.Errorf("systemd:%s: not a valid unit name", name)
	}
	return &Agent{c, unitName(name)}, nil
}

// suffixes of units that can be resources.
var suffixes = []string{".service", ".socket", ".mount", ".timer", ".path"}

func unitName(name string) string {
	if slices.Contains(suffixes, filepath.Ext(name)) {
		return name
	}
	return name + ".service"
}

func (c Config) dial(ctx context.Context) (Bus, error) {
	if c.Dial != nil {
		return c.Dial(ctx)
	}
	return dialSystem(ctx)
}

func (c Config) daemon() string { return cmp.Or(c.Daemon, "systoled.service") }

// Types returns the services and other units installed, without ".service", sorted.
// Templates are named "name@", ready for an instance to be added.
func (c Config) Types(ctx context.Context) ([]string, error) {
	bus, err := c.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer bus.Close()
	files, err := bus.UnitFiles(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, f := range files {
		if slices.Contains(suffixes, filepath.Ext(f)) {
			names = append(names, strings.TrimSuffix(filepath.Base(f), ".service"))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// Installed reports whether the unit exists.
func (a *Agent) Installed(ctx context.Context) (bool, error) {
	st, err := a.state(ctx)
	return err == nil && !st.missing(), err
}

// MetaData returns OCF metadata that is generated from the unit's description.
func (a *Agent) MetaData(ctx context.Context) ([]byte, error) {
	st, err := a.state(ctx)
	if err != nil {
		return nil, err
	}
	if st.missing() {
		return nil, a.notInstalled()
	}
	m := resources.Metadata{
		Name: strings.TrimSuffix(a.unit, ".service"), Version: "1.0", API: "1.1",
		Short: "systemd unit " + a.unit, Long: cmp.Or(st.Description, "systemd unit "+a.unit),
		Actions: resources.UnitActions,
	}
	return m.XML(), nil
}

// Execute runs one operation.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	bus, err := a.cfg.dial(ctx)
	if err != nil {
		return resources.Result{Status: resources.StatusNotConnected, Code: resources.ErrGeneric, Reason: err.Error()}
	}
	defer bus.Close()
	if op.Interval == 0 {
		defer a.cfg.Readings.forget(a.unit)
	}
	switch op.Action {
	case resources.ActionStart:
		a.upgrade().remove()
		err = a.start(ctx, bus)
	case resources.ActionStop:
		a.upgrade().remove()
		a.endIfHung(ctx, bus, op)
		err = a.stop(ctx, bus)
	case resources.ActionMonitor, "status":
		return a.monitor(ctx, bus, op)
	case resources.ActionReload:
		return ocferr.Result(ctx, a.reload(ctx, bus))
	case resources.ActionValidateAll:
		if op.CheckLevel >= resources.HostLevel {
			err = a.startable(ctx, bus)
		} else {
			err = a.validate(ctx, bus)
		}
	default:
		return resources.Result{Code: resources.ErrUnimplemented, Reason: fmt.Sprintf("systemd units do not support the action %q", op.Action)}
	}
	if err == nil {
		return resources.Result{}
	}
	return failure(ctx, err)
}

var errNotInstalled = errors.New("is not installed")

func (a *Agent) notInstalled() error { return fmt.Errorf("unit %s %w", a.unit, errNotInstalled) }

func failure(ctx context.Context, err error) resources.Result {
	res := resources.Result{Code: resources.ErrGeneric, Reason: err.Error()}
	switch {
	case errors.Is(err, errNotInstalled):
		res.Status, res.Code = resources.StatusNotInstalled, resources.ErrInstalled
	case ctx.Err() != nil:
		res.Status = resources.StatusTimeout
	}
	return res
}

// validate returns what a commit of the configuration should warn of: an umbrella unit, or an enabled one.
func (a *Agent) validate(ctx context.Context, bus Bus) error {
	behind, err := realUnits(ctx, bus, a.unit)
	if err != nil {
		return err
	}
	if behind != nil {
		return fmt.Errorf("unit %s only groups other units, so the cluster would not notice a dead server; use systemd:%s instead",
			a.unit, strings.Join(behind, " and systemd:"))
	}
	st, err := bus.State(ctx, a.unit)
	if st.File == "enabled" {
		return fmt.Errorf("unit %[1]s is enabled, so systemd will also start it outside the cluster's control; run \"systemctl disable %[1]s\" on all nodes", a.unit)
	}
	return err
}

func (a *Agent) start(ctx context.Context, bus Bus) error {
	st, err := bus.State(ctx, a.unit)
	if err != nil {
		return err
	}
	if st.missing() {
		return a.notInstalled()
	}
	if a.lostDaemon(st) { // systemd ignores the start of an active unit
		if st, err = a.runJob(ctx, bus, Stop); err != nil {
			return err
		}
	}
	if err := a.claim(ctx, bus, st); err != nil {
		return err
	}
	stopWatching := startprogress.Watch(ctx, st.members)
	defer stopWatching()
	if st, err = a.runJob(ctx, bus, Start); err != nil {
		return err
	}
	if st.phase() == running {
		_ = a.lostDaemon(st) // records the daemon's process now, because it may die before the first monitor
		return nil
	}
	if st.Unmet != "" {
		return fmt.Errorf("unit %s did not start, because %s is not met", a.unit, st.Unmet)
	}
	return fmt.Errorf("unit %s did not start and is now %s: %s", a.unit, st, cmp.Or(st.logExcerpt(ctx), "see systemctl status "+a.unit))
}

// maxStops bounds the attempts to stop a unit. A "systemctl restart" by somebody else cancels our stop job. The stop is then
// repeated, because a failed stop gets the node fenced.
const maxStops = 5

func (a *Agent) stop(ctx context.Context, bus Bus) error {
	st, err := bus.State(ctx, a.unit)
	for stops := 0; stops < maxStops && err == nil && !st.missing(); stops++ {
		st, err = a.runJob(ctx, bus, Stop)
		if st.phase() != running {
			break
		}
	}
	if err != nil {
		return err
	}
	if st.phase() != stopped {
		return errors.New(st.withLogExcerpt(ctx, fmt.Sprintf("unit %s failed to stop and is %s", a.unit, st)))
	}
	return a.release(ctx, bus)
}

// reload is systemctl reload. A unit whose reload fails stays active.
func (a *Agent) reload(ctx context.Context, bus Bus) error {
	st, err := bus.State(ctx, a.unit)
	switch {
	case err != nil:
		return err
	case st.phase() != running:
		return ocferr.Errorf(resources.NotRunning, "unit %s is %s", a.unit, st)
	case !st.CanReload:
		return ocferr.Errorf(resources.ErrUnimplemented, "unit %s cannot be reloaded", a.unit)
	}
	st, err = a.runJob(ctx, bus, Reload)
	if err != nil {
		return err
	}
	if st.phase() != running || cmp.Or(st.ReloadResult, "success") != "success" {
		return errors.New(st.withLogExcerpt(ctx, fmt.Sprintf("unit %s failed to reload and is %s", a.unit, st)))
	}
	return nil
}

// Kill ends the unit's processes by force; a stop that waits for them then ends.
func (a *Agent) Kill(ctx context.Context) error {
	bus, err := a.cfg.dial(ctx)
	if err != nil {
		return err
	}
	defer bus.Close()
	return bus.Kill(ctx, a.unit)
}

func (a *Agent) monitor(ctx context.Context, bus Bus, op resources.Op) resources.Result {
	if res, waits := a.followUpgrade(ctx, bus, op); waits {
		return res
	}
	st, checkErr, err := a.examine(ctx, bus, op)
	switch {
	case err != nil:
		res := failure(ctx, err)
		if res.Status == resources.StatusDone {
			res.Status = resources.StatusError
		}
		return res
	case st.phase() == stopped && a.beginUpgrade(ctx, op, st):
		return a.upgrading(op)
	case st.missing():
		return failure(ctx, a.notInstalled())
	case st.phase() == stopped:
		res := resources.Result{Code: resources.NotRunning, Reason: fmt.Sprintf("unit %s is %s", a.unit, st)}
		if st.Active == "failed" && res.Failed(op) {
			res.Reason = st.withLogExcerpt(ctx, res.Reason)
		}
		return res
	case checkErr != nil && !ocferr.Is(checkErr, resources.Degraded):
		return failure(ctx, checkErr)
	case op.Interval > 0 && st.Load == "loaded":
		// A unit that the cluster found running has had no start. If this fails the service still runs, and the next monitor tries again.
		_ = a.claim(ctx, bus, st)
	case st.Load != "loaded":
		return ocferr.Warn(op, resources.Result{}, ocferr.NextStart(fmt.Errorf("the load state of unit %s is %s; see systemctl status %[1]s", a.unit, st.Load)))
	}
	return ocferr.Warn(op, resources.Result{}, ocferr.Warnings(checkErr, a.outdated(st)))
}

// examine waits until the unit is running or stopped, and returns its state. checkErr is what is wrong with the server of a
// running unit, and err means that the state could not be determined.
func (a *Agent) examine(ctx context.Context, bus Bus, op resources.Op) (st State, checkErr, err error) {
	for range polls(ctx) {
		st, err = a.recentState(ctx, bus, op)
		if err != nil || st.phase() != running {
			return st, nil, err
		}
		checkErr = a.checkAlive(ctx, bus, st)
		if checkErr == nil {
			checkErr = a.checkServer(ctx, bus, op, st)
		}
		if checkErr != nil {
			a.cfg.Readings.forget(a.unit)
		}
		if !errors.Is(checkErr, errChanged) {
			return st, checkErr, nil
		}
	}
	return st, nil, fmt.Errorf("unit %s is %s, and its server does not answer", a.unit, st)
}

// outdated warns if the running program has been replaced on disk, except during an installation, which may restart it.
func (a *Agent) outdated(st State) error {
	file := routinecheck.ReplacedCode(st.MainPID)
	if file == "" || a.cfg.installing() {
		return nil
	}
	return ocferr.NeedsAdminf("the server still runs the old %s, which has been replaced; to restart it, run \"systemctl restart %s\" on that node", file, a.unit)
}
