// Package silence lets the cluster tell agents that a network device leads nowhere, although it has a carrier.
// Such a device is "silent". The daemon fills a [List], and an agent asks that before it uses a device.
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

// The verdicts. The zero value means that nothing is known against the device.
const (
	// Unproven means that the device has been down, and the other node has not been heard on it since.
	// A resource may stay on it, but one that has left does not return yet.
	Unproven Verdict = iota + 1
	// CutOff means that no host answers on the device, while the other node reaches that network. It counts as down.
	CutOff
)

// List has the silent devices. The zero value is ready, and safe for concurrent use.
type List struct {
	mu       sync.Mutex
	byDevice map[string]Verdict
	// unchanged ends at the next change, by a call of signalChange. It is nil until somebody waits for that.
	unchanged    context.Context
	signalChange context.CancelFunc
}

// Set replaces the list. It never waits.
func (l *List) Set(byDevice map[string]Verdict) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unchanged != nil && !maps.Equal(byDevice, l.byDevice) {
		l.signalChange()
		l.unchanged = nil
	}
	l.byDevice = byDevice
}

func (l *List) verdictOn(device string) Verdict {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byDevice[device]
}

// MayStay returns nil if a resource may go on using a device, that is, unless the device is cut off.
// Its error wraps [links.ErrUnusable].
func (l *List) MayStay(device string) error {
	if l.verdictOn(device) == CutOff {
		return links.Unusable("device %s is cut off: no host answers on it, while the other node reaches that network", device)
	}
	return nil
}

// MayReturn is like [List.MayStay], for a resource that is to begin using a device. It also refuses an unproven one.
func (l *List) MayReturn(device string) error {
	if l.verdictOn(device) == Unproven {
		return links.Unusable("the other node has not been heard on %s since it was down", device)
	}
	return l.MayStay(device)
}

// Await is like [links.Await], but also calls changed after each change of the list.
func (l *List) Await(ctx context.Context, changed func() bool, isRelevant func(syscall.NetlinkMessage) bool, groups ...uint) bool {
	for ctx.Err() == nil {
		// A change of the list ends this wait, and the next one begins with a call of changed.
		wait, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(l.untilChange(), cancel)
		hasChanged := links.Await(wait, changed, isRelevant, groups...)
		stop()
		cancel()
		if hasChanged {
			return true
		}
	}
	return false
}

// untilChange returns a context that ends at the next change of the list.
func (l *List) untilChange() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unchanged == nil {
		l.unchanged, l.signalChange = context.WithCancel(context.Background())
	}
	return l.unchanged
}
