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

// driver runs the controller (crm/control/controller): it hands over events and the newest CIB, and does what the controller
// decides. Only its goroutine may use the controller, and that must never wait for anything. Whatever may take time runs in
// other goroutines, which end when this node is no longer DC.
type driver struct {
	timing lease.Timing
	log    *slog.Logger
	store  driverStore

	controller      *controller.Controller
	events          *wake.Queue[controller.Event]
	gateway         *gateway
	dispatcher      *dispatcher
	inquirer        inquirer
	fences          *fences
	inputs          *inputs
	heartbeatReport func(ask []string) controller.HeartbeatReport
	recordEvent     func(command.Told)
	snapshotChanged func() // the snapshot has another state or index

	snapshot atomic.Pointer[controller.Snapshot] // for the other parts

	// term is the context of the current term as DC. When it is cancelled, every order and fencing
	// under way ends. wait waits for them.
	term  context.Context
	end   context.CancelCauseFunc
	wait  sync.WaitGroup
	apart bool // this node is DC only of a branch: its private copy of the CIB while the peer of a pair is lost
	// proposals of the current term, in order.
	proposals *wake.Queue[controller.Propose]
	// watches cancels, by node, the polling of a silent node's fence device for its power state.
	watches map[string]context.CancelFunc
}

// run works until ctx is done.
func (d *driver) run(ctx context.Context) {
	defer func() {
		d.endTerm("the node is stopping")
		d.wait.Wait()
		d.dispatcher.wait.Wait()
	}()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		snap := d.store.Snapshot()
		for _, e := range d.events.Take() {
			d.beforeStep(ctx, e)
			if followsChange(e) {
				snap = d.store.Snapshot()
				d.step(controller.CIBChanged{CIB: snap.CIB, Index: snap.Index})
			}
			d.step(e)
		}
		d.step(controller.CIBChanged{CIB: snap.CIB, Index: snap.Index})
		if at := d.controller.Wake(); !at.IsZero() && !time.Now().Before(at) {
			d.step(controller.Tick{})
		}
		d.publish()
		if at := d.controller.Wake(); !at.IsZero() {
			timer.Reset(max(time.Millisecond, time.Until(at)))
		} else {
			timer.Reset(time.Hour)
		}
		select {
		case <-ctx.Done():
			return
		case <-d.events.More():
		case <-snap.Next:
		case <-timer.C:
		}
	}
}

// followsChange reports whether the controller must get the newest CIB before this event, which refers to its content.
func followsChange(e controller.Event) bool {
	proposed, _ := e.(controller.Proposed)
	_, answered := e.(controller.Answered)
	return proposed.OK || answered
}

// beforeStep starts and ends what belongs to a term as DC.
func (d *driver) beforeStep(ctx context.Context, e controller.Event) {
	switch e := e.(type) {
	case controller.Elected:
		d.endTerm("another term began")
		d.term, d.end = context.WithCancelCause(ctx)
		d.apart = e.Apart
		d.watches = map[string]context.CancelFunc{}
		d.dispatcher.begin(d.term)
		d.proposals = wake.NewQueue[controller.Propose]()
		term, proposals := d.term, d.proposals
		d.wait.Go(func() { d.commit(term, e, proposals) })
	case controller.Deposed:
		d.endTerm(e.Cause)
	case controller.NodeReady:
		d.endWatch(e.Node)
	}
}

func (d *driver) endTerm(cause string) {
	if d.end != nil {
		d.end(fmt.Errorf("no longer DC: %s", cause))
		d.end = nil
	}
}

const branchEnded = "the branch has ended"

// step hands one event to the controller and carries out its effects, in order.
func (d *driver) step(e controller.Event) {
	if d.end != nil && d.apart && !d.store.DC().Apart { // do not wait for the heartbeater's Deposed: the shared CIB may arrive first
		d.endTerm(branchEnded)
		d.step(controller.Deposed{Cause: branchEnded})
		if _, elected := e.(controller.Elected); elected {
			return
		}
	}
	for _, effect := range d.controller.Step(e, time.Now()) {
		switch f := effect.(type) {
		case controller.Propose:
			d.proposals.Post(f)
		case controller.Order:
			d.dispatcher.order(f)
		case controller.Inquire:
			term := d.term
			d.wait.Go(func() { d.events.Post(d.inquirer.ask(term, f)) })
		case controller.Fence:
			d.fence(f)
		case controller.Withdraw:
			d.dispatcher.withdraw(f)
		case controller.Recall:
			d.dispatcher.recall(f.Node)
			d.endWatch(f.Node)
		case controller.WatchPower:
			d.watchPower(f.Node)
		case controller.RequestHeartbeatReport:
			defer func() { d.step(d.heartbeatReport(f.Ask)) }() // after the remaining effects, to keep their order
		case controller.WatchdogDone:
			f.Caller.(chan error) <- f.Err
		case controller.SaveInput:
			d.inputs.save(inputName(d.controller.Snapshot().Term, f.Transition), f)
		case controller.ReportEvent:
			d.recordEvent(f.Told)
		case controller.LogLine:
			l := slog.Level(f.Level)
			if f.Reported {
				l = min(l, events.LevelFact)
			}
			d.log.Log(context.Background(), l, f.Message, f.Facts...)
		}
	}
}

func (d *driver) watchPower(node string) {
	ctx, cancel := context.WithCancel(d.term)
	d.watches[node] = cancel
	d.wait.Go(func() { d.fences.watchPower(ctx, node) })
}

func (d *driver) endWatch(node string) {
	if cancel, ok := d.watches[node]; ok {
		cancel()
		delete(d.watches, node)
	}
}

// fence fences a node and hands the outcome to the controller as an event.
func (d *driver) fence(f controller.Fence) {
	term := d.term
	d.wait.Go(func() {
		ctx, release := d.fences.proofs.Outlast(term, f.Target)
		defer release()
		r := fencing.Request{Target: f.Target, Action: f.Action, Timeout: f.Timeout, Delay: f.Delay}
		if f.ForSilence {
			r.Recheck = func(ctx context.Context) error { return d.fences.heartbeater.stillLost(ctx, f.Target) }
		}
		done, _ := d.fences.fenceNode(ctx, r, ownClient, f.Reason)
		done.Transition, done.Action = f.Transition, f.ID
		if term.Err() == nil {
			d.events.Post(done)
		}
	})
}

func (d *driver) publish() {
	s := d.controller.Snapshot()
	if old := d.snapshot.Swap(&s); old.State != s.State || old.Index != s.Index {
		d.snapshotChanged()
	}
}

// commit commits the proposals of one term, one after the other. What is not committed when the term
// ends is dropped: the next DC decides again.
func (d *driver) commit(term context.Context, as controller.Elected, proposals *wake.Queue[controller.Propose]) {
	for batch := range proposals.Batches(term) {
		for len(batch) > 0 {
			p, ids := mergeProposals(batch)
			batch = batch[len(ids):]
			done := controller.Proposed{OK: true}
			for _, e := range controller.Entries(p.Change, d.gateway.entry("")) {
				reply, err := d.store.ProposeAs(term, as.Term, as.Apart, e)
				if err == nil {
					err = reply.Err()
				}
				if err != nil && !alreadyApplied(p.Change, err) {
					done.OK, done.Reason = false, err.Error()
					break
				}
			}
			if !done.OK && as.Apart { // a branch fails at once while the disk fails, so pause to avoid a busy loop
				wake.Sleep(term, d.timing.DetectWithin)
			}
			if term.Err() != nil {
				return
			}
			for _, done.ID = range ids {
				d.events.Post(done)
			}
		}
	}
}

// mergeProposals merges the leading proposals that record pending operations, so that they need only one commit. Any other
// proposal is returned alone. ids lists the proposals that p covers.
func mergeProposals(batch []controller.Propose) (p controller.Propose, ids []int) {
	p, ids = batch[0], []int{batch[0].ID}
	pending, ok := p.Change.(controller.Pending)
	if !ok {
		return p, ids
	}
	orders := slices.Clone(pending.Orders)
	for _, next := range batch[1:] {
		more, ok := next.Change.(controller.Pending)
		if !ok {
			break
		}
		orders, ids = append(orders, more.Orders...), append(ids, next.ID)
	}
	p.Change = controller.Pending{Orders: orders}
	return p, ids
}

// alreadyApplied reports whether a change was refused only because what it deletes or updates no longer exists.
func alreadyApplied(ch controller.Change, err error) bool {
	switch ch.(type) {
	case controller.ForgetHistory, controller.ForgetFailures, controller.NodeState:
		return exit.Of(err) == exit.NoSuch
	}
	return false
}
