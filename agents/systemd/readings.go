package systemd

import (
	"context"
	"slices"
	"sync"
	"time"

	"systole/agents/internal/proc"
	"systole/resources"
)

// This file lets a monitor reuse the state of a unit. Reading it costs systemd, the bus and this daemon far more than the check of
// the server does.

// readingLasts bounds how late a monitor learns of a change that neither ends the main process nor fails the check.
const readingLasts = 10 * time.Second

// Readings has the last state of each running unit. The zero value is ready, and safe for concurrent use.
type Readings struct{ byUnit sync.Map }

// reading is the state of a unit, and when it was read from systemd.
type reading struct {
	state State
	at    time.Time
}

func (r *Readings) forget(unit string) {
	if r != nil {
		r.byUnit.Delete(unit)
	}
}

// isReusable reports whether the reading is young, and the unit's main process still lives.
func (r reading) isReusable() bool {
	return time.Since(r.at) < readingLasts && len(proc.Living([]int{r.state.MainPID})) > 0
}

// recentState returns the state of the unit, as [Agent.settled] reads it from systemd. A recurring monitor gets the
// last reading instead, if that is reusable.
func (a *Agent) recentState(ctx context.Context, bus Bus, op resources.Op) (State, error) {
	if a.cfg.Readings == nil || op.Interval == 0 {
		return a.settled(ctx, bus, op)
	}
	last, _ := a.cfg.Readings.byUnit.Load(a.unit)
	if r, isKnown := last.(reading); isKnown && r.isReusable() {
		return r.state, nil
	}
	a.cfg.Readings.forget(a.unit)
	st, err := a.settled(ctx, bus, op)
	runsSteadily := st.Active == "active" && st.Job == 0 && st.MainPID != 0 // systemd has no job queued for it
	mayBeKept := runsSteadily && slices.Contains(st.DropIns, a.dropIn())    // and has loaded our drop-in
	if err == nil && mayBeKept {
		a.cfg.Readings.byUnit.Store(a.unit, reading{st, time.Now()})
	}
	return st, err
}
