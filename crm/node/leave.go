package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/crm/node/attrs"
	"systole/crm/node/leaseholder"
	"systole/crm/service/events"
	"systole/resources/executor"
)

// This file shuts a node down in good order. The DC is the node that is elected to coordinate the cluster. A node may
// run resources only while it has a lease, which the DC renews in answer to the node's heartbeats ("beats").
//
//  1. The node asks the DC to move its resources away, and waits for the DC's order to leave. Without a DC, it stops
//     the resources itself.
//  2. It gives up its raft vote, and the DC role if it has that.
//  3. Its last beats say that it leaves, so that the DC does not take its silence for a failure.
//
// Every wait here must end when the nodes that it waits for are gone. Most limits are multiples of DetectWithin, the
// length of silence after which the cluster takes a node for lost.
//
// A two-node cluster (a pair) has no majority without both machines. So the one that leaves "resigns": it gives its
// vote to its peer, which then goes on as the only voter.

const (
	// A node that leaves reports what it waits for after firstReminder, and then at intervals of nextReminder.
	firstReminder = 10 * time.Second
	nextReminder  = time.Minute
	// voteWait is how long the DC may take to pass this node's vote on.
	voteWait = 10 * voterInterval
	// lastBeats is how many beats say that this node leaves. If all of them are lost, the DC notices the node's
	// silence a moment later.
	lastBeats = 3
	// leavePoll is how often a leaving node checks whether a DC can still answer, and the pause between its last beats.
	leavePoll = 20 * time.Millisecond
)

// stage says how far a node is on its way out of the cluster.
type stage int32

const (
	stageStaying   stage = iota
	stageDraining        // it has asked the DC to move its resources away
	stageAnnounced       // its beats say that it leaves
)

// departure ends this run of the daemon in good order. Either the node leaves, or the daemon restarts (restart.go).
type departure struct {
	name    string
	started time.Time // when the daemon started
	timing  lease.Timing
	clock   lease.Clock
	log     *slog.Logger
	store   departureStore
	cib     func() *cib.CIB  // this node's copy of the CIB, the replicated configuration and status
	mode    func() pair.Mode // what the rules for a pair demand now

	voters   *voterManager
	pairVote pairVote            // this machine's vote in a two-node cluster (a pair)
	gateway  *gateway            // writes to the replicated log
	exec     *executor.Executor  // runs the resources on this node
	permit   *leaseholder.Permit // this node's lease
	heard    *beatInfos          // what the other nodes' beats say, if this node is the DC
	strays   strays              // the resources that run here without the DC's knowledge

	beatNow     chan struct{}      // makes the heartbeater send a beat at once
	stopDaemon  func(cause string) // ends the daemon (Config.Stop)
	showWaiting func(text string)  // shows the service manager what the shutdown waits for (Config.Waiting)

	stage        atomic.Int32 // holds a stage
	restartPause atomic.Int64 // the length of the lease that the beats ask for to cover a restart; 0 for none

	orderedToLeave   chan struct{} // signals that the DC has moved everything away, and orders this node to leave
	unrequestedOrder chan struct{} // signals such an order that this node has not asked for
}

func (d *departure) inStage(s stage) bool { return stage(d.stage.Load()) == s }
func (d *departure) enter(s stage)        { d.stage.Store(int32(s)) }

// Leave takes this node out of the cluster in good order. The caller must cancel Run's context afterwards.
func (d *departure) Leave(ctx context.Context) error {
	d.exec.Loaded(ctx) // wait for the executor's saved state: before that, nothing seems to run here
	drainCtx, cancel := context.WithTimeoutCause(ctx, optionsOf(d.cib()).Span("shutdown-escalation"),
		errors.New("the cluster did not move all resources to other nodes before the shutdown-escalation timeout"))
	defer cancel()

	// Maintenance changes what the node does at the end of its lease to "ignore", which means that it stops nothing.
	// Until this node has adopted that policy, the option alone does not make it safe to leave resources running.
	maintenanceInEffect := optionsOf(d.cib()).Maintenance() && d.permit.Policy() == lease.PolicyIgnore
	if maintenanceInEffect && len(d.exec.Active()) > 0 {
		return d.leaveResourcesRunning(ctx)
	}

	waitingIsUseless := func() bool { return d.idleWithoutLease() || d.hasLostDC() }
	stopReminders := d.startReminders(drainCtx)
	_, err := d.drain(drainCtx, waitingIsUseless)
	stopReminders()
	if err != nil {
		d.log.Warn("this node is now stopping its resources itself", "cause", err)
		return d.leaveWithoutDC(context.WithoutCancel(ctx))
	}

	if err := d.strays.stop(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	if len(d.exec.Active()) > 0 {
		// Only unmanaged resources are left, and they go on running. So switch off the guard, the firewall rule that
		// would block their virtual IPs when the lease ends.
		d.permit.ReleaseGuard()
	}
	d.awaitVotePassedOn(ctx)
	return d.announceLeaving(ctx)
}

// leaveResourcesRunning prepares the end of the daemon while the cluster is in maintenance. The node does not announce
// that it leaves, because the DC would then take the resources for stopped. So until the daemon is back, the node
// counts as lost, with resources that may still run.
func (d *departure) leaveResourcesRunning(ctx context.Context) error {
	d.log.Warn("the cluster is in maintenance, so all resources on this node keep running; " +
		"the cluster will manage them again when the daemon is back")
	d.awaitResultsInLog(ctx)
	d.resign(ctx)
	d.handOver(ctx)
	return nil
}

// leaveWithoutDC stops everything on this node, and then leaves.
func (d *departure) leaveWithoutDC(ctx context.Context) error {
	if err := d.exec.StopAll(ctx, "the daemon is leaving"); err != nil {
		return fmt.Errorf("could not stop all resources on %s: %w", d.name, err)
	}
	return d.announceLeaving(ctx)
}

// drain asks the DC to move all resources to other nodes, and returns when that is done. It fails as soon as dcIsGone
// returns true. Call stay if the node does not leave after all.
func (d *departure) drain(ctx context.Context, dcIsGone func() bool) (stay func(), err error) {
	if dcIsGone() {
		return func() {}, errNoDC
	}
	select {
	case <-d.orderedToLeave: // discard an order that is left over from an earlier attempt
	default:
	}
	d.enter(stageDraining)
	stay = func() { d.cancelDrain(context.WithoutCancel(ctx)) }
	if d.mode().SurvivesOneLoss {
		// This is a healthy pair. Give the peer the DC role now, so that the DC does not change while the resources
		// start there.
		d.handOver(ctx)
	}
	d.log.Info("leaving: asking the DC to move all resources to other nodes")
	waitCtx, cancel := cancelWhen(ctx, dcIsGone)
	defer cancel()
	return stay, d.awaitOrderToLeave(waitCtx)
}

// cancelDrain withdraws this node's request to leave.
func (d *departure) cancelDrain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 10*d.timing.DetectWithin)
	defer cancel()
	if err := d.gateway.withdrawShutdown(ctx, d.name); err != nil {
		d.log.Warn("this node has cancelled its shutdown, but could not notify the DC; run \"crm node ready\"",
			"err", err)
	}
	d.enter(stageStaying)
	d.pairVote.Stay()
}

// awaitOrderToLeave keeps this node's request to leave in the CIB until the DC answers it with an order. Asking once is
// not enough: the DC deletes the request when it first hears this run of the daemon, or takes the node for lost.
func (d *departure) awaitOrderToLeave(ctx context.Context) error {
	for isFirstRound := true; ; isFirstRound = false {
		snapshot := d.gateway.awaitOwnWrites(ctx)
		_, requestIsInCIB := attributesOf(snapshot.CIB)[attrs.Key{Node: d.name, Name: "shutdown"}]
		if isFirstRound || !requestIsInCIB {
			askCtx, cancel := context.WithTimeoutCause(ctx, 10*d.timing.DetectWithin, errNoDC)
			err := d.gateway.askToShutDown(askCtx, d.name)
			cancel()
			if err != nil {
				return err
			}
		}
		select {
		case <-d.orderedToLeave:
			wake.Nudge(d.orderedToLeave) // put the signal back: another caller may be waiting for the same order
			return nil
		case <-snapshot.Next:
			// Avoid a busy loop with a DC that counts this node as gone, and deletes each request.
			wake.Sleep(ctx, leavePoll)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// startReminders reports now and again which resources keep this node from leaving, until stop is called. The deadline
// of ctx is the time at which the node will stop them itself.
func (d *departure) startReminders(ctx context.Context) (stop func()) {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pause := firstReminder; wake.Sleep(ctx, pause); pause = nextReminder {
			text := d.reminder(deadline)
			if text != "" {
				d.log.Log(ctx, events.LevelNotable, text)
			}
			d.showWaiting(text)
		}
		d.showWaiting("")
	}()
	return func() { cancel(); <-done }
}

// reminder returns the message about the resources that still run here; "" if there are none.
func (d *departure) reminder(deadline time.Time) string {
	var ids []string
	for _, resource := range d.exec.Active() {
		ids = append(ids, resource.ID)
	}
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf(`this node is leaving and is waiting for the cluster to stop %s. `+
		`"crm explain RESOURCE" shows why a resource is still running. `+
		`If the resource is unmanaged, run "crm resource manage RESOURCE"; `+
		`if it is blocked, run "crm resource cleanup RESOURCE". `+
		`If the resources have not stopped within %v, this node will stop them itself`,
		strings.Join(ids, ", "), time.Until(deadline).Round(time.Second))
}

// idleWithoutLease reports whether this node has neither a lease nor an active resource.
func (d *departure) idleWithoutLease() bool {
	return d.permit.Remaining() == 0 && len(d.exec.Active()) == 0
}

// hasLostDC reports whether this node has been without a lease for longer than the election of a DC takes.
func (d *departure) hasLostDC() bool {
	electionIsOverdue := d.clock() >= d.permit.End()+2*d.timing.DetectWithin
	hadTimeForFirstLease := time.Since(d.started) >= 10*d.timing.DetectWithin // a new daemon begins without one
	return electionIsOverdue && hadTimeForFirstLease
}

// cancelWhen returns a context that is cancelled with errNoDC as soon as dcIsGone returns true.
func cancelWhen(ctx context.Context, dcIsGone func() bool) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		wake.Until(ctx, leavePoll, dcIsGone)
		cancel(errNoDC)
	}()
	return ctx, func() { cancel(nil) }
}

// awaitVotePassedOn waits until the DC has given this node's vote to a node that has none, if there is such a node.
// It does not wait without a lease, because there is then no DC that could move the vote.
func (d *departure) awaitVotePassedOn(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, voteWait)
	defer cancel()
	d.gateway.awaitOwnWrites(ctx) // the order to leave may have arrived before this node's CIB shows its own request
	for d.store.Voters().Has(d.name) && d.permit.Remaining() > 0 {
		change, isDue := d.voters.expectedChange() // the next change of votes that the DC should make
		if concernsOwnVote := change.ID == d.store.ID(); concernsOwnVote {
			d.handOver(ctx) // if this node is the DC, it cannot take its own vote away, so another node must
		}
		if !isDue || !wake.Sleep(ctx, leavePoll) {
			return
		}
	}
}

// announceLeaving gives up this node's roles, and sends the beats that say that it leaves.
func (d *departure) announceLeaving(ctx context.Context) error {
	d.awaitResultsInLog(ctx)
	d.resign(ctx)
	d.handOver(ctx)
	d.enter(stageAnnounced)
	for range lastBeats {
		wake.Nudge(d.beatNow)
		if !wake.Sleep(ctx, leavePoll) {
			break
		}
	}
	return nil
}

// awaitResultsInLog waits a moment until the replicated log has the results of all operations. It gives up early if
// there is no leader that could write them.
func (d *departure) awaitResultsInLog(ctx context.Context) {
	ctx, cancelTimeout := context.WithTimeout(ctx, 2*d.timing.DetectWithin)
	defer cancelTimeout()
	hasNoLeader := func() bool { return d.permit.Remaining() == 0 && d.store.DC().Leader == "" }
	ctx, cancel := cancelWhen(ctx, hasNoLeader)
	defer cancel()
	if err := d.exec.Settled(ctx); err != nil {
		d.log.Warn("the results of some operations may not be recorded", "err", err)
	}
}

// resign gives up this machine's vote in a pair, so that the peer can go on alone. Call it only after the resources
// have stopped, because the DC assumes that a silent machine without a vote runs nothing.
func (d *departure) resign(ctx context.Context) {
	if d.mode().SurvivesOneLoss {
		// This is a healthy pair. Give the peer the DC role first. Otherwise this node's lease would end before the
		// peer may lead.
		d.handOver(ctx)
	}
	d.pairVote.Resign(ctx)
}

// handOver gives the DC role to another voter, if this node has the role and another voter can take it.
func (d *departure) handOver(ctx context.Context) {
	leadership := d.store.DC()
	isDC, hasLostPeer := leadership.Active, leadership.Apart
	leadsOthers := isDC && !hasLostPeer // a machine of a pair that has lost its peer is DC only of itself
	if !leadsOthers || d.store.OnlyVoter() {
		return
	}
	if err := d.store.HandOver(ctx); err != nil {
		d.log.Warn("the DC role could not be handed over; the remaining nodes will elect a new DC", "err", err)
	}
}

// shutdownOrdered is called when the DC has moved everything away, and orders this node to leave.
func (d *departure) shutdownOrdered() {
	wake.Nudge(d.orderedToLeave)
	if d.inStage(stageStaying) {
		wake.Nudge(d.unrequestedOrder)
	}
}

// run ends the daemon if the DC orders a shutdown that this node has not asked for, as when an administrator removes
// the node. Nobody calls Leave then, so a machine of a pair must resign here.
func (d *departure) run(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-d.unrequestedOrder:
	}
	if d.mode().Paired {
		d.announceLeaving(ctx)
	}
	d.stopDaemon("the DC ordered this node to shut down")
}

// askToShutDown asks the DC to move all resources away from a node, and to end its daemon. The request is the node
// attribute "shutdown", whose value is the time of the request.
func (g *gateway) askToShutDown(ctx context.Context, node string) error {
	now := strconv.FormatInt(time.Now().Unix(), 10)
	return g.commitAttribute(ctx, node, command.AttrChange{Name: "shutdown", Value: now})
}

func (g *gateway) withdrawShutdown(ctx context.Context, node string) error {
	return g.commitAttribute(ctx, node, command.AttrChange{Name: "shutdown", Delete: true})
}

func (g *gateway) commitAttribute(ctx context.Context, node string, change command.AttrChange) error {
	entry := g.entry(command.KindAttrs)
	entry.Attrs = &command.Attrs{Node: node, Changes: []command.AttrChange{change}}
	_, err := g.proposeUntilDone(ctx, entry)
	return err
}
