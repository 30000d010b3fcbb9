package drillserver

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/control/fencing"
	"systole/crm/planning/status"
	"systole/crm/service/standby"
)

// This file decides whether the cluster is ready for a drill (a failover test), and makes the drill's plan.

// idleTimeout lets the cluster finish what the user's last command has begun.
const idleTimeout = 10 * time.Second

// Request asks for a drill.
type Request struct {
	// Service is the only one to move; empty for all.
	Service string `json:",omitempty"`
	Fence   bool
	// Force starts the drill although the cluster has problems, or the releases of a server cannot be compared.
	Force bool `json:",omitempty"`
}

// Refusal returns the error of a drill that has not begun.
func Refusal(format string, args ...any) error {
	return &api.Error{Code: api.CodeUnsafe, Message: "the drill was not started: " + fmt.Sprintf(format, args...)}
}

// RefuseSecond returns an error if the CIB records a drill that is still in progress.
func RefuseSecond(root *cib.Element) error {
	last := drill.Last(root)
	if last.State == drill.InProgress {
		return Refusal("another drill is running on %s", last.Node)
	}
	return nil
}

// checkedPlan checks that the standby nodes could take over, and plans a drill if the cluster has no problem or r.Force is set.
func (c *Server) checkedPlan(ctx context.Context, r Request) (drill.Plan, error) {
	c.CatchUp(ctx)
	if err := RefuseSecond(c.CIB().Root()); err != nil {
		return drill.Plan{}, err
	}
	options := drill.Options{Service: r.Service, Fence: r.Fence, Node: c.Node}
	scope, err := c.expectedScope(r, options)
	if err != nil {
		return drill.Plan{}, err
	}
	if err := c.refuseUnready(ctx, r, scope); err != nil && !r.Force {
		return drill.Plan{}, err
	}
	c.CatchUp(ctx)
	doc := c.CIB()
	plan, err := drill.Make(doc.Root(), time.Now(), options)
	if r.Fence && !effective.Read(doc.Root(), time.Now()).Options().Fencing() {
		return plan, Refusal("fencing is disabled; leave out --fence")
	}
	if err != nil {
		return plan, Refusal("%v", err)
	}
	for _, round := range plan.Rounds {
		if round.Fence && !canReset(doc, round.Node) {
			return plan, Refusal("no fence device can reset %s; leave out --fence", round.Node)
		}
	}
	return plan, nil
}

// expectedScope returns the resources that a drill would concern. It refuses an unknown service before the slow checks run.
func (c *Server) expectedScope(r Request, options drill.Options) (catalog.Scope, error) {
	if r.Service == "" {
		return catalog.Scope{}, nil
	}
	s := status.Unpack(c.CIB().Root(), time.Now())
	chosen, err := drill.Choose(catalog.NewIndex(s), r.Service)
	if err != nil {
		return catalog.Scope{}, &api.Error{Code: api.CodeNoSuch, Message: err.Error()}
	}
	plan, _ := drill.Make(s.Source, s.Now, options) // checkedPlan reports the error, after the checks
	return ScopeOf(s, r, append(plan.Moves(), chosen.Parts[0].ID)), nil
}

// ScopeOf returns the resources whose problems matter to a drill. The zero Scope means all, as when a whole node is fenced.
func ScopeOf(s *status.Status, r Request, moved []string) catalog.Scope {
	if r.Service == "" || r.Fence {
		return catalog.Scope{}
	}
	return catalog.ScopeOf(s, moved...)
}

// refuseUnready runs the standby checks, and returns an error if the cluster has a problem, is busy, or cannot be checked.
func (c *Server) refuseUnready(ctx context.Context, r Request, scope catalog.Scope) error {
	settled, settleErr := c.Backend.Settle(ctx, idleTimeout)
	reports := c.Check(ctx)
	known, err := c.Backend.Problems(ctx)
	if err != nil {
		return err
	}
	blockingTraits := problem.BarsDrill
	if r.Fence {
		blockingTraits |= problem.BarsFencingDrill
	}
	var blockers []string
	for _, p := range standby.Update(known, reports) {
		blocks := p.Kind.Traits().Drill.Has(blockingTraits) || p.Severity == problem.Critical
		if blocks && scope.Concerns(p) {
			blockers = append(blockers, p.Summary)
		}
	}
	if blockers != nil {
		return Refusal("the cluster is not ready: %s; see \"crm health\"", strings.Join(blockers, "; "))
	}
	if settleErr == nil && !settled.Settled {
		return Refusal("the cluster is busy with %s; try again later", strings.Join(settled.Pending, ", "))
	}
	for _, gap := range standby.Gaps(reports) {
		if scope.Covers(gap.Resource) {
			return Refusal("cannot check %v", gap)
		}
	}
	return settleErr
}

// canReset reports whether a fence device that cuts the power can run somewhere, and may cover node.
func canReset(doc *cib.CIB, node string) bool {
	setup := fencing.Read(effective.Read(doc.Root(), time.Now()), node, command.NodeNames(doc))
	usable := func(d fencing.Device) bool {
		return len(d.Nodes) > 0 && (setup.Topology || d.Knows(node) != fencing.No)
	}
	return setup.CutsPower() && slices.ContainsFunc(setup.ByPower().Devices, usable)
}
