package events

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
)

// Applied is a log entry with the CIB before and after it, as crm/consensus/store reports it.
type Applied struct {
	Index         uint64
	Entry         command.Entry
	Before, After *cib.CIB
	// Base is normally 0. If a node of a split two-node cluster has applied the entry only locally, it is the last shared index.
	Base uint64
}

// maxWaiting bounds the entries that wait to be processed. Further ones are merged into the last: less detail is better
// than exhausting the memory of a node that is already failing.
const maxWaiting = 10_000

// Recorder derives events from the entries that this node applies, and stores them in its journal. It is safe for concurrent use.
type Recorder struct {
	*Journal
	storage Storage
	log     *slog.Logger

	loading atomic.Bool   // a goroutine has begun to load the stored events
	loaded  chan struct{} // closed when the stored events are loaded

	work  sync.Mutex // serializes the processing of entries
	mu    sync.Mutex // guards inbox
	inbox []Applied
	wake  chan struct{}

	began  time.Time   // when the Recorder was created; older events are replays, and are not logged again
	last   *cib.CIB    // the CIB after the last processed entry
	missed chan string // see Missed
	grown  int         // bytes appended since the file was rewritten
	failed bool        // the last write has failed, and that was logged
}

// Storage keeps a journal across a restart of the daemon.
type Storage interface {
	Load() ([]api.HistoryEvent, error)
	// Append adds to the stored events, and Replace overwrites them.
	Append([]api.HistoryEvent) error
	Replace([]api.HistoryEvent) error
}

// NewRecorder returns a Recorder that persists its journal in storage, or only in memory if that is nil. It reads nothing yet.
func NewRecorder(storage Storage, log *slog.Logger) *Recorder {
	return &Recorder{Journal: NewJournal(), storage: storage, log: log, began: time.Now(),
		loaded: make(chan struct{}), wake: make(chan struct{}, 1), missed: make(chan string, 1)}
}

// Observe queues the next applied entry. It never blocks.
func (r *Recorder) Observe(a Applied) {
	r.mu.Lock()
	if last := len(r.inbox) - 1; last >= maxWaiting {
		a.Before = r.inbox[last].Before
		r.inbox = r.inbox[:last]
	}
	r.inbox = append(r.inbox, a)
	r.mu.Unlock()
	wake.Nudge(r.wake)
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

// CatchUp records all entries that were passed to Observe before the call.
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
		if a.Before != r.last { // a gap: the daemon has just started, or a Raft snapshot has replaced some entries
			select {
			case r.missed <- r.Newest():
			default: // an earlier gap is still pending, and its fetch covers this one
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

// The daemon's log levels in addition to those of slog.
const (
	// LevelFact marks a machine-readable record of something that an event also describes in words.
	LevelFact = slog.LevelInfo - 1
	// LevelNotable marks what an administrator should know even though the cluster handles it: a lost node, a fencing, a
	// failure, a blocked resource. Only [slog.LevelError] is higher, and means that somebody must act.
	LevelNotable = slog.LevelWarn + 2
)

func levelOf(e api.HistoryEvent) slog.Level {
	if e.Warning {
		return LevelNotable
	}
	return slog.LevelInfo
}

// Missed signals a gap in the entries. The value is the ID of the last event before it; fetch later ones from other nodes.
func (r *Recorder) Missed() <-chan string { return r.missed }

// Learn adds events that were fetched from another node.
func (r *Recorder) Learn(events []api.HistoryEvent) {
	r.journal()
	r.work.Lock()
	defer r.work.Unlock()
	r.record(events)
}

// DetachFromLog gives the events after a log index IDs that belong to no entry. Call it before the log is discarded. The
// log that replaces it has other entries at those indexes, whose events would be taken for known ones, or sort before
// the old ones.
func (r *Recorder) DetachFromLog(lastSharedIndex uint64) error {
	r.CatchUp()
	r.work.Lock()
	defer r.work.Unlock()
	all := r.renumberAfter(lastSharedIndex)
	if r.storage == nil {
		return nil
	}
	return r.storage.Replace(all)
}

// record adds events to the journal and the storage, and returns the new ones. The caller holds r.work.
func (r *Recorder) record(events []api.HistoryEvent) []api.HistoryEvent {
	fresh, late := r.add(events)
	if len(fresh) == 0 || r.storage == nil {
		return fresh
	}
	for _, e := range fresh {
		r.grown += size(e)
	}
	var err error
	if late || r.grown > maxBytes { // the file must stay sorted and bounded, so rewrite it
		all, _ := r.List(api.EventQuery{}, nil)
		err = r.storage.Replace(all)
		r.grown = 0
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
