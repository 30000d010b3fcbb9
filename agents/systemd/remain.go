package systemd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/agents/internal/daemon"
	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
)

// This file detects the death of a daemon whose unit stays active (RemainAfterExit=yes, as for an init script). Such a
// unit may also just run a job and exit, so the agent classifies its processes by their age and ports, and reports only
// the death of a process that it has classified as a daemon.

const (
	// candidateAge excludes processes that exit a moment after the start, such as a logger.
	candidateAge = 500 * time.Millisecond
	// A process without a port counts as a daemon at these ages. Type=forking announces one, so it takes less.
	forkedDaemonAge = 5 * time.Second
	daemonAge       = 30 * time.Second
	// respawnGrace is how long a daemon that replaces itself may leave the unit empty.
	respawnGrace = time.Second
	// recoveryWindow is how soon after a server's death a new run of the unit counts as its recovery.
	recoveryWindow = time.Minute
)

// processKind classifies what a run of a unit has left running. The values are stored in a state file.
type processKind string

const (
	undecided      processKind = ""         // at most a process that may soon end
	noProcess      processKind = "nobody"   // long after the start, there was no process
	candidate      processKind = "newcomer" // a process that may be a daemon, or a job in the background
	job            processKind = "job"      // a background job: the candidate of an earlier run exited early
	portlessDaemon processKind = "daemon"   // an old process without a port
	portServer     processKind = "server"   // a daemon with a port
)

func (o processKind) isDaemon() bool { return o == portlessDaemon || o == portServer }

func (o processKind) mustLive() bool { return o.isDaemon() || o == candidate }

// after returns the kind to record when a new sample is classified as seen. Once decided, a kind changes only to a daemon.
func (o processKind) after(seen processKind) processKind {
	if o == undecided || seen.isDaemon() {
		return seen
	}
	return o
}

type runRecord struct {
	Invocation string
	Occupant   processKind // what the run has left running
	// Oldest is the unit's oldest process, which is tracked even if it leaves the control group.
	Oldest proc.Birth
	// Died is when the daemon was found dead; zero while it lives.
	Died time.Time
}

// forRun returns the record for the unit's current run. A new run inherits what the previous run has shown.
func (o runRecord) forRun(st State) runRecord {
	switch {
	case o.Invocation == st.Invocation:
		return o
	case o.Occupant == portServer && st.Since.Sub(o.Died).Abs() < recoveryWindow: // a recovery must bring the server back
		return runRecord{Invocation: st.Invocation, Occupant: portServer}
	case o.Occupant.isDaemon() && o.Died.IsZero(): // an ordinary restart, after which a daemon is expected again
		return runRecord{Invocation: st.Invocation, Occupant: candidate}
	case o.Occupant == job, o.Occupant == candidate && !o.Died.IsZero(): // do not restart a unit twice for a job's normal exit
		return runRecord{Invocation: st.Invocation, Occupant: job}
	}
	return runRecord{Invocation: st.Invocation}
}

// classify returns the kind of a unit's processes, from the age of the oldest and from whether any listens on a port.
func (st State) classify(age time.Duration, listens bool) processKind {
	switch {
	case listens:
		return portServer
	case st.MainPID != 0 && !st.launch.forking: // Type=simple also serves for a long job
		return undecided
	case age >= daemonAge, st.launch.forking && age >= forkedDaemonAge:
		return portlessDaemon
	case age >= candidateAge:
		return candidate
	}
	return undecided
}

// hidesDeath reports whether systemd would keep the unit active without a process.
func (st State) hidesDeath() bool { return st.Active == "active" && st.launch.remains }

func (a *Agent) runRecord() stateFile[runRecord] {
	return stateFile[runRecord]{a.cfg.StateDir, "occupancy-" + a.unit}
}

// lostDaemon samples the processes of an active unit, updates its record, and reports whether its daemon has died.
func (a *Agent) lostDaemon(st State) bool {
	if !st.hidesDeath() {
		return false
	}
	past, _ := a.runRecord().read()
	now := past.forRun(st)
	pids := a.processes(st, now)
	switch oldest, found := oldestOf(pids); {
	case found:
		now.Oldest, now.Died = oldest, time.Time{}
		if !now.Occupant.isDaemon() {
			now.Occupant = now.Occupant.after(st.classify(oldest.Age(), daemon.AnyListens(pids)))
		}
	case len(pids) > 0: // they have just ended, and may have left others
	case now.Occupant.mustLive() && now.Died.IsZero():
		now.Died = time.Now()
	case now.Occupant == undecided && time.Since(st.Since) > daemonAge:
		now.Occupant = noProcess
	}
	if now != past {
		a.runRecord().write(now)
	}
	return !now.Died.IsZero()
}

// processes returns the processes in the unit's control group or, if it is empty, those that have left it. su(1) moves its
// command to a login session, where only the environment shows which unit has started the command.
func (a *Agent) processes(st State, known runRecord) []int {
	if pids := a.members(st); len(pids) > 0 || known.Occupant == noProcess || known.Occupant == job {
		return pids
	}
	if known.Oldest.Lives() {
		return []int{known.Oldest.PID}
	}
	units, _ := proc.Systemd()
	inSessions := units.MembersOfAny(func(unit string) bool { return strings.HasPrefix(unit, "session-") })
	return slices.DeleteFunc(inSessions, func(pid int) bool { return !proc.StartedWithEnv(pid, "INVOCATION_ID="+st.Invocation) })
}

func (a *Agent) members(st State) []int {
	if a.cfg.members != nil {
		return a.cfg.members()
	}
	return st.members()
}

func oldestOf(pids []int) (oldest proc.Birth, found bool) {
	for _, pid := range pids {
		if birth, alive := proc.BirthOf(pid); alive && (!found || birth.SinceBoot < oldest.SinceBoot) {
			oldest, found = birth, true
		}
	}
	return oldest, found
}

// checkAlive fails if the daemon of an active unit has died, and is not replaced within respawnGrace. It may return
// errChanged.
func (a *Agent) checkAlive(ctx context.Context, bus Bus, st State) error {
	if !a.lostDaemon(st) {
		return nil
	}
	retry.Sleep(ctx, time.Until(waitDeadline(ctx, respawnGrace)))
	now, err := bus.State(ctx, a.unit)
	switch {
	case err != nil:
		return err
	case now.Invocation != st.Invocation || !a.lostDaemon(now):
		return errChanged
	}
	return fmt.Errorf("unit %s is active, but %s", a.unit, now.withLogExcerpt(ctx, "all its processes have ended"))
}
