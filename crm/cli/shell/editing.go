package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/admin/verify"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

// editSession is the configuration that "crm configure" is editing. Nothing reaches the CIB before [Shell.commit].
type editSession struct {
	base  *cib.CIB       // the CIB as it was read
	from  *clitext.Draft // the configuration in base, before any edits
	draft *clitext.Draft // the configuration with the edits applied
	// imported is true if XML was loaded. It may come from another cluster, so errors about agents become warnings.
	imported bool
	// mayBeOld is true if a file or an earlier version was loaded.
	mayBeOld bool
	// predecessor is the CIB of the cluster whose running services this one takes over, or nil.
	predecessor *cib.Element
	// forceDeleted lists the resources that "delete --force" has removed. They may be committed while still running.
	forceDeleted []string
	// command is what the history names as the origin of the commit, if that is not just "crm configure".
	command string
	// previewed is the configuration that --dry-run has already previewed, so that it is not printed twice.
	previewed *cib.Element
}

func (e *editSession) changed() bool {
	return !cib.Equal(e.from.Configuration(), e.draft.Configuration())
}

// root returns the whole CIB with the edited configuration.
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

// openEdit returns the session's editSession, and reads the CIB on first use.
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

// commit verifies and writes the edited configuration. Only new errors block it, and force overrides those.
func (sh *Shell) commit(ctx context.Context, force bool) error {
	e, err := sh.openEdit(ctx)
	if err != nil || !e.changed() {
		return err
	}
	if sh.opts.dryRun && cib.Equal(e.previewed, e.draft.Configuration()) {
		return nil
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
			sh.PrintError(err)
			sh.Info("commit forced")
		case sh.isInteractive:
			sh.PrintError(err)
			if !isYes(sh.ask("Commit anyway (y/n)? ")) {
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

var errNotCommitted = errors.New("nothing was committed")

// verifyChanges checks the edited configuration. It prints the new warnings, and returns the new errors.
func (sh *Shell) verifyChanges(ctx context.Context, e *editSession) error {
	found := verify.Check(ctx, e.root(), sh.Agents)
	if len(found) == 0 {
		return nil
	}
	before := verify.Check(ctx, e.base.Root(), sh.Agents)
	introduced := slices.DeleteFunc(found, func(f verify.Finding) bool { return slices.Contains(before, f) })
	for i := range introduced {
		if introduced[i].Agent && e.imported {
			introduced[i].Severity = cib.Warning
		}
		if introduced[i].Refused && sh.Source.Live() { // in a file it stays a warning
			introduced[i].Severity = cib.Error
		}
	}
	sh.WarnOfFindings(introduced)
	return verify.Error(introduced)
}

// warningsShown limits how many warnings are printed.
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

// write commits the edits as a patch. If someone else has changed the configuration since it was read, the two changes
// are merged. If both touch the same object, the commit is refused unless forced.
func (sh *Shell) write(ctx context.Context, e *editSession, force bool) (*cib.CIB, error) {
	merge := func(root *cib.Element) (_ *cib.Element, err error) {
		if e.predecessor != nil { // commit its node attributes together with the rules that depend on them
			if root, err = change.WithAttributesOf(root, e.predecessor); err != nil {
				return nil, err
			}
		}
		current := clitext.NewDraft(root.Child("configuration"))
		if cib.Equal(current.Configuration(), e.from.Configuration()) {
			return withConfiguration(root, e.draft.Configuration()), nil
		}
		if conflicts := conflictingObjects(e, current); len(conflicts) > 0 && !force {
			return nil, exit.Errorf(exit.Old, "%s changed in the cluster while you were editing; run \"refresh\" and edit again, or use \"commit force\" to overwrite the cluster's version", strings.Join(conflicts, ", "))
		}
		patch := cib.Diff(e.from.Configuration(), e.draft.Configuration())
		merged, err := patch.Apply(current.Configuration())
		if err != nil {
			return nil, exit.With(exit.Old, fmt.Errorf("the cluster's configuration was changed while you were editing, and your changes no longer apply: %w; run \"refresh\" and edit again", err))
		}
		return withConfiguration(root, merged), nil
	}
	origin := source.Change{Client: cmp.Or(e.command, "crm configure")}
	return sh.store(ctx, sh.Source, proposal{
		Change: origin, edit: merge, mayBeOld: e.mayBeOld, overrides: overrides{force, e.forceDeleted, e.imported},
	})
}

// conflictingObjects returns the objects that were changed both in this session's draft and in the cluster's current
// configuration.
func conflictingObjects(e *editSession, current *clitext.Draft) []string {
	mine, err1 := e.draft.Select([]string{"changed"}, e.from)
	myDeleted, err2 := e.from.Select([]string{"changed"}, e.draft) // deleted here, or changed
	theirs, err3 := current.Select([]string{"changed"}, e.from)
	theirDeleted, err4 := e.from.Select([]string{"changed"}, current)
	if err1 != nil || err2 != nil || err3 != nil || err4 != nil {
		return nil // cannot happen: "changed" is always a valid selection
	}
	var both []string
	for _, id := range append(mine, myDeleted...) {
		if (slices.Contains(theirs, id) || slices.Contains(theirDeleted, id)) && !slices.Contains(both, id) {
			both = append(both, id)
		}
	}
	return both
}
