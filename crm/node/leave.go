package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"systole/crm/events"
)

// This file takes the node out of the cluster in good order. No wait here outlasts those who could answer it.

const (
	// leavePatience is how long the cluster may take to move everything to other nodes
	// (Pacemaker's shutdown-escalation).
	leavePatience = 20 * time.Minute
	// A node that leaves reports what it waits for after firstReminder, and then at intervals of nextReminder.
	firstReminder = 10 * time.Second
	nextReminder  = time.Minute
	// lastBeats is how many beats say that this node leaves. If all of them are lost, the DC notices the node's
	// silence a moment later.
	lastBeats = 3
	// glance is how often a node that leaves looks whether somebody can still answer, and the pause between its last beats.
	glance = 20 * time.Millisecond
)

// Leave takes this node out of the cluster in good order: the DC moves its resources to other nodes, then the node
// tells the others that it leaves. Without a DC it stops everything itself. The caller must cancel Run's context
// afterwards.
func (n *Node) Leave(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, leavePatience, errors.New("the cluster did not move all resources to other nodes in time"))
	defer cancel()
	n.exec.Loaded(ctx) // before that, nothing seems to run here
	if optionsOf(n.CIB()).Maintenance() && n.Ignoring() && len(n.exec.Active()) > 0 {
		return n.leaveRunning(ctx)
	}
	quiet := n.remind(ctx)
	_, err := n.drain(ctx, func() bool { return n.idleWithoutLease() || n.abandoned() })
	if quiet(); err != nil {
		n.log.Warn("this node now stops its resources itself", "cause", err)
		return n.stopAlone(context.WithoutCancel(ctx))
	}
	if err := n.stopForgotten(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	if len(n.exec.Active()) > 0 { // unmanaged: the DC has stopped the rest
		n.right.rest()
	}
	return n.sayLeaving(ctx)
}

// remind reports now and again which resources keep this node from leaving before ctx's deadline, until quiet is called.
func (n *Node) remind(ctx context.Context) (quiet func()) {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pause := firstReminder; sleep(ctx, pause); pause = nextReminder {
			var ids []string
			for _, a := range n.exec.Active() {
				ids = append(ids, a.ID)
			}
			text := ""
			if len(ids) > 0 {
				text = fmt.Sprintf(`this node is leaving and waits for the cluster to stop %s; "crm explain RESOURCE" says why a resource still runs: `+
					`an unmanaged one needs "crm resource manage RESOURCE", a blocked one "crm resource cleanup RESOURCE"; in %v this node stops them itself`,
					strings.Join(ids, ", "), time.Until(deadline).Round(time.Second))
				n.log.Log(ctx, events.LevelNotable, text)
			}
			n.showWait(text)
		}
		n.showWait("")
	}()
	return func() { cancel(); <-done }
}

func (n *Node) showWait(text string) {
	if n.cfg.Waiting != nil {
		n.cfg.Waiting(text)
	}
}

// leaveRunning prepares the end of the daemon while the cluster is in maintenance: all resources go on running. The DC
// must not be told that this node leaves, because it would then take the resources for stopped. So the node counts as
// lost without proof until the daemon is back.
func (n *Node) leaveRunning(ctx context.Context) error {
	n.log.Warn("the cluster is in maintenance, so all resources here go on running; the cluster manages them again when the daemon is back")
	n.deliverResults(ctx)
	n.handOver(ctx)
	return nil
}

// drain asks the DC to move all resources to other nodes and returns when that is done. It fails as soon as hopeless says
// so. Call stay if the node does not leave after all.
func (n *Node) drain(ctx context.Context, hopeless func() bool) (stay func(), err error) {
	if hopeless() {
		return func() {}, errNoDC
	}
	select {
	case <-n.ordered: // left over from an earlier attempt
	default:
	}
	n.draining.Store(true)
	stay = func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*n.cfg.Timing.DetectWithin)
		defer cancel()
		if err := n.setShutdown(ctx, n.cfg.Name, ""); err != nil {
			n.log.Warn("this node stays in the cluster, but could not tell the DC: run \"crm node ready\"", "err", err)
		}
		n.draining.Store(false)
	}
	n.log.Info("leaving: the DC is asked to move all resources to other nodes")
	heard, end := unless(ctx, hopeless)
	defer end()
	asked, cancel := context.WithTimeoutCause(heard, 10*n.cfg.Timing.DetectWithin, errNoDC)
	defer cancel()
	if err := n.askToShutDown(asked, n.cfg.Name); err != nil {
		return stay, err
	}
	select {
	case <-n.ordered:
		return stay, nil
	case <-heard.Done():
		return stay, context.Cause(heard)
	}
}

// idleWithoutLease says that a DC has nothing to do for this node, and that none is there for it.
func (n *Node) idleWithoutLease() bool { return n.Remaining() == 0 && len(n.exec.Active()) == 0 }

// abandoned says that this node has been without a lease for longer than an election takes. A daemon that has just been started
// has more time to get its first one.
func (n *Node) abandoned() bool {
	d := n.cfg.Timing.DetectWithin
	return n.cfg.Clock() >= n.right.end()+2*d && time.Since(n.started) >= 10*d
}

// unless returns a context that ends with errNoDC as soon as gone says so.
func unless(ctx context.Context, gone func() bool) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for !gone() && sleep(ctx, glance) {
		}
		cancel(errNoDC)
	}()
	return ctx, func() { cancel(nil) }
}

// deliverResults waits a moment until the log has the results of all operations, if there is a leader who could write them.
func (n *Node) deliverResults(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*n.cfg.Timing.DetectWithin)
	defer cancel()
	ctx, end := unless(ctx, func() bool { return n.Remaining() == 0 && n.store.DC().Leader == "" })
	defer end()
	if err := n.exec.Settled(ctx); err != nil {
		n.log.Warn("the results of some operations may not be recorded", "err", err)
	}
}

// stopAlone stops everything on this node without the DC.
func (n *Node) stopAlone(ctx context.Context) error {
	if err := n.exec.StopAll(ctx, "the daemon leaves"); err != nil {
		return fmt.Errorf("stop everything on %s: %w", n.cfg.Name, err)
	}
	return n.sayLeaving(ctx)
}

// sayLeaving gives up the DC's role, if this node has it, and tells the others that it leaves.
func (n *Node) sayLeaving(ctx context.Context) error {
	n.deliverResults(ctx)
	n.handOver(ctx)
	n.leaving.Store(true)
	for range lastBeats {
		nudge(n.hurry)
		if !sleep(ctx, glance) {
			break
		}
	}
	return nil
}

// handOver gives leadership to another voter, if this node has it and there is one.
func (n *Node) handOver(ctx context.Context) {
	if !n.store.DC().Active {
		return
	}
	if err := n.store.HandOver(ctx); err != nil {
		n.log.Warn("no other node has taken over as DC: the others will elect one", "err", err)
	}
}

// shutdownOrdered is called when the DC has moved everything away and orders this node to leave.
func (n *Node) shutdownOrdered() {
	select {
	case n.ordered <- struct{}{}:
	default:
	}
	if !n.draining.Load() {
		n.cfg.Stop("the DC ordered this node to shut down")
	}
}
