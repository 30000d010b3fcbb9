package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/api/exit"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/control/fencing"
	"systole/crm/service/events"
)

// This file runs the controller (crm/control/controller), which makes the decisions of the DC, the elected node that
// coordinates the cluster. The controller is a pure state machine: it takes events, such as "node b is lost", and
// returns effects, such as "fence b". The driver feeds it with events and with the newest CIB (the cluster's
// configuration and status), and carries out the effects.

// driver owns the controller. Only the goroutine of run may use that, and it must never wait for anything. Whatever may
// take time runs in another goroutine, which ends with the term (this node's time as DC) and posts an event.
type driver struct {
	timing lease.Timing
	log    *slog.Logger
	store  driverStore

	controller      *controller.Controller
	events          *wake.Queue[controller.Event] // for the controller, from all parts of the node
	gateway         *gateway
	dispatcher      *dispatcher // sends orders to the nodes
	inquirer        inquirer    // asks a node about the orders that it has
	fences          *fences
	inputs          *inputs                                       // saves the scheduler's inputs
	heartbeatReport func(ask []string) controller.HeartbeatReport // says whose heartbeats arrive
	recordEvent     func(command.Told)                            // adds an event to the history that users read
	snapshotChanged func()                                        // called when the snapshot has another state or index

	snapshot atomic.Pointer[controller.Snapshot] // the controller's state, for the other parts
	workers  sync.WaitGroup                      // the goroutines of all terms

	// These belong to the current term.
	term         context.Context                 // its end cancels every order and fencing under way
	cancelTerm   context.CancelCauseFunc         // nil while this node is not DC
	proposals    *wake.Queue[controller.Propose] // changes of the CIB that wait to be committed, in order
	powerWatches map[string]context.CancelFunc   // by silent node, ends the polling of its fence device
	// onBranch is true if this node is DC only of a branch: the private copy of the CIB that a machine of a two-node
	// cluster uses while its peer is lost.
	onBranch bool
}

// run works until ctx is done.
func (d *driver) run(ctx context.Context) {
	defer func() {
		d.endTerm("the node is stopping")
		d.workers.Wait()
		d.dispatcher.workers.Wait()
	}()
	timer := time.NewTimer(idleTimeout)
	defer timer.Stop()
	for {
		nextCIB := d.stepThroughEvents(ctx)
		if deadline := d.controller.Wake(); !deadline.IsZero() && !time.Now().Before(deadline) {
			d.step(controller.Tick{})
		}
		d.publishSnapshot()
		timer.Reset(d.untilNextTick())
		select {
		case <-ctx.Done():
			return
		case <-d.events.More():
		case <-nextCIB:
		case <-timer.C:
		}
	}
}

// idleTimeout is how long run sleeps if the controller has no deadline. Any long time would do.
const idleTimeout = time.Hour

func (d *driver) untilNextTick() time.Duration {
	deadline := d.controller.Wake()
	if deadline.IsZero() {
		return idleTimeout
	}
	return max(time.Millisecond, time.Until(deadline))
}

// stepThroughEvents hands the waiting events to the controller, and then the CIB. It returns a channel that is closed
// when there is a newer CIB.
func (d *driver) stepThroughEvents(ctx context.Context) (nextCIB <-chan struct{}) {
	// Read the CIB before the events. Then the controller never sees a change before the event that has led to it.
	snap := d.store.Snapshot()
	for _, event := range d.events.Take() {
		d.beforeStep(ctx, event)
		if needsNewestCIB(event) {
			snap = d.store.Snapshot()
			d.step(controller.CIBChanged{CIB: snap.CIB, Index: snap.Index})
		}
		d.step(event)
	}
	d.step(controller.CIBChanged{CIB: snap.CIB, Index: snap.Index})
	return snap.Next
}

// needsNewestCIB reports whether an event refers to something in the CIB, which the controller must therefore get
// first.
func needsNewestCIB(event controller.Event) bool {
	switch e := event.(type) {
	case controller.Proposed: // the controller's change is committed, so its CIB must have that
		return e.OK
	case controller.Answered: // a node has listed its unfinished operations; the CIB has the results of the rest
		return true
	}
	return false
}

// beforeStep does the driver's own work for an event.
func (d *driver) beforeStep(ctx context.Context, event controller.Event) {
	switch e := event.(type) {
	case controller.Elected:
		d.endTerm("another term began")
		d.beginTerm(ctx, e)
	case controller.Deposed:
		d.endTerm(e.Cause)
	case controller.NodeReady: // the node is heard again
		d.endPowerWatch(e.Node)
	}
}

func (d *driver) beginTerm(ctx context.Context, elected controller.Elected) {
	term, cancel := context.WithCancelCause(ctx)
	proposals := wake.NewQueue[controller.Propose]()
	d.term, d.cancelTerm, d.proposals = term, cancel, proposals
	d.onBranch = elected.Apart
	d.powerWatches = map[string]context.CancelFunc{}
	d.dispatcher.begin(term)
	d.workers.Go(func() { d.commitProposals(term, elected, proposals) })
}

func (d *driver) endTerm(cause string) {
	if d.cancelTerm != nil {
		d.cancelTerm(fmt.Errorf("no longer DC: %s", cause))
		d.cancelTerm = nil
	}
}

// step hands one event to the controller and carries out its effects, in order.
func (d *driver) step(event controller.Event) {
	if d.branchHasEnded() {
		// The store has gone back to the shared CIB, with which the DC of a branch must not plan. The event Deposed,
		// which says so, may come too late. So make one here. endTerm ends the recursion.
		const cause = "the branch has ended"
		d.endTerm(cause)
		d.step(controller.Deposed{Cause: cause})
		if _, isElection := event.(controller.Elected); isElection {
			return // this election was for the branch, so it is void
		}
	}
	for _, effect := range d.controller.Step(event, time.Now()) {
		if request, ok := effect.(controller.RequestHeartbeatReport); ok {
			// The answer is a step of its own, whose effects must come after the remaining ones of this step.
			defer func() { d.step(d.heartbeatReport(request.Ask)) }()
			continue
		}
		d.carryOut(effect)
	}
}

// branchHasEnded reports whether this node is still DC of a branch that the store has thrown away.
func (d *driver) branchHasEnded() bool {
	isDC := d.cancelTerm != nil
	return isDC && d.onBranch && !d.store.DC().Apart
}

// carryOut does or begins what the controller has decided. It never waits.
func (d *driver) carryOut(effect controller.Effect) {
	switch e := effect.(type) {
	case controller.Propose:
		d.proposals.Post(e)
	case controller.Order:
		d.dispatcher.order(e)
	case controller.Inquire:
		term := d.term // d.term belongs to this goroutine
		d.workers.Go(func() { d.events.Post(d.inquirer.ask(term, e)) })
	case controller.Fence:
		d.beginFencing(e)
	case controller.Withdraw: // a node's unsent orders are outdated
		d.dispatcher.withdraw(e)
	case controller.Recall: // a node is gone
		d.dispatcher.recall(e.Node)
		d.endPowerWatch(e.Node)
	case controller.WatchPower:
		d.beginPowerWatch(e.Node)
	case controller.WatchdogDone:
		e.Caller.(chan error) <- e.Err // fenceByWatchdog waits there; the channel is buffered, so this never blocks
	case controller.SaveInput:
		d.inputs.save(inputName(d.controller.Snapshot().Term, e.Transition), e)
	case controller.ReportEvent:
		d.recordEvent(e.Told)
	case controller.LogLine:
		level := slog.Level(e.Level)
		if e.Reported { // an event says the same, so the line is only a detail
			level = min(level, events.LevelFact)
		}
		d.log.Log(context.Background(), level, e.Message, e.Facts...)
	}
}

// beginPowerWatch polls the fence device of a silent node, to learn early that the node is off.
func (d *driver) beginPowerWatch(node string) {
	ctx, cancel := context.WithCancel(d.term)
	d.powerWatches[node] = cancel
	d.workers.Go(func() { d.fences.watchPower(ctx, node) })
}

func (d *driver) endPowerWatch(node string) {
	if cancel, ok := d.powerWatches[node]; ok {
		cancel()
		delete(d.powerWatches, node)
	}
}

func (d *driver) beginFencing(order controller.Fence) {
	term := d.term // d.term belongs to this goroutine
	d.workers.Go(func() { d.fence(term, order) })
}

// fence fences a node, which takes long, and posts the outcome to the controller unless the term has ended.
func (d *driver) fence(term context.Context, order controller.Fence) {
	// In a two-node cluster, the DC needs its peer's vote, so fencing the peer ends the term. The fencing must go on.
	ctx, release := d.fences.proofs.Outlast(term, order.Target)
	defer release()
	request := fencing.Request{Target: order.Target, Action: order.Action, Timeout: order.Timeout, Delay: order.Delay}
	if order.ForSilence { // call the fencing off if the node is back before a device is used
		request.Recheck = func(ctx context.Context) error { return d.fences.heartbeater.stillLost(ctx, order.Target) }
	}
	done, _ := d.fences.fenceNode(ctx, request, ownClient, order.Reason)
	done.Transition, done.Action = order.Transition, order.ID
	if term.Err() == nil {
		d.events.Post(done)
	}
}

func (d *driver) publishSnapshot() {
	current := d.controller.Snapshot()
	if old := d.snapshot.Swap(&current); old.State != current.State || old.Index != current.Index {
		d.snapshotChanged()
	}
}

// commitProposals commits the proposals of one term, one after the other, and posts the outcome of each. What is not
// committed when the term ends is dropped: the next DC decides again.
func (d *driver) commitProposals(
	term context.Context, elected controller.Elected, queue *wake.Queue[controller.Propose],
) {
	for batch := range queue.Batches(term) {
		for len(batch) > 0 {
			merged, ids := mergeProposals(batch)
			batch = batch[len(ids):]
			outcome := controller.Proposed{OK: true}
			if err := d.commitChange(term, elected, merged.Change); err != nil {
				outcome = controller.Proposed{Reason: err.Error()}
				// While the disk fails, a commit to a branch fails at once, and the controller would propose again at
				// once. So pause, to avoid a busy loop.
				if elected.Apart {
					wake.Sleep(term, d.timing.DetectWithin)
				}
			}
			if term.Err() != nil {
				return
			}
			for _, id := range ids {
				outcome.ID = id
				d.events.Post(outcome)
			}
		}
	}
}

// commitChange commits the log entries of one change, but only in the term in which the controller has decided on it.
func (d *driver) commitChange(term context.Context, elected controller.Elected, change controller.Change) error {
	for _, entry := range controller.Entries(change, d.gateway.entry("")) { // Entries fills in the kind
		reply, err := d.store.ProposeAs(term, elected.Term, elected.Apart, entry)
		if err == nil {
			err = reply.Err()
		}
		if err != nil && !alreadyApplied(change, err) {
			return err
		}
	}
	return nil
}

// mergeProposals merges the leading proposals that record pending operations, so that they need only one commit. Any
// other proposal is returned alone. ids lists the proposals that merged covers.
func mergeProposals(batch []controller.Propose) (merged controller.Propose, ids []int) {
	merged, ids = batch[0], []int{batch[0].ID}
	pending, ok := merged.Change.(controller.Pending)
	if !ok {
		return merged, ids
	}
	orders := slices.Clone(pending.Orders)
	for _, next := range batch[1:] {
		more, ok := next.Change.(controller.Pending)
		if !ok {
			break
		}
		orders = append(orders, more.Orders...)
		ids = append(ids, next.ID)
	}
	merged.Change = controller.Pending{Orders: orders}
	return merged, ids
}

// alreadyApplied reports whether a change was refused only because what it deletes or updates no longer exists.
func alreadyApplied(change controller.Change, err error) bool {
	switch change.(type) {
	case controller.ForgetHistory, controller.ForgetFailures, controller.NodeState:
		return exit.Of(err) == exit.NoSuch
	}
	return false
}
