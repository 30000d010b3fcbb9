package shell

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/cib"
	"systole/crm/cli/site"
	"systole/crm/cli/source"
	"systole/crm/cli/template"
	"systole/crm/exit"
	"systole/crm/view/display"
	"systole/crm/view/sitebackup"
)

// This file has crm site schedule. The schedule is in the CIB, and a timer on each machine asks whether a backup is due.

func scheduleCommand() *command {
	return &command{
		name: "schedule", args: "[DIRECTORY]", short: "Back up the web site every day", max: 1, run: siteSchedule,
		long: "Run this on the active machine of a lamp-pair site. It makes a first backup in DIRECTORY. From then on, whichever machine is active makes one " +
			"every day, and crm health warns if one fails or is overdue. Without arguments, the command shows the schedule and the last backup.",
		flags: func(fs *pflag.FlagSet) {
			fs.Int("keep", 7, "keep this `NUMBER` of backups in the directory")
			fs.String("at", "03:30", "the local `TIME` of day")
			fs.Bool("now", false, "make a scheduled backup now")
			fs.Bool("if-due", false, "make one only if it is due, as the timer does")
			fs.Bool("off", false, "end the schedule, and keep the backups")
		},
		example: "crm site schedule /var/backups/site --keep 14",
	}
}

func siteSchedule(ctx context.Context, c *call) error {
	mode, requests := "", len(c.args)
	for _, name := range []string{"now", "if-due", "off"} {
		if given, _ := c.flags.GetBool(name); given {
			mode = name
			requests++
		}
	}
	switch {
	case requests > 1:
		return exit.Errorf(exit.Usage, "specify only one of DIRECTORY, --now, --if-due and --off")
	case len(c.args) > 0:
		return beginSchedule(ctx, c)
	case c.flags.Changed("keep"), c.flags.Changed("at"):
		return exit.Errorf(exit.Usage, "--keep and --at need the directory too")
	}
	doc, err := c.src.Read(ctx)
	if err != nil {
		return err
	}
	switch schedule := sitebackup.Read(doc.Root()); {
	case mode == "":
		c.showSchedule(ctx, schedule)
	case mode == "off":
		return c.setSchedule(ctx, sitebackup.Schedule{})
	case mode == "now" && !schedule.Exists():
		return exit.Errorf(exit.NoSuch, "no backups are scheduled; run crm site schedule DIRECTORY")
	case mode == "now", schedule.Due(c.now().Local()), !schedule.HasFailed() && c.lastBackupIsGone(ctx, schedule):
		return onSite(func(ctx context.Context, c *call, s site.Site) error { return c.followSchedule(ctx, s, schedule) })(ctx, c)
	}
	return nil
}

// beginSchedule records a schedule only when it has worked once.
func beginSchedule(ctx context.Context, c *call) (err error) {
	var schedule sitebackup.Schedule
	schedule.Keep, _ = c.flags.GetInt("keep")
	at, _ := c.flags.GetString("at")
	schedule.At, err = time.Parse(sitebackup.Clock, at)
	switch {
	case err != nil:
		return exit.Errorf(exit.Usage, "--at: %q is not a time of day such as 03:30", at)
	case schedule.Keep < 1:
		return exit.Errorf(exit.Usage, "--keep must be at least 1")
	case !filepath.IsAbs(c.args[0]):
		return exit.Errorf(exit.Usage, "%q is not an absolute path such as /var/backups/site", c.args[0])
	}
	schedule.Directory = filepath.Clean(c.args[0])
	return onSite(func(ctx context.Context, c *call, s site.Site) (err error) {
		if err := c.needOnBoth(ctx, "timer for backups", "crm template lamp-pair --update", template.BackupTimer); err != nil {
			return err
		}
		schedule.Saved, err = c.attemptBackup(ctx, s, schedule)
		if err != nil {
			return fmt.Errorf("%w\nthe schedule was not changed", err)
		}
		schedule.Remote = site.IsRemote(schedule.Directory)
		return c.setSchedule(ctx, schedule)
	})(ctx, c)
}

func (c *call) followSchedule(ctx context.Context, s site.Site, schedule sitebackup.Schedule) error {
	attempt, failure := c.attemptBackup(ctx, s, schedule)
	if failure == nil {
		c.io.Printf("The backup is in %s.\n", attempt.Detail)
	}
	return errors.Join(failure, c.editSchedule(ctx, func(current *sitebackup.Schedule) {
		current.Failed = attempt
		if failure == nil {
			current.Saved, current.Failed = attempt, sitebackup.Attempt{}
		}
	}))
}

// maxBackupError bounds what a failure puts into the CIB, in characters.
const maxBackupError = 500

func (c *call) attemptBackup(ctx context.Context, s site.Site, schedule sitebackup.Schedule) (a sitebackup.Attempt, err error) {
	a.Time = c.now()
	a.Node, err = c.localName(ctx)
	if err == nil {
		a.Detail, err = s.AddGeneration(ctx, schedule, a.Time)
	}
	if err != nil {
		a.Detail = fmt.Sprintf("%.*s", maxBackupError, display.Folded(err.Error()))
	}
	return a, err
}

func (c *call) setSchedule(ctx context.Context, schedule sitebackup.Schedule) error {
	if err := c.editSchedule(ctx, func(current *sitebackup.Schedule) { *current = schedule }); err != nil {
		return err
	}
	c.showSchedule(ctx, schedule)
	return nil
}

func (c *call) editSchedule(ctx context.Context, edit func(*sitebackup.Schedule)) error {
	_, _, err := c.src.Update(ctx, source.Change{Client: "crm", Comment: "crm site schedule"}, func(root *cib.Element) (*cib.Element, error) {
		schedule := sitebackup.Read(root)
		edit(&schedule)
		return schedule.Into(root), nil
	})
	return err
}

func (c *call) lastBackupIsGone(ctx context.Context, s sitebackup.Schedule) bool {
	if !s.Exists() || !c.src.Live() {
		return false
	}
	node, err := c.localName(ctx)
	return err == nil && site.LastIsGone(s, node)
}

func (c *call) showSchedule(ctx context.Context, s sitebackup.Schedule) {
	if !s.Exists() {
		c.io.Printf("No backups are scheduled.\n")
		return
	}
	c.io.Printf("The active machine backs up the site every day at %s, and keeps the last %d in %s.\n", s.At.Format(sitebackup.Clock), s.Keep, s.Directory)
	c.io.Printf("Last backup: %s\n", s.Saved)
	if c.lastBackupIsGone(ctx, s) {
		c.io.Printf("That file no longer exists; to make a new backup, run crm site schedule --now on the active machine.\n")
	}
	if s.HasFailed() {
		c.io.Printf("Failed since: %s\n", s.Failed)
	}
}
