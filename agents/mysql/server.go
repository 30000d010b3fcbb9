package mysql

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/headway"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/internal/silence"
	"systole/agents/nofollow"
	"systole/agents/process"
	"systole/resources"
)

var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}

// start starts the server, or adopts the running one, and waits until it answers.
func (s server) start(ctx context.Context) error {
	p, running := s.running()
	if !running {
		if err := s.makeReady(ctx); err != nil {
			return err
		}
		said, err := process.NewTranscript()
		if err != nil {
			return err
		}
		defer said.Close()
		from := output{size(s.log), said}
		pid, err := process.Spawn(ctx, process.Command{Path: s.program, Args: s.arguments(), Env: environment, Dir: s.datadir, Service: true, Said: said})
		if err != nil {
			return ocferr.With(resources.ErrInstalled, err)
		}
		if p, running = proc.Find(pid); !running {
			return s.died(from)
		}
		defer func(pid int) { // what was started and does not answer in time is not left behind
			if ctx.Err() != nil {
				s.end(context.WithoutCancel(ctx), pid, 0)
			}
		}(pid)
		return s.await(ctx, p, from)
	}
	if err := s.astray(p); err != nil {
		return err
	}
	return s.await(ctx, p, output{logged: size(s.log)})
}

func (s server) arguments() []string {
	args := append(s.configuration(), "--datadir="+s.datadir, "--user="+s.user, "--log-error="+s.log, "--pid-file="+s.pidfile, "--socket="+s.socket)
	args = slices.Concat(args, s.clone, s.args)
	if s.clone != nil {
		args = append(args, "--event-scheduler=OFF") // until those of a former primary are parked
	}
	return args
}

// makeReady does all that comes before a launch. It can be repeated.
func (s server) makeReady(ctx context.Context) error {
	if err := s.stranger(); err != nil {
		return ocferr.With(resources.ErrInstalled, err)
	}
	if err := s.prepare(ctx); err != nil {
		return err
	}
	s.removeStaleSocket()
	return s.tidy()
}

// prepare makes what the server does not make itself.
func (s server) prepare(ctx context.Context) error {
	if _, err := os.Stat(s.datadir); s.create && errors.Is(err, fs.ErrNotExist) { // never made here: an unmounted disk would get an empty database
		return ocferr.Errorf(resources.ErrInstalled, "mysql data directory %s does not exist: mount its file system or, for a new database, run: install -d -o %s -g %s %[1]s",
			s.datadir, s.user, s.group)
	} else if err != nil {
		return ocferr.Errorf(resources.ErrInstalled, "cannot access the mysql data directory: %w; is its file system mounted?", err)
	}
	owner, err := s.owner()
	if err != nil {
		return err
	}
	for _, path := range []string{s.log, s.pidfile, s.socket} {
		if err := owner.provide(filepath.Dir(path)); err != nil {
			return err
		}
	}
	if _, err := os.Stat(filepath.Join(s.datadir, "mysql")); err == nil {
		return nil
	}
	if !s.create {
		return ocferr.Errorf(resources.ErrInstalled, "%s does not contain a database: is its file system mounted? Set enable_creation=true to create an empty database", s.datadir)
	}
	return s.install(ctx, owner)
}

type ids struct{ uid, gid int }

func (s server) owner() (ids, error) {
	u, err := user.Lookup(s.user)
	if err != nil {
		return ids{}, ocferr.Errorf(resources.ErrInstalled, "parameter \"user\" of mysql: %w", err)
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	if g, err := user.LookupGroup(s.group); err == nil {
		gid, _ = strconv.Atoi(g.Gid)
	}
	return ids{uid, gid}, nil
}

const pollInterval = 20 * time.Millisecond

// await waits until the server answers, as long as it lives and ctx allows.
func (s server) await(ctx context.Context, p proc.Process, from output) error {
	h, err := proc.Open(p.PID)
	if err != nil {
		return s.died(from)
	}
	defer h.Close()
	alive, release := while(ctx, h)
	defer release()
	defer headway.Watch(ctx, func() []int { return []int{p.PID} })()
	alive, detached := s.detachable(alive)
	err = retry.Until(alive, pollInterval, func(ctx context.Context) error {
		p, _ := proc.Find(p.PID) // it shows its options only some time after it was started
		switch _, err := s.identify(ctx, p); {
		case err == nil, crowded(err) && s.clone == nil: // clients were faster; only a replica needs a connection to go on
			return nil
		case errors.Is(err, errOther):
			return retry.Final(err)
		case denied(err):
			return retry.Final(fmt.Errorf("the server refused the agent's login; correct test_user and test_passwd: %w", err))
		default:
			return fmt.Errorf("the server was started but is not responding: %w", err)
		}
	})
	if detached() && err != nil {
		err = errDetached
	}
	if h.Ended() {
		return s.died(from)
	}
	return err
}

// detachable returns a context that also ends when s.detach says so. The caller must call detached, which tells whether it has.
func (s server) detachable(ctx context.Context) (_ context.Context, detached func() bool) {
	ctx, cancel := context.WithCancelCause(ctx)
	var waiting sync.WaitGroup
	waiting.Go(func() {
		if s.detach != nil && s.detach(ctx) {
			cancel(errDetached)
		}
	})
	return ctx, func() bool {
		cancel(nil)
		waiting.Wait()
		return context.Cause(ctx) == errDetached
	}
}

// output is where the messages of a starting server are.
type output struct {
	logged int64               // the size of the log before
	said   *process.Transcript // what it prints before it has opened the log; nil if it was found running
}

// died explains a server that ended by itself.
func (s server) died(from output) error {
	logged := tail(s.log, from.logged)
	if len(logged) == 0 && from.said != nil && from.said.Text() != "" {
		return fmt.Errorf("the server exited: %s", from.said.Text())
	}
	return fmt.Errorf("the server exited: %s (see %s)", lastError(logged), s.log)
}

// maxTail bounds what is read of a log.
const maxTail = 64 << 10

func size(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

func tail(path string, from int64) []byte {
	f, err := nofollow.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	if _, err := f.Seek(from, io.SeekStart); err != nil {
		return nil
	}
	b, _ := io.ReadAll(io.LimitReader(f, maxTail)) // what was read will do
	return b
}

// lastError is the first line with an error: what follows are consequences.
func lastError(log []byte) string {
	last := "it printed no message"
	for line := range bytes.Lines(log) {
		text := strings.ToValidUTF8(strings.TrimSpace(string(line)), "?")
		if strings.Contains(text, "[ERROR]") || strings.HasPrefix(text, "ERROR") { // the second is a statement's
			return text
		}
		last = cmp.Or(text, last)
	}
	return last
}

// askWithin bounds one question at the server.
const askWithin = 5 * time.Second

// tableName is what test_table may be.
var tableName = regexp.MustCompile(`^[A-Za-z0-9_$]+(\.[A-Za-z0-9_$]+)?$`)

// absent is the error of a server that does not run. It names a crash, because the demotion that begins the recovery fails
// with this error too, and replaces the monitor's failure in the status.
func (s server) absent() error {
	why := fmt.Errorf("the server is not running: the pid file %s does not identify a running server process", s.pidfile)
	if exists(s.pidfile) { // a clean shutdown and a stop both remove it
		why = fmt.Errorf("the database server crashed or was killed; see %s and the kernel log", s.log)
	}
	return ocferr.With(resources.NotRunning, cmp.Or(s.stranger(), why))
}

// monitor finds the server, has it answer, and proves that it is the configured one.
func (s server) monitor(ctx context.Context) (dialect, error) {
	p, running := s.running()
	if !running {
		return 0, s.absent()
	}
	if err := s.astray(p); err != nil {
		return 0, err
	}
	return s.identify(ctx, p)
}

// killGrace is how long the kernel may take to end a killed server.
const killGrace = 5 * time.Second

// stop shuts the server down cleanly, or kills it when grace is over.
func (s server) stop(ctx context.Context, grace time.Duration) error {
	if grace > 0 && s.diagnosis.Hung() && !s.recovered(ctx) {
		grace = min(grace, silence.Grace)
	}
	defer s.diagnosis.ClearHung()
	for until, ended := time.Now().Add(grace), 0; ; { // a second one may be waiting for the data
		p, running := s.running()
		if !running || p.PID == ended {
			break
		}
		if err := s.end(ctx, p.PID, time.Until(until)); err != nil {
			return err
		}
		ended = p.PID
	}
	return errors.Join(process.ScopeOf(ctx).End(ctx), s.tidy())
}

// tidy removes the files that name a server which has ended; the second is MySQL's. Those of another server stay.
func (s server) tidy() error {
	for _, file := range []string{s.pidfile, s.socket + ".lock"} {
		if p, ok := proc.Find(proc.ReadPIDFile(file)); ok && s.isServer(p) {
			continue
		}
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot remove a stale pid file: %w", err)
		}
	}
	return nil
}

func (s server) end(ctx context.Context, pid int, grace time.Duration) error {
	h, err := proc.Open(pid)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.Close()
	ladder := []proc.Step{{Signal: unix.SIGKILL, Grace: killGrace}}
	if grace > 0 {
		ladder = slices.Insert(ladder, 0, proc.Step{Signal: unix.SIGTERM, Grace: grace})
	}
	if !h.End(ctx, ladder...) {
		return fmt.Errorf("the server process %d did not exit", pid)
	}
	return nil
}
