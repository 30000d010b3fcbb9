package ipvs

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"systole/agents/ipvs/control"
)

// eventsKept is how many events the status shows. The log has them all.
const eventsKept = 100

// events logs the director's events, and keeps the latest. It is safe for concurrent use.
type events struct {
	log *slog.Logger

	mu   sync.Mutex
	ring []control.Event
}

func (e *events) add(text string) {
	e.log.Info(text)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ring = append(e.ring, control.Event{Time: time.Now(), Text: text})
	if over := len(e.ring) - eventsKept; over > 0 {
		e.ring = slices.Delete(e.ring, 0, over)
	}
}

func (e *events) last() []control.Event {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.ring)
}
