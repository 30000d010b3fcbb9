package systemd

import (
	"context"
	"time"

	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/resources"
)

// recheckInterval is the time between monitors while it is undecided whether a unit's process is a daemon.
const recheckInterval = time.Second

// Watch implements [resources.Watcher]. It returns true, to request a monitor, when the unit's main process exits. For a unit
// without a main process, it watches the oldest process.
func (a *Agent) Watch(ctx context.Context, _ resources.Op) bool {
	st, err := a.state(ctx)
	if err != nil {
		<-ctx.Done()
		return false
	}
	_, awaitsUpgrade := a.upgrade().read()
	if awaitsUpgrade || st.Active == "reloading" && st.MainPID == 0 { // there is no process to watch yet, so poll
		return retry.Sleep(ctx, retryInterval)
	}
	if st.phase() != running {
		return ctx.Err() == nil
	}
	past, _ := a.runRecord().read()
	known := past.forRun(st)
	pid := st.MainPID
	if pid == 0 {
		oldest, _ := oldestOf(a.processes(st, known))
		pid = oldest.PID
	}
	isYoung := time.Since(st.Since) < daemonAge+recheckInterval
	switch {
	case pid == 0:
		<-ctx.Done()
		return false
	case isYoung && st.hidesDeath() && !known.Occupant.isDaemon(): // each monitor classifies the process again
		return retry.Sleep(ctx, recheckInterval)
	}
	h, err := proc.Open(pid)
	if err != nil {
		return ctx.Err() == nil
	}
	defer h.Close()
	return h.Wait(ctx)
}

func (a *Agent) state(ctx context.Context) (State, error) {
	bus, err := a.cfg.dial(ctx)
	if err != nil {
		return State{}, err
	}
	defer bus.Close()
	return bus.State(ctx, a.unit)
}
