// Package jobs is the agent ocf:systole:jobs, which makes cron files and systemd timers follow a service. It keeps the
// files on the service's storage, and in place only on the active machine; see crm/readiness/jobs/DESIGN.md.
//
// Its faults are only warnings, because no job is worth an interruption of the service.
package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/agents/support/footprint"
	"systole/agents/support/process"
	"systole/resources"
)

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "jobs", Version: "1.0", API: "1.1",
	Short: "Runs cron jobs and timers where a service's data is",
	Long: "Keeps cron files on a service's storage, and puts them in place only on the machine that runs the service. " +
		"It saves each edit, and starts and stops systemd timers. A stop ends the jobs that are still running after " +
		"five seconds. A file that was not saved is kept in " + AsideDir + ". The agent never causes a restart.",
	Parameters: []resources.Parameter{
		{Name: "store", Type: resources.ParamString, Required: true, Short: "Directory on the storage",
			Long: "The directory in which the agent keeps the files. Its parent must exist."},
		{Name: "follow", Type: resources.ParamString, Reloadable: true, Short: "Jobs that follow",
			Long: "Paths of cron files and names of timers, separated by spaces. The word accounts stands for the " +
				"crontabs of the service's accounts. A file that is taken off the list stays on the active machine."},
		{Name: "directories", Type: resources.ParamString, Reloadable: true, Short: "The service's directories",
			Long: "The service's accounts are the users, except for root, who have a home in one of these directories " +
				"or own something in their top three levels."},
		{Name: "except", Type: resources.ParamString, Reloadable: true, Short: "Crontabs that do not follow",
			Long: "Paths or shell patterns of the crontabs that the word accounts leaves out."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "60s"},
		{Name: "stop", Timeout: "60s"},
		{Name: "monitor", Timeout: "60s", Interval: "10s", Depth: "0"},
		{Name: "reload-agent", Timeout: "60s"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "20s"},
	},
}

// ChildName is the value of SYSTOLE_CHILD with which this program must call [Child].
const ChildName = "systole-jobs"

// stepTimeout bounds each of the three steps of a stop that may hang, so that together they end before its timeout.
const stepTimeout = 15 * time.Second

// Agent makes jobs follow. It has no state of its own, and is safe for concurrent use.
type Agent struct {
	// Root is a prefix for the machine's paths. It is empty except in tests.
	Root string
}

// MetaData returns the agent's OCF metadata as XML.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

func (a Agent) resource(op resources.Op) Resource {
	words := func(name string) []string { return strings.Fields(op.Params[name]) }
	return Resource{
		Root: a.Root, ID: filepath.Base(cmp.Or(op.Instance, op.Resource, Metadata.Name)), Store: op.Params["store"],
		Follow: words("follow"), Dirs: words("directories"), Except: words("except"),
	}
}

// Execute runs one resource operation, such as start, stop or monitor.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	r := a.resource(op)
	if op.Action == resources.ActionStop {
		return withReason(r.stop(ctx))
	}
	if _, err := Metadata.Resolve(op.Params); err != nil {
		return ocferr.InvalidParameters(err)
	}
	switch op.Action {
	case resources.ActionStart, resources.ActionReloadAgent:
		if !r.IsActive() {
			if err := r.record(placed{}); err != nil {
				return ocferr.Result(ctx, err)
			}
		}
		return withReason(errors.Join(r.syncInChild(ctx), systemctl(ctx, r.timers(), "start", "--no-block")))
	case resources.ActionMonitor:
		if !r.IsActive() {
			return resources.Result{Code: resources.NotRunning}
		}
		if op.IsProbe() {
			return resources.Result{}
		}
		if err := errors.Join(r.syncInChild(ctx), r.checkTimers(ctx)); err != nil {
			return ocferr.Result(context.WithoutCancel(ctx), ocferr.Advisef("%w", err))
		}
		return resources.Result{}
	case resources.ActionValidateAll:
		if err := systemctl(ctx, r.timers(), "cat"); err != nil {
			return ocferr.Result(ctx, ocferr.Errorf(resources.ErrInstalled, "a timer is not installed: %w", err))
		}
		return resources.Result{}
	}
	return ocferr.Result(ctx, ocferr.Unsupported(Metadata.Name, op.Action))
}

// withReason is a success that names an error. The next monitor, or the check of the standby, reports what is left of it.
func withReason(err error) resources.Result {
	if err == nil {
		return resources.Result{}
	}
	return resources.Result{Reason: err.Error(), Output: err.Error()}
}

func (r Resource) stop(ctx context.Context) error {
	if !r.IsActive() {
		return nil
	}
	unsaved := r.syncInChild(ctx)
	running := r.runningJobs(r.placed()) // before the tables are gone
	return errors.Join(unsaved, r.takeAway(ctx), r.endJobs(ctx, running))
}

// syncInChild runs [Resource.sync] in a child process, because the storage may hang.
func (r Resource) syncInChild(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	switch exit, err := process.Run(ctx, process.Child(ChildName, r)); {
	case err != nil || exit.Killed:
		return errors.Join(err, fmt.Errorf("the jobs are not saved, because %s does not answer", r.Store))
	case exit.Code != 0:
		return errors.New("the jobs are not in place or not saved: " + exit.LastLine())
	}
	return nil
}

// Child is the main function of the child. agents.RunChild calls it. It returns the exit status.
func Child() int {
	var r Resource
	err := json.NewDecoder(os.Stdin).Decode(&r)
	if err == nil {
		err = r.sync(context.Background())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func (r Resource) timers() []string {
	return slices.DeleteFunc(slices.Clone(r.Follow), func(name string) bool { return !resources.IsTimer(name) })
}

// checkTimers does not start a timer again, because the owner may have stopped it on purpose.
func (r Resource) checkTimers(ctx context.Context) error {
	if len(r.timers()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	states, _ := footprint.Output(ctx, "systemctl", append([]string{"is-active", "--"}, r.timers()...)...)
	for i, state := range strings.Fields(states) {
		if state == "inactive" || state == "failed" {
			return fmt.Errorf(`the timer %s is not running; run "systemctl start %[1]s"`, r.timers()[i])
		}
	}
	return nil
}

// systemctl runs a command for some units, if there are any.
func systemctl(ctx context.Context, units []string, command ...string) error {
	if len(units) == 0 {
		return nil
	}
	return run(ctx, "systemctl", slices.Concat(command, []string{"--"}, units)...)
}

func run(ctx context.Context, program string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	exit, err := process.Run(ctx, process.Command{Path: footprint.Program(program), Args: args})
	if err == nil && exit.Code != 0 {
		err = fmt.Errorf("%s: %s", program, exit.Complaint())
	}
	return err
}

// Watch returns true when a cron file may have changed, so that the monitor saves it at once.
func (a Agent) Watch(ctx context.Context, op resources.Op) bool {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		<-ctx.Done()
		return false
	}
	events := os.NewFile(uintptr(fd), "inotify")
	defer events.Close()
	dirs := slices.Clone(resources.CrontabDirs)
	for file := range maps.Keys(a.resource(op).placed()) {
		if strings.HasPrefix(file, "/etc/") {
			dirs = append(dirs, filepath.Dir(file))
		}
	}
	for _, dir := range dirs { // if that fails, the next regular monitor does the work
		_, _ = unix.InotifyAddWatch(fd, a.Root+dir, unix.IN_CLOSE_WRITE|unix.IN_MOVE|unix.IN_DELETE)
	}
	defer context.AfterFunc(ctx, func() { events.Close() })()
	_, _ = events.Read(make([]byte, 4096))
	return ctx.Err() == nil
}
