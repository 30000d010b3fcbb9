// Package childproc manages the process of a built-in agent whose service is this same program, re-executed through
// agents.RunChild. The process outlives the daemon, and is identified by its name and environment, never by a PID alone.
package childproc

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
	"strings"

	"systole/agents/internal/proc"
	"systole/agents/support/nofollow"
	"systole/agents/support/process"
	"systole/resources"
)

// Kind is the type of an agent, such as "relay". The names that follow from it must never change, because a daemon
// adopts the processes of earlier releases.
type Kind string

func (k Kind) processName() string { return "systole-" + string(k) }

func (k Kind) settingsVariable() string { return "SYSTOLE_" + strings.ToUpper(string(k)) }

const (
	// The process writes ready, or an error, to this pipe, and closes it.
	reportFD = 3
	ready    = "ready"
)

// Begin is the child process's first call. It passes the settings of [Start] to open, and reports the result to the
// agent. If it returns false, the process must exit.
func Begin[Settings any](k Kind, open func(Settings) error) bool {
	_ = os.WriteFile("/proc/self/comm", []byte(k.processName()), 0) // without its name, the first monitor fails
	report := os.NewFile(reportFD, "report")
	defer report.Close()
	var settings Settings
	err := json.Unmarshal([]byte(os.Getenv(k.settingsVariable())), &settings)
	if err == nil {
		err = open(settings)
	}
	if err != nil {
		fmt.Fprint(report, err)
		return false
	}
	fmt.Fprint(report, ready)
	return true
}

// Process is the child process of one resource, whether it runs or not.
type Process struct {
	kind Kind
	stem string // the path of the resource's files, without a suffix
}

// Of returns the process of an operation's resource, whose files are in dir.
func (k Kind) Of(dir string, op resources.Op) Process {
	return Process{k, filepath.Join(dir, string(k)+"-"+url.PathEscape(cmp.Or(op.Instance, op.Resource)))}
}

func (p Process) File(suffix string) string { return p.stem + suffix }

func (p Process) pidFile() string { return p.File(".pid") }

// identity returns the environment entry that marks a process as this resource's child.
func (p Process) identity() string { return p.kind.settingsVariable() + "_PIDFILE=" + p.pidFile() }

func (p Process) hasPID(pid int) bool {
	return proc.Name(pid) == p.kind.processName() && proc.StartedWithEnv(pid, p.identity())
}

func (p Process) isInOurNamespace(pid int) bool {
	return p.hasPID(pid) && proc.OutsideContainers(pid)
}

// PID returns the process's PID, or 0 if it does not run.
func (p Process) PID() int {
	if pid := proc.ReadPIDFile(p.pidFile()); p.hasPID(pid) {
		return pid
	}
	if found := proc.Select(p.isInOurNamespace); len(found) > 0 {
		return found[0].PID
	}
	return 0
}

// Start returns when the process is ready. It leaves a running one alone. The settings are passed as JSON.
func Start[Settings any](ctx context.Context, p Process, settings Settings) error {
	if p.PID() != 0 {
		return nil
	}
	text, err := json.Marshal(settings)
	if err := errors.Join(err, nofollow.MkdirAll(filepath.Dir(p.stem), 0o755)); err != nil {
		return err
	}
	report, childsEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer report.Close()
	env := []string{
		"SYSTOLE_CHILD=" + p.kind.processName(), p.identity(), p.kind.settingsVariable() + "=" + string(text),
	}
	command := process.Command{Path: "/proc/self/exe", Env: env, Files: []*os.File{childsEnd}, Service: true}
	pid, err := process.Spawn(ctx, command)
	childsEnd.Close()
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { report.Close() })()
	if reply, _ := io.ReadAll(report); string(reply) != ready {
		return fmt.Errorf("the %s did not start: %s", p.kind, cmp.Or(string(reply), "it gave no reason"))
	}
	return nofollow.WriteFile(p.pidFile(), []byte(strconv.Itoa(pid)+"\n"), 0o644)
}

func (p Process) Stop(ctx context.Context) error {
	if err := process.EndAll(ctx, "the "+string(p.kind), p.isInOurNamespace); err != nil {
		return err
	}
	os.Remove(p.pidFile()) // a stale one does no harm
	return process.ScopeOf(ctx).End(ctx)
}

// Wait returns true when the process has ended, and false if ctx ends first.
func (p Process) Wait(ctx context.Context) bool {
	h, err := proc.Open(p.PID())
	if err != nil {
		return ctx.Err() == nil
	}
	defer h.Close()
	return h.Wait(ctx)
}
