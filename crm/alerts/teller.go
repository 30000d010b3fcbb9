package alerts

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"systole/crm/cib"
	"systole/crm/wake"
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

// Bounds of what waits. An alert nobody takes in time is worth less than the memory of a node in trouble.
const (
	maxWaiting = 1000 // calls for one target
	maxStates  = 1000 // changes of the CIB, and events, that nobody has looked at yet
	// kept is how long another than the DC keeps what the DC is to tell: longer than it takes to find a new one.
	kept = 10 * time.Second
	// gathering is the least time between two mails to somebody: the first comes at once, the second has all the rest.
	gathering = 10 * time.Second
	// again is when this program tries once more, while the call has time: the network may be what has just failed.
	again = 10 * time.Second
	// maxPutOff bounds how long a receiver can make one call wait by Retry-After; all later events wait behind it.
	maxPutOff = 5 * time.Minute
	// farewell is how long the end of the daemon waits for calls that are being ended.
	farewell = 2 * time.Second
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
	// Known returns the CIB whose alerts get the news of a pair before the cluster knows this run; may be nil.
	Known func() *cib.CIB
	Log   *slog.Logger

	mu    sync.Mutex
	inbox []news
	more  chan struct{}

	last   *cib.CIB // that was looked at; nil before the cluster knows this run
	held   []Event
	number uint64
	lines  map[string]*line // by target
	wait   sync.WaitGroup
}

// news is a state of the CIB, or an event that the CIB does not have.
type news struct {
	cib   *cib.CIB
	event Event
}

// line is what waits for one target.
type line struct {
	mu      sync.Mutex
	waiting []Call
	busy    bool
	dropped int
}

// NewTeller makes one; set its fields and call Run.
func NewTeller() *Teller { return &Teller{more: make(chan struct{}, 1), lines: map[string]*line{}} }

// See takes a new state of the CIB. It never waits.
func (t *Teller) See(c *cib.CIB) { t.post(news{cib: c}) }

// Tell takes an event that only this node knows of. It never waits.
func (t *Teller) Tell(e Event) { t.post(news{event: e}) }

func (t *Teller) post(n news) {
	t.mu.Lock()
	full := len(t.inbox) >= maxStates
	if last := len(t.inbox) - 1; full && n.cib != nil && t.inbox[last].cib != nil {
		t.inbox = t.inbox[:last] // two changes are looked at as one
	}
	if !full || n.cib != nil {
		t.inbox = append(t.inbox, n)
	}
	t.mu.Unlock()
	select {
	case t.more <- struct{}{}:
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
			case <-time.After(farewell): // a file on a dead disk
			}
			return
		case <-t.more:
		}
		t.mu.Lock()
		inbox := t.inbox
		t.inbox = nil
		t.mu.Unlock()
		for _, n := range inbox {
			t.hear(ctx, n, time.Now())
		}
	}
}

// hear finds out what is new and hands it on.
func (t *Teller) hear(ctx context.Context, n news, now time.Time) {
	events := []Event{n.event}
	if n.cib != nil {
		before := t.last
		if t.last = nil; t.Began(n.cib) {
			t.last = n.cib
		}
		if before == nil || t.last == nil || n.cib.Configuration().Child("alerts").Child("alert") == nil {
			return
		}
		events = Between(before, n.cib, now)
	}
	if t.last == nil {
		if n.event.Kind == Pair && t.Known != nil {
			t.tell(ctx, Targets(t.Known().Configuration(), now), n.event, func(Target) bool { return true })
		}
		return
	}
	dc := t.DC()
	t.held = slices.DeleteFunc(t.held, func(e Event) bool { return now.Sub(e.Time) > kept })
	if len(events) == 0 && (!dc || len(t.held) == 0) {
		return
	}
	targets := Targets(t.last.Configuration(), now)
	if dc {
		for _, e := range t.held {
			t.tell(ctx, targets, e, func(to Target) bool { return to.once(e) })
		}
		t.held = nil
	}
	for _, e := range events {
		t.tell(ctx, targets, e, func(to Target) bool {
			switch {
			case e.Kind.local(): // no other node knows of it
				return true
			case to.once(e):
				return dc
			}
			return e.Kind != Resource || e.Node == t.Node
		})
		if !dc && !e.Kind.local() {
			t.held = append(t.held, e)
		}
	}
}

// once says that one node tells it for the whole cluster.
func (t Target) once(e Event) bool { return t.Ready() || e.Kind == Attribute }

// tell queues one event for those of the targets that want it and are this node's to tell.
func (t *Teller) tell(ctx context.Context, targets []Target, e Event, mine func(Target) bool) {
	for _, to := range targets {
		if !to.Wants(e) || !mine(to) {
			continue
		}
		t.number++
		t.queue(ctx, Call{Target: to, Event: e, Cluster: t.Cluster, Number: t.number})
	}
}

// queue appends to the target's line; its goroutine lives while there is something in it.
func (t *Teller) queue(ctx context.Context, c Call) {
	l := t.lines[c.ID]
	if l == nil {
		l = &line{}
		t.lines[c.ID] = l
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) >= maxWaiting {
		l.dropped++
		return
	}
	l.waiting = append(l.waiting, c)
	if !l.busy {
		l.busy = true
		t.wait.Go(func() { t.work(ctx, l) })
	}
}

func (t *Teller) work(ctx context.Context, l *line) {
	for {
		l.mu.Lock()
		if len(l.waiting) == 0 || ctx.Err() != nil {
			l.busy, l.waiting = false, nil
			l.mu.Unlock()
			return
		}
		c, dropped := l.waiting[0], l.dropped
		l.waiting, l.dropped = l.waiting[1:], 0
		if c.gathers() {
			for _, later := range l.waiting {
				c.Later = append(c.Later, later.Event)
			}
			l.waiting = nil
		}
		l.mu.Unlock()
		if dropped > 0 {
			t.Log.Warn("alerts dropped: too many wait", "alert", c.Alert, "recipient", c.ID, "count", dropped)
		}
		if err := t.deliver(ctx, c); err != nil && ctx.Err() == nil {
			t.Log.Warn("alert not delivered", "alert", c.Alert, "recipient", c.ID, "event", c.Text(), "err", err)
		}
		if c.gathers() {
			wake.Sleep(ctx, gathering)
		}
	}
}

// deliver tries until the call's time is over. A wait that the receiver asks for does not count, up to maxPutOff in all.
func (t *Teller) deliver(ctx context.Context, c Call) error {
	end, spare := time.Now().Add(cmp.Or(c.Timeout, DefaultTimeout)), maxPutOff
	for {
		attempt, cancel := context.WithDeadline(ctx, end)
		err := t.Deliver(attempt, c)
		cancel()
		wait := again
		if b, ok := errors.AsType[busyError](err); ok && spare > 0 {
			wait = min(max(b.wait, time.Second), spare)
			end, spare = end.Add(wait), spare-wait
		}
		if err == nil || !c.Ready() || !wake.Sleep(ctx, min(wait, time.Until(end))) || !time.Now().Before(end) {
			return err
		}
	}
}
