package dbserver

import (
	"context"
	"fmt"
	"time"

	"systole/agents/internal/hangcheck"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

// This file monitors the server. Package hangcheck decides whether a server that does not answer is busy or hung.

// minSilenceLimit is longer than the usual pause for a snapshot or a checkpoint.
const minSilenceLimit = 15 * time.Second

// silenceLimit returns how long a server may neither answer nor make progress. A single server gets nearly the whole
// timeout, because a restart means crash recovery. A replicated one gets less, because a replica can take over.
func silenceLimit(ctx context.Context, op resources.Op) time.Duration {
	if Promotable(op) {
		return max(minSilenceLimit, op.Timeout/3)
	}
	return max(hangcheck.LongRound(ctx), timing.Remaining(ctx)-timing.QueryTimeout)
}

// Monitor checks that the server answers and, from check level 10 on, that it can read TestTable. It returns the dialect.
func (s Server) Monitor(ctx context.Context, op resources.Op) (d dialect.Dialect, err error) {
	if op.Action == resources.ActionNotify { // be quick: a switchover waits for this, and a monitor follows
		return s.Ping(ctx)
	}
	s.AnswerWithin = timing.Remaining(ctx)
	err = s.Diagnosis.Ping(ctx, silenceLimit(ctx, op), func(ctx context.Context) (err error) {
		d, err = s.Ping(ctx)
		return markBusy(err)
	})
	if err != nil || op.CheckLevel < 10 {
		return d, err
	}
	return d, s.Diagnosis.Page(ctx, silenceLimit(ctx, op), func(ctx context.Context) error { return markBusy(s.readTable(ctx)) })
}

// recovered reports whether a server that was found hung answers again, and so deserves a clean shutdown.
func (s Server) recovered(ctx context.Context) bool {
	_, err := s.Ping(ctx)
	return err == nil
}

func (s Server) readTable(ctx context.Context) error {
	c := s.Connect()
	defer c.Close()
	err := c.LimitLockWait(ctx)
	if err == nil {
		_, err = c.Value(ctx, "SELECT COUNT(*) FROM "+s.TestTable)
	}
	if err != nil {
		return fmt.Errorf("cannot read the table %s: %w", s.TestTable, err)
	}
	return nil
}

// markBusy wraps the errors that mean "too many connections" or "locked", so that they do not count as failures.
func markBusy(err error) error {
	switch {
	case session.IsTooManyConnections(err):
		return hangcheck.TooManyClients(fmt.Errorf(session.NoRoom, err))
	case session.IsLockTimeout(err):
		return hangcheck.TurnedAway(fmt.Errorf("another client, such as a backup, holds a lock (%w)", err))
	}
	return err
}
