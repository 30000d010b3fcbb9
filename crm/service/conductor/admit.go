package conductor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/control/drill"
	"systole/crm/control/fencing"
	"systole/crm/effective"
	"systole/crm/problem"
	"systole/crm/service/standby"
)

// This file decides whether the cluster is ready for a drill.

// idleWithin lets the cluster finish what the user's last command has begun.
const idleWithin = 10 * time.Second

func refusal(format string, args ...any) error {
	return &api.Error{Code: api.CodeUnsafe, Message: "the drill was not started: " + fmt.Sprintf(format, args...)}
}

func refuseSecond(root *cib.Element) error {
	last := drill.Last(root)
	if last.State == drill.InProgress {
		return refusal("another drill is running on %s", last.Node)
	}
	return nil
}

// checkedPlan runs all standby checks, and plans a drill if the cluster has no problem.
func (c *Conductor) checkedPlan(ctx context.Context, r Request) (drill.Plan, error) {
	c.CatchUp(ctx)
	if err := refuseSecond(c.CIB().Root()); err != nil {
		return drill.Plan{}, err
	}
	if err := c.refuseUnready(ctx, r); err != nil && !r.Force {
		return drill.Plan{}, err
	}
	c.CatchUp(ctx)
	doc := c.CIB()
	plan, err := drill.Make(doc.Root(), time.Now(), drill.Options{Fence: r.Fence, Node: c.Node})
	if r.Fence && !effective.Read(doc.Root(), time.Now()).Options().Fencing() {
		return plan, refusal("fencing is disabled; leave out --fence")
	}
	if err != nil {
		return plan, refusal("%v", err)
	}
	for _, round := range plan.Rounds {
		if round.Fence && !canReset(doc, round.Node) {
			return plan, refusal("no fence device can reset %s; leave out --fence", round.Node)
		}
	}
	return plan, nil
}

func (c *Conductor) refuseUnready(ctx context.Context, r Request) error {
	settled, settleErr := c.Backend.Settle(ctx, idleWithin)
	reports := c.Check(ctx)
	known, err := c.Backend.Problems(ctx)
	if err != nil {
		return err
	}
	barring := problem.BarsDrill
	if r.Fence {
		barring |= problem.BarsFencingDrill
	}
	var obstacles []string
	for _, p := range standby.Update(known, reports) {
		if p.Kind.Traits().Drill.Has(barring) {
			obstacles = append(obstacles, p.Summary)
		}
	}
	if obstacles != nil {
		return refusal("the cluster is not ready: %s; see \"crm health\"", strings.Join(obstacles, "; "))
	}
	if settleErr == nil && !settled.Settled {
		return refusal("the cluster is busy with %s; try again later", strings.Join(settled.Pending, ", "))
	}
	if gaps := standby.Gaps(reports); len(gaps) > 0 {
		return refusal("cannot check %v", gaps[0])
	}
	return settleErr
}

func canReset(doc *cib.CIB, node string) bool {
	setup := fencing.Read(effective.Read(doc.Root(), time.Now()), node, command.NodeNames(doc))
	usable := func(d fencing.Device) bool {
		return len(d.Nodes) > 0 && (setup.Topology || d.Knows(node) != fencing.No)
	}
	return setup.CutsPower() && slices.ContainsFunc(setup.ByPower().Devices, usable)
}
