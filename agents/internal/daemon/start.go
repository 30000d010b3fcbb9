package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/support/nofollow"
	"systole/agents/support/process"
	"systole/resources"
)

// This file starts and reloads a server, and waits until it works.

// Check asks a server with this master whether it works. An error with the code Degraded means that it does.
type Check func(ctx context.Context, master proc.Process) error

// Start calls launch unless the server is already running, and then waits until the check works succeeds.
func (d Daemon) Start(ctx context.Context, launch func(context.Context) error, works Check) error {
	logOffset := d.logSize()
	if _, running := d.Running(ctx); !running {
		if err := d.checkPIDFile(); err != nil {
			return err
		}
		if err := d.cleanUp(ctx, proc.ReadPIDFile(d.PIDFile)); err != nil {
			return err
		}
		if err := launch(ctx); err != nil {
			return d.explain(err, logOffset)
		}
	}
	return d.explain(d.await(ctx, works), logOffset)
}

// Reload signals the master, and waits until it has rewritten its pid file, which shows the reload, and passes the check.
func (d Daemon) Reload(ctx context.Context, sig unix.Signal, test func(context.Context) error, works Check) error {
	logOffset := d.logSize()
	before, _ := os.Stat(d.PIDFile)
	if err := d.Signal(ctx, sig, test); err != nil {
		return err
	}
	return d.explain(d.await(ctx, func(ctx context.Context, master proc.Process) error {
		if now, err := os.Stat(d.PIDFile); before != nil && (err != nil || now.ModTime().Equal(before.ModTime())) {
			return errNotReloaded
		}
		return works(ctx, master)
	}), logOffset)
}

// Renew is like Reload for a master that shows a reload only by replacing its workers, and keeps the old ones if it
// fails. accepting reports whether a worker takes new connections.
func (d Daemon) Renew(ctx context.Context, sig unix.Signal, test func(context.Context) error, accepting func(proc.Process) bool) error {
	master := d.PID(ctx)
	workers := func() []proc.Process {
		isOther := func(p proc.Process) bool { return p.Parent != master || !accepting(p) }
		return slices.DeleteFunc(proc.Living(proc.Family(master)), isOther)
	}
	logOffset := d.logSize()
	before := workers()
	if err := d.Signal(ctx, sig, test); err != nil {
		return err
	}
	return d.explain(retry.Until(ctx, pollInterval, func(context.Context) error {
		now := workers()
		if len(now) > 0 && !slices.ContainsFunc(now, func(p proc.Process) bool { return slices.Contains(before, p) }) {
			return nil
		}
		if strings.Contains(d.loggedSince(logOffset), "[emerg]") {
			return retry.Final(errNotReloaded)
		}
		return errNotReloaded
	}), logOffset)
}

var errNotReloaded = errors.New("the server has not reloaded its configuration")

// Signal sends the master a signal, if the configuration passes the test. A nil test always passes.
func (d Daemon) Signal(ctx context.Context, sig unix.Signal, test func(context.Context) error) error {
	master, running := d.Running(ctx)
	if !running {
		return ocferr.Errorf(resources.NotRunning, "%s is not running: nothing to reload", d.Name)
	}
	h, err := proc.Open(master.PID)
	if err != nil {
		return fmt.Errorf("cannot reload %s: %w", d.Name, err)
	}
	defer h.Close()
	if test != nil {
		if err := test(ctx); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return h.Signal(sig)
}

const (
	pollInterval = 50 * time.Millisecond
	// goneAfter is how many polls in a row must miss a server. One poll may miss a process during fork or exec.
	goneAfter = 6
	// searchAfter is how many polls rely on the pid file before all processes are scanned.
	searchAfter = 4
)

// await waits until the server works, has ended, or ctx is done.
func (d Daemon) await(ctx context.Context, works Check) error {
	missed := 0 // polls that have not found the master
	return retry.Until(ctx, pollInterval, func(ctx context.Context) error {
		master, running := d.ownPIDFileMaster()
		if !running && (missed >= searchAfter || d.PIDFile == "") {
			master, running = d.Running(ctx)
		}
		if running {
			missed = min(missed, searchAfter)
			if err := works(ctx, master); err != nil && !ocferr.Is(err, resources.Degraded) {
				return fmt.Errorf("%s was started but is not responding: %w", d.Name, err)
			}
			return nil
		}
		missed++
		if missed > searchAfter && d.anyProcess(ctx) {
			missed = searchAfter // the server is still daemonizing, so restart the count towards goneAfter
		} else if missed >= searchAfter+goneAfter {
			return retry.Final(fmt.Errorf("%s was started but has exited", d.Name))
		}
		return fmt.Errorf("%s was started but the pid file %s does not contain the PID of a running master process", d.Name, d.PIDFile)
	})
}

func (d Daemon) anyProcess(ctx context.Context) bool {
	ours := func(p proc.Process) bool {
		return d.Kind(p) && d.Match(p) >= SameFile && proc.OutsideContainers(p.PID)
	}
	if slices.ContainsFunc(process.ScopeOf(ctx).Processes(), ours) {
		return true
	}
	return slices.ContainsFunc(proc.Select(func(pid int) bool { return proc.Resembles(pid, d.Kind) }), ours)
}

func (d Daemon) logSize() int64 {
	if info, err := os.Stat(d.Log); err == nil {
		return info.Size()
	}
	return 0
}

// maxLogged bounds how much of a log is searched for a reason.
const maxLogged = 64 << 10

func (d Daemon) loggedSince(logOffset int64) string {
	if d.logSize() <= logOffset { // a device or a pipe has no size
		return ""
	}
	f, err := nofollow.Open(d.Log)
	if err != nil {
		return ""
	}
	defer f.Close()
	text, _ := io.ReadAll(io.NewSectionReader(f, logOffset, maxLogged))
	return string(text)
}

// explain adds to an error the most severe line that the server has logged after logOffset.
func (d Daemon) explain(err error, logOffset int64) error {
	if err == nil {
		return nil
	}
	line, found := process.Gravest(d.loggedSince(logOffset))
	if _, message, _ := strings.Cut(line, ": "); !found || message != "" && strings.Contains(err.Error(), message) {
		return err
	}
	return fmt.Errorf("%w; %s says: %s", err, d.Log, line)
}

// Run runs a server's program until it exits. If that fails, the error includes the program's own message.
func Run(ctx context.Context, c process.Command) (process.Exit, error) {
	exit, err := process.Run(ctx, c)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
		return exit, ocferr.With(resources.ErrInstalled, err)
	case err == nil && exit.Code != 0:
		return exit, fmt.Errorf("%s: exit %d: %s", c.Path, exit.Code, exit.Complaint())
	}
	return exit, err
}
