// Package relay is the agent ocf:systole:relay: it passes connections on, so that a program finds a remote server at a local socket.
//
// The relay is a separate process (see [Child]), which outlives the daemon and drops root before it serves.
package relay

import (
	"context"
	"fmt"
	"path/filepath"

	"systole/agents/internal/childproc"
	"systole/agents/internal/ocferr"
	"systole/resources"
)

const kind childproc.Kind = name

// name is an untyped constant, because [ChildName] was released as one.
const name = "relay"

// Agent starts, monitors and stops relays. Call [Agent.Execute] for each operation, and [Agent.Watch] between monitors. It has no state
// and is safe for concurrent use.
type Agent struct {
	Dir string // for pid files
}

// MetaData returns the agent's OCF metadata as XML.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one resource operation, such as start, stop or monitor.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	c, err := read(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	p := kind.Of(a.Dir, op)
	switch op.Action {
	case resources.ActionStart:
		err = childproc.Start(ctx, p, c)
	case resources.ActionStop:
		err = c.stop(ctx, p)
	case resources.ActionMonitor:
		err = c.monitor(p)
	case resources.ActionValidateAll:
	default:
		err = ocferr.Unsupported(Metadata.Name, op.Action)
	}
	return ocferr.Result(ctx, err)
}

func (c config) monitor(p childproc.Process) error {
	if p.PID() == 0 {
		return ocferr.Errorf(resources.NotRunning, "the relay's process is not running")
	}
	for _, e := range c.Listen {
		if e.isFile() && !e.exists() {
			return fmt.Errorf("the socket %s has been removed", e)
		}
	}
	return nil
}

func (c config) stop(ctx context.Context, p childproc.Process) error {
	if err := p.Stop(ctx); err != nil {
		return err
	}
	for _, e := range c.Listen {
		e.removeIfStale()
		if e.isFile() {
			removeCreatedDirs(filepath.Dir(string(e)))
		}
	}
	return nil
}

// Watch blocks until ctx is done, or returns true at the exit of the process.
func (a Agent) Watch(ctx context.Context, op resources.Op) bool { return kind.Of(a.Dir, op).Wait(ctx) }
