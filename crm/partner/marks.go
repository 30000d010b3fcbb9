package partner

import (
	"context"
	"errors"
	"time"

	"systole/crm/controller"
	"systole/crm/store"
	"systole/crm/wake"
)

// This file keeps the marks that the next run of the daemon must know. Two of them hold for one boot only, so the disk has the number of that boot.

// The names of the store's notes.
const (
	noteArmed = "armed"
	noteDirty = "dirty"
	noteSince = "alone"
	noteProbe = "probe" // only shows that the disk takes writes
)

// Marks are what earlier runs of the daemon have noted.
type Marks struct {
	// Armed (rule P2) is true from the decision to arm until the disk has the opposite.
	Armed bool
	Dirty bool   // rule P9
	Since uint64 // when this machine last went alone
}

// ReadMarks reads the marks for a run of the daemon.
func ReadMarks(s *store.Store, incarnation uint64) (Marks, error) {
	armed, err1 := s.Note(noteArmed)
	dirty, err2 := s.Note(noteDirty)
	since, err3 := s.Note(noteSince)
	return Marks{armed == controller.Boot(incarnation), dirty == controller.Boot(incarnation), since}, errors.Join(err1, err2, err3)
}

// mark writes a note that holds for this boot.
func (p *Partner) mark(name string, on bool) error {
	if on {
		return p.cfg.Store.SetNote(name, controller.Boot(p.cfg.Incarnation))
	}
	return p.cfg.Store.SetNote(name, 0)
}

// retryAfter is the pause after a step has failed.
const retryAfter = time.Second

// insist repeats a step until it succeeds, and says whether it has.
func (p *Partner) insist(ctx context.Context, what string, step func() error) bool {
	said := ""
	return wake.Until(ctx, retryAfter, func() bool {
		err := step()
		if err != nil && ctx.Err() == nil && err.Error() != said {
			said = err.Error()
			p.cfg.Log.Error(what+" failed; retrying", "err", err)
		}
		return err == nil
	})
}

// keepArmed keeps the mark on the disk as the loop wants it.
func (p *Partner) keepArmed(ctx context.Context) {
	for wanted := true; p.insist(ctx, "saving the pair's state to disk", func() error { return p.mark(noteArmed, wanted) }); wanted = !wanted {
		p.change(func() { p.marks.Armed = wanted || p.wanted })
		if !p.await(ctx, func() bool { return p.wanted != wanted }) {
			return
		}
	}
}

func (p *Partner) dirty() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.marks.Dirty
}
