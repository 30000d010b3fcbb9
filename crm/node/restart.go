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
//
// A node may run resources only while it has a lease. The DC (the node that is elected to coordinate the cluster)
// renews the lease in answer to each heartbeat ("beat"), and the lease is far shorter than a restart. So the node first
// asks for a restart grant: one lease that is long enough to cover the restart. The DC gives a grant to only one node
// at a time, and only if the other nodes have quorum. The new daemon gives the grant back:
//
//	old daemon  its beats ask for a lease of the length "pause"; it gets that lease, saves it, and exits
//	no daemon   the resources run on, and the DC waits, because the lease is still valid
//	new daemon  takes the saved lease over, and exchanges it for a usual, short one with its first beat

// grantWait is how long a node waits for its grant. All nodes may ask at once, and then get theirs one after the other.
const grantWait = 10 * time.Minute

// Restart waits for running operations, and for a restart grant that lasts for the pause. The caller must then cancel
// Run's context and start the daemon again within the pause, or call [Node.Stay]. Otherwise the cluster starts the
// resources elsewhere. While Restart waits, and after an error, this node goes on as before.
func (d *departure) Restart(ctx context.Context, pause time.Duration) error {
	if pause <= 0 || pause > lease.MaxRestart {
		return fmt.Errorf("the restart time is limited to %v, but %v was requested", lease.MaxRestart, pause)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, grantWait, fmt.Errorf("waited for %v", grantWait))
	defer cancel()
	executorIsIdle := func() bool { return d.exec.Occupation() == "" } // no operation runs that a restart would disrupt
	for {
		if !wake.Until(ctx, d.timing.Beat, executorIsIdle) {
			return fmt.Errorf("systoled cannot restart now (%w): %s", context.Cause(ctx), d.RestartBlocker())
		}
		if err := d.obtainGrant(ctx, pause); err != nil {
			return err
		}
		// Retire makes the executor refuse all further orders. It fails if an operation has begun meanwhile.
		if retired := d.exec.Retire(); retired {
			return nil
		}
		d.Stay() // give the grant back, and wait for that operation
	}
}

var errRestartLosesQuorum = errors.New("restarting this node would stop the cluster, " +
	"because the cluster has only two voters and has not yet switched to two-node mode. " +
	`To keep resources running, run "crm maintenance on", ` +
	`then "systemctl restart systoled", then "crm maintenance off"`)

// obtainGrant waits for a lease that covers the pause. It returns at once if this node needs none.
func (d *departure) obtainGrant(ctx context.Context, pause time.Duration) error {
	if len(d.store.Voters().Without(d.name)) == 0 {
		d.log.Info("restarting without the DC's permission: " +
			"this node is the only voter, so no other node could start its resources")
		return nil
	}
	longEnough := pause - pause/8 // a part of the lease has already passed when the grant arrives
	lastSeenAsFollower := time.Now()
	for d.permit.Remaining() <= longEnough {
		// If the two machines of a two-node cluster are out of contact, each is its own DC. Pause then gives this node
		// the long lease itself. In any other state it does nothing.
		grantedItself := d.pairVote.Pause(pause)
		if grantedItself || d.store.OnlyVoter() || d.hasNothingToLose() {
			d.log.Info("restarting without the DC's permission: no DC is responding to this node")
			return nil
		}
		switch { // the first match wins
		case d.isOneOfTwoPlainVoters():
			// No grant will come, because the other voter has no quorum alone. A node without a lease does not fail,
			// but waits until one of the exceptions above applies.
			if dcAnswers := d.permit.Remaining() > 0; dcAnswers {
				d.Stay()
				return errRestartLosesQuorum
			}
		case d.store.DC().Active:
			// This node is the DC, which cannot give itself a grant, so it must hand its role over. It lets all other
			// nodes restart first, and withdraws its own request, which would keep them waiting.
			d.withdrawGrantRequest()
			// This node may have just got the role from a DC that wants to restart too. Wait for that node's request,
			// or the two would pass the role back and forth.
			formerDCHadTimeToAsk := time.Since(lastSeenAsFollower) > 2*d.timing.Beat
			if formerDCHadTimeToAsk && !d.anotherNodeRestarts() {
				d.handOver(ctx)
			}
		default:
			lastSeenAsFollower = time.Now()
			d.requestGrant(pause)
		}
		if !wake.Sleep(ctx, d.timing.Beat/2) {
			d.Stay()
			return fmt.Errorf("the DC has not given this node permission to restart (%w): %s",
				context.Cause(ctx), d.RestartBlocker())
		}
	}
	d.log.Info("restart granted", "pause", pause, "lease", d.permit.Remaining())
	return nil
}

// requestGrant sets the length of the grant that the beats ask for. A change is sent at once.
func (d *departure) requestGrant(pause time.Duration) {
	if previous := d.restartPause.Swap(int64(pause)); previous != int64(pause) {
		wake.Nudge(d.beatNow)
	}
}

// withdrawGrantRequest makes the beats ask for a usual lease again.
func (d *departure) withdrawGrantRequest() { d.requestGrant(0) }

// Stay cancels a restart. It withdraws the request for a grant, and gives back a grant that this node has.
func (d *departure) Stay() {
	d.withdrawGrantRequest()
	d.pairVote.Stay() // undoes Pause
	d.exec.Stay()     // undoes Retire
}

// isOneOfTwoPlainVoters reports whether the cluster has two voters, this node among them, but the two-node rules are
// not in force yet. It then has no quorum without this node.
func (d *departure) isOneOfTwoPlainVoters() bool {
	voters := d.store.Voters()
	return len(voters) == 2 && voters.Has(d.name) && !d.mode().Paired
}

// anotherNodeRestarts reports whether another node has a grant, or asks for one. Only the DC knows this.
func (d *departure) anotherNodeRestarts() bool {
	for name, lastBeat := range d.heard.all() {
		if name == d.name {
			continue
		}
		if lastBeat.asksForRestart || command.RecordOf(d.cib(), name).Restarting() {
			return true
		}
	}
	return false
}

// hasNothingToLose reports whether a restart needs no grant: the lease ended long ago, and nothing is left to stop.
func (d *departure) hasNothingToLose() bool {
	if d.permit.Deferring() && len(d.exec.Active()) > 0 {
		// The lease has ended, but the daemon has put off the stops until it hears a DC again. If the daemon ended now,
		// the helper process that stands in for a dead daemon would stop these resources.
		return false
	}
	gracePeriodEnd := d.permit.End() + d.permit.RideOut() // the stops are due only then
	leaseEndedLongAgo := d.clock() >= gracePeriodEnd+d.timing.DetectWithin
	hadTimeForFirstLease := time.Since(d.started) >= d.timing.DetectWithin
	if !leaseEndedLongAgo || !hadTimeForFirstLease {
		return false
	}
	policyKeepsResources := !d.permit.Policy().StopsAll() // no-quorum-policy, for example "ignore" or "freeze"
	// Unspared lists the active resources, except those that may run on without a lease.
	needingLease := d.exec.Unspared()
	return len(needingLease) == 0 || policyKeepsResources
}

// RestartBlocker says what a restart is waiting for, as far as this node knows.
func (d *departure) RestartBlocker() string {
	if operation := d.exec.Occupation(); operation != "" {
		return operation + " has not finished"
	}
	if d.permit.Remaining() == 0 {
		return "no DC is responding to this node"
	}
	if d.store.IsAuxiliary(d.name) && d.store.DC().Leader == "" { // a node without a vote, beside a two-node cluster
		return "the machines that have a vote have no DC"
	}
	c := d.cib()
	for _, server := range d.store.Servers() {
		if server.Node != d.name && command.RecordOf(c, server.Node).Restarting() {
			return "node " + server.Node + " is restarting first"
		}
	}
	isOnline := func(voter string) bool { return voter == d.name || command.RecordOf(c, voter).Online }
	voters := d.store.Voters()
	if othersHaveQuorum := voters.MetWithout(d.name, isOnline); othersHaveQuorum {
		return "other nodes are restarting first"
	}
	if offline := voters.Absent(isOnline); len(offline) > 0 {
		return "the cluster would lose its quorum without this node, because these nodes are offline: " +
			strings.Join(offline, ", ")
	}
	return "the other node has yet to agree"
}

// returnRestartGrant sends the first beat of a restarted daemon, which exchanges the grant for a usual, short lease.
// The order of the steps matters, because the DC may rely on the short lease as soon as it has the beat.
func (h *heartbeater) returnRestartGrant(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, h.permit.Remaining()-h.timing.NodeLease) // send it before the grant ends
	defer cancel()

	// In a two-node cluster, the peer must first get a heartbeat of the two-node protocol. Otherwise it would conclude
	// that this node runs a release without that protocol.
	h.pairBeats.AwaitFirstHeartbeat(ctx)

	// The guard is a timer in the kernel that blocks this node's virtual IPs when the lease ends. Its first renewal is
	// slow, so wait for that while the lease is still long.
	h.flushGuard(ctx)

	// The node shortens its own lease, and the guard's timer, whenever it makes a beat. So make one without sending it,
	// and wait until the kernel has the short timer. Only then may the DC get a beat.
	h.update(func() { h.nextBeat() })
	h.flushGuard(ctx)

	h.update(func() {
		h.keepsRestartGrant = false // while it is true, beat sends nothing
		h.beat()
	})
}
