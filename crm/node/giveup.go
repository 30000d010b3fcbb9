package node

import (
	"context"
	"time"

	"systole/crm/command"
	"systole/crm/harm"
	"systole/crm/right"
	"systole/resources"
	"systole/resources/executor"
)

// This file connects crm/right, which has the node lease and its end, with the configuration and the CIB.

// right is the part of the configuration that crm/right needs.
func (c *Config) right() right.Config {
	return right.Config{
		Node: c.Name, Timing: c.Timing, Clock: c.Clock, Log: c.Log, Guard: c.Guard, Store: c.Right, Note: c.Deputy, Ending: c.Ending,
		Harmless: c.Harmless, Suicide: c.Suicide, Broken: c.rules.right,
	}
}

// executor is the part of the configuration that the executors of the daemon and of its deputy share.
func (c *Config) executor() executor.Config {
	return executor.Config{Node: c.Name, Lookup: c.Lookup, State: c.State, Log: c.Log, Outlived: c.Outlived, Kill: c.Kill, Guarded: c.guarded}
}

func (c *Config) harmless(id resources.AgentID) bool { return c.Harmless != nil && c.Harmless(id) }

func (c *Config) guarded(id resources.AgentID) bool {
	return harm.Of(id) == harm.Address && c.harmless(id)
}

// StandIn is what a deputy does when its daemon is dead ([right.StandIn]). Of c it needs Name, Timing, Clock, Log, Right,
// Deputy, Harmless, and what belongs to the executor.
func StandIn(ctx context.Context, c Config) error {
	c.Guard, c.Ending, c.Suicide = nil, nil, nil
	return right.StandIn(ctx, c.right(), c.executor())
}

// boundFacts is what the keeper must know for the give-up bound.
func (n *Node) boundFacts() right.Facts {
	c, voters := n.CIB(), n.store.Voters()
	record := command.RecordOf(c, n.cfg.Name)
	return right.Facts{
		Recorded: record.Promise.GiveUp, Current: record.Incarnation == n.incarnation,
		StopTimeout: func(op resources.Op) time.Duration { return n.configured.stopTimeout(c, op) },
		Alone:       n.departure.at(announced) || len(voters) == 1 && voters.Has(n.cfg.Name),
	}
}

// stopIsCovered says whether the bound in the CIB covers the stop of what an order may activate; if not, it is asked for.
func (n *Node) stopIsCovered(op resources.Op) bool {
	if optionsOf(n.CIB()).Fencing() || n.keeper.Covers(op, time.Now().Add(orderPatience), n.boundFacts) {
		return true
	}
	nudge(n.hurry)
	return false
}
