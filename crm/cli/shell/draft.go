package shell

import (
	"context"

	"systole/crm/cib"
	"systole/crm/clitext"
)

// Draft is a change of the configuration that a command makes by itself, apart from what its session is editing. The
// command opens it with [Shell.NewDraft], edits Objects, shows the [Draft.Differences], and commits once. A draft that
// is dropped has changed nothing. It inherits no option, so under --dry-run the command must not commit.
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

// Root is the CIB as it was read, with the edited configuration.
func (d *Draft) Root() *cib.Element { return d.edit.root() }

// Changed says whether there is something to commit.
func (d *Draft) Changed() bool { return d.edit.changed() }

// Differences is the text of crm configure diff, with secrets masked.
func (d *Draft) Differences(ctx context.Context) (string, error) {
	all, err := d.sh.differences(ctx, d.edit.from, d.edit.draft)
	return describeDifferences(all), err
}

// Verify prints the warnings that the change brings, and returns its errors.
func (d *Draft) Verify(ctx context.Context) error { return d.sh.verifyChanges(ctx, d.edit) }

// Commit is crm configure commit, with all its checks.
func (d *Draft) Commit(ctx context.Context) error { return d.sh.commit(ctx, false) }

// Write is the last step of [Draft.Commit] alone, for a caller that has verified and tested the change itself. It still
// guards what runs, and refuses to overwrite what others have changed.
func (d *Draft) Write(ctx context.Context) error {
	_, err := d.sh.write(ctx, d.edit, false)
	return err
}
