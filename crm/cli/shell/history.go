package shell

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/view/display"
	"systole/crm/view/sitebackup"
)

// This file implements "crm configure history", "diff" and "rollback", which use the versions that the daemon keeps.

func configureHistory(ctx context.Context, c *Call) ([]api.Change, error) {
	client, err := c.Source.Client()
	if err != nil {
		return nil, err
	}
	changes, err := client.History(ctx)
	return changes, source.WithExitCode(err)
}

func printHistory(c *Call, changes []api.Change) error {
	for _, ch := range changes {
		line := fmt.Sprintf("%-8s %s  %-10s %s", ch.Version, ch.Time.UTC().Format("2006-01-02 15:04:05Z"), ch.User, ch.Origin)
		if ch.Comment != "" {
			line += "  " + ch.Comment
		}
		c.IO.Println(display.OneLine(strings.TrimRight(line, " ")))
	}
	return nil
}

// atVersion fetches the configuration at a version such as "0.12" or "12".
func (sh *Shell) atVersion(ctx context.Context, version string) (*clitext.Draft, error) {
	switch parts := strings.Split(version, "."); len(parts) {
	case 1:
		version = "0." + version
	case 3: // as the history lists them; num_updates is always 0 there
		version = parts[0] + "." + parts[1]
	}
	client, err := sh.Source.Client()
	if err != nil {
		return nil, err
	}
	reply, err := client.HistoryShow(ctx, version)
	if err != nil {
		return nil, source.WithExitCode(err)
	}
	conf, err := cib.Parse([]byte(reply.XML))
	if err != nil {
		return nil, fmt.Errorf("cannot parse version %s: %w", version, err)
	}
	if conf.Name() == "cib" {
		conf = conf.Child("configuration")
	}
	return clitext.NewDraft(conf), nil
}

func showVersion(ctx context.Context, c *Call, version string, selection []string) error {
	d, err := c.atVersion(ctx, version)
	if err != nil {
		return err
	}
	text, err := d.Show(selection, nil, clitext.ShowOptions{Secrets: c.secrets(ctx, d)})
	if err != nil {
		return exit.With(exit.NoSuch, err)
	}
	c.IO.Printf("%s", text)
	return nil
}

// configureDiff compares two versions, or one version with the draft. Without arguments it returns the uncommitted changes.
func configureDiff(ctx context.Context, c *Call) ([]difference, error) {
	e, err := c.openEdit(ctx)
	if err != nil {
		return nil, err
	}
	from, to := e.from, e.draft
	if len(c.Args) > 0 {
		if from, err = c.atVersion(ctx, c.Args[0]); err != nil {
			return nil, err
		}
	}
	if len(c.Args) > 1 {
		if to, err = c.atVersion(ctx, c.Args[1]); err != nil {
			return nil, err
		}
	}
	return c.differences(ctx, from, to)
}

// difference is an object that differs between two configurations.
type difference struct {
	ID string `json:"id"`
	// Before is the object's text in the older configuration; empty if the object did not exist there.
	Before string `json:"before"`
	// After is the object's text in the newer configuration; empty if the object does not exist there.
	After string `json:"after"`
}

func (sh *Shell) differences(ctx context.Context, from, to *clitext.Draft) ([]difference, error) {
	changedOrDeleted, err := from.Select([]string{"changed"}, to)
	if err != nil {
		return nil, err
	}
	changedOrAdded, err := to.Select([]string{"changed"}, from)
	if err != nil {
		return nil, err
	}
	ids := slices.Concat(changedOrDeleted, changedOrAdded)
	slices.Sort(ids)
	fromOptions := clitext.ShowOptions{Secrets: sh.secrets(ctx, from)}
	toOptions := clitext.ShowOptions{Secrets: sh.secrets(ctx, to)}
	var all []difference
	for _, id := range slices.Compact(ids) {
		d := difference{ID: id}
		if slices.Contains(changedOrDeleted, id) {
			if d.Before, err = from.Show([]string{id}, nil, fromOptions); err != nil {
				return nil, err
			}
		}
		if slices.Contains(changedOrAdded, id) {
			if d.After, err = to.Show([]string{id}, nil, toOptions); err != nil {
				return nil, err
			}
		}
		all = append(all, d)
	}
	return all, nil
}

func printDifferences(c *Call, all []difference) error {
	c.IO.Printf("%s", describeDifferences(all))
	return nil
}

// describeDifferences renders the old text with "-" before each line, and the new text with "+".
func describeDifferences(all []difference) string {
	var text strings.Builder
	for _, d := range all {
		for line := range strings.Lines(d.Before) {
			text.WriteString("-" + line)
		}
		for line := range strings.Lines(d.After) {
			text.WriteString("+" + line)
		}
	}
	return text.String()
}

// configureRollback replaces the draft with an old configuration, but keeps the current nodes and release bans, and the
// schedule of the site's backups: with an earlier, shorter schedule, the next backup would delete archives.
func configureRollback(ctx context.Context, c *Call) error {
	old, err := c.atVersion(ctx, c.Args[0])
	if err != nil {
		return err
	}
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	restored := change.WithReleaseBansOf(withConfiguration(e.root(), old.Configuration()), e.root())
	_, hadSite := effective.Read(restored, c.Now()).Resource(catalog.Lamp.Group())
	if schedule := sitebackup.Read(e.root()); hadSite && schedule.IsChosen() {
		restored = schedule.Into(restored)
	}
	conf := restored.Child("configuration")
	children := slices.Clone(conf.Children())
	for i, s := range children {
		if nodes := e.draft.Configuration().Child("nodes"); s.Name() == "nodes" && nodes != nil {
			children[i] = nodes
		}
	}
	e.draft.Replace(conf.WithChildren(children...))
	e.command, e.mayBeOld = "crm configure rollback "+c.Args[0], true
	return nil
}
