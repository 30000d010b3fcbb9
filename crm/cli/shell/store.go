package shell

import (
	"context"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/admin/preview"
	"systole/crm/admin/source"
	"systole/crm/config/cib"
	record "systole/crm/consensus/command"
	"systole/crm/service/inquiry"
)

// proposal is a configuration change for [Shell.store].
type proposal struct {
	source.Change
	edit func(root *cib.Element) (*cib.Element, error) // computes the new CIB; it is called again after a conflict
	// afterwards adds what the command changes in the status after the commit, for the preview. It may be nil.
	afterwards func(root *cib.Element) *cib.Element
	// mayBeOld is true if the change comes from the history, a file or a shadow CIB, and is not typed object by object.
	mayBeOld bool
	overrides
	goals []goal.Goal // checked with -w
}

// store commits a proposal. Every configuration that the shell edits is written here, so this is the one place that
// applies [Shell.guard], --dry-run and -w. after is nil unless the change was committed or previewed. An error with a
// non-nil after is a missed goal or failed wait of -w, or the refusal that a dry run would have met.
func (sh *Shell) store(ctx context.Context, to *source.Source, p proposal) (after *cib.CIB, err error) {
	p.DryRun = sh.opts.dryRun
	p.Notice = func(text string) { sh.Warn("%s", text) }
	var refused error
	before, after, err := to.Update(ctx, p.Change, func(root *cib.Element) (*cib.Element, error) {
		next, err := p.edit(root)
		if err != nil {
			return nil, err
		}
		refused = sh.guard(ctx, to, root, next, p)
		if p.DryRun {
			return next, nil // print the preview first, and return the refusal afterwards
		}
		if refused != nil {
			return nil, refused
		}
		return next, preview.CheckConfirmed(ctx, to, p.changeOf(root, next, sh.Now()))
	})
	switch {
	case err != nil:
		return nil, err
	case !p.DryRun:
		return after, sh.await(ctx, to, before.Root(), p.goals...)
	}
	if err := sh.printPreview(ctx, to, p.changeOf(before.Root(), after.Root(), sh.Now())); err != nil {
		return nil, err
	}
	return after, refused
}

func (p proposal) changeOf(before, after *cib.Element, now time.Time) inquiry.Case {
	if p.afterwards != nil {
		after = p.afterwards(after)
	}
	return inquiry.Case{Before: before, After: after, Now: now}
}

func (sh *Shell) printPreview(ctx context.Context, from *source.Source, change inquiry.Case) error {
	text, err := preview.Of(ctx, from, change)
	sh.IO.Printf("%s", text)
	return err
}

// previewStatusChange is the dry run of a command that changes only the status, as the log entries do. It needs no quorum.
func (sh *Shell) previewStatusChange(ctx context.Context, entries ...record.Entry) error {
	base, err := sh.Source.ReadLocal(ctx)
	if err != nil {
		return err
	}
	return sh.printPreview(ctx, sh.Source, inquiry.Case{Before: base.Root(), After: applied(base.Root(), entries), Now: sh.Now()})
}

// applied returns a CIB after some log entries. One that is refused changes nothing.
func applied(root *cib.Element, entries []record.Entry) *cib.Element {
	c, err := cib.FromRoot(root)
	if err != nil {
		return root
	}
	for _, e := range entries {
		c, _ = record.Apply(c, e)
	}
	return change.With(root, root.Child("status"), c.Status())
}

// update commits edit at once, bypassing the draft. The commands outside "crm configure" use it.
func (sh *Shell) update(ctx context.Context, comment string, edit func(root *cib.Element) (*cib.Element, error), goals ...goal.Goal) error {
	_, err := sh.store(ctx, sh.Source, proposal{Change: source.Change{Client: "crm " + comment}, edit: edit, goals: goals})
	return err
}
