// Package vrrp is the agent ocf:systole:vrrp: it makes the cluster one VRRP router, so that it can share addresses with
// keepalived or a hardware router. DESIGN.md explains how each address has only one owner at a time.
//
// The protocol runs in a separate process, the "speaker" (see [Child]), because the addresses outlive the daemon. The agent
// starts and stops the speaker, and copies its state to a node attribute. It never adds an address.
package vrrp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/support/process"
	"systole/resources"
)

// Config connects the agent to the rest of the node.
type Config struct {
	Dir string // for sockets
	// Attribute sets a transient attribute of this node, or removes it when value is "".
	Attribute func(ctx context.Context, op resources.Op, name, value string) error
	Log       *slog.Logger // nil discards the log
}

// Agent is safe for concurrent use.
type Agent struct {
	cfg       Config
	published sync.Map // the status last written to the attribute and the log, by socket path
}

// New returns an agent with this configuration.
func New(cfg Config) *Agent {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Agent{cfg: cfg}
}

// MetaData returns the agent's OCF metadata as XML.
func (a *Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one resource operation, such as start, stop or monitor.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	c, err := read(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	switch op.Action {
	case resources.ActionStart:
		err = a.start(ctx, op, c)
	case resources.ActionStop:
		err = a.stop(ctx, op, c)
	case resources.ActionMonitor, "status":
		if err = a.monitor(ctx, op, c); errors.Is(err, errNoSpeaker) {
			return resources.Result{Code: resources.NotRunning}
		}
	case resources.ActionValidateAll:
	default:
		err = ocferr.Unsupported("vrrp", op.Action)
	}
	return ocferr.Result(ctx, err)
}

func (a *Agent) socket(c config) string { return socketOf(a.cfg.Dir, c.all[0]) }

// start spawns the speaker, unless it runs, and waits until it answers.
func (a *Agent) start(ctx context.Context, op resources.Op, c config) error {
	if err := a.monitor(ctx, op, c); !errors.Is(err, errNoSpeaker) {
		return err
	}
	if err := errors.Join(os.MkdirAll(a.cfg.Dir, 0o755), a.unlink(c)); err != nil {
		return err
	}
	for _, ip := range c.all[1:] {
		if err := os.Symlink(filepath.Base(a.socket(c)), socketOf(a.cfg.Dir, ip)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	output, err := process.NewTranscript()
	if err != nil {
		return err
	}
	defer output.Close()
	childEnd, argsPipe, err := os.Pipe()
	if err != nil {
		return err
	}
	defer argsPipe.Close()
	pid, err := process.Spawn(ctx, process.Command{
		Path: "/proc/self/exe", Env: []string{"SYSTOLE_CHILD=" + ChildName}, Files: []*os.File{childEnd}, Said: output, Service: true, Urgent: true,
	})
	childEnd.Close()
	if err != nil {
		return err
	}
	_ = json.NewEncoder(argsPipe).Encode(startupArgs{a.socket(c), op.Params}) // if that fails, the speaker has ended
	err = retry.Until(ctx, 20*time.Millisecond, func(ctx context.Context) error {
		if _, alive := proc.Find(pid); !alive {
			return retry.Final(fmt.Errorf("the VRRP process exited: %s", cmp.Or(output.Text(), "no output")))
		}
		return a.monitor(ctx, op, c)
	})
	if _, alive := proc.Find(pid); err != nil && alive { // a stop could not find a speaker that has no socket yet
		_ = unix.Kill(pid, unix.SIGKILL)
	}
	return err
}

// termGrace is how long the speaker gets to resign after SIGTERM.
const termGrace = time.Second

func (a *Agent) stop(ctx context.Context, op resources.Op, c config) error {
	if err := end(ctx, a.socket(c)); err != nil && !errors.Is(err, errNoSpeaker) && !errors.Is(err, unix.ESRCH) {
		return err
	}
	a.published.Delete(a.socket(c))
	a.set(ctx, op, c, "")
	return errors.Join(process.ScopeOf(ctx).End(ctx), a.unlink(c))
}

// end terminates the speaker that listens on a socket: with SIGTERM, and then with SIGKILL.
func end(ctx context.Context, socket string) error {
	conn, err := dial(socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	pid, err := conn.pid()
	if err != nil {
		return err
	}
	h, err := proc.Open(pid)
	if err != nil {
		return err
	}
	defer h.Close()
	if !h.End(ctx, proc.Step{Signal: unix.SIGTERM, Grace: termGrace}, proc.Step{Signal: unix.SIGKILL}) {
		return fmt.Errorf("the VRRP process (%d) did not exit after SIGKILL", pid)
	}
	return nil
}

func (a *Agent) unlink(c config) error {
	for _, ip := range c.all {
		if err := os.Remove(socketOf(a.cfg.Dir, ip)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// monitor gets the speaker's status, and publishes it in the node attribute and the log.
func (a *Agent) monitor(ctx context.Context, op resources.Op, c config) error {
	conn, s, err := call(ctx, a.socket(c), request{})
	if err != nil {
		return err
	}
	conn.Close()
	if !a.set(ctx, op, c, s.State.attribute()) {
		return nil
	}
	if before, _ := a.published.Swap(a.socket(c), s); before != s {
		level := slog.LevelInfo
		if s.State == fault || s.State == mismatch {
			level = slog.LevelWarn
		}
		a.cfg.Log.Log(ctx, level, "VRRP state", "rsc", op.Resource, "state", s.State, "reason", s.Why)
	}
	return nil
}

// attributeTimeout limits the change of the attribute, which blocks while the cluster has no coordinating node (DC).
const attributeTimeout = time.Second

// set writes the attribute, and reports whether that worked. A failure is safe, because [Claim] asks the speaker itself.
func (a *Agent) set(ctx context.Context, op resources.Op, c config, value string) bool {
	ctx, cancel := context.WithTimeout(ctx, attributeTimeout)
	defer cancel()
	err := a.cfg.Attribute(ctx, op, c.attribute, value)
	if err != nil {
		a.cfg.Log.Debug("cannot write the VRRP state to the node attribute yet", "rsc", op.Resource, "err", err)
	}
	return err == nil
}

// Watch returns true as soon as the speaker has ended, or has a status that is not published yet.
func (a *Agent) Watch(ctx context.Context, op resources.Op) bool {
	c, err := read(op.Params)
	if err != nil {
		<-ctx.Done()
		return false
	}
	conn, s, err := call(ctx, a.socket(c), request{})
	if err == nil {
		defer conn.Close()
	}
	for ; err == nil; s, err = conn.next(ctx) {
		if published, _ := a.published.Load(a.socket(c)); published != s {
			break
		}
	}
	return ctx.Err() == nil
}
