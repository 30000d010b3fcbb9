// Package entrance is the agent ocf:systole:entrance, which pauses a load-balanced site during a planned move, for
// example of its database. Its stop holds back new connections and lets running requests finish; its start admits them
// again.
//
// The agent only sends orders to the daemons on the load balancers (directors) and backends (real servers). It never fails
// because another node does not answer.
package entrance

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/support/nofollow"
	"systole/resources"
)

// Step is what an [Order] asks of a node.
type Step string

// The steps.
const (
	Hold   Step = "hold"   // a director holds back new connections
	Finish Step = "finish" // a real server resets idle connections, and answers when its requests have finished
	Leave  Step = "leave"  // like Finish, but also resets the rest; for the entrance's own node, whose server will stop
	Admit  Step = "admit"  // a director accepts new connections again
	// Return comes from a director that admits visitors again. Another node sends it the packets that it has held back.
	Return Step = "return"
)

// Order is a message between daemons.
type Order struct {
	Step    Step       `json:"step"`
	Address netip.Addr `json:"address"`
	// Within is how long the node may take.
	Within time.Duration `json:"within"`
	// Visitors are the packets for the step Return.
	Visitors [][]byte `json:"visitors,omitempty"`
}

// directorTimeout bounds the wait for a director, which itself waits for the handshakes under way.
const directorTimeout = time.Second

// Agent keeps its state in one file for each resource, and is safe for concurrent use.
type Agent struct {
	Dir string // must be emptied by a boot
	// Send returns when the nodes that an order concerns have carried it out.
	Send func(context.Context, Order) error
	Log  *slog.Logger
}

// state is the content of the file that exists while the resource is started.
type state string

const (
	stopped state = ""
	opening state = "opening" // a director may still hold visitors back
	open    state = "open"
)

// MetaData returns the agent's OCF metadata as XML.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one resource operation, such as start, stop or monitor.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	file := filepath.Join(a.Dir, "entrance-"+url.PathEscape(cmp.Or(op.Instance, op.Resource)))
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return ocferr.Result(ctx, err)
	}
	current := state(text)
	c, paramErr := read(op.Params)
	switch {
	case op.Action == resources.ActionStop:
		if current != stopped && paramErr == nil {
			a.holdAndDrain(ctx, c)
		}
		return ocferr.Result(ctx, os.RemoveAll(file))
	case op.Action == resources.ActionMonitor && current == stopped:
		return resources.Result{Code: resources.NotRunning}
	case paramErr != nil:
		return ocferr.InvalidParameters(paramErr)
	case op.Action == resources.ActionStart, op.Action == resources.ActionMonitor && current == opening:
		return ocferr.Result(ctx, a.admit(ctx, c, file))
	case op.Action == resources.ActionMonitor, op.Action == resources.ActionValidateAll:
		return resources.Result{}
	}
	return ocferr.Result(ctx, ocferr.Unsupported(Metadata.Name, op.Action))
}

// admit orders the directors to admit clients, and saves the state. If one does not answer, the next monitor retries.
func (a Agent) admit(ctx context.Context, c config, file string) error {
	reached := open
	if err := a.Send(ctx, Order{Step: Admit, Address: c.address, Within: directorTimeout}); err != nil {
		a.Log.Warn("cannot tell a director to admit visitors; the next monitor will try again",
			"vip", c.address, "err", err)
		reached = opening
	}
	if err := nofollow.MkdirAll(a.Dir, 0o755); err != nil {
		return err
	}
	return nofollow.WriteFile(file, []byte(reached), 0o644)
}

// holdAndDrain pauses the site for a planned stop. After a failure it does nothing: other machines may still serve.
func (a Agent) holdAndDrain(ctx context.Context, c config) {
	limit := c.drainLimit(ctx)
	if limit <= 0 || resources.OccasionOf(ctx) != resources.Planned {
		return
	}
	held := a.Send(ctx, Order{Step: Hold, Address: c.address, Within: directorTimeout})
	finished := a.Send(ctx, Order{Step: Finish, Address: c.address, Within: limit})
	if err := errors.Join(held, finished); err != nil {
		a.Log.Warn("some requests may fail during the move", "vip", c.address, "err", err)
	}
}
