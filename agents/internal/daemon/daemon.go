// Package daemon manages servers that daemonize themselves, such as Apache, nginx and php-fpm: a master process that
// writes a pid file and leads a session of workers. The "scope" is the set of processes that the resource has started.
//
// A server is identified by its configuration file, whoever started it. The pid file is only a hint: another server may
// use the same one, overwrite it or remove it. Such a server is never signalled, and its pid file stays.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/support/nofollow"
	"systole/agents/support/process"
	"systole/resources"
)

// Daemon is one such server. Everything about it is read from the pid file and
// the process table; there is no state.
type Daemon struct {
	Name string // in messages
	// PIDFile is "" when the file that names it cannot be read.
	PIDFile string
	// Log is where the server says why it has ended; "" if that is not known.
	Log string
	// Kind reports whether a process runs this server's program. Master reports whether it is a master, not a worker.
	Kind, Master func(proc.Process) bool
	// Match compares the configuration file on a process's command line with this server's.
	Match func(proc.Process) Match
}

// IsNamed reports whether a process has a program's name (comm has 15 bytes).
func IsNamed(p proc.Process, program string) bool {
	name := filepath.Base(program)
	return p.Name == name[:min(len(name), 15)]
}

// Running returns the master process, if there is one. It scans all processes unless the pid file names it.
func (d Daemon) Running(ctx context.Context) (proc.Process, bool) {
	if p, ok := d.ownPIDFileMaster(); ok {
		return p, true
	}
	found := proc.Select(d.masterFilter(ctx))
	if len(found) == 0 {
		return proc.Process{}, false
	}
	return found[0], true
}

// ownPIDFileMaster returns the master that the pid file names, unless it belongs to another server.
func (d Daemon) ownPIDFileMaster() (proc.Process, bool) {
	p, ok := d.pidFileMaster()
	return p, ok && d.Match(p) != Foreign
}

// masterFilter returns a test for whether a PID is this server's master. It does not read the pid file.
func (d Daemon) masterFilter(ctx context.Context) func(pid int) bool {
	scope := process.ScopeOf(ctx)
	minMatch := Exact
	if d.PIDFile == "" {
		minMatch = SameFile
	}
	master := func(p proc.Process) bool { return d.Kind(p) && d.Master(p) && d.Match(p) >= minMatch }
	return func(pid int) bool {
		isMaster := proc.SessionOf(pid) == pid && proc.Resembles(pid, d.Kind) && proc.Is(pid, master)
		// Ignore servers in other namespaces (Beside), and those that another resource has started (Rival).
		return isMaster && proc.OutsideContainers(pid) && (d.PIDFile == "" || scope.Rival(pid) == "")
	}
}

// PID returns the master's PID, or 0 if there is none.
func (d Daemon) PID(ctx context.Context) int {
	master, _ := d.Running(ctx)
	return master.PID
}

// pidFileMaster is the master in the pid file, of this server or another.
func (d Daemon) pidFileMaster() (proc.Process, bool) {
	p, ok := proc.Find(proc.ReadPIDFile(d.PIDFile))
	return p, ok && d.Kind(p) && d.Master(p)
}

func (d Daemon) checkPIDFile() error {
	if p, ok := d.pidFileMaster(); ok && d.Match(p) == Foreign {
		return fmt.Errorf("the pid file %s belongs to %s, which is running with a different configuration; stop and disable that server, or give this resource a pid file of its own",
			d.PIDFile, proc.Describe(p))
	}
	return nil
}

// orphanFilter returns a test for workers that a dead master has left in its session, outside the scope. It returns nil
// if there can be none.
func (d Daemon) orphanFilter(ctx context.Context, session int) func(pid int) bool {
	if _, reused := proc.Find(session); reused || session == 0 {
		return nil
	}
	scope := process.ScopeOf(ctx)
	worker := func(p proc.Process) bool { return d.Kind(p) && d.Match(p) != Foreign }
	return func(pid int) bool {
		return proc.SessionOf(pid) == session && proc.Is(pid, worker) && !scope.Has(pid) && scope.Rival(pid) == ""
	}
}

// leftovers lists what is left of a server without its master.
func (d Daemon) leftovers(ctx context.Context, session int) []proc.Process {
	left := process.ScopeOf(ctx).Processes()
	if isOrphan := d.orphanFilter(ctx, session); isOrphan != nil {
		left = append(left, proc.Select(isOrphan)...)
	}
	return left
}

// Monitor returns the living master. Its error has the code NotRunning if nothing at all is left of the server.
func (d Daemon) Monitor(ctx context.Context) (proc.Process, error) {
	if master, running := d.Running(ctx); running {
		return master, nil
	}
	if n := len(d.leftovers(ctx, proc.ReadPIDFile(d.PIDFile))); n > 0 {
		return proc.Process{}, fmt.Errorf("the master process of %s is gone, but %d of its workers are still running", d.Name, n)
	}
	if err := d.checkPIDFile(); err != nil {
		return proc.Process{}, ocferr.With(resources.NotRunning, err)
	}
	return proc.Process{}, ocferr.Errorf(resources.NotRunning, "the pid file %s does not identify a running master process", d.PIDFile)
}

// Present reports whether any process of the server is running, even if its program or configuration was deleted.
func (d Daemon) Present(ctx context.Context) bool {
	_, err := d.Monitor(ctx)
	return !ocferr.Is(err, resources.NotRunning)
}

// How long a stop waits after TERM and after KILL.
const (
	termGrace = 2 * time.Second
	killGrace = 2 * time.Second
)

// Stop sends the master the signal quit and waits for graceful, unless that is 0. It then sends TERM and KILL, and ends
// leftover workers. It scans all processes afterwards only if the server was outside its scope.
func (d Daemon) Stop(ctx context.Context, quit unix.Signal, graceful time.Duration) error {
	session := proc.ReadPIDFile(d.PIDFile)
	master, running := d.Running(ctx)
	inScope := running && process.ScopeOf(ctx).Has(master.PID)
	if running {
		session = master.PID
		if err := terminate(ctx, master.PID, quit, graceful); err != nil {
			return err
		}
	}
	_, stillInPIDFile := d.ownPIDFileMaster()
	if !stillInPIDFile && (inScope || !d.remains(ctx, session)) {
		return d.cleanUp(ctx, 0) // session 0: end only the scope
	}
	if err := d.cleanUp(ctx, session); err != nil {
		return err
	}
	if p, running := d.Running(ctx); running {
		if p.PID != session && ctx.Err() == nil { // it has forked into the background meanwhile
			return d.Stop(ctx, quit, graceful)
		}
		return fmt.Errorf("%s (%d) did not exit", d.Name, p.PID)
	}
	return nil
}

// terminate sends the master ever stronger signals until it exits. The caller must check whether it has really exited.
func terminate(ctx context.Context, master int, quit unix.Signal, graceful time.Duration) error {
	h, err := proc.Open(master)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.Close()
	steps := []proc.Step{{Signal: unix.SIGTERM, Grace: termGrace}, {Signal: unix.SIGKILL, Grace: killGrace}}
	if graceful > 0 {
		steps = slices.Insert(steps, 0, proc.Step{Signal: quit, Grace: graceful})
	}
	h.End(ctx, steps...)
	return nil
}

// remains reports whether a master, or a worker of the session, is still running. It scans all processes once.
func (d Daemon) remains(ctx context.Context, session int) bool {
	isMaster, isOrphan := d.masterFilter(ctx), d.orphanFilter(ctx, session)
	return len(proc.Select(func(pid int) bool { return isMaster(pid) || isOrphan != nil && isOrphan(pid) })) > 0
}

// cleanUp ends leftover processes, and removes the pid file, whose PID could be reused.
func (d Daemon) cleanUp(ctx context.Context, session int) error {
	err := process.ScopeOf(ctx).End(ctx)
	if isOrphan := d.orphanFilter(ctx, session); isOrphan != nil {
		err = errors.Join(err, process.EndAll(ctx, d.Name, isOrphan))
	}
	if err != nil {
		return err
	}
	if _, inUse := d.pidFileMaster(); inUse {
		return nil
	}
	if err := nofollow.Remove(d.PIDFile); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, nofollow.ErrLink) {
		return fmt.Errorf("cannot remove the stale pid file: %w", err)
	}
	return nil
}

// Watch waits until the master exits, and returns false if ctx ends first.
func (d Daemon) Watch(ctx context.Context) bool {
	master, running := d.Running(ctx)
	h, err := proc.Open(master.PID)
	if !running || err != nil {
		return ctx.Err() == nil
	}
	defer h.Close()
	return h.Wait(ctx)
}
