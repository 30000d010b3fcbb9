package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/timing"
)

// This file makes a server read-only and disconnects its clients. A "sealed" server refuses even administrators' writes.

// WhileAdmitted calls write. If the server is sealed, it unseals it first, and seals it again afterwards.
func (c *Session) WhileAdmitted(ctx context.Context, write func() error) error {
	sealed, err := c.Value(ctx, dialect.AskSealed[c.Dialect])
	if err != nil {
		return err
	}
	if !optionfile.IsOn(sealed) {
		return write()
	}
	if err := c.Exec(ctx, dialect.Unseal[c.Dialect]); err != nil {
		return err
	}
	err = write()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timing.QueryTimeout)
	defer cancel()
	return errors.Join(err, c.RefuseWrites(ctx))
}

// LockWait is how long, in seconds, writers may hold locks before their connections are killed.
const LockWait = 2

// LimitLockWait makes the session's statements give up after [LockWait].
func (c *Session) LimitLockWait(ctx context.Context) error {
	return c.Exec(ctx, fmt.Sprintf("SET SESSION lock_wait_timeout=%d", LockWait))
}

// RefuseWrites seals the server, or makes it read-only if its version cannot be sealed.
func (c *Session) RefuseWrites(ctx context.Context) error {
	err := c.Exec(ctx, dialect.Seal[c.Dialect])
	if HasCode(err, 1231) { // MariaDB before 12.0 does not know the value
		err = c.Exec(ctx, "SET GLOBAL read_only=ON")
	}
	return err
}

// AdmitAgent unseals the server, so that the agent can write its tables. The server stays read-only for ordinary users.
func (c *Session) AdmitAgent(ctx context.Context) error {
	sealed, err := c.Value(ctx, dialect.AskSealed[c.Dialect])
	if err != nil || !optionfile.IsOn(sealed) {
		return err
	}
	return c.Exec(ctx, dialect.Unseal[c.Dialect])
}

// Kill ends the threads that meet a condition.
func (c *Session) Kill(ctx context.Context, condition string) error {
	threads, err := c.Rows(ctx, "SELECT id AS id FROM information_schema.processlist WHERE "+condition)
	for _, thread := range threads {
		_ = c.Exec(ctx, "KILL "+thread["id"]) // it may just have ended
	}
	return err
}

// EndClients kills the connections of all current clients, and waits up to LockWait for them to end. A long transaction
// may still be rolling back afterwards.
func (c *Session) EndClients(ctx context.Context) error {
	var ended map[string]bool // the ids of the connections killed in the first round
	for until := time.Now().Add(LockWait * time.Second); ; {
		users, err := c.Rows(ctx, "SELECT id AS id FROM information_schema.processlist WHERE id <> CONNECTION_ID() AND user <> 'system user' AND command NOT LIKE 'Binlog Dump%' AND command <> 'Daemon'")
		if err != nil {
			return err
		}
		if ended == nil {
			ended = map[string]bool{}
			for _, u := range users {
				ended[u["id"]] = true
				_ = c.Exec(ctx, "KILL "+u["id"]) // it may just have ended
			}
		}
		if time.Now().After(until) || !slices.ContainsFunc(users, func(u map[string]string) bool { return ended[u["id"]] }) {
			return nil
		}
		if !retry.Sleep(ctx, timing.PollInterval) {
			return context.Cause(ctx)
		}
	}
}
