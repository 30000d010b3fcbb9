package fencing

import (
	"context"
	"slices"
	"time"

	"systole/resources"
)

// This file keeps the two machines of a pair from cutting each other's power at the same time (rule P13 in crm/control/pair/DESIGN.md).

// PairTurn waits until this machine may cut its peer's power, and returns a context that ends when it no longer may.
type PairTurn func(context.Context) (context.Context, context.CancelFunc)

// needsTurn is false for sbd, whose first message decides the race, and for agents that cut no power.
func (d Device) needsTurn() bool { return !d.isSBD() && !slices.Contains(nonPowerAgents, d.Agent) }

// statusBetweenTurns bounds a status that hangs, so that it does not use up the next turn.
const statusBetweenTurns = 6 * time.Second

const turnHasEnded = "the device did not finish within this node's turn; if it is that slow, raise priority-fencing-delay"

// runInTurn runs an agent that may cut the power. If the turn ends while the agent only waits for the result of its "off", the race is
// decided, and the agent runs once more: a status alone is no proof.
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
