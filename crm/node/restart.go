package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"systole/crm/controller"
	"systole/crm/lease"
)

// This file prepares a restart of the daemon alone: the node stays in the cluster, and its resources go on running.

// restartPatience is how long to wait for a restart grant. All nodes may ask at once and get theirs one after the
// other; each is away for seconds.
const restartPatience = 10 * time.Minute

// Restart prepares a restart of the daemon during which its resources go on running. It asks the DC for a restart grant that
// lasts for the pause, and returns when this node has it. The caller must then cancel Run's context and start the
// daemon again within the pause, or call [Node.Stay]; otherwise the cluster starts the resources elsewhere. The DC lets only one node
// restart at a time, and only if the others have quorum. Until then, and after an error, this node goes on as
// before; [Node.RestartObstacle] says what it waits for. The only voter of a cluster need not ask, nor a node that has nothing to lose.
func (n *Node) Restart(ctx context.Context, pause time.Duration) error {
	if pause <= 0 || pause > lease.MaxRestart {
		return fmt.Errorf("a restart may take up to %v, not %v", lease.MaxRestart, pause)
	}
	if n.onlyVoter() {
		n.log.Info("restarting without a restart grant: this node is the only voter, so no other node could start its resources")
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, restartPatience, fmt.Errorf("waited for %v", restartPatience))
	defer cancel()
	for n.Remaining() <= pause-pause/8 {
		switch voters := n.store.Voters(); {
		case n.nothingToLose():
			n.log.Info("restarting without a restart grant: no DC answers this node")
			return nil
		case len(voters) == 2 && voters.Has(n.cfg.Name): // there is no quorum without it
			if n.Remaining() > 0 {
				n.Stay()
				return errors.New("the cluster has two votes, so it would stop while this node is away: add a witness, or let everything run on meanwhile: \"crm maintenance on\", \"systemctl restart systoled\", \"crm maintenance off\"")
			}
		case n.store.DC().Active: // the DC cannot grant itself a restart, and its own request would keep the others waiting
			n.Stay()
			if n.othersStay() {
				n.handOver(ctx)
			}
		case n.restart.Swap(int64(pause)) != int64(pause):
			nudge(n.hurry)
		}
		if !sleep(ctx, n.cfg.Timing.Beat/2) {
			n.Stay()
			return fmt.Errorf("the DC has not granted a restart (%w): %s", context.Cause(ctx), n.RestartObstacle())
		}
	}
	n.log.Info("restart granted", "pause", pause, "lease", n.Remaining())
	return nil
}

// Stay withdraws the request for a restart grant, and gives back one that this node has.
func (n *Node) Stay() {
	if n.restart.Swap(0) != 0 {
		nudge(n.hurry)
	}
}

// nothingToLose says that the lease, which a grant would prolong, is long gone, and that its end has nothing left to stop.
func (n *Node) nothingToLose() bool {
	d := n.cfg.Timing.DetectWithin
	return n.cfg.Clock() >= n.right.end()+d && time.Since(n.started) >= d && (len(n.exec.Active()) == 0 || !n.right.policy().Proves())
}

// RestartObstacle says why the DC does not grant a restart now, as far as this node can tell.
func (n *Node) RestartObstacle() string {
	if n.Remaining() == 0 {
		return "no DC answers this node"
	}
	c := n.CIB()
	for _, s := range n.store.Servers() {
		if s.Node != n.cfg.Name && recordOf(c, s.Node).Restart > 0 && !controller.Gone(c, s.Node) {
			return "node " + s.Node + " restarts first"
		}
	}
	online := func(voter string) bool { return voter == n.cfg.Name || controller.Online(c, voter) }
	if voters := n.store.Voters(); !voters.MetWithout(n.cfg.Name, online) {
		return "the cluster would lose its quorum without this node, because these nodes are offline: " + strings.Join(voters.Absent(online), ", ")
	}
	return "other nodes restart first"
}

// othersStay says whether no other node restarts or wants to. Only the DC knows this. It lets the others restart first.
func (n *Node) othersStay() bool {
	heard := n.heard.Load()
	if heard == nil {
		return false
	}
	for name, h := range *heard {
		if name != n.cfg.Name && (h.restart || recordOf(n.CIB(), name).Restart > 0 && !controller.Gone(n.CIB(), name)) {
			return false
		}
	}
	return true
}

// onlyVoter says whether this node is the only one that can be DC.
func (n *Node) onlyVoter() bool {
	return len(n.store.Voters().Without(n.cfg.Name)) == 0
}
