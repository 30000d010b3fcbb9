package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"systole/crm/command"
	"systole/crm/controller"
	"systole/crm/transition"
)

// This file brings the DC's orders to the nodes. What waits for a node goes in one message. The node then carries it out together, and the
// results come together too: each entry in the log costs every node of the cluster more than the operation itself.

// parcel is an order that a node has neither accepted nor refused for good.
type parcel struct {
	orderMessage
	losses int       // of the node, when the order was planned; see relyOn
	giveUp time.Time // set with the first attempt
}

// An order is repeated for orderPatience if the node refuses it for the moment. A node that has just come gets its
// first lease one beat later, and an overloaded node accepts orders again when it has written its results.
const (
	orderRetry     = 20 * time.Millisecond
	orderPatience  = 5 * time.Second
	orderTimeout   = 5 * time.Second // for one attempt; a node answers at once or not at all
	ordersTogether = 64
	ordersAtOnce   = 8 // messages on their way, to all nodes: the DC must also answer beats
)

// order hands an order to the goroutine that delivers it.
func (d *driver) order(o controller.Order) {
	c := d.n.CIB()
	d.toNode(o.Node).post(&parcel{losses: o.Losses, orderMessage: orderMessage{
		Incarnation: command.RecordOf(c, o.Node).Incarnation,
		DC:          d.n.cfg.Name, Term: o.Term, Transition: o.Transition, Action: int(o.Action), Key: o.Key.String(),
		Op: o.Op, Shutdown: o.Shutdown, StopTimeout: d.n.configured.stopTimeout(c, o.Op),
		StartDelay: time.Duration(number(o.Op.Meta["start_delay"])) * time.Millisecond,
	}})
}

// toNode returns where the orders for a node wait.
func (d *driver) toNode(node string) *queue[*parcel] {
	o, ok := d.orders[node]
	if !ok {
		ctx, cancel := context.WithCancel(d.term)
		o = orders{cancel, newQueue[*parcel]()}
		d.orders[node] = o
		d.wait.Go(func() { d.deliver(ctx, node, o.waiting) })
	}
	return o.waiting
}

// deliver sends a node its orders again and again until it accepts them or refuses them for good. It ends when the node is
// lost or this node is no longer DC; then the controller need not be told.
func (d *driver) deliver(ctx context.Context, node string, waiting *queue[*parcel]) {
	var left []*parcel
	for ctx.Err() == nil {
		if len(left) == 0 {
			left, _ = waiting.next(ctx)
		} else {
			select {
			case <-ctx.Done():
			case <-waiting.more:
			case <-time.After(orderRetry):
			}
			left = append(left, waiting.take()...)
		}
		var again []*parcel
		for together := range slices.Chunk(left, ordersTogether) {
			again = append(again, d.send(ctx, node, together)...)
		}
		left = again
	}
}

// send makes one attempt, and returns what must be sent again.
func (d *driver) send(ctx context.Context, node string, parcels []*parcel) (again []*parcel) {
	select {
	case d.sending <- struct{}{}:
		defer func() { <-d.sending }()
	case <-ctx.Done():
		return nil
	}
	refusals, err := d.attempt(ctx, node, parcels)
	if ctx.Err() != nil {
		return nil
	}
	for i, p := range parcels {
		if p.giveUp.IsZero() {
			p.giveUp = time.Now().Add(orderPatience)
		}
		switch r := refusals[i]; {
		case r != nil && (!r.Later || time.Now().After(p.giveUp)):
			d.post(controller.OrderRefused{Transition: p.Transition, Action: transition.ActionID(p.Action), Reason: r.Reason})
		case r != nil || err != nil:
			again = append(again, p)
		}
	}
	return again
}

// attempt returns for each order why it was refused. Such an order had no effect. After an error this is not known of the others;
// sending them again is harmless, because the executor recognizes the key.
func (d *driver) attempt(ctx context.Context, node string, parcels []*parcel) ([]*refusal, error) {
	refusals := make([]*refusal, len(parcels))
	var valid []int
	var messages []orderMessage
	for i, p := range parcels {
		if refusals[i] = d.n.relyOn(&p.orderMessage, node, p.losses); refusals[i] == nil {
			valid, messages = append(valid, i), append(messages, p.orderMessage)
		}
	}
	if len(messages) == 0 {
		return refusals, nil
	}
	a, err := d.n.sendOrders(ctx, node, messages)
	if err != nil {
		return refusals, err
	}
	for i, r := range a.Refused {
		refusals[valid[i]] = r
	}
	d.noteLoad(node, a.Load)
	return refusals, nil
}

// relyOn puts the node's newest beat into an order. It refuses if the node was lost since the order was planned, even
// if the node is back: such an order must not be sent any more.
func (n *Node) relyOn(m *orderMessage, node string, losses int) *refusal {
	if node == n.cfg.Name {
		return nil
	}
	if heard := n.heart.heard.Load(); heard != nil {
		if h, ok := (*heard)[node]; ok && h.losses == losses {
			m.Beat = h.beat
			return nil
		}
	}
	return &refusal{Reason: node + " has not answered since the order was planned", Later: true}
}

// ordersAnswer is the answer to POST /rpc/orders.
type ordersAnswer struct {
	Refused []*refusal      `json:"refused"` // for each order; null if it was accepted
	Load    controller.Load `json:"load"`
}

// sendOrders sends orders to a node, one after the other if it runs an older release.
func (n *Node) sendOrders(ctx context.Context, node string, messages []orderMessage) (a ordersAnswer, err error) {
	if node == n.cfg.Name {
		return n.acceptAll(ctx, messages), nil
	}
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	if err := n.rpc.call(ctx, node, pathOrders, messages, &a); err == nil && len(a.Refused) != len(messages) {
		return a, errors.New(node + " has not answered every order")
	} else if !errors.Is(err, errUnknownRequest) {
		return a, err
	}
	a.Refused = make([]*refusal, len(messages))
	for i, m := range messages {
		if err := n.rpc.call(ctx, node, pathOrder, m, &a.Load); err != nil && !errors.As(err, &a.Refused[i]) {
			return a, err
		}
	}
	return a, nil
}

// acceptAll accepts or refuses orders that came together: those for the same resource in their order, the others at the same time, so that
// the executor saves its state once for all.
func (n *Node) acceptAll(ctx context.Context, messages []orderMessage) ordersAnswer {
	a := ordersAnswer{Refused: make([]*refusal, len(messages))}
	byResource := map[string][]int{}
	for i, m := range messages {
		byResource[m.Op.Instance] = append(byResource[m.Op.Instance], i)
	}
	var all sync.WaitGroup
	for _, orders := range byResource {
		all.Go(func() {
			for _, i := range orders {
				a.Refused[i] = n.accept(ctx, messages[i])
			}
		})
	}
	all.Wait()
	a.Load = n.load()
	return a
}

// noteLoad tells the controller how busy a node is, if that has changed.
func (d *driver) noteLoad(node string, l controller.Load) {
	now := time.Now()
	old, _ := d.loads.Load(node)
	if was, told := old.(toldLoad); l.Processors == 0 || told && was.Load == l && now.Sub(was.at) < loadStands {
		return
	}
	d.loads.Store(node, toldLoad{l, now})
	d.post(controller.NodeLoad{Node: node, Load: l})
}

// toldLoad is what the controller was last told about a node's load, and when.
type toldLoad struct {
	controller.Load
	at time.Time
}

// loadStands is how long the same load is not repeated. The controller gives a busy node more to do if it has
// heard nothing for a second.
const loadStands = 500 * time.Millisecond

// load returns how busy this node is.
func (n *Node) load() controller.Load {
	if n.cfg.Load == nil {
		return controller.Load{}
	}
	return n.cfg.Load()
}
