// Package relay is the agent ocf:systole:relay: it passes connections on, so that a program finds a remote server at a local socket.
//
// The relay is a process of its own (see [Child]), which outlives the daemon and never runs as root. It is known by its environment.
package relay

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strconv"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/nofollow"
	"systole/agents/process"
	"systole/resources"
)

// Agent starts, monitors and stops relays. Call [Agent.Execute] for each operation, and [Agent.Watch] between monitors. It has no state
// and is safe for concurrent use.
type Agent struct {
	Dir string // for pid files
}

// MetaData is the OCF document.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// instance is the pid file of one relay, which also identifies its process.
type instance string

func (a Agent) instance(op resources.Op) instance {
	return instance(filepath.Join(a.Dir, "relay-"+url.PathEscape(cmp.Or(op.Instance, op.Resource))+".pid"))
}

func (i instance) variable() string { return "SYSTOLE_RELAY_PIDFILE=" + string(i) }

func (i instance) is(pid int) bool {
	return proc.Name(pid) == ChildName && proc.Began(pid, i.variable())
}

// pid is 0 if the relay does not run.
func (i instance) pid() int {
	if pid := proc.ReadPIDFile(string(i)); i.is(pid) {
		return pid
	}
	if found := proc.Select(i.isBeside); len(found) > 0 {
		return found[0].PID
	}
	return 0
}

func (i instance) isBeside(pid int) bool { return i.is(pid) && proc.Beside(pid) }

// Execute runs one operation.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	c, err := read(op.Params)
	if err != nil {
		return ocferr.Configured(err)
	}
	switch i := a.instance(op); op.Action {
	case resources.ActionStart:
		err = i.start(ctx, c)
	case resources.ActionStop:
		err = i.stop(ctx, c)
	case resources.ActionMonitor:
		err = i.monitor(c)
	case resources.ActionValidateAll:
	default:
		err = ocferr.Unsupported(Metadata.Name, op.Action)
	}
	return ocferr.Result(ctx, err)
}

func (i instance) monitor(c config) error {
	if i.pid() == 0 {
		return ocferr.Errorf(resources.NotRunning, "the relay's process is not running")
	}
	for _, e := range c.Listen {
		if e.isFile() && !e.exists() {
			return fmt.Errorf("the socket %s has been removed", e)
		}
	}
	return nil
}

func (i instance) start(ctx context.Context, c config) error {
	if i.pid() != 0 {
		return nil
	}
	settings, err := json.Marshal(c)
	if err := errors.Join(err, nofollow.MkdirAll(filepath.Dir(string(i)), 0o755)); err != nil {
		return err
	}
	report, childsEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer report.Close()
	env := []string{"SYSTOLE_CHILD=" + ChildName, i.variable(), envConfig + "=" + string(settings)}
	pid, err := process.Spawn(ctx, process.Command{Path: "/proc/self/exe", Env: env, Files: []*os.File{childsEnd}, Service: true})
	childsEnd.Close()
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { report.Close() })()
	if said, _ := io.ReadAll(report); string(said) != ready {
		return fmt.Errorf("the relay did not start: %s", cmp.Or(string(said), "it gave no reason"))
	}
	return nofollow.WriteFile(string(i), []byte(strconv.Itoa(pid)+"\n"), 0o644)
}

func (i instance) stop(ctx context.Context, c config) error {
	if err := process.EndAll(ctx, "the relay", i.isBeside); err != nil {
		return err
	}
	for _, e := range c.Listen {
		e.removeIfStale()
		if e.isFile() {
			removeMadeDirs(filepath.Dir(string(e)))
		}
	}
	os.Remove(string(i)) // a stale one does no harm
	return process.ScopeOf(ctx).End(ctx)
}

// Watch notices the end of the process.
func (a Agent) Watch(ctx context.Context, op resources.Op) bool {
	h, err := proc.Open(a.instance(op).pid())
	if err != nil {
		return ctx.Err() == nil
	}
	defer h.Close()
	return h.Wait(ctx)
}
