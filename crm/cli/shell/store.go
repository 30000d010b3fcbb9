package shell

import (
	"context"

	"systole/crm/cib"
	"systole/crm/cli/preview"
	"systole/crm/cli/source"
)

// proposal is a change of the configuration on its way to a CIB.
type proposal struct {
	source.Change
	edit func(root *cib.Element) (*cib.Element, error)
	overrides
	goals []goal
}

// store writes every configuration that the shell has edited, whatever the command. It guards what runs, and it carries out --dry-run and
// -w. after is nil unless the change was made or foreseen; an error beside it is about the consequences.
func (sh *Shell) store(ctx context.Context, to *source.Source, p proposal) (after *cib.CIB, err error) {
	p.DryRun = sh.opts.dryRun
	p.Notice = func(text string) { sh.Warn("%s", text) }
	var refused error
	before, after, err := to.Update(ctx, p.Change, func(root *cib.Element) (*cib.Element, error) {
		next, err := p.edit(root)
		if err != nil {
			return nil, err
		}
		if refused = sh.guard(ctx, to, root, next, p.overrides); !p.DryRun {
			return next, refused
		}
		return next, nil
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

// update changes the CIB past the editor: for the commands of other levels.
func (sh *Shell) update(ctx context.Context, comment string, edit func(root *cib.Element) (*cib.Element, error), goals ...goal) error {
	_, err := sh.store(ctx, sh.Source, proposal{Change: source.Change{Client: "crm " + comment}, edit: edit, goals: goals})
	return err
}
