// Package apache is the agent ocf:systole:apache.
//
// The service is the master process that uses the resource's configuration file. A start succeeds when that server answers on
// one of its own sockets. A stop lets it finish its requests, then terminates it, and finally kills leftover workers.
// The agent finds the server through the configuration, the pid file and the process table.
package apache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/daemon"
	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/internal/routinecheck"
	"systole/agents/internal/web"
	"systole/agents/support/nofollow"
	"systole/agents/support/process"
	"systole/resources"
)

// Agent starts, monitors and stops Apache. It has no state, and is safe for concurrent use.
type Agent struct {
	// Lease is this node's right to serve; nil never expires. Once it has expired, a stop does not wait for requests.
	Lease resources.Lease
	// Dir is where monitors cache the results of costly checks until the next boot; "" turns the cache off.
	Dir string
}

// MetaData returns the agent's OCF metadata as XML.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// The signals of "Stopping and Restarting Apache HTTP Server".
const (
	gracefulStop    = unix.SIGWINCH
	gracefulRestart = unix.SIGUSR1
)

// Execute runs one resource operation, such as start, stop or monitor.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	s, err := read(ctx, op.Params)
	d := s.daemon()
	switch {
	case err == nil:
	case !ocferr.Is(err, resources.ErrInstalled) || !d.Present(ctx): // invalid parameters, or neither files nor processes
		return ocferr.ResultIfInstalled(op, err)
	case op.Action == resources.ActionMonitor || op.Action == "status": // the server runs, but its files are gone, so no request is possible
		_, failure := d.Monitor(ctx)
		return ocferr.Warn(op, ocferr.Result(ctx, failure), ocferr.NextStart(err))
	case op.Action != resources.ActionStop:
		return ocferr.Result(ctx, err)
	}
	routine := routinecheck.Server{
		Dir: a.Dir, Op: op, Test: s.test, Reopen: s.reload, ReopenReloads: true, Certificates: s.needs.certificates, Reload: s.reload,
		PID:   func() int { return d.PID(ctx) },
		Files: func() []string { return s.needs.files },
	}
	if s.proxyProtocol {
		ctx = web.ExpectProxy(ctx)
	}
	hangCheck := hangcheck.Server{Dir: a.Dir, Op: op, Kind: hangcheck.Pool, Processes: d.Processes(ctx)}
	switch op.Action {
	case resources.ActionStart:
		err = routine.Start(func() error { return d.Start(ctx, s.launch, s.checkReady) })
	case resources.ActionStop:
		if a.Lease != nil && a.Lease.Remaining() <= 0 {
			s.graceful = 0
		}
		d.EndIfHung(ctx, hangCheck)
		err = s.stop(ctx)
	case resources.ActionMonitor, "status":
		err = s.monitor(ctx, hangCheck)
	case resources.ActionReload:
		err = routine.Load(func() error { return s.reload(ctx) })
	case resources.ActionValidateAll:
		if err = s.test(ctx); err == nil && s.tests.Path != "" {
			err = s.tests.Validate()
		}
	default:
		err = ocferr.Unsupported("apache", op.Action)
	}
	return routine.Review(ctx, ocferr.Result(ctx, err))
}

// stop lets the workers finish their requests. The master then checks only once a second whether they have exited,
// so it is terminated as soon as they have.
func (s server) stop(ctx context.Context) error {
	d := s.daemon()
	pid := d.PID(ctx)
	if master, err := proc.Open(pid); err == nil { // otherwise Stop finds out why
		polling, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			defer master.Close()
			for retry.Sleep(polling, workerPoll) {
				if left := proc.Living(proc.Family(pid)); len(left) == 1 && left[0].PID == pid {
					_ = master.Signal(unix.SIGTERM) // repeat it: the master ignores a TERM until it begins to wait for workers
				}
			}
		}()
	}
	return d.Stop(ctx, gracefulStop, s.graceful)
}

// workerPoll is how often a stop checks whether the workers have exited.
const workerPoll = 20 * time.Millisecond

// daemon describes how to recognise the server's processes. Workers have the same command line as their master.
func (s server) daemon() daemon.Daemon {
	kind := func(p proc.Process) bool {
		return daemon.IsNamed(p, s.program) || slices.ContainsFunc(layouts, func(l layout) bool { return strings.HasPrefix(p.Command, l.program+" ") })
	}
	return daemon.Daemon{
		Name: "apache", PIDFile: s.pidfile, Log: s.path(s.log), Kind: kind,
		Master: func(p proc.Process) bool {
			parent, _ := proc.Find(p.Parent)
			return p.Session == p.PID || !kind(parent)
		},
		Match: func(p proc.Process) daemon.Match { return s.match(p.Command) },
	}
}

// match compares a command line with this server's.
func (s server) match(command string) daemon.Match {
	program, args, _ := strings.Cut(command, " ")
	if args == strings.Join(s.args(), " ") {
		return daemon.Exact
	}
	shown, given := daemon.Option(command, "-f")
	for _, l := range layouts {
		if !given && (program == l.program || program == filepath.Base(l.program)) { // as the distribution starts it
			root, _ := daemon.Option(command, "-d")
			root, _, _ = strings.Cut(root, " -")
			shown = filepath.Join(cmp.Or(root, l.root), l.configfile)
		}
	}
	return daemon.MatchFile(shown, s.configfile)
}

func (s server) args() []string { return append(slices.Clone(s.options), "-f", s.configfile) }

// test checks the configuration. It checks ports only while the server runs, as its addresses may be on another node before.
func (s server) test(ctx context.Context) error {
	if err := s.run(ctx, process.Command{Args: append(s.args(), "-t")}); err != nil {
		return err
	}
	if master, running := s.daemon().Running(ctx); running {
		if err := s.needs.checkPorts(master.PID); err != nil {
			return err
		}
	}
	return s.needs.checkCertificates()
}

// reload restarts the workers gracefully. That is also the only way to have Apache reopen its logs.
func (s server) reload(ctx context.Context) error {
	return s.daemon().Reload(ctx, gracefulRestart, s.test, s.checkReady)
}

func (s server) launch(ctx context.Context) error {
	return s.run(ctx, process.Command{Args: s.args(), Service: true})
}

func (s server) run(ctx context.Context, c process.Command) error {
	if err := s.makeDirectories(); err != nil {
		return fmt.Errorf("cannot create a directory for apache: %w", err)
	}
	c.Path, c.Env = s.program, s.env
	_, err := daemon.Run(ctx, c)
	return err
}

// makeDirectories creates the directories below /run, which a boot empties. Debian's lock directory belongs to the workers.
func (s server) makeDirectories() error {
	for _, dir := range []string{filepath.Dir(s.pidfile), s.path(s.runtimeDir)} {
		if dir != "" && !strings.Contains(dir, "${") { // Apache itself reports an undefined variable
			if err := nofollow.MkdirAll(dir, 0o755); err != nil {
				return err
			}
		}
	}
	locks := s.variable("APACHE_LOCK_DIR")
	owner, err := user.Lookup(s.variable("APACHE_RUN_USER"))
	if err != nil || locks == "" || exists(locks) || s.runtimeDir != s.variable("APACHE_RUN_DIR") {
		return nil
	}
	uid, _ := strconv.Atoi(owner.Uid)
	return errors.Join(nofollow.MkdirAll(locks, 0o755), os.Lchown(locks, uid, -1))
}

func (s server) variable(name string) string {
	for _, v := range s.env {
		if value, ok := strings.CutPrefix(v, name+"="); ok {
			return value
		}
	}
	return ""
}

// url returns the base URL for checks, or "" if the server listens only at addresses that this node lacks.
func (s server) url(master proc.Process) string {
	held := daemon.ListenAddresses(master.PID)
	if len(held) == 0 { // the master's sockets cannot be read, so rely on the configuration
		return s.base(s.port, s.ipv6)
	}
	held = slices.DeleteFunc(held, func(a netip.AddrPort) bool { return !web.Reachable(a.Addr()) })
	if len(held) == 0 {
		return ""
	}
	return settings{listens: s.listening(held)}.base(s.port, s.ipv6)
}

// checkReady returns nil once the server answers. A start and a reload wait for that.
func (s server) checkReady(ctx context.Context, master proc.Process) error {
	base := s.url(master)
	if base == "" {
		return nil
	}
	return s.checkStatus(ctx, master, base)
}

// monitor checks the master and then a worker. It requests pages if a status page is set, or at check level 10.
func (s server) monitor(ctx context.Context, hangCheck hangcheck.Server) error {
	master, err := s.daemon().Monitor(ctx)
	if err != nil {
		return err
	}
	base := s.url(master)
	if base == "" {
		return nil
	}
	status := func(ctx context.Context) error { return s.checkStatus(ctx, master, base) }
	thorough := hangCheck.Op.CheckLevel >= 10
	if s.status == "" && !thorough {
		if !hangCheck.Op.IsProbe() {
			status = func(ctx context.Context) error { return probeWorker(ctx, master, web.Address(base)) }
		}
		return hangCheck.Ping(ctx, hangcheck.LongRound(ctx), status)
	}
	return hangCheck.ProbeAndAsk(ctx, "tcp", web.Address(base), func(ctx context.Context) error {
		if !thorough {
			return status(ctx)
		}
		return ocferr.Worst(func() error { return status(ctx) }, func() error { return s.checkPage(ctx, base) })
	})
}

// probeWorker checks that a worker reacts to a connection. Unlike a request, it adds no line to the access log.
func probeWorker(ctx context.Context, master proc.Process, addr string) error {
	if err := daemon.Listens(ctx, master, "tcp", addr); err != nil {
		return err
	}
	if err := hangcheck.Probe(ctx, "tcp", addr); err != nil {
		return fmt.Errorf("cannot query %s: %w", addr, err)
	}
	return nil
}

func (s server) checkStatus(ctx context.Context, master proc.Process, base string) error {
	status, err := web.ResolvePage(s.status, base, "")
	if err != nil {
		return err
	}
	addr := web.Address(cmp.Or(status, base))
	if err := daemon.Listens(ctx, master, "tcp", addr); err != nil {
		return err
	}
	if status == "" {
		return web.Alive(ctx, addr)
	}
	return web.Get(ctx, status, s.regex)
}

func (s server) checkPage(ctx context.Context, base string) error {
	if s.tests.Path != "" {
		s.tests.Base = base
		return s.tests.Ask(ctx)
	}
	page, err := web.ResolvePage(s.page, base, "")
	if err != nil || page == "" {
		return err
	}
	return web.Get(ctx, page, s.regex10)
}

// Watch blocks until ctx is done, or returns true at the exit of the master process.
func (a Agent) Watch(ctx context.Context, op resources.Op) bool {
	s, err := read(ctx, op.Params)
	if err != nil {
		<-ctx.Done()
		return false
	}
	return s.daemon().Watch(ctx)
}
