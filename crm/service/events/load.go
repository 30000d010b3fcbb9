package events

import (
	"systole/crm/api"
	"systole/crm/command"
	"systole/crm/problem"
)

// This file loads the stored events on first use, so that a restarted daemon does not delay its first heartbeat.

// journal returns the journal with the stored events in it.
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

// List is [Journal.List], with the stored events.
func (r *Recorder) List(q api.EventQuery, resources []string) ([]api.HistoryEvent, <-chan struct{}) {
	return r.journal().List(q, resources)
}

// Newest is [Journal.Newest], with the stored events.
func (r *Recorder) Newest() string { return r.journal().Newest() }

// Unresolved is [Journal.Unresolved], with the stored events.
func (r *Recorder) Unresolved() []command.Told { return r.journal().Unresolved() }

// OpenProblems is [Journal.OpenProblems], with the stored events.
func (r *Recorder) OpenProblems() []problem.Problem { return r.journal().OpenProblems() }
