package dbserver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/internal/startprogress"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/agents/support/nofollow"
	"systole/agents/support/process"
	"systole/resources"
)

// This file starts and stops the server's process.

// Environment is the environment of the server and its tools.
var Environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}

// Start starts the server, or adopts the running one, and waits until it answers.
func (s Server) Start(ctx context.Context) error {
	p, running := s.Process()
	if !running {
		if err := s.makeReady(ctx); err != nil {
			return err
		}
		transcript, err := process.NewTranscript()
		if err != nil {
			return err
		}
		defer transcript.Close()
		from := Output{disk.Size(s.ErrorLog), transcript} // where to find the reason if the server exits
		as, _, _ := s.StartAs(ctx)                        // the server reports what is wrong with its options
		pid, err := process.Spawn(ctx, process.Command{Path: s.Program, Args: s.arguments(), Env: Environment,
			Dir: s.DataDir, Service: true, Said: transcript, User: as})
		if as != nil && errors.Is(err, fs.ErrPermission) { // StartAs has just run the program as that user
			err = fmt.Errorf("the user %s may not enter the data directory %s; correct its owner, or the mode of the directories above it", s.User, s.DataDir)
		}
		if err != nil {
			return ocferr.With(resources.ErrInstalled, err)
		}
		if p, running = proc.Find(pid); !running {
			return s.ExitError(from)
		}
		defer func(pid int) { // do not leave behind a server that did not answer in time
			if ctx.Err() != nil {
				s.Terminate(context.WithoutCancel(ctx), pid, 0)
			}
		}(pid)
		return s.await(ctx, p, from)
	}
	if err := s.checkPaths(p); err != nil {
		return err
	}
	return s.await(ctx, p, Output{Logged: disk.Size(s.ErrorLog)})
}

func (s Server) arguments() []string {
	args := append(s.Configuration(), "--datadir="+s.DataDir, "--user="+s.User, "--log-error="+s.ErrorLog,
		"--pid-file="+s.PIDFile, "--socket="+s.Socket)
	args = slices.Concat(args, s.CloneArgs, s.Args)
	if s.CloneArgs != nil {
		args = append(args, "--event-scheduler=OFF") // until the events of a former primary are disabled
	}
	return args
}

// makeReady prepares the files and directories for a launch. It is idempotent.
func (s Server) makeReady(ctx context.Context) error {
	if err := s.checkForeignServer(); err != nil {
		return ocferr.With(resources.ErrInstalled, err)
	}
	if err := s.prepare(ctx); err != nil {
		return err
	}
	s.removeStaleSocket()
	return s.removePIDFiles()
}

// prepare creates the directories for the log, pid file and socket, and a new database if that is needed and allowed.
func (s Server) prepare(ctx context.Context) error {
	if _, err := os.Stat(s.DataDir); s.Create && errors.Is(err, fs.ErrNotExist) { // never create it: an unmounted disk would get an empty database
		return ocferr.Errorf(resources.ErrInstalled, "mysql data directory %s does not exist: mount its file system or, for a new database, run: install -d -o %s -g %s %[1]s",
			s.DataDir, s.User, s.Group)
	} else if err != nil {
		return ocferr.Errorf(resources.ErrInstalled, "cannot access the mysql data directory: %w; is its file system mounted?", err)
	}
	owner, err := s.Owner()
	if err != nil {
		return err
	}
	for _, path := range []string{s.ErrorLog, s.PIDFile, s.Socket} {
		if err := owner.Provide(filepath.Dir(path)); err != nil {
			return err
		}
	}
	owner.ProvideLog(s.ErrorLog)
	if _, err := os.Stat(filepath.Join(s.DataDir, "mysql")); err == nil {
		return nil
	}
	if !s.Create {
		return ocferr.Errorf(resources.ErrInstalled,
			"%s does not contain a database: is its file system mounted? Set enable_creation=true to create an empty database", s.DataDir)
	}
	return s.Install(ctx, owner)
}

// await waits until the server answers. It fails if the process exits or ctx is done.
func (s Server) await(ctx context.Context, p proc.Process, from Output) error {
	h, err := proc.Open(p.PID)
	if err != nil {
		return s.ExitError(from)
	}
	defer h.Close()
	alive, release := WhileAlive(ctx, h)
	defer release()
	stopWatching := startprogress.Watch(ctx, func() []int { return []int{p.PID} })
	defer stopWatching()
	alive, detached := s.detachable(alive)
	err = retry.Until(alive, timing.PollInterval, func(ctx context.Context) error {
		p, _ := proc.Find(p.PID) // read it again: a new process shows its options only after a while
		switch _, err := s.Identify(ctx, p); {
		case err == nil, session.IsTooManyConnections(err) && s.CloneArgs == nil: // a single server with all connections taken is up
			return nil
		case errors.Is(err, errWrongServer):
			return retry.Final(err)
		case session.IsDenied(err):
			return retry.Final(fmt.Errorf("the server refused the agent's login; correct test_user and test_passwd: %w", err))
		default:
			return fmt.Errorf("the server was started but is not responding: %w", err)
		}
	})
	if detached() && err != nil {
		err = ErrDetached
	}
	if h.Ended() {
		return s.ExitError(from)
	}
	return err
}

// detachable returns a context that also ends when s.Detach returns true. The caller must call detached, which reports
// whether that has happened.
func (s Server) detachable(ctx context.Context) (_ context.Context, detached func() bool) {
	ctx, cancel := context.WithCancelCause(ctx)
	var waiting sync.WaitGroup
	waiting.Go(func() {
		if s.Detach != nil && s.Detach(ctx) {
			cancel(ErrDetached)
		}
	})
	return ctx, func() bool {
		cancel(nil)
		waiting.Wait()
		return context.Cause(ctx) == ErrDetached
	}
}

// Output locates the messages of a starting server.
type Output struct {
	Logged     int64               // the size of the error log before the launch
	transcript *process.Transcript // what it prints before it has opened the log; nil if it was found running
}

// ExitError returns the error for a server that has exited by itself, with the cause from its output.
func (s Server) ExitError(from Output) error {
	logged := tail(s.ErrorLog, from.Logged)
	if len(logged) == 0 && from.transcript != nil && from.transcript.Text() != "" {
		return fmt.Errorf("the server exited: %s", from.transcript.Text())
	}
	return fmt.Errorf("the server exited: %s (see %s)", LastError(logged), s.ErrorLog)
}

// MaxTail bounds what is read of a log.
const MaxTail = 64 << 10

func tail(path string, from int64) []byte {
	f, err := nofollow.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	if _, err := f.Seek(from, io.SeekStart); err != nil {
		return nil
	}
	b, _ := io.ReadAll(io.LimitReader(f, MaxTail)) // what was read will do
	return b
}

// LastError returns the first error line of a log, since later ones are consequences; without one, the last line.
func LastError(log []byte) string {
	last := "it printed no message"
	for line := range bytes.Lines(log) {
		text := strings.ToValidUTF8(strings.TrimSpace(string(line)), "?")
		if strings.Contains(text, "[ERROR]") || strings.HasPrefix(text, "ERROR") { // "ERROR" begins the error of an SQL statement
			return text
		}
		last = cmp.Or(text, last)
	}
	return last
}

// TableName matches the valid values of test_table.
var TableName = regexp.MustCompile(`^[A-Za-z0-9_$]+(\.[A-Za-z0-9_$]+)?$`)

// notRunningError returns the error for a server that does not run. It mentions a crash, because the demotion that
// begins the recovery fails with this error too, and replaces the monitor's failure in the status.
func (s Server) notRunningError() error {
	why := fmt.Errorf("the server is not running: the pid file %s does not identify a running server process", s.PIDFile)
	if disk.Exists(s.PIDFile) { // a clean shutdown and a stop both remove it
		why = fmt.Errorf("the database server crashed or was killed; see %s and the kernel log", s.ErrorLog)
	}
	return ocferr.With(resources.NotRunning, cmp.Or(s.checkForeignServer(), why))
}

// Ping finds the server, has it answer, and proves that it is the configured one.
func (s Server) Ping(ctx context.Context) (dialect.Dialect, error) {
	p, running := s.Process()
	if !running {
		return 0, s.notRunningError()
	}
	if err := s.checkPaths(p); err != nil {
		return 0, err
	}
	return s.Identify(ctx, p)
}

// Stop shuts the server down cleanly, or kills it when grace is over.
func (s Server) Stop(ctx context.Context, grace time.Duration) error {
	if grace > 0 && s.Diagnosis.Hung() && !s.recovered(ctx) {
		grace = min(grace, hangcheck.Grace)
	}
	defer s.Diagnosis.ClearHung()
	for until, ended := time.Now().Add(grace), 0; ; { // repeat, as a second server may be waiting for the data's lock
		p, running := s.Process()
		if !running || p.PID == ended {
			break
		}
		if err := s.Terminate(ctx, p.PID, time.Until(until)); err != nil {
			return err
		}
		ended = p.PID
	}
	return errors.Join(process.ScopeOf(ctx).End(ctx), s.removePIDFiles())
}

// removePIDFiles removes the pid file and MySQL's socket lock file, unless they name a running server.
func (s Server) removePIDFiles() error {
	for _, file := range []string{s.PIDFile, s.Socket + ".lock"} {
		if p, ok := proc.Find(proc.ReadPIDFile(file)); ok && s.isServer(p) {
			continue
		}
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot remove a stale pid file: %w", err)
		}
	}
	return nil
}

// Terminate ends one process, and kills it when grace is over.
func (s Server) Terminate(ctx context.Context, pid int, grace time.Duration) error {
	h, err := proc.Open(pid)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.Close()
	steps := []proc.Step{{Signal: unix.SIGKILL, Grace: timing.KillGrace}}
	if grace > 0 {
		steps = slices.Insert(steps, 0, proc.Step{Signal: unix.SIGTERM, Grace: grace})
	}
	if !h.End(ctx, steps...) {
		return fmt.Errorf("the server process %d did not exit", pid)
	}
	return nil
}

// IsRunning reports whether the server runs; its program may be gone, as in an upgrade.
func (s Server) IsRunning() bool {
	_, running := s.Process()
	return running
}

// removeStaleSocket removes a socket that Systole's killed socket relay left. In a sticky directory the server could not.
func (s Server) removeStaleSocket() {
	if info, err := os.Lstat(s.Socket); err == nil && info.Mode().Type() == fs.ModeSocket && !Listens(s.Socket) {
		_ = nofollow.Remove(s.Socket) // the server reports it
	}
}

// ErrDetached means that Start has stopped waiting for a server that is still starting.
var ErrDetached = errors.New("the server is still starting")

// WhileAlive returns a context that also ends when the process h exits. The caller must call release.
func WhileAlive(ctx context.Context, h *proc.Handle) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer cancel()
		h.Wait(ctx)
	}()
	return ctx, func() { cancel(); <-done }
}
