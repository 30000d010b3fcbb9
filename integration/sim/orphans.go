package sim

import (
	"context"
	"strings"
	"time"

	"systole/resources"
)

// orphan is an agent's script whose daemon was killed. It runs on to its end, but nobody gets its result.
type orphan struct {
	over  chan struct{}
	ended bool // it was killed before its end; guarded by world.mu
}

// outlive lets an operation go on after its daemon was killed, for the rest of its time.
func (a agent) outlive(ctx context.Context, op resources.Op, boot int, rest time.Duration) {
	o := &orphan{over: make(chan struct{})}
	mark := resources.Mark(ctx)
	a.w.mu.Lock()
	a.m.orphans[mark] = o
	a.w.mu.Unlock()
	a.w.note("operations that outlive their daemon")
	go func() {
		wait(context.Background(), rest)
		a.m.awake(context.Background())
		a.w.mu.Lock()
		defer a.w.mu.Unlock()
		if !o.ended && a.m.on && a.m.boot == boot {
			a.do(op, false)
		}
		delete(a.m.orphans, mark)
		close(o.over)
	}()
}

// outlived implements executor.Config.Outlived: it finds the orphans on the machine.
func (m *machine) outlived(prefix string) map[string]func(context.Context) error {
	w := m.c.world
	w.mu.Lock()
	defer w.mu.Unlock()
	found := make(map[string]func(context.Context) error)
	for mark, o := range m.orphans {
		if id, ours := strings.CutPrefix(mark, prefix); ours {
			found[id] = func(ctx context.Context) error {
				select {
				case <-o.over:
				case <-ctx.Done():
					w.mu.Lock()
					o.ended = true
					w.mu.Unlock()
				}
				return nil
			}
		}
	}
	return found
}
