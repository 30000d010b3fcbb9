// Package drillserver is the daemon's part of "crm cluster drill", a failover test that moves services to their standby and back.
//
// It admits and plans a drill, inspects the moved services, resets a node, and cleans up after a drill that has died.
// crm/admin/drillrunner carries the plan out. See crm/control/drill/DESIGN.md.
package drillserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"systole/agents/support/client"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/service/apiserver"
	"systole/crm/service/operation"
	"systole/crm/service/proposal"
	"systole/crm/service/rpc"
	"systole/crm/service/standby"
)

// AdminPrefix is where [Server.AdminHandler] is mounted.
const AdminPrefix = api.PathCluster + "drill/"

// Origin names a drill in the histories of the configuration and of fencing.
const Origin = "crm cluster drill"

// Server answers the drills that run on its node, and cleans up abandoned ones. All fields are required.
type Server struct {
	Node string
	// RunDir is emptied by a boot.
	RunDir string
	CIB    func() *cib.CIB
	// Changed returns a channel that is closed by the next change of the CIB.
	Changed func() <-chan struct{}
	// CatchUp waits until CIB has every committed change.
	CatchUp func(context.Context)
	Backend apiserver.Backend
	// RecordEvent writes an event into the history.
	RecordEvent func(context.Context, command.Told)
	// Check has all nodes check whether they could take over the services for which they are the standby.
	Check func(context.Context) []standby.Report
	// Visit has a node connect to a virtual IP as a client.
	Visit func(ctx context.Context, node, resource string, questions []client.Question) ([]client.Answer, error)
	// SameData returns an error if resources that have moved to node have started a new, separate set of data there.
	SameData func(ctx context.Context, node string, resources []string) error
	// Peers is an HTTP client whose URL host is a node name.
	Peers *http.Client
	Log   *slog.Logger
}

// AdminHandler answers the requests of [Ask], for root only. Each of them can be repeated.
func (c *Server) AdminHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+AdminPrefix+"plan", rpc.Endpoint(api.MaxBody, c.checkedPlan))
	mux.Handle("POST "+AdminPrefix+"inspect", rpc.Endpoint(api.MaxBody, c.inspect))
	mux.Handle("POST "+AdminPrefix+"boot", rpc.Endpoint(api.MaxBody, c.bootToken))
	mux.Handle("POST "+AdminPrefix+"reset", rpc.Endpoint(api.MaxBody, c.reset))
	mux.Handle("POST "+AdminPrefix+"ended", rpc.Endpoint(api.MaxBody, c.recordEnd))
	return rpc.RootOnly("run a drill", mux)
}

// Ask sends a request to one of the routes of [Server.AdminHandler].
func Ask[Out any](ctx context.Context, c *api.Client, route string, in any) (out Out, err error) {
	err = c.Do(ctx, http.MethodPost, AdminPrefix+route, in, &out)
	return out, err
}

func (c *Server) recordEnd(ctx context.Context, r drill.Record) (struct{}, error) {
	c.RecordEvent(ctx, command.Told{Kind: string(api.EventChange), Time: time.Now(), Warning: r.State != drill.Passed,
		User: api.PeerFrom(ctx).User, Text: "Drill " + r.String()})
	return struct{}{}, nil
}

const (
	cleanupInterval = 2 * time.Second
	// writeTimeout is longer than the election of a DC, during which no write succeeds.
	writeTimeout = 30 * time.Second
)

// Run removes what an abandoned drill or move has left behind, until ctx is done.
func (c *Server) Run(ctx context.Context) {
	ctx = api.WithPeer(ctx, api.Peer{User: "hacluster"})
	for wake.Next(ctx, cleanupInterval) {
		changed := c.Changed()
		before := c.CIB()
		if !isAbandoned(before, c.Node) {
			wake.On(ctx, changed)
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

// isAbandoned reports whether a node is to remove the record or the pins that the CIB has, because nothing runs that needs them.
func isAbandoned(doc *cib.CIB, node string) bool {
	last, running := drill.Last(doc.Root()), operation.Running(doc.Root())
	switch {
	case last.State != drill.InProgress:
		return drill.Constrains(doc.Root()) && running == nil // a move that is being undone has pins too
	case last.Node == node: // only this node knows that it is not of release 1.5.0, whose drills have no ID
		return !slices.ContainsFunc(running, func(r operation.Record) bool { return r.Node == node && r.ID != "" })
	}
	return !command.RecordOf(doc, last.Node).Online
}

// propose commits a change, unless the configuration has changed since it was read.
func (c *Server) propose(ctx context.Context, before *cib.CIB, after *cib.Element) error {
	patch := cib.Diff(before.Root(), after)
	patch.Source, patch.Target = nil, nil // ExpectVersion guards the configuration instead
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	reply, err := c.Backend.Propose(ctx, api.Proposal{
		Operations:    []api.CIBOperation{proposal.OperationOf(cib.Op{Kind: cib.OpPatch, Data: patch.XML()})},
		ExpectVersion: fmt.Sprintf("%d.%d", before.Version().AdminEpoch, before.Version().Epoch),
		Origin:        Origin,
	})
	if err == nil && reply.Code != 0 {
		return errors.New(reply.Message)
	}
	return err
}
