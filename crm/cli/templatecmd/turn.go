package templatecmd

import (
	"context"
	"io"
	"slices"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/consensus/wake"
	"systole/crm/service/inspect"
)

// This file lets only one crm template at a time change the cluster's sites, since a script may start one on each
// machine at once. There is no cluster-wide lock for that. Each machine has a lock file, and an inspection shows who
// holds them:
//
//   - A command takes its own machine's lock first, and then inspects the others. Of two, at least one sees the other.
//   - If they see each other, the one whose machine is later in the alphabet releases its lock, and waits.

// The pause between two looks at a busy machine doubles from the first of these to the second.
const (
	firstTurnPause   = 500 * time.Millisecond
	longestTurnPause = 4 * time.Second
)

// awaitTurn waits until no other command or job works on any machine, and returns this machine's lock, which keeps them
// out until it is closed. It leaves s with an inspection that shows all that the earlier ones have done.
func (s *session) awaitTurn(ctx context.Context, q inspect.Questions) (lock io.Closer, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, busyTimeout,
		exit.Errorf(exit.Timeout, "another crm template is still running; try again when it has finished"))
	defer cancel()
	if inspect.CommandLock.IsHeld(inspect.AnswersDir) {
		s.noteWaiting(s.Here)
	}
	givesWay := false // true while a machine that is earlier in the alphabet is busy
	for {
		if lock == nil && !givesWay {
			if lock, err = inspect.CommandLock.Hold(ctx, inspect.AnswersDir); err != nil {
				return nil, s.explainLockError(ctx, err)
			}
		}
		err = s.inspectCluster(ctx, q)
		busy := slices.IndexFunc(s.Machines, s.isBusy) // the first by name, because the machines are sorted
		anyIsBusy := busy >= 0
		holdsLock := lock != nil
		if err == nil && !anyIsBusy && holdsLock {
			return lock, nil
		}
		givesWay = anyIsBusy && s.Machines[busy].Node < s.Here
		mustRelease := givesWay || err != nil
		if holdsLock && mustRelease {
			lock.Close()
			lock = nil
		}
		if err != nil {
			return nil, err
		}
		if anyIsBusy {
			s.waitFor(ctx, s.Machines[busy].Node) // the next inspection fails if ctx has ended
		}
	}
}

// waitFor returns when a node is no longer the first that is busy, or cannot be inspected. It asks no questions, since
// full inspections would slow down the work that it waits for.
func (s *session) waitFor(ctx context.Context, node string) {
	s.noteWaiting(node)
	for pause := firstTurnPause; wake.Sleep(ctx, pause); pause = min(2*pause, longestTurnPause) {
		machines, err := inspect.Cluster(ctx, s.client, inspect.Questions{})
		busy := slices.IndexFunc(machines, s.isBusy)
		if err != nil || busy < 0 || machines[busy].Node != node {
			return
		}
	}
}

// isBusy reports whether a job, or a command other than this one, works on a machine.
func (s *session) isBusy(m inspect.Machine) bool {
	hasOtherCommand := m.HasCommand && m.Node != s.Here
	return m.HasJob || hasOtherCommand
}

// explainLockError prefers the daemon's refusal of a user other than root to an error about a file.
func (s *session) explainLockError(ctx context.Context, err error) error {
	if _, refusal := inspect.Cluster(ctx, s.client, inspect.Questions{}); refusal != nil && ctx.Err() == nil {
		err = refusal
	}
	return source.WithExitCode(err)
}

func (s *session) noteWaiting(node string) {
	if !s.hasNotedWaiting {
		s.Info("waiting for crm template on %s", node)
	}
	s.hasNotedWaiting = true
}
