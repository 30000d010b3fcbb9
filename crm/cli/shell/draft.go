package shell

import (
	"context"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

// Draft is a configuration change that a command makes on its own, separate from what the session is editing. The
// command opens it with [Shell.NewDraft], edits Objects, shows the [Draft.Differences], and commits once. An abandoned
// Draft changes nothing. A Draft ignores crm's options, so under --dry-run the command itself must skip the commit.
type Draft struct {
	Objects *clitext.Draft

	sh   *Shell
	edit *editSession
}

// NewDraft reads the current configuration.
func (sh *Shell) NewDraft(ctx context.Context) (*Draft, error) {
	sub := sh.subshell()
	e, err := sub.openEdit(ctx)
	if err != nil {
		return nil, err
	}
	return &Draft{Objects: e.draft, sh: sub, edit: e}, nil
}

// SetCommand says what the history is to name as the origin of the commit.
func (d *Draft) SetCommand(command string) { d.edit.command = command }

// Root returns the CIB as it was read, with the edited configuration.
func (d *Draft) Root() *cib.Element { return d.edit.root() }

// Changed reports whether there is something to commit.
func (d *Draft) Changed() bool { return d.edit.changed() }

// Differences returns the changes in the format of "crm configure diff", with secrets masked.
func (d *Draft) Differences(ctx context.Context) (string, error) {
	all, err := d.sh.differences(ctx, d.edit.from, d.edit.draft)
	return describeDifferences(all), err
}

// Verify prints the warnings that the change introduces, and returns the errors that it introduces.
func (d *Draft) Verify(ctx context.Context) error { return d.sh.verifyChanges(ctx, d.edit) }

// Commit verifies and commits the changes, as "crm configure commit" does.
func (d *Draft) Commit(ctx context.Context) error { return d.sh.commit(ctx, false) }

// Write commits without verifying, for a caller that has verified and tested the change itself. It still refuses to
// remove running resources, or to overwrite what others have changed.
func (d *Draft) Write(ctx context.Context) error {
	_, err := d.sh.write(ctx, d.edit, false)
	return err
}
