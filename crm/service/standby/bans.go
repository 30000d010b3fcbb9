package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/readiness"
	"systole/crm/service/standby/usage"
)

// This file adds and lifts release bans, which keep a server's older release away from data that a newer one has used.
// crm/readiness/DESIGN.md has the rules.

// banTimeout is how long a start waits for its bans. It then goes ahead, and they are written later.
const banTimeout = 3 * time.Second

// releaseBan keeps a primitive off a node. why says what differs.
type releaseBan struct{ resource, node, why string }

// banOlderNodes runs before each start. If this node's release is newer, it bans the resource from all others, also from
// those that are away. A node that has the newer release too lifts its ban.
func (c *Checker) banOlderNodes(ctx context.Context, resource string) {
	last := c.releases.takeForStart(resource)
	if last.peer == "" || !last.Relation.MayConvert() && !last.IsOutdated() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, banTimeout)
	defer cancel()
	c.recoverPanic(func() {
		in := c.newInspector()
		if in.cluster.BannableNodes(resource) == nil {
			return
		}
		if last.IsOutdated() {
			last.Skew = in.compareAgain(ctx, resource, last)
		}
		if !last.Relation.MayConvert() {
			return
		}
		var bans []releaseBan
		for _, node := range in.cluster.BannableNodes(resource) {
			if node != in.Node {
				bans = append(bans, releaseBan{resource, node, last.Why})
			}
		}
		c.addBansOrRetry(ctx, in.cluster, bans)
	})
}

// compareAgain compares the programs that this node has now with those that its peer had. It keeps the last result on an error.
func (in *inspector) compareAgain(ctx context.Context, resource string, last comparison) usage.Skew {
	here, err := in.open(ctx, resource)
	if err != nil {
		return last.Skew
	}
	skew, err := here.Skew(ctx, last.peer, last.theirs)
	if err != nil {
		return last.Skew
	}
	return skew
}

func (c *Checker) addBansOrRetry(ctx context.Context, cluster *readiness.Cluster, bans []releaseBan) {
	if !c.addBans(ctx, cluster, bans...) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.unwrittenBans = append(c.unwrittenBans, bans...)
	}
}

// retryBans writes the bans that a start could not. It is too late for a node that runs the server again.
func (c *Checker) retryBans(ctx context.Context) {
	c.mu.Lock()
	bans := c.unwrittenBans
	c.unwrittenBans = nil
	c.mu.Unlock()
	if bans == nil {
		return
	}
	cluster := readiness.Read(c.cfg.CIB().Root(), time.Now())
	c.addBansOrRetry(ctx, cluster, slices.DeleteFunc(bans, func(b releaseBan) bool { return cluster.RunsOn(b.resource, b.node) }))
}

// updateOwnBan bans this node or lifts its ban, given a comparison that was made after cluster was read.
func (c *Checker) updateOwnBan(ctx context.Context, cluster *readiness.Cluster, task readiness.Task, found comparison) {
	id, node := task.Resource, c.cfg.Node
	isBanned := cluster.HasReleaseBan(id, node)
	handled := c.history.update(func(*history) {}).Lags[id]
	switch {
	case found.HasCaughtUp:
		c.history.update(func(h *history) { delete(h.Lags, id) })
		if isBanned && !cluster.HasReleaseBan(id, task.Peer) {
			xpath := fmt.Sprintf("/cib/configuration/constraints/rsc_location[@id='%s']", readiness.ReleaseBanID(id, node))
			if !c.changeBans(ctx, command.Op{Kind: cib.OpDelete, XPath: xpath}) {
				c.results.with(checkID{Key: task.Key}, func(e *entry) { e.inconclusive = true }) // repeat it in the next round
			}
		}
	case found.Lag == "" || found.Lag == handled:
	case isBanned, found.NewerRuns && !found.Relation.MayConvert() && c.banSelf(ctx, task, found.Lag):
		c.history.update(func(h *history) { h.Lags[id] = found.Lag })
	}
}

// banSelf bans this node, unless the server has left the task's peer meanwhile. It reports whether it has.
func (c *Checker) banSelf(ctx context.Context, task readiness.Task, why string) bool {
	now := readiness.Read(c.cfg.CIB().Root(), time.Now())
	return now.RunsOn(task.Resource, task.Peer) && c.addBans(ctx, now, releaseBan{task.Resource, c.cfg.Node, why})
}

// addBans commits those bans that are allowed and do not exist yet. It returns false if that has failed.
func (c *Checker) addBans(ctx context.Context, cluster *readiness.Cluster, bans ...releaseBan) bool {
	section := cib.New("constraints")
	for _, b := range bans {
		if e := cluster.ReleaseBan(b.resource, b.node, b.why); e != nil && !cluster.HasReleaseBan(b.resource, b.node) {
			section = section.Append(e)
		}
	}
	op := command.Op{Kind: cib.OpModify, Section: "constraints", Data: section.String(), AllowCreate: true}
	return len(section.Children()) == 0 || c.changeBans(ctx, op)
}

func (c *Checker) changeBans(ctx context.Context, op command.Op) bool {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	e := command.OwnEntry(command.KindCIB, c.cfg.Node, time.Now())
	e.Change = &command.Change{Ops: []command.Op{op}}
	reply, err := c.cfg.Propose(ctx, e)
	if err = errors.Join(err, reply.Err()); err != nil {
		c.cfg.Log.Warn("cannot change the ban of an older release; trying again later", "err", err)
	}
	return err == nil
}
