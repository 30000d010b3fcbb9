// Package restarter finishes the restarts of resources whose command has not done so, because it was interrupted or killed.
package restarter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/consensus/wake"
	"systole/crm/control/restart"
)

const (
	pollEvery = time.Second
	// commandsTurn lets a command that is still there see the stop, and go on by itself.
	commandsTurn = time.Second
	// idleTimeout ends the wait in a cluster that is never idle. A stop that has begun is completed all the same.
	idleTimeout  = 30 * time.Second
	writeTimeout = 30 * time.Second
)

// Restarter runs in every daemon.
type Restarter struct {
	CIB     func() *cib.CIB
	Backend api.Backend
	Log     *slog.Logger
}

// Run deletes the marks of [restart] once they have had their effect, until ctx is done.
func (r Restarter) Run(ctx context.Context) {
	ctx = api.WithPeer(ctx, api.Peer{User: "hacluster"})
	var unmarked *cib.Element // the last configuration in which there was nothing to do
	for wake.Next(ctx, pollEvery) {
		before := r.CIB()
		if before.Configuration() == unmarked {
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

func (r Restarter) finish(ctx context.Context, before *cib.CIB, marks []string) error {
	if _, err := r.Backend.Settle(ctx, idleTimeout); err != nil || !wake.Sleep(ctx, commandsTurn) {
		return err
	}
	patch := cib.Diff(before.Root(), restart.Without(before.Root(), marks))
	patch.Source, patch.Target = nil, nil // ExpectVersion guards the configuration instead
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	reply, err := r.Backend.Propose(ctx, api.Proposal{
		Operations: []api.CIBOperation{api.OperationOf(cib.Op{Kind: cib.OpPatch, Data: patch.XML()})},
		// After any change, the same marks may belong to another restart, whose stop has yet to begin.
		ExpectVersion: fmt.Sprintf("%d.%d", before.Version().AdminEpoch, before.Version().Epoch),
		Origin:        "crm resource restart",
	})
	if err == nil && reply.Code != 0 {
		return errors.New(reply.Message)
	}
	return err
}
