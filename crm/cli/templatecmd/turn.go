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

// This file lets only one command at a time change the cluster's sites. A script may start one on each machine at once.

const turnPollInterval = 500 * time.Millisecond

// awaitTurn waits until no other command or job works on any machine, and keeps them out until the result is closed.
// A command takes its own machine's lock first, and then looks at the others, so of two, at least one sees the other.
// It leaves s with an inspection that shows all that the earlier ones have done.
func (s *session) awaitTurn(ctx context.Context, q inspect.Questions) (turn io.Closer, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, busyTimeout,
		exit.Errorf(exit.Timeout, "another crm template is still running; try again when it has finished"))
	defer cancel()
	if inspect.CommandLock.IsHeld(inspect.AnswersDir) {
		s.noteWaiting(s.Here)
	}
	givesWay := false
	for {
		if turn == nil && !givesWay {
			if turn, err = inspect.CommandLock.Hold(ctx, inspect.AnswersDir); err != nil {
				return nil, s.explainLockError(ctx, err)
			}
		}
		err = s.inspectCluster(ctx, q)
		lockHolder := slices.IndexFunc(s.Machines, func(m inspect.Machine) bool {
			return m.HasJob || m.HasCommand && m.Node != s.Here
		})
		if err == nil && lockHolder < 0 && turn != nil {
			return turn, nil
		}
		// The machines are sorted by name. One that comes earlier keeps its lock while it waits.
		givesWay = lockHolder >= 0 && s.Machines[lockHolder].Node < s.Here
		if turn != nil && (givesWay || err != nil) {
			turn.Close()
			turn = nil
		}
		if err != nil {
			return nil, err
		}
		if lockHolder >= 0 {
			s.noteWaiting(s.Machines[lockHolder].Node)
			wake.Sleep(ctx, turnPollInterval) // the next inspection fails if ctx has ended
		}
	}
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
