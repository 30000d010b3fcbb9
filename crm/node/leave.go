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

// This file shuts a node down in good order: the DC moves its resources away, the node gives up its vote and the DC role, and its
// last beats (lease requests) say that it leaves. Every wait here must end when the nodes that it waits for are gone.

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

// departure ends this run of the daemon in good order: the node leaves the cluster, or the daemon restarts (restart.go).
type departure struct {
	name    string
	started time.Time
	timing  lease.Timing
	clock   lease.Clock
	log     *slog.Logger
	store   departureStore
	cib     func() *cib.CIB
	mode    func() pair.Mode

	voters  *voterManager
	vote    vote
	gateway *gateway
	exec    *executor.Executor
	permit  *leaseholder.Permit
	heard   *beatInfos
	strays  strays

	beatNow    chan struct{}      // makes the heartbeater send a beat at once
	stopDaemon func(cause string) // Config.Stop
	show       func(text string)  // Config.Waiting

	stage        atomic.Int32
	restartPause atomic.Int64  // the restart grant that this node asks for, in nanoseconds
	ordered      chan struct{} // the DC has moved everything away and orders this node to leave
	dismissed    chan struct{} // the DC orders this node to leave, although it has not asked to
}

func (d *departure) inStage(s stage) bool { return stage(d.stage.Load()) == s }
func (d *departure) enter(s stage)        { d.stage.Store(int32(s)) }

// Leave takes this node out of the cluster in good order: the DC moves its resources to other nodes, then the node announces that
// it leaves. Without a DC it stops everything itself. The caller must cancel Run's context afterwards.
func (d *departure) Leave(ctx context.Context) error {
	d.exec.Loaded(ctx) // before that, nothing seems to run here
	escalation := optionsOf(d.cib()).Span("shutdown-escalation")
	bounded, cancel := context.WithTimeoutCause(ctx, escalation, errors.New("the cluster did not move all resources to other nodes before the shutdown-escalation timeout"))
	defer cancel()
	if optionsOf(d.cib()).Maintenance() && d.permit.Policy() == lease.PolicyIgnore && len(d.exec.Active()) > 0 {
		return d.leaveRunning(ctx)
	}
	quiet := d.remind(bounded)
	_, err := d.drain(bounded, func() bool { return d.idleWithoutLease() || d.hasLostDC() })
	quiet()
	if err != nil {
		d.log.Warn("this node is now stopping its resources itself", "cause", err)
		return d.stopAlone(context.WithoutCancel(ctx))
	}
	if err := d.strays.stop(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	if len(d.exec.Active()) > 0 { // unmanaged: the DC has stopped the rest
		d.permit.ReleaseGuard()
	}
	d.passVote(ctx)
	return d.announceLeaving(ctx)
}

// resign gives this machine's vote to its peer, in a two-node cluster. A DC hands its role over first; otherwise its lease would
// end before the peer may lead. Call it only after the stops: the DC assumes that a silent machine without a vote runs nothing.
func (d *departure) resign(ctx context.Context) {
	if d.mode().SurvivesOneLoss {
		d.handOver(ctx)
	}
	d.vote.Resign(ctx)
}

// passVote waits until the DC has given this node's vote to a node that has none, if there is one.
func (d *departure) passVote(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, voteWait)
	defer cancel()
	d.gateway.awaitOwnWrites(ctx) // the order to leave may have overtaken this node's own request
	for d.store.Voters().Has(d.name) && d.permit.Remaining() > 0 {
		change, due := d.voters.expected()
		if change.ID == d.store.ID() {
			d.handOver(ctx)
		}
		if !due || !wake.Sleep(ctx, leavePoll) {
			return
		}
	}
}

// remind reports now and again which resources keep this node from leaving before ctx's deadline, until quiet is called.
func (d *departure) remind(ctx context.Context) (quiet func()) {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pause := firstReminder; wake.Sleep(ctx, pause); pause = nextReminder {
			var ids []string
			for _, a := range d.exec.Active() {
				ids = append(ids, a.ID)
			}
			text := ""
			if len(ids) > 0 {
				text = fmt.Sprintf(`this node is leaving and is waiting for the cluster to stop %s. "crm explain RESOURCE" shows why a resource is still running. `+
					`If the resource is unmanaged, run "crm resource manage RESOURCE"; if it is blocked, run "crm resource cleanup RESOURCE". If the resources have not stopped within %v, this node will stop them itself`,
					strings.Join(ids, ", "), time.Until(deadline).Round(time.Second))
				d.log.Log(ctx, events.LevelNotable, text)
			}
			d.show(text)
		}
		d.show("")
	}()
	return func() { cancel(); <-done }
}

// leaveRunning prepares the end of the daemon while the cluster is in maintenance: all resources go on running. The DC
// must not learn that this node leaves, because it would then take the resources for stopped. So the node counts as
// lost without proof until the daemon is back.
func (d *departure) leaveRunning(ctx context.Context) error {
	d.log.Warn("the cluster is in maintenance, so all resources on this node keep running; the cluster will manage them again when the daemon is back")
	d.deliverResults(ctx)
	d.resign(ctx)
	d.handOver(ctx)
	return nil
}

// drain asks the DC to move all resources to other nodes and returns when that is done. It fails as soon as noDC says
// so. Call stay if the node does not leave after all.
func (d *departure) drain(ctx context.Context, noDC func() bool) (stay func(), err error) {
	if noDC() {
		return func() {}, errNoDC
	}
	select {
	case <-d.ordered: // left over from an earlier attempt
	default:
	}
	d.enter(stageDraining)
	stay = func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*d.timing.DetectWithin)
		defer cancel()
		if err := d.gateway.setShutdown(ctx, d.name, ""); err != nil {
			d.log.Warn("this node has cancelled its shutdown, but could not notify the DC; run \"crm node ready\"", "err", err)
		}
		d.enter(stageStaying)
		d.vote.Stay()
	}
	if d.mode().SurvivesOneLoss { // now, so that the role does not change hands while the resources start
		d.handOver(ctx)
	}
	d.log.Info("leaving: asking the DC to move all resources to other nodes")
	heard, end := cancelWhen(ctx, noDC)
	defer end()
	return stay, d.awaitOrder(heard)
}

// awaitOrder keeps this node's request to leave in the CIB until the DC orders it to. Asking once is not enough: the DC deletes
// the request when it first hears this run of the daemon, and with all other attributes if it takes the node for lost.
func (d *departure) awaitOrder(ctx context.Context) error {
	for asked := false; ; asked = true {
		s := d.gateway.awaitOwnWrites(ctx)
		if _, requested := attributesOf(s.CIB)[attrs.Key{Node: d.name, Name: "shutdown"}]; !requested || !asked {
			asking, cancel := context.WithTimeoutCause(ctx, 10*d.timing.DetectWithin, errNoDC)
			err := d.gateway.askToShutDown(asking, d.name)
			cancel()
			if err != nil {
				return err
			}
		}
		select {
		case <-d.ordered:
			wake.Nudge(d.ordered) // another request to leave may wait for the same order
			return nil
		case <-s.Next:
			wake.Sleep(ctx, leavePoll) // avoid a busy loop with a DC that counts this node as gone and deletes each request
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// idleWithoutLease reports whether this node has neither a lease nor an active resource.
func (d *departure) idleWithoutLease() bool {
	return d.permit.Remaining() == 0 && len(d.exec.Active()) == 0
}

// hasLostDC reports whether this node has been without a lease for longer than an election takes. A daemon that has just been started
// has more time to get its first one.
func (d *departure) hasLostDC() bool {
	span := d.timing.DetectWithin
	return d.clock() >= d.permit.End()+2*span && time.Since(d.started) >= 10*span
}

// cancelWhen returns a context that is cancelled with errNoDC as soon as gone returns true.
func cancelWhen(ctx context.Context, gone func() bool) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		wake.Until(ctx, leavePoll, gone)
		cancel(errNoDC)
	}()
	return ctx, func() { cancel(nil) }
}

// deliverResults waits a moment until the log has the results of all operations, if there is a leader who could write them.
func (d *departure) deliverResults(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*d.timing.DetectWithin)
	defer cancel()
	ctx, end := cancelWhen(ctx, func() bool { return d.permit.Remaining() == 0 && d.store.DC().Leader == "" })
	defer end()
	if err := d.exec.Settled(ctx); err != nil {
		d.log.Warn("the results of some operations may not be recorded", "err", err)
	}
}

// stopAlone stops everything on this node without the DC.
func (d *departure) stopAlone(ctx context.Context) error {
	if err := d.exec.StopAll(ctx, "the daemon is leaving"); err != nil {
		return fmt.Errorf("could not stop all resources on %s: %w", d.name, err)
	}
	return d.announceLeaving(ctx)
}

// announceLeaving gives up the DC's role, if this node has it, and announces that it leaves.
func (d *departure) announceLeaving(ctx context.Context) error {
	d.deliverResults(ctx)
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

// handOver gives leadership to another voter, if this node has it and there is one.
func (d *departure) handOver(ctx context.Context) {
	if dc := d.store.DC(); !dc.Active || dc.Apart || d.store.OnlyVoter() {
		return
	}
	if err := d.store.HandOver(ctx); err != nil {
		d.log.Warn("the DC role could not be handed over; the remaining nodes will elect a new DC", "err", err)
	}
}

// shutdownOrdered is called when the DC has moved everything away and orders this node to leave.
func (d *departure) shutdownOrdered() {
	wake.Nudge(d.ordered)
	if d.inStage(stageStaying) {
		wake.Nudge(d.dismissed)
	}
}

// run ends the daemon if the DC orders a shutdown that this node has not asked for. In a pair it resigns first.
func (d *departure) run(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-d.dismissed:
	}
	if d.mode().Paired {
		d.announceLeaving(ctx)
	}
	d.stopDaemon("the DC ordered this node to shut down")
}

// askToShutDown asks the DC to move all resources away from a node and to end its daemon.
func (g *gateway) askToShutDown(ctx context.Context, name string) error {
	return g.setShutdown(ctx, name, strconv.FormatInt(time.Now().Unix(), 10))
}

func (g *gateway) setShutdown(ctx context.Context, name, since string) error {
	e := g.entry(command.KindAttrs)
	e.Attrs = &command.Attrs{Node: name, Changes: []command.AttrChange{{Name: "shutdown", Value: since, Delete: since == ""}}}
	_, err := g.proposeUntilDone(ctx, e)
	return err
}
