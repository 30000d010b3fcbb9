package events

import (
	"systole/crm/api"
	"systole/crm/api/problem"
)

// This file loads the stored events on first use, so that a restarted daemon does not delay its first heartbeat.

// journal returns the journal. The first call loads the stored events, and concurrent calls wait for that.
func (r *Recorder) journal() *Journal {
	if r.loading.CompareAndSwap(false, true) {
		r.load()
		close(r.loaded)
	}
	<-r.loaded
	return r.Journal
}

func (r *Recorder) load() {
	if r.storage == nil {
		return
	}
	old, err := r.storage.Load()
	if err != nil {
		r.log.Warn("old events are missing on this node; fetching them from the other nodes", "err", err)
	}
	r.add(old)
}

// List loads the stored events if necessary, and calls [Journal.List].
func (r *Recorder) List(q api.EventQuery, resources []string) ([]api.HistoryEvent, <-chan struct{}) {
	return r.journal().List(q, resources)
}

// Newest loads the stored events if necessary, and calls [Journal.Newest].
func (r *Recorder) Newest() string { return r.journal().Newest() }

// OpenProblems loads the stored events if necessary, and calls [Journal.OpenProblems].
func (r *Recorder) OpenProblems() []problem.Problem { return r.journal().OpenProblems() }
