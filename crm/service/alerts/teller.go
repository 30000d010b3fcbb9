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

// Call is one event for one target.
type Call struct {
	Target
	Event
	// Later are events that are told along with it, in a mail.
	Later   []Event
	Cluster string
	// Number counts the alerts of this node.
	Number uint64
}

// events are all that a call tells.
func (c Call) events() []Event { return append([]Event{c.Event}, c.Later...) }

// Bounds of what waits. An alert nobody takes in time is worth less than the memory of a node in trouble.
const (
	maxWaiting = 1000 // calls for one target
	maxInbox   = 1000 // changes of the CIB, and events, that nobody has looked at yet
	// holdTime is how long another than the DC keeps what the DC is to tell: longer than it takes to find a new one.
	holdTime = 10 * time.Second
	// mailInterval is the least time between two mails to somebody: the first comes at once, the second has all the rest.
	// A problem does not wait for it.
	mailInterval = 10 * time.Second
	// shutdownTimeout is how long the end of the daemon waits for calls that are being ended.
	shutdownTimeout = 2 * time.Second
)

// Teller follows the CIB of one node and tells the targets, each in order. Its fields are set before Run,
// whose goroutine owns the rest but the inbox.
//
// Programs are called where Pacemaker 2.1.5 called them in an experiment with three nodes: for nodes and fencing on
// every node, for resources where it happened, for attributes on one. That one is the DC, which also does all that
// this program does itself. A new DC repeats what the last one may not have told. Of real servers the director's
// node tells everybody.
type Teller struct {
	Node, Cluster string
	// Deliver does one call; its context ends with the call's time.
	Deliver func(context.Context, Call) error
	// Began says whether a CIB knows this run of the daemon: what is older is history, not news.
	Began func(*cib.CIB) bool
	// DC says whether this node is the DC.
	DC func() bool
	// Known returns the newest CIB that the node has, also before the cluster knows this run.
	Known func() *cib.CIB
	Log   *slog.Logger

	mu      sync.Mutex
	inbox   []input
	wakeup  chan struct{}
	failing map[string]error // of the last attempt, by target

	last    *cib.CIB // that was looked at; nil before the cluster knows this run
	index   catalog.Index
	indexed *cib.Element // the configuration from which index was read
	held    []Event
	number  uint64
	queues  map[string]*targetQueue // by target
	wait    sync.WaitGroup
}

// input is a state of the CIB, or events that the CIB does not have.
type input struct {
	cib    *cib.CIB
	events []Event
	update incident.Update
}

// targetQueue is what waits for one target.
type targetQueue struct {
	mu      sync.Mutex
	waiting []Call
	busy    bool
	dropped int
	urgent  chan struct{} // ends the pause between two mails
}

// NewTeller makes one; set its fields and call Run.
func NewTeller() *Teller {
	return &Teller{wakeup: make(chan struct{}, 1), queues: map[string]*targetQueue{}, failing: map[string]error{}}
}

// See takes a new state of the CIB. It never waits.
func (t *Teller) See(c *cib.CIB) { t.post(input{cib: c}) }

// Tell takes an event that only this node knows of. It never waits.
func (t *Teller) Tell(e Event) { t.post(input{events: []Event{e}}) }

// Announce takes problems that have opened or are over. It never waits. A nil Teller tells nobody.
func (t *Teller) Announce(u incident.Update) {
	if t != nil {
		t.post(input{update: u})
	}
}

func (t *Teller) post(n input) {
	t.mu.Lock()
	full := len(t.inbox) >= maxInbox
	if last := len(t.inbox) - 1; full && n.cib != nil && t.inbox[last].cib != nil {
		t.inbox = t.inbox[:last] // two changes are looked at as one
	}
	if !full || n.cib != nil {
		t.inbox = append(t.inbox, n)
	}
	t.mu.Unlock()
	select {
	case t.wakeup <- struct{}{}:
	default:
	}
}

// Run tells until ctx is done. Then calls under way are ended, and what waits is forgotten.
func (t *Teller) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			ended := make(chan struct{})
			go func() { t.wait.Wait(); close(ended) }()
			select {
			case <-ended:
			case <-time.After(shutdownTimeout): // a file on a dead disk
			}
			return
		case <-t.wakeup:
		}
		t.mu.Lock()
		inbox := t.inbox
		t.inbox = nil
		t.mu.Unlock()
		for _, n := range inbox {
			t.process(n, time.Now())
		}
		t.dispatch(ctx)
	}
}

// process finds out what is new and hands it on.
func (t *Teller) process(n input, now time.Time) {
	if n.update.Changed != nil {
		t.announce(n.update, now)
		return
	}
	events := n.events
	if n.cib != nil {
		before := t.last
		if t.last = nil; t.Began(n.cib) {
			t.last = n.cib
		}
		if before == nil || t.last == nil || n.cib.Configuration().Child("alerts").Child("alert") == nil {
			return
		}
		events = Between(before, n.cib, now)
		addTitles(events, t.services)
	}
	if t.last == nil {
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
	if dc {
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

// announce mails the incidents, and gives all other targets each problem.
func (t *Teller) announce(u incident.Update, now time.Time) {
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

// services reads those of the last CIB, once for each configuration.
func (t *Teller) services() catalog.Index {
	if conf := t.last.Configuration(); conf != t.indexed {
		t.indexed = conf
		t.index = catalog.NewIndex(status.Unpack(t.last.Root().WithChildren(conf), time.Now()))
	}
	return t.index
}

// sentByDC says that one node tells it for the whole cluster.
func (t Target) sentByDC(e Event) bool { return t.Ready() || e.Kind == Attribute }

// queueForTargets queues one event for those of the targets that want it and are this node's to tell.
func (t *Teller) queueForTargets(targets []Target, e Event, mine func(Target) bool) {
	for _, to := range targets {
		if to.Wants(e) && mine(to) {
			t.queue(to, e)
		}
	}
}

// queue appends to the target's line.
func (t *Teller) queue(to Target, e Event) {
	t.number++
	c := Call{Target: to, Event: e, Cluster: t.Cluster, Number: t.number}
	l := t.queues[c.ID]
	if l == nil {
		l = &targetQueue{urgent: make(chan struct{}, 1)}
		t.queues[c.ID] = l
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) >= maxWaiting {
		l.dropped++
		return
	}
	l.waiting = append(l.waiting, c)
}

// dispatch gives each line in which something waits a goroutine, which lives until the line is empty. What was queued together is
// in one mail.
func (t *Teller) dispatch(ctx context.Context) {
	for _, l := range t.queues {
		l.mu.Lock()
		if slices.ContainsFunc(l.waiting, func(c Call) bool { return c.Kind == Problem }) {
			wake.Nudge(l.urgent)
		}
		if !l.busy && len(l.waiting) > 0 {
			l.busy = true
			t.wait.Go(func() { t.drainQueue(ctx, l) })
		}
		l.mu.Unlock()
	}
}

func (t *Teller) drainQueue(ctx context.Context, l *targetQueue) {
	for {
		l.mu.Lock()
		if len(l.waiting) == 0 || ctx.Err() != nil {
			l.busy, l.waiting = false, nil
			l.mu.Unlock()
			return
		}
		c, dropped := l.waiting[0], l.dropped
		l.waiting, l.dropped = l.waiting[1:], 0
		if c.batches() {
			for _, later := range l.waiting {
				c.Later = append(c.Later, later.Event)
			}
			l.waiting, l.urgent = nil, make(chan struct{}, 1)
		}
		urgent := l.urgent
		l.mu.Unlock()
		if dropped > 0 {
			t.Log.Warn("alerts dropped: the queue is full", "alert", c.Alert, "recipient", c.ID, "count", dropped)
		}
		if err := t.deliver(ctx, c); err != nil && ctx.Err() == nil {
			t.Log.Warn("alert not delivered", "alert", c.Alert, "recipient", c.ID, "event", c.Text(), "err", err)
		}
		if c.batches() {
			select {
			case <-time.After(mailInterval):
			case <-urgent:
			case <-ctx.Done():
			}
		}
	}
}
