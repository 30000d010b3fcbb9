package shell

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/cli/source"
	"systole/crm/cli/verify"
	"systole/crm/clitext"
	"systole/crm/exit"
)

// editSession is a configuration session: what was read, and what has been made of it.
type editSession struct {
	base  *cib.CIB
	from  *clitext.Draft // base's configuration
	draft *clitext.Draft
	// imported is a configuration that ran elsewhere: what agents here say of it are warnings.
	imported bool
	// predecessor is the CIB of the cluster whose running services this one takes over, or nil.
	predecessor *cib.Element
	// forceDeleted are the resources that delete --force has taken away.
	forceDeleted []string
	// previewed is the configuration for which --dry-run has said what the cluster would do.
	previewed *cib.Element
}

// changed tells whether there is something to commit.
func (e *editSession) changed() bool {
	return !cib.Equal(e.from.Configuration(), e.draft.Configuration())
}

// root is the document with the edited configuration.
func (e *editSession) root() *cib.Element {
	return withConfiguration(e.base.Root(), e.draft.Configuration())
}

func withConfiguration(root, conf *cib.Element) *cib.Element {
	children := slices.Clone(root.Children())
	i := slices.IndexFunc(children, func(c *cib.Element) bool { return c.Name() == "configuration" })
	if i < 0 {
		return root.WithChildren(append([]*cib.Element{conf}, children...)...)
	}
	children[i] = conf
	return root.WithChildren(children...)
}

// openEdit opens the configuration, once for a session.
func (sh *Shell) openEdit(ctx context.Context) (*editSession, error) {
	if sh.edit != nil {
		return sh.edit, nil
	}
	base, err := sh.Source.Read(ctx)
	if err != nil {
		return nil, err
	}
	sh.edit = &editSession{base: base, from: clitext.NewDraft(base.Configuration())}
	sh.edit.draft = sh.edit.from.Clone()
	sh.edit.draft.Resolve = func(typ string) (class, provider string) { return sh.Agents.Resolve(ctx, typ) }
	return sh.edit, nil
}

// commit verifies and writes what was edited. Errors that the configuration had
// before do not stand in the way of a change.
func (sh *Shell) commit(ctx context.Context, force bool) error {
	e, err := sh.openEdit(ctx)
	if err != nil || !e.changed() || sh.opts.dryRun && cib.Equal(e.previewed, e.draft.Configuration()) {
		return err
	}
	conf, err := unmaskSecrets(e.from.Configuration(), e.draft.Configuration())
	if err != nil {
		return fmt.Errorf("%w\n%w", err, errNotCommitted)
	}
	if conf != e.draft.Configuration() {
		e.draft.Replace(conf)
	}
	if sh.keepsOptions {
		sh.keepClusterOptions(e, e.base.Root())
	}
	err = sh.verifyChanges(ctx, e)
	if err == nil {
		err = sh.validateWithAgents(ctx, e.base.Root(), e.root())
	}
	if err != nil {
		switch {
		case force:
			sh.Complain(err)
			sh.Info("commit forced")
		case sh.isInteractive:
			sh.Complain(err)
			if answer := sh.ask("Commit anyway (y/n)? "); answer != "y" && answer != "yes" {
				return exit.With(exit.Of(err), errNotCommitted)
			}
		default:
			return exit.With(exit.Of(err), fmt.Errorf("%w\n%w; fix the errors, or commit anyway with crm -F", err, errNotCommitted))
		}
	}
	after, err := sh.write(ctx, e, force)
	if sh.opts.dryRun {
		e.previewed = e.draft.Configuration()
	}
	if sh.opts.dryRun || after == nil {
		return err
	}
	from := clitext.NewDraft(after.Configuration())
	draft := from.Clone()
	draft.Resolve = e.draft.Resolve
	sh.edit = &editSession{base: after, from: from, draft: draft}
	return err
}

// errNotCommitted says that a commit was refused.
var errNotCommitted = errors.New("nothing was committed")

// verifyChanges checks the edited configuration, prints warnings that are new, and
// returns the errors that are.
func (sh *Shell) verifyChanges(ctx context.Context, e *editSession) error {
	found := verify.Check(ctx, e.root(), sh.Agents)
	if len(found) == 0 {
		return nil
	}
	before := verify.Check(ctx, e.base.Root(), sh.Agents)
	fresh := slices.DeleteFunc(found, func(f verify.Finding) bool { return slices.Contains(before, f) })
	for i := range fresh {
		if fresh[i].Agent && e.imported {
			fresh[i].Severity = cib.Warning
		}
		if fresh[i].Refused && sh.Source.Live() { // a file harms nobody
			fresh[i].Severity = cib.Error
		}
	}
	sh.WarnOfFindings(fresh)
	return verify.Error(fresh)
}

// warningsShown bounds how many warnings are printed: a person reads no more.
const warningsShown = 40

// WarnOfFindings prints the warnings among findings.
func (sh *Shell) WarnOfFindings(found []verify.Finding) {
	lines, omitted := verify.Fold(found, warningsShown)
	for _, line := range lines {
		sh.Warn("%s", line)
	}
	if omitted > 0 {
		sh.Warn(`and %d more; "crm verify -o json" lists them all`, omitted)
	}
}

// write commits the difference. When others have changed the configuration
// meanwhile, both changes stand if they are about different objects; else the
// commit is refused, unless forced.
func (sh *Shell) write(ctx context.Context, e *editSession, force bool) (*cib.CIB, error) {
	merge := func(root *cib.Element) (_ *cib.Element, err error) {
		if e.predecessor != nil { // in the same commit, so that no plan sees the rules without the attributes
			if root, err = change.WithAttributesOf(root, e.predecessor); err != nil {
				return nil, err
			}
		}
		now := clitext.NewDraft(root.Child("configuration"))
		if cib.Equal(now.Configuration(), e.from.Configuration()) {
			return withConfiguration(root, e.draft.Configuration()), nil
		}
		if both := conflictingObjects(e, now); len(both) > 0 && !force {
			return nil, exit.Errorf(exit.Old, "%s changed in the cluster while you were editing; run \"refresh\" and edit again, or use \"commit force\" to overwrite the cluster's version", strings.Join(both, ", "))
		}
		patch := cib.Diff(e.from.Configuration(), e.draft.Configuration())
		merged, err := patch.Apply(now.Configuration())
		if err != nil {
			return nil, exit.With(exit.Old, fmt.Errorf("the cluster's configuration was changed while you were editing, and your changes no longer apply: %w; run \"refresh\" and edit again", err))
		}
		return withConfiguration(root, merged), nil
	}
	return sh.store(ctx, sh.Source, proposal{Change: source.Change{Client: "crm configure"}, edit: merge, overrides: overrides{force, e.forceDeleted, e.imported}})
}

// conflictingObjects are the objects that both this session and somebody else changed.
func conflictingObjects(e *editSession, now *clitext.Draft) []string {
	mine, err1 := e.draft.Select([]string{"changed"}, e.from)
	gone, err2 := e.from.Select([]string{"changed"}, e.draft) // deleted here, or changed
	theirs, err3 := now.Select([]string{"changed"}, e.from)
	lost, err4 := e.from.Select([]string{"changed"}, now)
	if err1 != nil || err2 != nil || err3 != nil || err4 != nil {
		return nil // "changed" is a valid selection
	}
	var both []string
	for _, id := range append(mine, gone...) {
		if (slices.Contains(theirs, id) || slices.Contains(lost, id)) && !slices.Contains(both, id) {
			both = append(both, id)
		}
	}
	return both
}
