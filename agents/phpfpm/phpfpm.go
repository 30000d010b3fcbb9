// Package phpfpm is the agent ocf:systole:php-fpm.
//
// The service is the master process that uses the resource's configuration file. A start succeeds when the pools in the
// parameter "pools" answer over FastCGI or, without that parameter, when every pool accepts connections.
// The agent finds the server through the configuration, the pid file and the process table.
package phpfpm

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/daemon"
	"systole/agents/internal/fastcgi"
	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/internal/routinecheck"
	"systole/agents/support/nofollow"
	"systole/agents/support/process"
	"systole/resources"
)

// Agent starts, monitors and stops php-fpm. It has no state, and is safe for concurrent use.
type Agent struct {
	// Lease is this node's right to serve; nil never expires. Once it has expired, a stop does not wait for requests.
	Lease resources.Lease
	// Dir is where monitors cache the results of costly checks until the next boot; "" turns the cache off.
	Dir string
}

// MetaData returns the agent's OCF metadata as XML.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// server is one php-fpm instance, as the parameters and the configuration files describe it.
type server struct {
	settings
	program, config string
	otherPIDFile    string // the configuration's pid file, if the parameter "pid" overrides it
	options         []string
	included        []string // the files that the configuration includes
	monitored       []pool   // the pools that every monitor pings
	maxQueue        int
	graceful        time.Duration
}

var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}

const defaultPIDFile = "/run/php-fpm.pid"

func read(params map[string]string) (server, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return server{}, ocferr.With(resources.ErrConfigured, err)
	}
	s := server{config: v.String("config"), options: strings.Fields(v.String("options")), maxQueue: v.Int("max_listen_queue"), graceful: v.Duration("graceful")}
	s.pidfile = v.String("pid")
	if s.program, err = program(v.String("phpfpm")); err != nil {
		return s, ocferr.With(resources.ErrInstalled, err)
	}
	file, err := config(s.config, s.program)
	if err != nil {
		return s, ocferr.With(resources.ErrInstalled, err)
	}
	s.config = file
	text, err := os.ReadFile(s.config)
	if err != nil {
		return s, ocferr.Errorf(resources.ErrInstalled, "cannot read the php-fpm configuration: %w", err)
	}
	if s.settings, err = parseConfig(string(text), s.include); err != nil {
		return s, ocferr.Errorf(resources.ErrInstalled, "cannot parse the php-fpm configuration: %w", err)
	}
	if pid := v.String("pid"); pid != "" && pid != s.pidfile {
		s.pidfile, s.otherPIDFile = pid, s.pidfile
	}
	if !filepath.IsAbs(s.pidfile) {
		s.pidfile = defaultPIDFile
	}
	for _, addr := range strings.Fields(v.String("pools")) {
		i := slices.IndexFunc(s.pools, func(p pool) bool { return p.listen == addr })
		if i < 0 {
			s.monitored = append(s.monitored, pool{name: addr, listen: addr})
		} else {
			s.monitored = append(s.monitored, s.pools[i])
		}
	}
	return s, nil
}

// program returns the path of the configured binary, or else of the newest installed one.
func program(configured string) (string, error) {
	candidates := []string{configured}
	if configured == "" {
		candidates, _ = filepath.Glob("/usr/sbin/php-fpm[0-9]*")
		slices.SortFunc(candidates, func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), strings.Compare(b, a)) })
		candidates = append([]string{"/usr/sbin/php-fpm"}, candidates...)
	}
	for _, p := range candidates {
		if _, err := os.Stat(p); err == nil {
			return p, nil
		}
	}
	return "", fmt.Errorf("cannot find the php-fpm binary (tried %q); install php-fpm", candidates)
}

func config(configured, program string) (string, error) {
	candidates := []string{configured}
	if configured == "" {
		version := strings.TrimPrefix(filepath.Base(program), "php-fpm")
		candidates = []string{filepath.Join("/etc/php", version, "fpm/php-fpm.conf"), "/etc/php-fpm.conf"}
	}
	for _, p := range candidates {
		if _, err := os.Stat(p); err == nil {
			return p, nil
		}
	}
	return "", fmt.Errorf("cannot find the php-fpm configuration: none of %q exists", candidates)
}

// prefix is what distributions build php-fpm with; relative names begin there.
const prefix = "/usr"

// include returns the texts of the files that match pattern, and adds their names to s.included.
func (s *server) include(pattern string) (texts []string, err error) {
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(prefix, pattern)
	}
	names, err := filepath.Glob(pattern)
	s.included = append(s.included, names...)
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		texts = append(texts, string(text))
	}
	return texts, err
}

// Execute runs one resource operation, such as start, stop or monitor.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	s, err := read(op.Params)
	// A server whose files were uninstalled while it runs must still be monitored and stopped.
	if err != nil && !(ocferr.Is(err, resources.ErrInstalled) && s.daemon().Present(ctx)) {
		return ocferr.ResultIfInstalled(op, err)
	}
	d := s.daemon()
	routine := routinecheck.Server{
		Dir: a.Dir, Op: op, Test: s.test, Unreadable: err,
		PID:    func() int { return d.PID(ctx) },
		Files:  func() []string { return append([]string{s.program, s.config}, s.included...) },
		Reopen: func(ctx context.Context) error { return d.Signal(ctx, unix.SIGUSR1, nil) },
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
		err = d.Stop(ctx, unix.SIGQUIT, s.graceful)
	case resources.ActionMonitor, "status":
		err = s.monitor(ctx, hangCheck)
	case resources.ActionReload:
		err = routine.Load(func() error { return s.reload(ctx) })
	case resources.ActionValidateAll:
		err = s.test(ctx)
	default:
		err = ocferr.Unsupported("php-fpm", op.Action)
	}
	return routine.Review(ctx, ocferr.Result(ctx, err))
}

func (s server) daemon() daemon.Daemon {
	return daemon.Daemon{
		Name: "php-fpm", PIDFile: s.pidfile, Log: s.log, Match: s.match,
		Kind: func(p proc.Process) bool {
			return daemon.IsNamed(p, s.program) || strings.HasPrefix(p.Command, "php-fpm: ")
		},
		Master: func(p proc.Process) bool { return strings.HasPrefix(p.Command, masterTitle) },
	}
}

// masterTitle is followed by the configuration file in parentheses. Workers show only their pool.
const masterTitle = "php-fpm: master process"

// usualFiles are where distributions have the configuration.
var usualFiles = regexp.MustCompile(`^/etc/(php/[^/]+/fpm/)?php-fpm\.conf$`)

func (s server) match(p proc.Process) daemon.Match {
	shown, titled := strings.CutPrefix(p.Command, masterTitle+" (")
	if !titled { // it is about to become a master, or is a worker
		shown, _ = daemon.Option(p.Command, "--fpm-config")
	}
	shown = strings.TrimSuffix(shown, ")")
	file := s.config
	if file == "" { // the package is gone
		file = cmp.Or(usualFiles.FindString(shown), "/etc/php-fpm.conf")
	}
	m := daemon.MatchFile(shown, file)
	// The title shows no options, so the file is proof enough, unless the process wrote a pid file that the agent overrides.
	if m == daemon.SameFile && proc.ReadPIDFile(s.otherPIDFile) != p.PID {
		return daemon.Exact
	}
	return m
}

func (s server) command(arg string) process.Command {
	return process.Command{Path: s.program, Args: slices.Concat([]string{"--fpm-config", s.config, "--pid", s.pidfile}, s.options, []string{arg}), Env: environment}
}

// test checks the configuration and the ports. php-fpm's own test skips those, but a reload exits if one is taken.
func (s server) test(ctx context.Context) error {
	if _, err := daemon.Run(ctx, s.command("--test")); err != nil {
		return err
	}
	master, running := s.daemon().Running(ctx)
	if !running {
		return nil
	}
	for _, p := range s.pools {
		_, addr := fastcgi.Address(p.listen)
		host, port, _ := net.SplitHostPort(addr) // a path has no port
		if err := daemon.CanListen(master.PID, host, port); err != nil {
			return fmt.Errorf("pool %q: %w", p.name, err)
		}
	}
	return nil
}

func (s server) reload(ctx context.Context) error {
	prepare := func(ctx context.Context) error {
		if err := s.test(ctx); err != nil {
			return err
		}
		return s.makeDirectories()
	}
	return s.daemon().Reload(ctx, unix.SIGUSR2, prepare, s.checkReady)
}

func (s server) makeDirectories() error {
	for _, dir := range append([]string{filepath.Dir(s.pidfile)}, s.socketDirs()...) {
		if err := nofollow.MkdirAll(dir, 0o755); err != nil { // a reboot empties /run
			return fmt.Errorf("cannot create a directory for php-fpm: %w", err)
		}
	}
	return nil
}

func (s server) launch(ctx context.Context) error {
	if err := s.makeDirectories(); err != nil {
		return err
	}
	c := s.command("--daemonize")
	c.Service = true
	_, err := daemon.Run(ctx, c)
	return err
}

// listens returns an error if another server would answer in the place of a pool.
func (s server) listens(ctx context.Context, master proc.Process) error {
	for _, p := range s.all() {
		network, addr := fastcgi.Address(p.listen)
		if network == "tcp" && len(s.monitored) == 0 {
			continue // a conflict here only means that the configuration was edited since the start, which test reports
		}
		if err := daemon.Listens(ctx, master, network, addr); err != nil {
			return fmt.Errorf("pool %q: %w", p.name, err)
		}
	}
	return nil
}

func (s server) checkReady(ctx context.Context, master proc.Process) error {
	if err := s.listens(ctx, master); err != nil {
		return err
	}
	if len(s.monitored) > 0 {
		return ping(ctx, s.monitored)
	}
	return connect(ctx, s.pools)
}

// connect opens a connection to each pool. It sends no request, because a pool may be busy, or closed to this node.
func connect(ctx context.Context, pools []pool) error {
	for _, p := range pools {
		if p.listen == "" {
			continue
		}
		network, addr := fastcgi.Address(p.listen)
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return fmt.Errorf("cannot connect to pool %q: %w", p.name, err)
		}
		conn.Close()
	}
	return nil
}

func (s server) socketDirs() (dirs []string) {
	for _, p := range s.pools {
		if dir := p.socketDir(); dir != "" {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// all returns the pools of the parameter "pools", or all pools without it.
func (s server) all() []pool {
	if len(s.monitored) > 0 {
		return s.monitored
	}
	return s.pools
}

func (s server) monitor(ctx context.Context, hangCheck hangcheck.Server) error {
	master, err := s.daemon().Monitor(ctx)
	if err != nil {
		return err
	}
	if err := s.listens(ctx, master); err != nil {
		return err
	}
	network, addr := s.probeAddress()
	if hangCheck.Op.CheckLevel < 10 {
		return hangCheck.ProbeAndAsk(ctx, network, addr, func(ctx context.Context) error { return ping(ctx, s.monitored) })
	}
	if s.maxQueue > 0 {
		addr = "" // the administrator wants a long queue to fail, so the monitor must wait to learn its length
	}
	return hangCheck.ProbeAndAsk(ctx, network, addr, s.checkLevel10)
}

// probeAddress returns the address of the first pool that is open to this node, or "". Probing all pools would keep a
// worker alive in each one that starts them on demand.
func (s server) probeAddress() (network, addr string) {
	for _, p := range s.all() {
		network, addr = fastcgi.Address(p.listen)
		host, _, _ := net.SplitHostPort(addr) // a path has none
		if p.listen != "" && (p.allowedClients == "" || strings.Contains(p.allowedClients, host)) {
			return network, addr
		}
	}
	return "", ""
}

func (s server) checkLevel10(ctx context.Context) error {
	if err := ping(ctx, s.all()); err != nil {
		return err
	}
	return s.checkQueues(ctx)
}

func ping(ctx context.Context, pools []pool) error {
	for _, p := range pools {
		if p.listen == "" {
			continue
		}
		path := cmp.Or(p.pingPath, "/ping")
		r, err := fastcgi.Ask(ctx, p.listen, fastcgi.Request{Script: path, URL: path})
		if err != nil {
			return fmt.Errorf("cannot ping pool %q: %w", p.name, err)
		}
		if p.pingPath != "" && r.Status != http.StatusOK {
			return fmt.Errorf("pool %q answered the ping with status %d and %q", p.name, r.Status, clip(r.Body))
		}
	}
	return nil
}

func clip(b []byte) []byte { return b[:min(len(b), 80)] }

// checkQueues returns an error if a pool with a status page has more than maxQueue waiting requests.
func (s server) checkQueues(ctx context.Context) error {
	for _, p := range s.all() {
		if p.statusPath == "" || s.maxQueue == 0 {
			continue
		}
		r, err := fastcgi.Ask(ctx, p.listen, fastcgi.Request{Script: p.statusPath, URL: p.statusPath + "?json"})
		if err != nil {
			return fmt.Errorf("cannot get the status of pool %q: %w", p.name, err)
		}
		var status struct {
			Queue int `json:"listen queue"`
		}
		if err := json.Unmarshal(r.Body, &status); err != nil {
			return fmt.Errorf("cannot parse the status of pool %q (response %d, %q): %w", p.name, r.Status, clip(r.Body), err)
		}
		if status.Queue > s.maxQueue {
			return fmt.Errorf("%d requests are queued in pool %q, exceeding max_listen_queue", status.Queue, p.name)
		}
	}
	return nil
}

// Watch blocks until ctx is done, or returns true at the exit of the master process.
func (a Agent) Watch(ctx context.Context, op resources.Op) bool {
	s, err := read(op.Params)
	if err != nil {
		<-ctx.Done()
		return false
	}
	return s.daemon().Watch(ctx)
}
