package node

import (
	"context"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/crm/control/risk"
	"systole/crm/lease"
	"systole/crm/node/leaseholder"
	"systole/resources"
	"systole/resources/executor"
)

// This file connects crm/node/leaseholder, which has the node lease and its end, with the configuration and the CIB.

// permit is the part of the configuration that crm/node/leaseholder needs.
func (c *Config) permit() leaseholder.Config {
	return leaseholder.Config{
		Node: c.Name, Timing: c.Timing, Clock: c.Clock, Log: c.Log, Guard: c.Guard, Store: c.Right, Note: c.Deputy, Ending: c.Ending,
		Harmless: c.Harmless, Suicide: c.Suicide, Broken: c.rules.permit,
	}
}

// executor is the part of the configuration that the executors of the daemon and of its deputy share.
func (c *Config) executor() executor.Config {
	return executor.Config{Node: c.Name, Lookup: c.Lookup, State: c.State, Log: c.Log, Outlived: c.Outlived, Kill: c.Kill, Guarded: c.guarded}
}

func (c *Config) harmless(id resources.AgentID) bool { return c.Harmless != nil && c.Harmless(id) }

func (c *Config) guarded(id resources.AgentID) bool {
	return risk.Of(id) == risk.Address && c.harmless(id)
}

// StandIn is what a deputy does when its daemon is dead ([leaseholder.RunDeputy]). Of c it needs Name, Timing, Clock, Log, Right,
// Deputy, Harmless, and what belongs to the executor.
func StandIn(ctx context.Context, c Config) error {
	c.Guard, c.Ending, c.Suicide = nil, nil, nil
	return leaseholder.RunDeputy(ctx, c.permit(), c.executor())
}

// bound connects the keeper's give-up bound with what the CIB says about it.
type bound struct {
	name        string
	incarnation uint64
	timing      lease.Timing
	store       diskReport
	cib         func() *cib.CIB
	mode        func() pair.Mode
	harmless    func(resources.AgentID) bool

	permit    *leaseholder.Permit
	enforcer  *leaseholder.Enforcer
	config    *configCache
	departure *departure
	beatNow   chan struct{} // tells the heart to send a beat at once
}

// giveUp returns the bound to promise. It may take long.
func (b *bound) giveUp() time.Duration { return b.enforcer.GiveUp(b.facts) }

// facts is what the keeper must know for the give-up bound.
func (b *bound) facts() leaseholder.Facts {
	snap, voters := b.store.Snapshot(), b.store.Voters()
	c := snap.CIB
	record := command.RecordOf(c, b.name)
	return leaseholder.Facts{
		Recorded: record.Promise.GiveUp, Current: record.Incarnation == b.incarnation,
		StopTimeout: func(op resources.Op) time.Duration { return b.config.stopTimeout(c, op) },
		Alone:       b.departure.at(announced) || len(voters) == 1 && voters.Has(b.name),
		Fixed:       b.budget(c).GiveUp, Apart: snap.Apart,
	}
}

// budget is zero unless this node is in a pair that has takeover-deadline.
func (b *bound) budget(c *cib.CIB) pair.Budget {
	if !b.mode().KeepsRunning {
		return pair.Budget{}
	}
	return pair.ReadBudget(b.timing, optionsOf(c))
}

// covers says whether the bound in the CIB covers the stop of what an order may activate; if not, it is asked for.
func (b *bound) covers(op resources.Op) bool {
	if optionsOf(b.cib()).Fencing() || b.enforcer.Covers(op, time.Now().Add(orderRetryFor), b.facts) {
		return true
	}
	wake.Nudge(b.beatNow)
	return false
}
