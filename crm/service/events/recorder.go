package events

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/command"
)

// Applied is an entry of the log with the CIB before and after it, as crm/consensus/store tells.
type Applied struct {
	Index         uint64
	Entry         command.Entry
	Before, After *cib.CIB
	// Base is the last index of the log if the entry is only on a pair's branch, else 0.
	Base uint64
}

// maxWaiting is how many entries may wait to be looked at. Of more, those that come together are looked at as one:
// what nobody can tell apart afterwards matters less than the memory of a node in trouble.
const maxWaiting = 10_000

// Recorder writes the events of one node's log into its journal. See may be called at any time; the goroutine of Run does the rest.
type Recorder struct {
	*Journal
	storage Storage
	log     *slog.Logger

	loading atomic.Bool // see load.go
	loaded  chan struct{}

	work  sync.Mutex // held while entries are looked at, one after the other
	mu    sync.Mutex
	inbox []Applied
	wake  chan struct{}

	began  time.Time // what is older was logged before
	last   *cib.CIB  // after the entry that was looked at last
	missed chan string
	grown  int  // bytes appended since the file was rewritten
	failed bool // the last write has failed, and the log says so
}

// Storage keeps a journal across a restart of the daemon.
type Storage interface {
	Load() ([]api.HistoryEvent, error)
	// Append adds to what is kept, Replace takes its place.
	Append([]api.HistoryEvent) error
	Replace([]api.HistoryEvent) error
}

// NewRecorder makes one with the journal that keep has; nil keeps it in memory only. It reads nothing yet.
func NewRecorder(storage Storage, log *slog.Logger) *Recorder {
	return &Recorder{Journal: NewJournal(), storage: storage, log: log, began: time.Now(),
		loaded: make(chan struct{}), wake: make(chan struct{}, 1), missed: make(chan string, 1)}
}

// See takes the next entry. It never waits.
func (r *Recorder) See(a Applied) {
	r.mu.Lock()
	if last := len(r.inbox) - 1; last >= maxWaiting {
		a.Before = r.inbox[last].Before
		r.inbox = r.inbox[:last]
	}
	r.inbox = append(r.inbox, a)
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Run records until ctx is done.
func (r *Recorder) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		}
		r.CatchUp()
	}
}

// CatchUp records everything that was seen before the call.
func (r *Recorder) CatchUp() {
	r.journal()
	r.work.Lock()
	defer r.work.Unlock()
	r.mu.Lock()
	inbox := r.inbox
	r.inbox = nil
	r.mu.Unlock()
	var found []api.HistoryEvent
	for _, a := range inbox {
		if a.Before != r.last { // the daemon has begun, or a snapshot took the place of entries
			select {
			case r.missed <- r.Newest():
			default: // somebody will ask from an earlier event on
			}
		}
		r.last = a.After
		found = append(found, Of(a)...)
	}
	for _, e := range r.record(found) {
		if e.Time.After(r.began) {
			r.log.Log(context.Background(), levelOf(e), e.Text, "event", e.ID)
		}
	}
}

// The levels of the log between those of slog.
const (
	// LevelFact is for programs that read the log: an event says the same in words.
	LevelFact = slog.LevelInfo - 1
	// LevelNotable is what a person must know about a cluster that helps itself: a lost node, a fencing, a failure,
	// a blocked resource. Above it is only [slog.LevelError], when somebody must act.
	LevelNotable = slog.LevelWarn + 2
)

func levelOf(e api.HistoryEvent) slog.Level {
	if e.Warning {
		return LevelNotable
	}
	return slog.LevelInfo
}

// Missed gives the event after which entries were not seen here: other nodes may know what happened.
func (r *Recorder) Missed() <-chan string { return r.missed }

// Learn takes events from another node.
func (r *Recorder) Learn(events []api.HistoryEvent) {
	r.journal()
	r.work.Lock()
	defer r.work.Unlock()
	r.record(events)
}

func (r *Recorder) record(events []api.HistoryEvent) []api.HistoryEvent {
	fresh, late := r.add(events)
	if len(fresh) == 0 || r.storage == nil {
		return fresh
	}
	for _, e := range fresh {
		r.grown += size(e)
	}
	var err error
	if late || r.grown > maxBytes {
		all, _ := r.List(api.EventQuery{}, nil)
		err, r.grown = r.storage.Replace(all), 0
	} else {
		err = r.storage.Append(fresh)
	}
	if err != nil && !r.failed {
		r.log.Warn("events cannot be saved to this node's disk", "err", err)
	}
	r.failed = err != nil
	return fresh
}

// ResourcesIn returns the id of a resource and of everything in it, if it is a group, a clone or a tag.
func ResourcesIn(c *cib.CIB, id string) []string {
	if id == "" {
		return nil
	}
	out := []string{id}
	tops := []string{id}
	for tag := range c.Section("tags").Each("tag") {
		for ref := range tag.Each("obj_ref") {
			if tag.ID() == id {
				tops = append(tops, ref.ID())
			}
		}
	}
	for _, top := range tops {
		for e := range cib.All(cib.FindID(c.Section("resources"), top)) {
			out = append(out, e.ID())
		}
	}
	return out
}
