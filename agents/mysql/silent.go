package mysql

import (
	"context"
	"fmt"
	"sync"
	"time"

	"systole/agents/internal/silence"
	"systole/resources"
)

// This file applies the rule of package silence to a database server.

func (a Agent) diagnosis(s server, op resources.Op) silence.Server {
	process := sync.OnceValue(func() int {
		p, _ := s.running()
		return p.PID
	})
	return silence.Server{
		Dir: a.Dir, Op: op, Kind: silence.Database,
		Processes: func() []int { return []int{process()} },
		Spare:     func(context.Context) bool { return promotable(op) },
	}
}

// leastRound outlasts the usual pause of a snapshot or a checkpoint.
const leastRound = 15 * time.Second

// round is how long a server may be silent without progress. A single server gets nearly all of the monitor's time, because its
// clients would have to wait for a crash recovery. A replicated one has a successor ready.
func round(ctx context.Context, op resources.Op) time.Duration {
	if promotable(op) {
		return max(leastRound, op.Timeout/3)
	}
	return max(silence.Most(ctx), remaining(ctx)-askWithin)
}

// check is the part of a monitor that single and replicated servers share.
func (s server) check(ctx context.Context, op resources.Op) (d dialect, err error) {
	if op.Action == resources.ActionNotify { // a move waits for it, and a monitor follows
		return s.monitor(ctx)
	}
	s.answerWithin = remaining(ctx)
	err = s.diagnosis.Ping(ctx, round(ctx, op), func(ctx context.Context) (err error) {
		d, err = s.monitor(ctx)
		return excused(err)
	})
	if err != nil || op.CheckLevel < 10 {
		return d, err
	}
	return d, s.diagnosis.Page(ctx, round(ctx, op), func(ctx context.Context) error { return excused(s.readTable(ctx)) })
}

// recovered tells whether a server that was found hung answers again, and so deserves a clean shutdown.
func (s server) recovered(ctx context.Context) bool {
	_, err := s.monitor(ctx)
	return err == nil
}

func (s server) readTable(ctx context.Context) error {
	c := s.local()
	defer c.Close()
	err := c.exec(ctx, fmt.Sprintf("SET SESSION lock_wait_timeout=%d", lockWait))
	if err == nil {
		_, err = c.word(ctx, "SELECT COUNT(*) FROM "+s.table)
	}
	if err != nil {
		return fmt.Errorf("cannot read the table %s: %w", s.table, err)
	}
	return nil
}

// excused marks the answers with which a server says that it is busy.
func excused(err error) error {
	switch {
	case crowded(err):
		return silence.NoRoom(fmt.Errorf(noRoom, err))
	case timedOut(err):
		return silence.TurnedAway(fmt.Errorf("another client, such as a backup, holds a lock (%w)", err))
	}
	return err
}
