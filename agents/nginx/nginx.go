// Package nginx is the agent ocf:systole:nginx.
//
// The service is the master process that uses the resource's configuration file; the agent finds it through the pid file and
// the process table. A start succeeds when the server answers. A stop lets it finish its requests, then terminates it, and
// finally kills leftover workers. Watch holds a pidfd of the master, and so notices its death at once.
package nginx

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/daemon"
	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/internal/routinecheck"
	"systole/agents/internal/web"
	"systole/agents/support/process"
	"systole/resources"
)

// Agent starts, monitors and stops nginx. It has no state, and is safe for concurrent use.
type Agent struct {
	// Lease is this node's right to serve; nil never expires. Once it has expired, a stop does not wait for requests, because no
	// client would get the answers, and the node cannot rejoin until everything has stopped.
	Lease resources.Lease
	// Dir is where monitors cache the results of costly checks until the next boot; "" turns the cache off.
	Dir string
}

// MetaData returns the agent's OCF metadata as XML.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// server is one nginx instance, as the parameters and the configuration file describe it.
type server struct {
	program    string
	configfile string // "" if the parameter is unset and the binary, which knows the default, is missing
	pidfile    string
	log        string
	options    []string // for every call of the program
	url, addr  string
	regex      *regexp.Regexp
	graceful   time.Duration

	page      string // requested at check level 20
	pageRegex *regexp.Regexp
	tests     web.TestFile // replaces page at check level 20
	external  []string     // the command of check level 30
}

// environment is for what the configuration may run (perl, external programs).
var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}

// usualLog and usualFiles are where distributions have the error log and the configuration.
const usualLog = "/var/log/nginx/error.log"

var usualFiles = []string{"/etc/nginx/nginx.conf", "/usr/local/nginx/conf/nginx.conf"}

func read(ctx context.Context, params map[string]string) (server, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return server{}, ocferr.With(resources.ErrConfigured, err)
	}
	s := server{program: v.String("httpd"), configfile: v.String("configfile"), url: v.String("status10url"), graceful: v.Duration("graceful")}
	if s.regex, err = regexp.Compile(v.String("status10regex")); err != nil {
		return server{}, ocferr.With(resources.ErrConfigured, Metadata.Wrong("status10regex", "%w", err))
	}
	if s.pageRegex, err = regexp.Compile("(?i)" + v.String("test20regex")); err != nil {
		return server{}, ocferr.With(resources.ErrConfigured, Metadata.Wrong("test20regex", "%w", err))
	}
	if strings.HasPrefix(s.url, "/") {
		s.url = "http://" + s.statusAddress(v.String("port")) + s.url
	}
	if s.page, err = web.ResolvePage(v.String("test20url"), s.url, v.String("port")); err != nil {
		return server{}, ocferr.With(resources.ErrConfigured, Metadata.Wrong("test20url", "%w", err))
	}
	s.tests = web.TestFile{Path: v.String("test20conffile"), Name: v.String("test20name"), Base: s.url, Port: v.String("port"), Client: v.String("testclient"),
		Env: environment, Agent: "nginx", PathParam: "test20conffile", NameParam: "test20name"}
	s.options, s.external = options(v.String("options")), options(v.String("external_monitor30_cmd"))
	if port := v.String("port"); port != "" {
		s.addr = "127.0.0.1:" + port
		if s.url != "" {
			s.addr = web.HostPort(s.url, port)
		}
	}
	if _, err := os.Stat(s.program); err != nil {
		return s, ocferr.Errorf(resources.ErrInstalled, "cannot find the nginx binary: %w", err)
	}
	if s.configfile == "" {
		built, err := s.builtIn(ctx)
		if err != nil {
			return s, err
		}
		s.configfile = built.configfile
	}
	conf, err := os.ReadFile(s.configfile)
	if err != nil {
		return s, ocferr.Errorf(resources.ErrInstalled, "cannot read the nginx configuration: %w", err)
	}
	s.pidfile = cmp.Or(globalPID(s.options), directive(string(conf), "pid"))
	s.log = cmp.Or(directive(string(conf), "error_log"), usualLog)
	if !filepath.IsAbs(s.pidfile) { // this runs "nginx -V" each time; a pid directive avoids that
		built, err := s.builtIn(ctx)
		if err != nil {
			return s, err
		}
		s.pidfile = cmp.Or(s.pidfile, built.pidfile)
		if !filepath.IsAbs(s.pidfile) {
			s.pidfile = filepath.Join(built.prefix, s.pidfile)
		}
	}
	return s, nil
}

// globalPID returns the path from a pid directive in a -g option, or "".
func globalPID(args []string) string {
	for i, a := range args {
		if a == "-g" && i+1 < len(args) {
			if pid := directive(args[i+1], "pid"); pid != "" {
				return pid
			}
		}
	}
	return ""
}

type builtPaths struct{ prefix, configfile, pidfile string }

// builtIn asks the program for the paths it was built with.
func (s server) builtIn(ctx context.Context) (builtPaths, error) {
	exit, err := daemon.Run(ctx, process.Command{Path: s.program, Args: []string{"-V"}, Env: environment})
	if err != nil {
		return builtPaths{}, err
	}
	out := string(exit.Stderr)
	prefix := cmp.Or(built(out, "prefix"), "/usr/local/nginx")
	return builtPaths{
		prefix:     prefix,
		configfile: cmp.Or(built(out, "conf-path"), filepath.Join(prefix, "conf/nginx.conf")),
		pidfile:    cmp.Or(built(out, "pid-path"), filepath.Join(prefix, "logs/nginx.pid")),
	}, nil
}

// Execute runs one resource operation, such as start, stop or monitor.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	s, err := read(ctx, op.Params)
	// A server whose files were uninstalled while it runs must still be monitored and stopped.
	if err != nil && !(ocferr.Is(err, resources.ErrInstalled) && s.daemon(ctx).Present(ctx)) {
		return ocferr.ResultIfInstalled(op, err)
	}
	routine := s.upkeep(ctx, a.Dir, op)
	routine.Unreadable = err
	hangCheck := hangcheck.Server{Dir: a.Dir, Op: op, Processes: s.daemon(ctx).Processes(ctx)}
	switch op.Action {
	case resources.ActionStart:
		err = routine.Start(func() error { return s.daemon(ctx).Start(ctx, s.launch, s.checkReady) })
	case resources.ActionStop:
		if a.Lease != nil && a.Lease.Remaining() <= 0 {
			s.graceful = 0
		}
		s.daemon(ctx).EndIfHung(ctx, hangCheck)
		err = s.daemon(ctx).Stop(ctx, unix.SIGQUIT, s.graceful)
	case resources.ActionMonitor, "status":
		err = s.monitor(ctx, hangCheck)
	case resources.ActionReload:
		err = routine.Load(func() error { return s.reload(ctx) })
	case resources.ActionValidateAll:
		if err = s.test(ctx); err == nil && s.tests.Path != "" {
			err = s.tests.Validate()
		}
	default:
		err = ocferr.Unsupported("nginx", op.Action)
	}
	return routine.Review(ctx, ocferr.Result(ctx, err))
}

func (s server) upkeep(ctx context.Context, dir string, op resources.Op) routinecheck.Server {
	d := s.daemon(ctx)
	if op.CheckLevel >= 10 {
		s.url = "" // the monitor requests the status URL itself, so stillResponds need not
	}
	return routinecheck.Server{
		Dir: dir, Op: op, Test: s.test, Reload: s.reload,
		Certificates: func() []string { return s.needs().certificates },
		PID:          func() int { return d.PID(ctx) },
		Files:        func() []string { return s.needs().files },
		Reopen:       func(ctx context.Context) error { return d.Signal(ctx, unix.SIGUSR1, nil) },
		Checks:       map[string]routinecheck.Check{"status": {Run: s.stillResponds}},
	}
}

// advisoryTimeout bounds a request that can only lead to a warning.
const advisoryTimeout = 2 * time.Second

// stillResponds warns if the server would fail the check that follows a start.
func (s server) stillResponds(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, advisoryTimeout)
	defer cancel()
	err := s.responds(ctx)
	if ocferr.Is(err, resources.Degraded) {
		return err
	}
	return ocferr.NextStart(err)
}

func (s server) reload(ctx context.Context) error {
	return s.daemon(ctx).Renew(ctx, unix.SIGHUP, s.test, accepting)
}

// accepting reports whether a worker takes new connections, unlike one that "is shutting down".
func accepting(p proc.Process) bool { return p.Command == "nginx: worker process" }

func (s server) args() []string { return append([]string{"-c", s.configfile}, s.options...) }

func (s server) test(ctx context.Context) error {
	_, err := daemon.Run(ctx, process.Command{Path: s.program, Args: append([]string{"-t", "-q"}, s.args()...), Env: environment})
	if master, running := s.daemon(ctx).Running(ctx); running && err == nil {
		return s.needs().checkPorts(master.PID)
	}
	return err
}

func (s server) launch(ctx context.Context) error {
	_, err := daemon.Run(ctx, process.Command{Path: s.program, Args: s.args(), Env: environment, Service: true})
	return err
}

func (s server) daemon(ctx context.Context) daemon.Daemon {
	builtIn := sync.OnceValue(func() string {
		built, _ := s.builtIn(ctx)
		return built.configfile
	})
	return daemon.Daemon{
		Name: "nginx", PIDFile: s.pidfile, Log: s.log,
		Kind: func(p proc.Process) bool {
			return daemon.IsNamed(p, s.program) || strings.HasPrefix(p.Command, "nginx: ")
		},
		Master: func(p proc.Process) bool { return strings.Contains(p.Command, masterTitle) },
		Match:  func(p proc.Process) daemon.Match { return s.match(p.Command, builtIn) },
	}
}

// masterTitle is followed, in the process title, by the master's command line. The titles of workers name no configuration.
const masterTitle = "master process "

// match compares a title with this server; builtIn is the configuration file of the program without -c.
func (s server) match(title string, builtIn func() string) daemon.Match {
	if strings.HasSuffix(title, " "+strings.Join(s.args(), " ")) {
		return daemon.Exact
	}
	shown, given := daemon.Option(title, "-c")
	if _, command, master := strings.Cut(title, masterTitle); master && !given {
		if program, _, _ := strings.Cut(command, " "); filepath.Base(program) == filepath.Base(s.program) {
			shown = builtIn()
		}
	}
	if s.configfile == "" {
		return daemon.MatchFile(shown, usualFiles...)
	}
	return daemon.MatchFile(shown, s.configfile)
}

// listens returns an error if another server listens at this one's addresses. At the status URL only another nginx counts,
// because that URL may lead through a proxy such as HAProxy.
func (s server) listens(ctx context.Context, master proc.Process) error {
	if err := daemon.Listens(ctx, master, "tcp", s.addr); err != nil {
		return err
	}
	err := daemon.Listens(ctx, master, "tcp", web.Address(s.url))
	if taken, ok := errors.AsType[daemon.TakenError](err); ok && !s.daemon(ctx).Kind(taken.By) {
		return nil
	}
	return err
}

func (s server) checkReady(ctx context.Context, master proc.Process) error {
	if err := s.listens(ctx, master); err != nil {
		return err
	}
	return s.responds(ctx)
}

// responds connects to the configured port, and requests the status URL.
func (s server) responds(ctx context.Context) error {
	if s.addr != "" {
		if err := web.Connect(ctx, s.addr); err != nil {
			return err
		}
	}
	if s.url != "" {
		return web.Get(ctx, s.url, s.regex)
	}
	return nil
}

func (s server) monitor(ctx context.Context, hangCheck hangcheck.Server) error {
	master, err := s.daemon(ctx).Monitor(ctx)
	if err != nil {
		return err
	}
	if err := s.listens(ctx, master); err != nil {
		return err
	}
	level := hangCheck.Op.CheckLevel
	pages := func(ctx context.Context) error { return s.askPages(ctx, level) }
	checks := []func() error{func() error { return hangCheck.ProbeAndAsk(ctx, "tcp", s.httpAddress(ctx, master.PID), pages) }}
	if level >= 30 && len(s.external) > 0 {
		checks = append(checks, func() error { return s.runExternal(ctx) })
	}
	return ocferr.Worst(checks...)
}

// askPages makes the requests of a check level.
func (s server) askPages(ctx context.Context, level int) error {
	var checks []func() error
	if level >= 10 && s.url != "" {
		checks = append(checks, func() error { return web.Get(ctx, s.url, s.regex) })
	}
	if level >= 20 {
		checks = append(checks, func() error { return s.checkLevel20(ctx) })
	}
	return ocferr.Worst(checks...)
}

// runExternal runs the program of check level 30.
func (s server) runExternal(ctx context.Context) error {
	exit, err := process.Run(ctx, process.Command{Path: s.external[0], Args: s.external[1:], Env: environment})
	if err == nil && exit.Code != 0 {
		err = fmt.Errorf("%s: exit %d: %s", s.external[0], exit.Code, exit.Complaint())
	}
	return err
}

// checkLevel20 runs the test file, or else requests the page of check level 20.
func (s server) checkLevel20(ctx context.Context) error {
	switch {
	case s.tests.Path != "":
		return s.tests.Ask(ctx)
	case s.page != "":
		return web.Get(ctx, s.page, s.pageRegex)
	}
	return nil
}

// Watch blocks until ctx is done, or returns true at the exit of the master process.
func (a Agent) Watch(ctx context.Context, op resources.Op) bool {
	s, err := read(ctx, op.Params)
	if err != nil {
		<-ctx.Done()
		return false
	}
	return s.daemon(ctx).Watch(ctx)
}
