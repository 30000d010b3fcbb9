// Package drillrunner runs "crm cluster drill" in the daemon: a failover test that moves services to their standby and back.
//
// A drill runs in the goroutine of its HTTP request, and moves services with temporary location constraints. If its daemon
// dies, [Conductor.Run] on any node removes the constraints. crm/control/drill makes the plan.
package drillrunner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/service/apiserver"
	"systole/crm/service/operation"
	"systole/crm/service/proposal"
	"systole/crm/service/standby"
)

// Conductor runs the drills that are requested on this node, and cleans up abandoned ones. All exported fields are required.
type Conductor struct {
	Node string
	// RunDir is emptied by a boot.
	RunDir string
	CIB    func() *cib.CIB
	// Changed returns a channel that is closed by the next change of the CIB.
	Changed func() <-chan struct{}
	// CatchUp waits until CIB has every committed change.
	CatchUp func(context.Context)
	Backend apiserver.Backend
	// Claim takes and renews the drill's turn among the operations.
	Claim func(context.Context, operation.Claim) (operation.Grant, error)
	// RecordEvent writes an event into the history.
	RecordEvent func(context.Context, command.Told)
	// Check has all nodes check whether they could take over the services for which they are the standby.
	Check   func(context.Context) []standby.Report
	Clients Clients
	// SameData returns an error if resources that have moved to node have started a new, separate set of data there.
	SameData func(ctx context.Context, node string, resources []string) error
	// Peers is an HTTP client whose URL host is a node name.
	Peers *http.Client
	Log   *slog.Logger

	conducting   atomic.Bool // this node is running a drill
	shuttingDown atomic.Bool // the daemon is ending
}

const (
	cleanupInterval = 2 * time.Second
	// writeTimeout is longer than the election of a DC, during which no write succeeds.
	writeTimeout  = 30 * time.Second
	retryInterval = 250 * time.Millisecond
)

// Run removes what an abandoned drill has left behind, until ctx is done.
func (c *Conductor) Run(ctx context.Context) {
	defer c.shuttingDown.Store(true)
	ctx = api.WithPeer(ctx, api.Peer{User: "hacluster"})
	for wake.Next(ctx, cleanupInterval) {
		changed := c.Changed()
		before := c.CIB()
		if !c.abandoned(before) {
			if operation.Running(before.Root()) == nil { // a drill can be abandoned without a commit
				wake.On(ctx, changed)
			}
			continue
		}
		after := drill.Pinned(before.Root(), nil) // pinning nothing removes the drill's constraints
		last := drill.Last(after)
		if last.State == drill.InProgress {
			last.State = drill.Interrupted
			after = last.Into(after, drill.ResultsIn(status.Unpack(after, time.Now())))
		}
		if err := c.propose(ctx, before, after); err != nil {
			c.Log.Debug("an interrupted drill cannot be cleaned up yet", "err", err)
			continue
		}
		c.Log.Info("an interrupted drill was cleaned up", "node", last.Node)
	}
}

// abandoned reports whether the CIB has the record or the constraints of a drill that no node is running any more.
func (c *Conductor) abandoned(doc *cib.CIB) bool {
	last := drill.Last(doc.Root())
	switch {
	case last.State != drill.InProgress:
		return drill.Constrains(doc.Root()) && operation.Running(doc.Root()) == nil // a move that is being undone has pins too
	case last.Node == c.Node:
		return !c.conducting.Load()
	}
	return !command.RecordOf(doc, last.Node).Online
}

// update applies edit to the newest configuration, and retries a failed commit. An error from edit is not retried.
func (c *Conductor) update(ctx context.Context, edit func(root *cib.Element) (*cib.Element, error)) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for {
		c.CatchUp(ctx)
		before := c.CIB()
		after, err := edit(before.Root())
		if err != nil {
			return err
		}
		err = c.propose(ctx, before, after)
		if err == nil || !wake.Sleep(ctx, retryInterval) {
			return err
		}
	}
}

// propose commits a change, unless the configuration has changed since it was read.
func (c *Conductor) propose(ctx context.Context, before *cib.CIB, after *cib.Element) error {
	patch := cib.Diff(before.Root(), after)
	if patch.Empty() {
		return nil
	}
	patch.Source = nil // drop the patch's version numbers; ExpectVersion guards the configuration instead
	patch.Target = nil
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	reply, err := c.Backend.Propose(ctx, api.Proposal{
		Operations:    []api.CIBOperation{proposal.OperationOf(cib.Op{Kind: cib.OpPatch, Data: patch.XML()})},
		ExpectVersion: fmt.Sprintf("%d.%d", before.Version().AdminEpoch, before.Version().Epoch),
		Origin:        "crm cluster drill",
	})
	if err == nil && reply.Code != 0 {
		return errors.New(reply.Message)
	}
	return err
}
