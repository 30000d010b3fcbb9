package alerts

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// Call is one delivery: an event and the target that is to receive it.
type Call struct {
	Target
	Event
	Later   []Event // further events for the same mail
	Cluster string
	Number  uint64 // this node's sequence number of the alert
	// Connected is to be called when a connection is open, before anything is written. An error ends the attempt. It may be nil.
	Connected func() error

	logins  *logins  // may be nil
	account *account // in logins; set when the secrets are filled in, and nil without credentials
	isTest  bool     // an administrator has asked for it
}

func (c Call) checkConnection() error {
	if c.Connected == nil {
		return nil
	}
	return c.Connected()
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
// Problems are not queued for the built-in types; see [Dispatcher.Announce].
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
	// Peers and Storage keep the record of delivered problems beyond this run of the daemon. Each may be nil.
	Peers   Peers
	Storage Storage

	problems problemState
	logins   logins
	number   atomic.Uint64 // the last Call.Number
	began    atomic.Bool   // Began has been true, so Known is no replay of an old configuration

	mu      sync.Mutex // guards this group of fields; the goroutine of Run owns the next
	inbox   []input
	wakeup  chan struct{}
	failing map[string]failure      // by target ID
	queues  map[string]*targetQueue // by target ID

	last    *cib.CIB // the last CIB processed; nil until Began is true
	index   catalog.Index
	indexed *cib.Element // the configuration from which index was read
	held    []Event      // events that the DC is to send, kept for holdTime
	wait    sync.WaitGroup
}

// input is one item of the inbox: a new CIB, or events that are not in the CIB.
type input struct {
	cib    *cib.CIB
	events []Event
}

type targetQueue struct {
	mu      sync.Mutex
	waiting []Call
	busy    bool // a goroutine is draining the queue
	dropped int  // calls lost to a full queue, and not logged yet
}

// NewDispatcher returns an idle Dispatcher. Set its exported fields, and then call Run.
func NewDispatcher() *Dispatcher {
	unsaved := make(chan struct{}, 1)
	return &Dispatcher{wakeup: make(chan struct{}, 1), queues: map[string]*targetQueue{}, failing: map[string]failure{}, logins: logins{unsaved: unsaved},
		problems: problemState{ledger: Ledger{}, senders: map[string]*sender{}, unsaved: unsaved, unshared: make(chan struct{}, 1)}}
}

// Observe queues a new version of the CIB. It never blocks.
func (t *Dispatcher) Observe(c *cib.CIB) { t.post(input{cib: c}) }

// Notify queues an event that only this node knows of. It never blocks.
func (t *Dispatcher) Notify(e Event) { t.post(input{events: []Event{e}}) }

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

// Run delivers alerts until ctx is done. Then it cancels the running deliveries and drops the queued events.
func (t *Dispatcher) Run(ctx context.Context) {
	var saving sync.WaitGroup
	deliveriesEnded := make(chan struct{})
	if t.Storage != nil {
		t.loadLedger()
		saving.Go(func() { t.saveLedger(deliveriesEnded) })
	}
	t.wait.Go(func() { t.shareLedger(ctx) })
	for {
		select {
		case <-ctx.Done():
			ended := make(chan struct{})
			go func() {
				t.wait.Wait()
				close(deliveriesEnded)
				saving.Wait()
				close(ended)
			}()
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
		t.startSenders(ctx)
	}
}

// process derives the events from one inbox item, and queues those that this node must send.
func (t *Dispatcher) process(item input, now time.Time) {
	if len(item.events) > 0 && item.events[0].Kind == Problem {
		t.queueForAgents(item.events, now)
		return
	}
	events := item.events
	if item.cib != nil {
		before := t.last
		t.last = nil
		if t.Began(item.cib) {
			t.last = item.cib
			t.began.Store(true)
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

// queueForAgents queues announcements of problems for the alert agents.
func (t *Dispatcher) queueForAgents(announcements []Event, now time.Time) {
	for _, to := range Targets(t.Known().Configuration(), now) {
		for _, e := range announcements {
			if !to.IsBuiltin() && to.wantsProblem(e.Problem) {
				t.queue(to, e)
			}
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
	c := Call{Target: to, Event: e, Cluster: t.Cluster, Number: t.number.Add(1)}
	q := t.queueOf(to)
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) >= maxWaiting {
		q.dropped++
		return
	}
	q.waiting = append(q.waiting, c)
}

func (t *Dispatcher) queueOf(to Target) *targetQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queues[to.ID] == nil {
		t.queues[to.ID] = &targetQueue{}
	}
	return t.queues[to.ID]
}

// takeWaiting empties the queue of a target that combines events in one mail. For any other target it returns nothing.
func (t *Dispatcher) takeWaiting(to Target) (waiting []Call) {
	if !to.batches() {
		return nil
	}
	q := t.queueOf(to)
	q.mu.Lock()
	defer q.mu.Unlock()
	waiting, q.waiting = q.waiting, nil
	return waiting
}

// putBack returns the calls of takeWaiting to the front of their queue.
func (t *Dispatcher) putBack(to Target, calls []Call) {
	q := t.queueOf(to)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(calls, q.waiting...)
	wake.Nudge(t.wakeup)
}

// dispatch starts a goroutine for each non-empty queue that has none. Events that were queued together share a mail.
func (t *Dispatcher) dispatch(ctx context.Context) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range t.queues {
		q.mu.Lock()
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
			q.waiting = nil
		}
		q.mu.Unlock()
		if dropped > 0 {
			t.Log.Warn("alerts dropped: the queue is full", "alert", c.Alert, "recipient", c.ID, "count", dropped)
		}
		if err := t.deliver(ctx, c); err != nil && ctx.Err() == nil {
			t.Log.Warn("alert not delivered", "alert", c.Alert, "recipient", c.ID, "event", c.Text(), "err", err)
		}
		if c.batches() {
			wake.Sleep(ctx, mailInterval)
		}
	}
}
