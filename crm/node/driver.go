package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	"systole/crm/alerts"
	"systole/crm/controller"
	"systole/crm/events"
	"systole/crm/exit"
	"systole/crm/fencing"
)

// driver runs the controller (crm/controller): it hands over events and the newest CIB, and does what the controller
// decides. Only its goroutine may use the controller, and that must never wait for anything. Whatever may take time runs in
// other goroutines, which end when this node is no longer DC.
type driver struct {
	n      *Node
	log    *slog.Logger
	ctl    *controller.Controller
	events *queue[controller.Event]

	// term is the context of the present term as DC. When it is cancelled, every order and fencing
	// under way ends. wait waits for them.
	term context.Context
	end  context.CancelCauseFunc
	wait sync.WaitGroup
	// proposals of the present term, in order.
	proposals *queue[controller.Propose]
	orders    map[string]orders // by node
	sending   chan struct{}     // has one item for each message with orders that is on its way
	loads     sync.Map          // node → toldLoad
}

// orders are those that one node has not accepted yet. They are dropped when the node is lost.
type orders struct {
	cancel  context.CancelFunc
	waiting *queue[*parcel]
}

func newDriver(n *Node, events *queue[controller.Event]) *driver {
	return &driver{n: n, log: n.log, ctl: controller.New(n.cfg.Name, n.cfg.Planner), events: events,
		sending: make(chan struct{}, ordersAtOnce)}
}

// post hands an event to the driver. It never waits.
func (d *driver) post(e controller.Event) { d.events.post(e) }

// run works until ctx is done.
func (d *driver) run(ctx context.Context) {
	defer func() {
		d.endTerm("the node stops")
		d.wait.Wait()
	}()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		snap := d.n.store.Snapshot()
		events := d.events.take()
		for _, e := range events {
			d.beforeStep(ctx, e)
			if p, ok := e.(controller.Proposed); ok && p.OK {
				// The controller must first see the CIB with the proposal in it. So it knows that
				// the change was its own.
				snap = d.n.store.Snapshot()
				d.step(controller.CIBChanged{CIB: snap.CIB, Index: snap.Index})
			}
			d.step(e)
		}
		d.step(controller.CIBChanged{CIB: snap.CIB, Index: snap.Index})
		if at := d.ctl.Wake(); !at.IsZero() && !time.Now().Before(at) {
			d.step(controller.Tick{})
		}
		d.publish()
		if at := d.ctl.Wake(); !at.IsZero() {
			timer.Reset(max(time.Millisecond, time.Until(at)))
		} else {
			timer.Reset(time.Hour)
		}
		select {
		case <-ctx.Done():
			return
		case <-d.events.more:
		case <-snap.Next:
		case <-timer.C:
		}
	}
}

// beforeStep starts and ends what belongs to a term as DC.
func (d *driver) beforeStep(ctx context.Context, e controller.Event) {
	switch e := e.(type) {
	case controller.Elected:
		d.endTerm("another term began")
		d.term, d.end = context.WithCancelCause(ctx)
		d.orders = map[string]orders{}
		d.proposals = newQueue[controller.Propose]()
		term, proposals := d.term, d.proposals
		d.wait.Go(func() { d.commit(term, proposals) })
	case controller.Deposed:
		d.endTerm(e.Cause)
	}
}

func (d *driver) endTerm(cause string) {
	if d.end != nil {
		d.end(fmt.Errorf("no longer DC: %s", cause))
		d.end = nil
	}
}

// giveUpOn stops sending orders to a node that is gone.
func (d *driver) giveUpOn(node string) {
	if o, ok := d.orders[node]; ok {
		o.cancel()
		delete(d.orders, node)
	}
}

// step hands one event to the controller and carries out its effects, in order.
func (d *driver) step(e controller.Event) {
	for _, effect := range d.ctl.Step(e, time.Now()) {
		switch f := effect.(type) {
		case controller.Propose:
			d.proposals.post(f)
		case controller.Order:
			d.order(f)
		case controller.Fence:
			d.fence(f)
		case controller.Recall:
			d.giveUpOn(f.Node)
		case controller.Survey:
			defer func() { d.step(d.n.heart.survey(f.Ask)) }()
		case controller.WatchdogDone:
			f.Caller.(chan error) <- f.Err
		case controller.SaveInput:
			d.save(f)
		case controller.Tell:
			d.n.history.remember(f.Told)
		case controller.Decided:
			l := level(f.Level)
			if f.Told {
				l = min(l, events.LevelFact)
			}
			d.log.Log(context.Background(), l, f.Message, f.Facts...)
		}
	}
}

// fence fences a node and hands the outcome to the controller as an event.
func (d *driver) fence(f controller.Fence) {
	term := d.term
	d.wait.Go(func() {
		e := fencing.Event{Target: f.Target, Action: f.Action, Client: "systoled", Origin: d.n.cfg.Name, Reason: f.Reason}
		done := controller.FenceDone{Target: f.Target, Transition: f.Transition, Action: f.ID, On: f.Action == "on", By: alerts.By(e)}
		run, _, err := d.n.fenceNode(term, e, fencing.Request{Target: f.Target, Action: f.Action, Timeout: f.Timeout, Delay: f.Delay})
		if term.Err() != nil {
			return
		}
		done.OK, done.Run = err == nil, run.incarnation
		if err != nil {
			done.Reason = err.Error()
		}
		d.post(done)
	})
}

func level(l controller.Level) slog.Level {
	switch l {
	case controller.Debug:
		return slog.LevelDebug
	case controller.Warn:
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

func (d *driver) publish() {
	s := d.ctl.Snapshot()
	old := d.n.snapshot.Swap(&s)
	if old == nil || old.State != s.State || old.Index != s.Index {
		d.n.changed()
	}
}

// commit commits the proposals of one term, one after the other. What is not committed when the term
// ends is dropped: the next DC decides anew.
func (d *driver) commit(term context.Context, proposals *queue[controller.Propose]) {
	for {
		batch, ok := proposals.next(term)
		if !ok {
			return
		}
		for len(batch) > 0 {
			p, ids := together(batch)
			batch = batch[len(ids):]
			done := controller.Proposed{OK: true}
			for _, e := range controller.Entries(p.Change, d.n.gateway.entry("")) {
				reply, err := d.n.store.Propose(term, e)
				if err == nil {
					err = reply.Err()
				}
				if err != nil && !harmless(p.Change, err) {
					done.OK, done.Reason = false, err.Error()
					break
				}
			}
			if term.Err() != nil {
				return
			}
			for _, done.ID = range ids {
				d.post(done)
			}
		}
	}
}

// together joins the first proposal with those behind it that can be in the same log entry. Only operations that
// are about to be ordered can. So many of them need only one commit.
func together(batch []controller.Propose) (p controller.Propose, ids []int) {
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

// harmless says whether a change was refused only because it was made already.
func harmless(ch controller.Change, err error) bool {
	switch ch.(type) {
	case controller.ForgetHistory, controller.ForgetFailures, controller.NodeState:
		return exit.Of(err) == exit.NoSuch
	}
	return false
}

// save has the scheduler's input written to this node's disk.
func (d *driver) save(f controller.SaveInput) {
	if d.n.cfg.Inputs == nil {
		return
	}
	name := fmt.Sprintf("input-%d-%d", d.ctl.Snapshot().Term, f.Transition)
	root := f.CIB.Root().With("execution-date", strconv.FormatInt(f.Now.Unix(), 10))
	d.n.inputs.post(savedInput{name: name, cib: root})
}
