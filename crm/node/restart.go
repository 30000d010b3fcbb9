package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/wake"
)

// This file prepares a restart of the daemon alone: the node stays in the cluster, and its resources go on running.

// grantWait is how long to wait for a restart grant: a lease that is long enough to cover the restart. All nodes may ask at once,
// and then get theirs one after the other.
const grantWait = 10 * time.Minute

// Restart prepares a restart of the daemon during which its resources go on running. It waits for running operations, asks the DC for a restart grant that
// lasts for the pause, and returns when this node has it. The caller must then cancel Run's context and start the
// daemon again within the pause, or call [Node.Stay]; otherwise the cluster starts the resources elsewhere. The DC lets only one node
// restart at a time, and only if the others have quorum. Until then, and after an error, this node goes on as
// before; [Node.RestartBlocker] says what it waits for. The only voter of a cluster need not ask, nor a node that has nothing to lose.
func (d *departure) Restart(ctx context.Context, pause time.Duration) error {
	if pause <= 0 || pause > lease.MaxRestart {
		return fmt.Errorf("the restart time is limited to %v, but %v was requested", lease.MaxRestart, pause)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, grantWait, fmt.Errorf("waited for %v", grantWait))
	defer cancel()
	for {
		if !wake.Until(ctx, d.timing.Beat, func() bool { return d.exec.Occupation() == "" }) {
			return fmt.Errorf("systoled cannot restart now (%w): %s", context.Cause(ctx), d.RestartBlocker())
		}
		if err := d.obtainGrant(ctx, pause); err != nil {
			return err
		}
		if d.exec.Retire() {
			return nil
		}
		d.Stay() // an operation has begun meanwhile
	}
}

// obtainGrant waits for a lease that covers the pause, or returns at once if this node needs none.
func (d *departure) obtainGrant(ctx context.Context, pause time.Duration) error {
	if len(d.store.Voters().Without(d.name)) == 0 {
		d.log.Info("restarting without the DC's permission: this node is the only voter, so no other node could start its resources")
		return nil
	}
	lastAsked := time.Now()
	for d.permit.Remaining() <= pause-pause/8 { // a part of the lease has passed when the grant arrives
		switch voters := d.store.Voters(); {
		case d.vote.Pause(pause), d.store.OnlyVoter(), d.nothingToLose():
			d.log.Info("restarting without the DC's permission: no DC is responding to this node")
			return nil
		case len(voters) == 2 && voters.Has(d.name) && !d.mode().Paired: // there is no quorum without it
			if d.permit.Remaining() > 0 {
				d.Stay()
				return errors.New("restarting this node would stop the cluster, because the cluster has only two voters and has not yet switched to two-node mode. To keep resources running, run \"crm maintenance on\", then \"systemctl restart systoled\", then \"crm maintenance off\"")
			}
		case d.store.DC().Active: // the DC cannot grant itself a restart, and its own request would keep the others waiting
			d.askFor(0)
			if time.Since(lastAsked) > 2*d.timing.Beat && d.othersStay() { // let a former DC ask first: it may have handed over to restart
				d.handOver(ctx)
			}
		default:
			lastAsked = time.Now()
			d.askFor(pause)
		}
		if !wake.Sleep(ctx, d.timing.Beat/2) {
			d.Stay()
			return fmt.Errorf("the DC has not given this node permission to restart (%w): %s", context.Cause(ctx), d.RestartBlocker())
		}
	}
	d.log.Info("restart granted", "pause", pause, "lease", d.permit.Remaining())
	return nil
}

// Stay withdraws the request for a restart grant, and gives back one that this node has.
func (d *departure) Stay() {
	d.askFor(0)
	d.vote.Stay()
	d.exec.Stay()
}

// askFor sets the restart grant that the beats ask for.
func (d *departure) askFor(pause time.Duration) {
	if d.restartPause.Swap(int64(pause)) != int64(pause) {
		wake.Nudge(d.beatNow)
	}
}

// nothingToLose reports whether a restart needs no grant: the lease ended long ago, and nothing is left to stop.
func (d *departure) nothingToLose() bool {
	if d.permit.Deferring() && len(d.exec.Active()) > 0 { // without the daemon, its deputy process would stop these resources
		return false
	}
	span := d.timing.DetectWithin
	endedLongAgo := d.clock() >= d.permit.End()+d.permit.RideOut()+span && time.Since(d.started) >= span
	return endedLongAgo && (len(d.exec.Unspared()) == 0 || !d.permit.Policy().StopsAll())
}

// RestartBlocker says what a restart is waiting for, as far as this node knows.
func (d *departure) RestartBlocker() string {
	if what := d.exec.Occupation(); what != "" {
		return what + " has not finished"
	}
	if d.permit.Remaining() == 0 {
		return "no DC is responding to this node"
	}
	if d.store.IsAuxiliary(d.name) && d.store.DC().Leader == "" {
		return "the machines that have a vote have no DC"
	}
	c := d.cib()
	for _, s := range d.store.Servers() {
		if s.Node != d.name && command.RecordOf(c, s.Node).Restarting() {
			return "node " + s.Node + " is restarting first"
		}
	}
	online := func(voter string) bool { return voter == d.name || command.RecordOf(c, voter).Online }
	if voters := d.store.Voters(); !voters.MetWithout(d.name, online) {
		if len(voters.Absent(online)) == 0 {
			return "the other node has yet to agree"
		}
		return "the cluster would lose its quorum without this node, because these nodes are offline: " + strings.Join(voters.Absent(online), ", ")
	}
	return "other nodes are restarting first"
}

// othersStay reports whether no other node has a restart grant or asks for one. Only the DC knows this. It lets the others restart first.
func (d *departure) othersStay() bool {
	for name, h := range d.heard.all() {
		if name != d.name && (h.asksForRestart || command.RecordOf(d.cib(), name).Restarting()) {
			return false
		}
	}
	return true
}

// returnRestartGrant sends the first beat of a restarted daemon, which gives the long lease back. The DC may rely on that at
// once, so the kernel guard must get the shorter lease first. In a two-node cluster the peer must first get a pair heartbeat, or
// it would conclude that this node runs a release without two-node support.
func (h *heartbeater) returnRestartGrant(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, h.permit.Remaining()-h.timing.NodeLease)
	defer cancel()
	h.pairBeats.AwaitFirstHeartbeat(ctx)
	h.flushGuard(ctx)                 // its first renewal is slow, and must not use up the shorter lease
	h.update(func() { h.nextBeat() }) // shortens the lease, and is not sent
	h.flushGuard(ctx)
	h.update(func() {
		h.keepsRestartGrant = false
		h.beat()
	})
}
