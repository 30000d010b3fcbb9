// Package silence lets the cluster tell agents that a network device leads nowhere, although it has a carrier.
package silence

import (
	"context"
	"maps"
	"sync"
	"syscall"

	"systole/agents/internal/links"
)

// Verdict is what the cluster has found on a device.
type Verdict int

const (
	Unproven Verdict = iota + 1 // it has been down, and what has left it does not return yet
	CutOff                      // it counts as down
)

// List has the silent devices. The zero value is ready, and safe for concurrent use.
type List struct {
	mu       sync.Mutex
	byDevice map[string]Verdict
	current  context.Context // ends at the next change; nil until somebody waits for that
	outdate  context.CancelFunc
}

// Set replaces the list. It never waits.
func (l *List) Set(byDevice map[string]Verdict) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current != nil && !maps.Equal(byDevice, l.byDevice) {
		l.outdate()
		l.current = nil
	}
	l.byDevice = byDevice
}

func (l *List) of(device string) Verdict {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byDevice[device]
}

// MayStay returns nil unless a device is cut off. Its error wraps [links.ErrUnusable].
func (l *List) MayStay(device string) error {
	if l.of(device) == CutOff {
		return links.Unusable("device %s is cut off: no host answers on it, while the other node reaches that network", device)
	}
	return nil
}

// MayReturn is like [List.MayStay], but also refuses a device that is unproven.
func (l *List) MayReturn(device string) error {
	if l.of(device) == Unproven {
		return links.Unusable("the other node has not been heard on %s since it was down", device)
	}
	return l.MayStay(device)
}

// Await is like [links.Await], but also calls changed after each change of the list.
func (l *List) Await(ctx context.Context, changed func() bool, isRelevant func(syscall.NetlinkMessage) bool, groups ...uint) bool {
	for ctx.Err() == nil {
		unchanged, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(l.untilChange(), cancel)
		hasChanged := links.Await(unchanged, changed, isRelevant, groups...)
		stop()
		cancel()
		if hasChanged {
			return true
		}
	}
	return false
}

func (l *List) untilChange() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current == nil {
		l.current, l.outdate = context.WithCancel(context.Background())
	}
	return l.current
}
