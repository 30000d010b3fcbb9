// Package gate is the agent ocf:systole:gate: while its node cannot reach a server that it needs, the node ignores new
// connections to some ports. See DESIGN.md.
//
// The gate is a process of its own (see [Child]), which asks nothing of the cluster. It never ends a connection, and a
// closed gate is never a failure.
package gate

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"systole/agents/internal/childproc"
	"systole/agents/internal/ocferr"
	"systole/resources"
)

const kind childproc.Kind = "gate"

const noticeSuffix = ".closed"

// Agent starts, monitors and stops gates. It has no state and is safe for concurrent use.
type Agent struct {
	Dir string // for state files; a reboot must empty it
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
	c.Notice = p.File(noticeSuffix)
	switch op.Action {
	case resources.ActionStart:
		err = childproc.Start(ctx, p, c)
	case resources.ActionStop:
		if err = p.Stop(ctx); err == nil {
			err = c.open()
		}
	case resources.ActionMonitor:
		return c.monitor(ctx, p, op)
	case resources.ActionValidateAll:
	default:
		err = ocferr.Unsupported(Metadata.Name, op.Action)
	}
	return ocferr.Result(ctx, err)
}

func (c config) monitor(ctx context.Context, p childproc.Process, op resources.Op) resources.Result {
	runs, why := p.PID() != 0, readNotice(c.Notice)
	switch {
	case runs && why != "" && !op.IsProbe():
		return resources.Result{Code: resources.Degraded, Reason: why, Impact: resources.ImpactCutOff}
	case runs:
		return resources.Result{}
	case why != "": // "not running" could make the cluster skip the stop that opens the ports
		return resources.Result{Code: resources.ErrGeneric, Reason: "the gate's process has ended while it was closed"}
	}
	return ocferr.Result(ctx, ocferr.Errorf(resources.NotRunning, "the gate's process is not running"))
}

func readNotice(file string) string {
	text, _ := os.ReadFile(file)
	return string(text)
}

// AnyClosed reports whether a gate of this node is closed.
func (a Agent) AnyClosed() bool {
	notices, _ := filepath.Glob(filepath.Join(a.Dir, string(kind)+"-*"+noticeSuffix))
	return notices != nil
}

// Watch returns true when the process exits, or the gate closes or opens. It returns false when ctx is done.
func (a Agent) Watch(ctx context.Context, op resources.Op) bool {
	p := kind.Of(a.Dir, op)
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	before := readNotice(p.File(noticeSuffix))
	go func() {
		defer cancel()
		for watching.Err() == nil && readNotice(p.File(noticeSuffix)) == before {
			time.Sleep(testEvery)
		}
	}()
	p.Wait(watching)
	return ctx.Err() == nil
}
