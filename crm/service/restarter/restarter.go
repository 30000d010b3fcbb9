// Package restarter finishes a "crm resource restart" that was interrupted or killed, so that the resource does not
// stay stopped. That command stops the resource with a mark (an element in the configuration; see package restart),
// and deletes the mark to start it again. The restarter deletes the marks that are left once the cluster is idle.
package restarter

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/control/restart"
	"systole/crm/service/apiserver"
	"systole/crm/service/proposal"
)

const (
	// minInterval is the least time between two checks of the configuration.
	minInterval = time.Second
	// commandGrace lets a command that is still running see the stop, and delete its mark itself.
	commandGrace = time.Second
	// idleTimeout ends the wait in a cluster that is never idle. A stop that has begun is completed all the same.
	idleTimeout  = 30 * time.Second
	writeTimeout = 30 * time.Second
	// retryAfter is the pause after another change of the configuration has come first.
	retryAfter = 100 * time.Millisecond
)

// Restarter runs in every daemon.
type Restarter struct {
	CIB func() *cib.CIB
	// Changed returns a channel that is closed by the next change of the CIB.
	Changed func() <-chan struct{}
	Backend apiserver.Backend
	Log     *slog.Logger
}

// Run deletes the marks of [restart] once they have had their effect, until ctx is done.
func (r Restarter) Run(ctx context.Context) {
	ctx = api.WithPeer(ctx, api.Peer{User: "hacluster"})
	var unmarked *cib.Element // the last configuration in which there was nothing to do
	for wake.Next(ctx, minInterval) {
		changed := r.Changed()
		before := r.CIB()
		if before.Configuration() == unmarked {
			wake.On(ctx, changed)
			continue
		}
		marks := restart.Marks(before.Configuration())
		if marks == nil {
			unmarked = before.Configuration()
			continue
		}
		if err := r.finish(ctx, before, marks); err != nil {
			r.Log.Debug("a restart cannot be finished yet", "err", err)
		}
	}
}

// finish waits until the cluster is idle, and deletes the marks. It tries again if another change has come first.
func (r Restarter) finish(ctx context.Context, before *cib.CIB, marks []string) error {
	if _, err := r.Backend.Settle(ctx, idleTimeout); err != nil || !wake.Sleep(ctx, commandGrace) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for {
		err := r.unmark(ctx, before, marks)
		if exit.Of(err) != exit.Old || !wake.Sleep(ctx, retryAfter) {
			return err
		}
	}
}

// unmark deletes those marks that are unchanged since before. A mark that has been written again may belong to another
// restart, whose stop has yet to begin. Other changes must not matter, because a script may make them all the time.
func (r Restarter) unmark(ctx context.Context, before *cib.CIB, marks []string) error {
	now := r.CIB()
	rewritten := func(id string) bool { // versions of a CIB share the elements that have not changed
		return cib.FindID(now.Configuration(), id) != cib.FindID(before.Configuration(), id)
	}
	patch := cib.Diff(now.Root(), restart.Without(now.Root(), slices.DeleteFunc(slices.Clone(marks), rewritten)))
	if patch.Empty() {
		return nil
	}
	patch.Source, patch.Target = nil, nil // ExpectVersion guards the configuration instead
	reply, err := r.Backend.Propose(ctx, api.Proposal{
		Operations:    []api.CIBOperation{proposal.OperationOf(cib.Op{Kind: cib.OpPatch, Data: patch.XML()})},
		ExpectVersion: fmt.Sprintf("%d.%d", now.Version().AdminEpoch, now.Version().Epoch),
		Origin:        "crm resource restart",
	})
	if err == nil && reply.Code != 0 {
		return exit.Errorf(exit.Code(reply.Code), "%s", reply.Message)
	}
	return err
}
