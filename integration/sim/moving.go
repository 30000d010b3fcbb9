package sim

import (
	"context"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/resources"
	"systole/resources/executor"
)

// deletedMove deletes a guest from the configuration during its live migration. If the DC also changes, nobody orders
// migrate_from. The target is then told to stop a resource that it was never told to start, and the order has no parameters.
func (c *cluster) deletedMove(ctx context.Context) bool {
	rsc, source := c.moving(ctx, 400*time.Millisecond)
	if source == nil || c.change(ctx,
		command.Op{Kind: cib.OpReplace, Section: "constraints", Data: c.constraints()},
		command.Op{Kind: cib.OpDelete, XPath: "//primitive[@id='" + rsc + "']"}) != nil {
		return false
	}
	if c.rng.IntN(2) == 0 {
		c.resign(ctx)
	}
	time.Sleep(time.Second)
	return true
}

// lostSource kills the daemon on the source of a live migration. The migration goes on, while the other nodes
// consider the source lost.
func (c *cluster) lostSource(ctx context.Context) bool {
	_, source := c.moving(ctx, 3*time.Second)
	if source == nil {
		return false
	}
	source.comeBack(time.Now().Add(8 * time.Second))
	source.kill()
	time.Sleep(time.Second)
	return true
}

// moving starts the live migration of a guest and returns during it. slow is how long the agents take. source is nil
// if no guest can migrate now.
func (c *cluster) moving(ctx context.Context, slow time.Duration) (rsc string, source *machine) {
	i := slices.IndexFunc(c.services, func(s service) bool { return s.kind == guest })
	if i < 0 {
		return "", nil
	}
	rsc = c.services[i].id
	on := c.world.where(rsc)
	to := slices.DeleteFunc(c.upNames(), func(n string) bool { return slices.Contains(on, n) })
	if len(on) != 1 || len(to) == 0 {
		return "", nil
	}
	source = c.machines[on[0]]
	before := c.world.setAgents(agentFaults{slow: slow})
	defer c.world.setAgents(before)
	if c.want(ctx, rsc, to[c.rng.IntN(len(to))]) != nil {
		return "", nil
	}
	leaves := c.until(time.Second, func() bool {
		d := source.up()
		return d != nil && slices.ContainsFunc(d.Executor().Active(), func(a *executor.Active) bool {
			return a.ID == rsc && a.InFlight == resources.ActionMigrateTo
		})
	})
	if !leaves {
		return "", nil
	}
	return rsc, source
}

// pausedTargets counts the live migrations that the agent has failed because their target was paused.
const pausedTargets = "live migrations to a paused machine"

func (w *world) migrationsToPaused() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count[pausedTargets]
}

// setAgents changes how agents misbehave, and returns what it was before.
func (w *world) setAgents(m agentFaults) (before agentFaults) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, w.agentFaults = w.agentFaults, m
	return before
}
