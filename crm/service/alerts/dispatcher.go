package alerts

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"systole/crm/cib"
	"systole/crm/consensus/wake"
	"systole/crm/control/catalog"
	"systole/crm/status"
	"systole/crm/view/incident"
)

// Call is one delivery: an event and the target that is to receive it.
type Call struct {
	Target
	Event
	Later   []Event // further events for the same mail
	Cluster string
	Number  uint64 // this node's sequence number of the alert
}

func (c Call) events() []Event { return append([]Event{c.Event}, c.Later...) }

// The queues are bounded: it is better to drop an alert than to exhaust the memory of a node that is already failing.
const (
	maxWaiting = 1000 // calls for one target
	maxInbox   = 1000 // CIB versions and events that Run has not processed yet
	// holdTime is how long other nodes keep the events that the DC must send, in case it fails. An election takes less.
	holdTime = 10 * time.Second
	// mailInterval is the minimum time between two mails to a recipient; events are batched meanwhile. A problem is sent at once.
	mailInterval = 10 * time.Second
	// shutdownTimeout is how long Run waits for cancelled deliveries before it returns.
	shutdownTimeout = 2 * time.Second
)

// Dispatcher turns the changes of one node's CIB into events, and delivers them to each target in order. Set the exported fields
// before calling Run. As under Pacemaker 2.1.5, alert programs run on every node for node and fencing events, and on the affected
// node for resource events. Only the DC sends attribute events and the built-in types such as mail. A new DC repeats what its
// predecessor may not have sent. An event that only one node knows of, such as a real server's failure, is sent by that node.
type Dispatcher struct {
	Node, Cluster string
	// Deliver makes one delivery attempt. Its context carries the alert's timeout.
	Deliver func(context.Context, Call) error
	// Began reports whether a CIB records this run of the daemon as joined. Older CIBs are replays, and cause no alerts.
	Began func(*cib.CIB) bool
	DC    func() bool // reports whether this node is the DC
	// Known returns the node's newest CIB, even before Began is true.
	Known func() *cib.CIB
	Log   *slog.Logger

	mu      sync.Mutex // guards inbox and failing; the goroutine of Run owns the other fields
	inbox   []input
	wakeup  chan struct{}
	failing map[string]error // the error of the last attempt, by target ID

	last    *cib.CIB // the last CIB processed; nil until Began is true
	index   catalog.Index
	indexed *cib.Element            // the configuration from which index was read
	held    []Event                 // events that the DC is to send, kept for holdTime
	number  uint64                  // the last Call.Number
	queues  map[string]*targetQueue // by target
	wait    sync.WaitGroup
}

// input is one item of the inbox: a new CIB, events that are not in the CIB, or an update of the problems.
type input struct {
	cib    *cib.CIB
	events []Event
	update incident.Update
}

type targetQueue struct {
	mu      sync.Mutex
	waiting []Call
	busy    bool          // a goroutine is draining the queue
	dropped int           // calls lost to a full queue, and not logged yet
	urgent  chan struct{} // ends the pause between two mails
}

// NewDispatcher returns an idle Dispatcher. Set its exported fields, and then call Run.
func NewDispatcher() *Dispatcher {
	return &Dispatcher{wakeup: make(chan struct{}, 1), queues: map[string]*targetQueue{}, failing: map[string]error{}}
}

// Observe queues a new version of the CIB. It never blocks.
func (t *Dispatcher) Observe(c *cib.CIB) { t.post(input{cib: c}) }

// Notify queues an event that only this node knows of. It never blocks.
func (t *Dispatcher) Notify(e Event) { t.post(input{events: []Event{e}}) }

// Announce queues problems that have opened or ended. It never blocks, and does nothing on a nil Dispatcher.
func (t *Dispatcher) Announce(u incident.Update) {
	if t != nil {
		t.post(input{update: u})
	}
}

// post adds an item to the inbox. If the inbox is full, events are dropped, but the newest CIB is always kept.
func (t *Dispatcher) post(item input) {
	t.mu.Lock()
	full := len(t.inbox) >= maxInbox
	last := len(t.inbox) - 1
	if full && item.cib != nil && t.inbox[last].cib != nil {
		t.inbox = t.inbox[:last] // replace the last CIB; the comparison with the new one covers both changes
	}
	if !full || item.cib != nil {
		t.inbox = append(t.inbox, item)
	}
	t.mu.Unlock()
	wake.Nudge(t.wakeup)
}

// Run delivers alerts until ctx is done. Then it cancels the running deliveries and drops the queued ones.
func (t *Dispatcher) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			ended := make(chan struct{})
			go func() { t.wait.Wait(); close(ended) }()
			select {
			case <-ended:
			case <-time.After(shutdownTimeout): // a write to a hung disk cannot be cancelled
			}
			return
		case <-t.wakeup:
		}
		t.mu.Lock()
		inbox := t.inbox
		t.inbox = nil
		t.mu.Unlock()
		for _, item := range inbox {
			t.process(item, time.Now())
		}
		t.dispatch(ctx)
	}
}

// process derives the events from one inbox item, and queues those that this node must send.
func (t *Dispatcher) process(item input, now time.Time) {
	if item.update.Changed != nil {
		t.announce(item.update, now)
		return
	}
	events := item.events
	if item.cib != nil {
		before := t.last
		t.last = nil
		if t.Began(item.cib) {
			t.last = item.cib
		}
		hasAlerts := item.cib.Configuration().Child("alerts").Child("alert") != nil
		if before == nil || t.last == nil || !hasAlerts {
			return
		}
		events = Between(before, item.cib, now)
		addTitles(events, t.services)
	}
	if t.last == nil { // until Began is true, only the state of a two-node cluster is reported
		for _, e := range events {
			if e.Kind == Pair {
				t.queueForTargets(Targets(t.Known().Configuration(), now), e, func(Target) bool { return true })
			}
		}
		return
	}
	dc := t.DC()
	t.held = slices.DeleteFunc(t.held, func(e Event) bool { return now.Sub(e.Time) > holdTime })
	if len(events) == 0 && (!dc || len(t.held) == 0) {
		return
	}
	targets := Targets(t.last.Configuration(), now)
	if dc { // this node may have just become the DC, so send what the old DC may have missed
		for _, e := range t.held {
			t.queueForTargets(targets, e, func(to Target) bool { return to.sentByDC(e) })
		}
		t.held = nil
	}
	for _, e := range events {
		t.queueForTargets(targets, e, func(to Target) bool {
			switch {
			case e.Kind.local(): // no other node knows of it
				return true
			case to.sentByDC(e):
				return dc
			}
			return e.Kind != Resource || e.Node == t.Node
		})
		if !dc && !e.Kind.local() {
			t.held = append(t.held, e)
		}
	}
}

// announce reports problems. A mail target gets incidents (groups of related problems); any other target gets each problem.
func (t *Dispatcher) announce(u incident.Update, now time.Time) {
	for _, to := range Targets(t.Known().Configuration(), now) {
		selected := u.Only(to.wantsProblem)
		if !to.batches() {
			for _, p := range selected.Changed {
				t.queue(to, problemEvent(t.Node, p, u.At))
			}
		} else if e, worthMail := incidentEvent(t.Node, selected); worthMail {
			t.queue(to, e)
		}
	}
}

// services returns the service index of the last CIB. It is cached until the configuration changes.
func (t *Dispatcher) services() catalog.Index {
	if conf := t.last.Configuration(); conf != t.indexed {
		t.indexed = conf
		t.index = catalog.NewIndex(status.Unpack(t.last.Root().WithChildren(conf), time.Now()))
	}
	return t.index
}

// sentByDC reports whether only the DC sends the event to this target, on behalf of the whole cluster.
func (t Target) sentByDC(e Event) bool { return t.IsBuiltin() || e.Kind == Attribute }

// queueForTargets queues e for each target that wants it and for which mine reports that this node is the sender.
func (t *Dispatcher) queueForTargets(targets []Target, e Event, mine func(Target) bool) {
	for _, to := range targets {
		if to.Wants(e) && mine(to) {
			t.queue(to, e)
		}
	}
}

// queue appends a call to the target's queue, or counts it as dropped if the queue is full.
func (t *Dispatcher) queue(to Target, e Event) {
	t.number++
	c := Call{Target: to, Event: e, Cluster: t.Cluster, Number: t.number}
	q := t.queues[c.ID]
	if q == nil {
		q = &targetQueue{urgent: make(chan struct{}, 1)}
		t.queues[c.ID] = q
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) >= maxWaiting {
		q.dropped++
		return
	}
	q.waiting = append(q.waiting, c)
}

// dispatch starts a goroutine for each non-empty queue that has none. Events that were queued together share a mail.
func (t *Dispatcher) dispatch(ctx context.Context) {
	for _, q := range t.queues {
		q.mu.Lock()
		if slices.ContainsFunc(q.waiting, func(c Call) bool { return c.Kind == Problem }) {
			wake.Nudge(q.urgent)
		}
		if !q.busy && len(q.waiting) > 0 {
			q.busy = true
			t.wait.Go(func() { t.drainQueue(ctx, q) })
		}
		q.mu.Unlock()
	}
}

// drainQueue delivers the calls of one target in order, until the queue is empty.
func (t *Dispatcher) drainQueue(ctx context.Context, q *targetQueue) {
	for {
		q.mu.Lock()
		if len(q.waiting) == 0 || ctx.Err() != nil {
			q.busy, q.waiting = false, nil
			q.mu.Unlock()
			return
		}
		c, dropped := q.waiting[0], q.dropped
		q.waiting, q.dropped = q.waiting[1:], 0
		if c.batches() {
			for _, later := range q.waiting {
				c.Later = append(c.Later, later.Event)
			}
			q.waiting, q.urgent = nil, make(chan struct{}, 1)
		}
		urgent := q.urgent
		q.mu.Unlock()
		if dropped > 0 {
			t.Log.Warn("alerts dropped: the queue is full", "alert", c.Alert, "recipient", c.ID, "count", dropped)
		}
		if err := t.deliver(ctx, c); err != nil && ctx.Err() == nil {
			t.Log.Warn("alert not delivered", "alert", c.Alert, "recipient", c.ID, "event", c.Text(), "err", err)
		}
		if c.batches() {
			wake.Doze(ctx, mailInterval, urgent)
		}
	}
}
