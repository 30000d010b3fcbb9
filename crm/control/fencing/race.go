package fencing

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"systole/crm/config/effective"
	"systole/crm/control/pair"
	"systole/resources"
)

// This file keeps the two nodes of a pair from powering each other off at the same time after a broken link. Each may
// cut the power only during its own time slot, its turn (rule P13 in crm/control/pair/DESIGN.md).

// PairTurn waits until this machine may cut its peer's power, and returns a context that ends when it no longer may.
type PairTurn func(context.Context) (context.Context, context.CancelFunc)

// needsTurn reports whether a device must wait for this node's turn. sbd need not, because its first message wins.
func (d Device) needsTurn() bool { return !d.isSBD() && !slices.Contains(nonPowerAgents, d.Agent) }

// statusBetweenTurns bounds a status that hangs, so that it does not use up the next turn.
const statusBetweenTurns = 6 * time.Second

const turnHasEnded = "the device did not finish within this node's turn; if it is that slow, raise priority-fencing-delay"

// runInTurn runs an agent that may cut the power, within this node's turn. If the turn ends but the target is off
// already, the race is won. The agent then runs once more, because a status alone is no proof.
func (s *Switchboard) runInTurn(ctx context.Context, c Call) resources.Result {
	if c.turn == nil || !c.Device.needsTurn() {
		return s.agent(ctx, c)
	}
	turn, end := c.turn(ctx)
	defer end()
	res := resources.Result{Status: resources.StatusCancelled}
	if turn.Err() == nil {
		res = s.agent(turn, c)
	}
	outOfTime := turn.Err() != nil && ctx.Err() == nil
	switch {
	case ok(res), !outOfTime:
		return res
	case c.Action == "off" && s.reportsOff(ctx, c):
		return s.agent(ctx, c)
	}
	return resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric, Reason: turnHasEnded}
}

func (s *Switchboard) reportsOff(ctx context.Context, c Call) bool {
	ctx, cancel := context.WithTimeout(ctx, statusBetweenTurns)
	defer cancel()
	res := s.agent(ctx, c.as("status"))
	return onOrOff(res) && !ok(res)
}

// TooSlow returns a warning if the time from the start of an attempt until the power is off does not fit in two thirds of the
// pair's delay; otherwise "". took does not include the configured delays, for which a turn is lengthened.
func TooSlow(v *effective.View, target string, took time.Duration) string {
	delay := max(pair.Read(v.Options()).Delay, time.Second)
	allowed := delay * 2 / 3
	if took <= allowed {
		return ""
	}
	return fmt.Sprintf("powering %s off takes about %.1f s, but the fencing delay of %v allows only %.1f s, so a broken link could power off both nodes; "+
		`run "crm configure property priority-fencing-delay=%.0fs"`, target, took.Seconds(), delay, allowed.Seconds(), math.Ceil(2*took.Seconds()))
}

// EstimateOff estimates the time until the power is off from the time of a status query. An agent asks for the status
// before it sends its command, and for a virtual machine the cluster does so too.
func (d Device) EstimateOff(status time.Duration) time.Duration {
	if d.isVirtual() {
		return 3 * status
	}
	return 2 * status
}
