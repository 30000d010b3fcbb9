package fencesetup

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"systole/crm/consensus/wake"
)

// This file serializes setups, so that one does not undo what another relies on. Automation may run them on all nodes at once.

// lockTTL is how long a lock lasts without renewal, as after the command was killed.
const lockTTL = 30 * time.Second

type lock struct {
	mu     sync.Mutex
	holder string
	until  time.Time
}

// lockRequest acquires, renews or releases one daemon's lock. Holder is a random ID of the command.
type lockRequest struct {
	Holder  string
	Release bool
}

func (l *lock) claim(_ context.Context, c lockRequest) (granted bool, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.Holder != l.holder && time.Now().Before(l.until) {
		return false, nil
	}
	l.holder = c.Holder
	l.until = time.Now().Add(lockTTL)
	if c.Release {
		l.until = time.Time{}
	}
	return true, nil
}

// Lock acquires the locks of all nodes, and renews them until release is called. It calls waiting once if another setup holds them.
// A setup may reload a daemon, which then forgets its lock. That is why all nodes are locked, and errors during the wait are retried.
func (c Client) Lock(ctx context.Context, nodes []string, waiting func()) (release func(), _ error) {
	mine := lockRequest{Holder: rand.Text()}
	granted, err := c.claimAll(ctx, nodes, mine)
	if err == nil && !granted {
		waiting()
	}
	for err == nil && !granted {
		if !wake.Sleep(ctx, time.Second) {
			return nil, context.Cause(ctx)
		}
		err = eventually(ctx, func() (err error) {
			granted, err = c.claimAll(ctx, nodes, mine)
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	holding, stop := context.WithCancel(context.WithoutCancel(ctx))
	var renewer sync.WaitGroup
	renewer.Go(func() {
		for wake.Sleep(holding, time.Second) {
			c.sendToAll(ctx, nodes, mine)
		}
		c.sendToAll(ctx, nodes, lockRequest{Holder: mine.Holder, Release: true})
	})
	return func() {
		stop()
		renewer.Wait()
	}, nil
}

// claimAll takes all locks or none.
func (c Client) claimAll(ctx context.Context, nodes []string, mine lockRequest) (granted bool, _ error) {
	for i, node := range nodes {
		if granted, err := request[bool](ctx, c, node, "lock", mine); !granted {
			c.sendToAll(ctx, nodes[:i], lockRequest{Holder: mine.Holder, Release: true})
			return false, err
		}
	}
	return true, nil
}

// sendToAll renews or releases the locks. It ignores errors: renewals are repeated, and a lock that is not released expires.
func (c Client) sendToAll(ctx context.Context, nodes []string, mine lockRequest) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockTTL/3)
	defer cancel()
	for _, node := range nodes {
		_, _ = request[bool](ctx, c, node, "lock", mine)
	}
}
