// Package wake has small helpers with which goroutines sleep, poll and wake each other. Waking another never blocks.
package wake

import (
	"context"
	"sync"
	"time"
)

// Sleep waits for d. It returns false if ctx ended before.
func Sleep(ctx context.Context, d time.Duration) bool { return Doze(ctx, d, nil) }

// Next waits for the next whole multiple of an interval on the clock, so that loops with the same interval wake the
// daemon only once. It returns false if ctx ended before.
func Next(ctx context.Context, interval time.Duration) bool {
	now := time.Now()
	return Sleep(ctx, now.Truncate(interval).Add(interval).Sub(now))
}

// On waits until a channel is ready. It returns false if ctx ended before.
func On(ctx context.Context, ready <-chan struct{}) bool {
	select {
	case <-ctx.Done():
		return false
	case <-ready:
		return true
	}
}

// Doze is a [Sleep] that ends early, and returns true, when nudged is ready.
func Doze(ctx context.Context, d time.Duration, nudged <-chan struct{}) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-nudged:
		return true
	case <-t.C:
		return true
	}
}

// Until calls done at once, and again after each pause, until it returns true. It returns false if ctx ended before.
func Until(ctx context.Context, pause time.Duration, done func() bool) bool {
	for !done() {
		if !Sleep(ctx, pause) {
			return false
		}
	}
	return true
}

// Within is an [Until] that also returns false when the timeout has expired.
func Within(ctx context.Context, timeout, pause time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return Until(ctx, pause, done)
}

// Nudge does a non-blocking send on a channel with a buffer of one. If a signal is waiting already, it does nothing.
func Nudge(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Bell is a broadcast signal, like a sync.Cond that can be used in a select. The zero value is ready.
type Bell struct {
	mu sync.Mutex
	c  chan struct{}
}

// Wait returns a channel that is closed by the next call of Ring.
func (b *Bell) Wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c == nil {
		b.c = make(chan struct{})
	}
	return b.c
}

// Awaited reports whether anybody has called Wait since the last Ring.
func (b *Bell) Awaited() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.c != nil
}

// Ring wakes those who have called Wait since the last Ring.
func (b *Bell) Ring() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c != nil {
		close(b.c)
		b.c = nil
	}
}
