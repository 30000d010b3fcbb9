package shell

import (
	"context"

	"systole/crm/admin/preview"
	"systole/crm/admin/source"
	"systole/crm/cib"
)

// proposal is a configuration change for [Shell.store].
type proposal struct {
	source.Change
	edit func(root *cib.Element) (*cib.Element, error) // computes the new CIB; it is called again after a conflict
	overrides
	goals []goal // checked with -w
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
		refused = sh.guard(ctx, to, root, next, p.overrides)
		if p.DryRun {
			return next, nil // print the preview first, and return the refusal afterwards
		}
		return next, refused
	})
	switch {
	case err != nil:
		return nil, err
	case !p.DryRun:
		return after, sh.await(ctx, to, before.Root(), p.goals...)
	}
	if err := preview.Write(sh.IO.Out, before.Root(), after.Root(), sh.Now()); err != nil {
		return nil, err
	}
	return after, refused
}

// update commits edit at once, bypassing the draft. The commands outside "crm configure" use it.
func (sh *Shell) update(ctx context.Context, comment string, edit func(root *cib.Element) (*cib.Element, error), goals ...goal) error {
	_, err := sh.store(ctx, sh.Source, proposal{Change: source.Change{Client: "crm " + comment}, edit: edit, goals: goals})
	return err
}
