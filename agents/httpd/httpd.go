// Package httpd is the agent ocf:systole:httpd: a tiny built-in web server, for demonstrations and static pages.
//
// The server is a process of its own (see [Child]), so it outlives the daemon. It is identified by the name of its pid
// file in its environment, so a process that has reused its PID is never mistaken for it.
package httpd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/internal/web"
	"systole/agents/support/nofollow"
	"systole/agents/support/process"
	"systole/resources"
)

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "httpd", Version: "1.0", API: "1.0",
	Short: "A tiny web server",
	Long:  "Runs a small web server that serves either a single page or the files in a directory. Every response has an X-Served-By header that contains the node's name.",
	Parameters: []resources.Parameter{
		{Name: "ip", Type: resources.ParamString, Short: "Address to listen on", Long: "IPv4 or IPv6 address; by default, all addresses of the node."},
		{Name: "port", Type: resources.ParamInteger, Default: "80", Short: "TCP port to listen on", Long: "TCP port to listen on"},
		{Name: "page", Type: resources.ParamString, Default: "served by %n\n", Short: "Text of the page", Long: "The response body; %n is replaced with the name of the node."},
		{Name: "root", Type: resources.ParamString, Short: "Directory to serve", Long: "If set, the files in this directory are served, and the page parameter is ignored."},
		{Name: "pidfile", Type: resources.ParamString, Unique: true, Short: "Pid file", Long: "By default, the file is named after the resource instance."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "validate-all", Timeout: "5s"},
		{Name: "meta-data", Timeout: "5s"},
	},
}

// Config is what the agent needs of the node.
type Config struct {
	Dir  string // for pid files; default /run/resource-agents
	Self string // program to run as the server; it must call agents.RunChild; default this one
}

// Agent is safe for concurrent use.
type Agent struct{ cfg Config }

// New returns an agent with this configuration.
func New(cfg Config) *Agent { return &Agent{cfg} }

// MetaData returns the agent's OCF metadata as XML.
func (a *Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

type server struct {
	self    string
	addr    string
	page    string
	root    string
	pidfile string
	node    string
}

func (a *Agent) read(op resources.Op) (server, error) {
	v, err := Metadata.Resolve(op.Params)
	if err != nil {
		return server{}, err
	}
	s := server{self: cmp.Or(a.cfg.Self, "/proc/self/exe"), page: v.String("page"), root: v.String("root"), node: op.Node}
	if ip := v.String("ip"); ip != "" {
		if _, err := netip.ParseAddr(ip); err != nil {
			return server{}, Metadata.Wrong("ip", "%q is not an IP address", ip)
		}
	}
	port := v.Int("port")
	if port < 1 || port > 65535 {
		return server{}, Metadata.Wrong("port", "%d is not a port", port)
	}
	s.addr = net.JoinHostPort(v.String("ip"), strconv.Itoa(port))
	instance := strings.ReplaceAll(cmp.Or(op.Instance, op.Resource), "/", "_")
	s.pidfile = cmp.Or(v.String("pidfile"), filepath.Join(cmp.Or(a.cfg.Dir, "/run/resource-agents"), "httpd-"+instance+".pid"))
	return s, nil
}

// Execute runs one resource operation, such as start, stop or monitor.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	s, err := a.read(op)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	code := resources.ErrGeneric
	switch op.Action {
	case resources.ActionStart:
		err = s.start(ctx)
	case resources.ActionStop:
		err = s.stop(ctx)
	case resources.ActionMonitor, "status":
		if _, running := s.running(); !running {
			return resources.Result{Code: resources.NotRunning}
		}
		err = s.checkHealth(ctx)
	case resources.ActionValidateAll:
	default:
		code, err = resources.ErrUnimplemented, ocferr.Unsupported("httpd", op.Action)
	}
	if err != nil {
		res := resources.Result{Code: code, Reason: err.Error()}
		if ctx.Err() != nil {
			res.Status = resources.StatusTimeout
		}
		return res
	}
	return resources.Result{}
}

// running returns the server's PID, even if its pid file was removed or overwritten.
func (s server) running() (pid int, ok bool) {
	mine := envPIDFile + "=" + s.pidfile
	if pid = proc.ReadPIDFile(s.pidfile); proc.StartedWithEnv(pid, mine) {
		return pid, true
	}
	found := proc.Select(func(pid int) bool {
		return proc.SessionOf(pid) == pid && proc.Name(pid) == Metadata.Name && proc.OutsideContainers(pid) && proc.StartedWithEnv(pid, mine)
	})
	if len(found) == 0 {
		return 0, false
	}
	return found[0].PID, true
}

// start starts the server and waits until it answers. To be fast, it looks for a running server only in the pid file; if the
// server is running but that file is lost, the start fails because the port is taken.
func (s server) start(ctx context.Context) error {
	output, err := process.NewTranscript()
	if err != nil {
		return err
	}
	defer output.Close()
	if !proc.StartedWithEnv(proc.ReadPIDFile(s.pidfile), envPIDFile+"="+s.pidfile) {
		if err := s.spawn(ctx, output); err != nil {
			return err
		}
	}
	return retry.Until(ctx, 20*time.Millisecond, func(ctx context.Context) error {
		err := s.checkHealth(ctx)
		if _, running := s.running(); !running { // another server may have answered
			return retry.Final(fmt.Errorf("the server (%s) exited: %s", s.self, cmp.Or(output.Text(), "it printed no message")))
		}
		return err
	})
}

// spawn opens the socket, and starts the server's process on it. Until that is ready, this process answers requests.
func (s server) spawn(ctx context.Context, output *process.Transcript) error {
	if err := nofollow.MkdirAll(filepath.Dir(s.pidfile), 0o755); err != nil {
		return err
	}
	l, err := s.listen(ctx)
	if err != nil {
		return fmt.Errorf("httpd cannot serve on %s (check that the port is free and that this node has the address): %w", s.addr, err)
	}
	interim := serve(l, handler(s.page, s.root, s.node, s.pidfile))
	defer interim.shutdown()
	socket, err := dupForChild(l.(*net.TCPListener))
	if err != nil {
		return err
	}
	defer socket.Close()
	ready, readyChild, err := os.Pipe()
	if err != nil {
		return err
	}
	defer ready.Close()
	pid, err := process.Spawn(ctx, process.Command{Path: s.self, Env: s.environ(), Files: []*os.File{socket, readyChild}, Said: output, Service: true})
	readyChild.Close()
	if err != nil {
		return err
	}
	if err := nofollow.WriteFile(s.pidfile, []byte(strconv.Itoa(pid)+"\n"), 0o644); err != nil {
		unix.Kill(pid, unix.SIGKILL)
		return err
	}
	defer context.AfterFunc(ctx, func() { ready.Close() })()
	_, _ = ready.Read(make([]byte, 1)) // ends when the server answers, has ended, or took too long
	return nil
}

// releaseTime is how long a killed server may hold its port after its first thread is gone.
const releaseTime = time.Second

func (s server) listen(ctx context.Context) (net.Listener, error) {
	ctx, cancel := context.WithTimeout(ctx, releaseTime)
	defer cancel()
	for {
		l, err := net.Listen("tcp", s.addr)
		if !errors.Is(err, unix.EADDRINUSE) || !retry.Sleep(ctx, 2*time.Millisecond) {
			return l, err
		}
	}
}

// dupForChild duplicates a listener's socket. Its File method would make it blocking, so Accept could not be interrupted.
func dupForChild(l *net.TCPListener) (*os.File, error) {
	raw, err := l.SyscallConn()
	if err != nil {
		return nil, err
	}
	var socket int
	var dupErr error
	if err := raw.Control(func(fd uintptr) { socket, dupErr = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) }); err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(socket), "socket"), dupErr
}

// checkHealth requests the health page, which proves that this server, and not another, has the port.
func (s server) checkHealth(ctx context.Context) error {
	host, port, _ := net.SplitHostPort(s.addr)
	host = cmp.Or(host, "127.0.0.1")
	return web.Get(ctx, "http://"+net.JoinHostPort(host, port)+healthPath, regexp.MustCompile("^"+regexp.QuoteMeta(s.pidfile)+"$"))
}

func (s server) stop(ctx context.Context) error {
	if pid, running := s.running(); running {
		h, err := proc.Open(pid)
		if err == nil {
			defer h.Close()
			if !h.End(ctx, proc.Step{Signal: unix.SIGTERM, Grace: 2 * drainTime}, proc.Step{Signal: unix.SIGKILL}) {
				return fmt.Errorf("the server (process %d) did not exit", pid)
			}
		} else if !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	if err := process.ScopeOf(ctx).End(ctx); err != nil {
		return err
	}
	if err := os.Remove(s.pidfile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Watch blocks until ctx is done, or returns true at the exit of the server.
func (a *Agent) Watch(ctx context.Context, op resources.Op) bool {
	s, err := a.read(op)
	if err != nil {
		<-ctx.Done()
		return false
	}
	pid, running := s.running()
	h, err := proc.Open(pid)
	if !running || err != nil {
		return ctx.Err() == nil
	}
	defer h.Close()
	return h.Wait(ctx)
}
