package sim

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/consensus/transport"
	"systole/crm/service/apiserver"
)

// This file runs the real shell crm on a simulated machine, and cuts its commands off.

// ending is what happens to a command that is still running after some time.
type ending string

const (
	interrupted ending = "interrupted" // as by Ctrl-C: it may still clean up
	killed      ending = "killed"      // it sends nothing more
)

// crm runs a command on the machine until it ends, or is cut off after the limit. It reports whether the command has succeeded.
func (m *machine) crm(ctx context.Context, limit time.Duration, end ending, line string) bool {
	p := &process{m: m, boot: m.boots()}
	defer p.kill()
	ctx, interrupt := context.WithCancel(api.WithDialer(ctx, p.dial))
	defer interrupt()
	cutOff := time.AfterFunc(limit, func() {
		m.c.trace.add(m.name, "crm %s is %s", line, end)
		m.c.world.note("commands " + string(end))
		if end == killed {
			p.kill()
		}
		interrupt()
	})
	defer cutOff.Stop()
	m.c.trace.add(m.name, "administrator: crm %s", line)
	var output strings.Builder
	// The path keeps a request that has lost its dialer away from a real daemon.
	env := map[string]string{api.SocketEnv: "/dev/null/api.sock"}
	stdio := &cli.IO{Name: "crm", In: strings.NewReader(""), Out: &output, Err: &output, Env: func(name string) string { return env[name] }}
	code := cmdtree.Run(ctx, stdio, strings.Fields(line))
	m.c.trace.add(m.name, "crm %s exits with %d: %q", line, code, output.String())
	return code == 0
}

func (m *machine) boots() int {
	m.c.world.mu.Lock()
	defer m.c.world.mu.Unlock()
	return m.boot
}

// process is one run of a command, with its connections to the daemon.
type process struct {
	m    *machine
	boot int

	mu    sync.Mutex
	dead  bool
	conns []net.Conn
}

func (p *process) dial(context.Context) (net.Conn, error) {
	d := p.m.up()
	if d == nil || p.m.boots() != p.boot {
		return nil, errNoNode
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead {
		return nil, errors.New("the command was killed")
	}
	near, far := net.Pipe()
	go d.serveRoot(far)
	p.conns = append(p.conns, near)
	return near, nil
}

func (p *process) kill() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dead = true
	for _, c := range p.conns {
		c.Close()
	}
}

// serveRoot answers on one connection until the daemon ends. It stands for the local socket, which asks the kernel for the user.
func (d *daemon) serveRoot(conn net.Conn) {
	defer conn.Close()
	listener := &oneConn{conn: make(chan net.Conn, 1), closed: d.life.Done()}
	listener.conn <- conn
	transport.Server{
		Name: "local api", Listen: listener, Log: d.config.Log,
		Handler: apiserver.Handler{Backend: d.Backend(), Access: apiserver.Access{CIB: d.CIB, Node: d.config.Name}, Log: d.config.Log}.Routes(),
		Peer:    func(ctx context.Context, _ net.Conn) context.Context { return root(ctx) },
	}.Run(d.life)
}

// oneConn is a listener that accepts a single connection.
type oneConn struct {
	conn   chan net.Conn
	closed <-chan struct{}
}

func (l *oneConn) Accept() (net.Conn, error) {
	select {
	case c := <-l.conn:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *oneConn) Close() error   { return nil }
func (l *oneConn) Addr() net.Addr { return &net.UnixAddr{Net: "unix", Name: "api.sock"} }
