package sitecmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/config/cib"
	"systole/crm/control/catalog"
	"systole/crm/setup/site"
	"systole/crm/view/display"
	"systole/crm/view/sitebackup"
)

// This file has crm site schedule. The schedule is in the CIB, and a timer on each machine asks whether a backup is due.

func scheduleCommand() *shell.Command {
	return &shell.Command{
		Name: "schedule", Args: "[DIRECTORY]", Short: "Show or change the web site's daily backup", Max: 1, Run: siteSchedule,
		Long: "The active machine of a lamp-pair site makes a backup every day, by default in " + sitebackup.DefaultDirectory + ", and crm health warns if one " +
			"fails or is overdue. Without arguments, the command shows the schedule and the last backup. To change the schedule, run it on the active " +
			"machine with a DIRECTORY, in which it makes a backup at once.",
		Flags: func(fs *pflag.FlagSet) {
			fs.Int("keep", sitebackup.DefaultKeep, "keep this `NUMBER` of backups in the directory")
			fs.String("at", sitebackup.DefaultTime, "the local `TIME` of day")
			fs.Bool("now", false, "make a scheduled backup now")
			fs.Bool("if-due", false, "make one only if it is due, as the timer does")
			fs.Bool("off", false, "end the schedule, and keep the backups")
		},
		Example: "crm site schedule /var/backups/site --keep 14",
	}
}

func siteSchedule(ctx context.Context, c *shell.Call) error {
	mode, requests := "", len(c.Args)
	for _, name := range []string{"now", "if-due", "off"} {
		if given, _ := c.Flags.GetBool(name); given {
			mode = name
			requests++
		}
	}
	switch {
	case requests > 1:
		return exit.Errorf(exit.Usage, "specify only one of DIRECTORY, --now, --if-due and --off")
	case len(c.Args) > 0:
		return beginSchedule(ctx, c)
	case c.Flags.Changed("keep"), c.Flags.Changed("at"):
		return exit.Errorf(exit.Usage, "--keep and --at need the directory too")
	}
	doc, err := c.Source.Read(ctx)
	if err != nil {
		return err
	}
	switch schedule := sitebackup.Read(doc.Root()); {
	case mode == "":
		showSchedule(ctx, c, schedule)
	case mode == "off":
		return setSchedule(ctx, c, sitebackup.Schedule{Off: true})
	case mode == "now" && !schedule.Exists():
		return exit.Errorf(exit.NoSuch, "no backups are scheduled; run crm site schedule DIRECTORY")
	case mode == "now", isDue(ctx, c, schedule):
		return onSite(runScheduledBackup)(ctx, c)
	}
	return nil
}

func isDue(ctx context.Context, c *shell.Call, schedule sitebackup.Schedule) bool {
	return schedule.Due(c.Now().Local()) || !schedule.HasFailed() && lastBackupIsGone(ctx, c, schedule)
}

// ScheduleByDefault gives the site the default schedule, unless its owner has chosen one, or none. It prints the schedule. The timer of
// the active machine makes the first backup.
func ScheduleByDefault(ctx context.Context, c *shell.Call) error {
	var current sitebackup.Schedule
	err := editSchedule(ctx, c, func(schedule *sitebackup.Schedule) {
		if !schedule.IsChosen() {
			*schedule = sitebackup.Default(c.Now())
		}
		current = *schedule
	})
	if err == nil && current.Exists() {
		c.IO.Printf("%s To change that, see crm site schedule --help.\n", describe(current))
	}
	return err
}

// beginSchedule makes a first backup, and records the schedule only if that has worked.
func beginSchedule(ctx context.Context, c *shell.Call) (err error) {
	var schedule sitebackup.Schedule
	schedule.Keep, _ = c.Flags.GetInt("keep")
	at, _ := c.Flags.GetString("at")
	schedule.At, err = time.Parse(sitebackup.Clock, at)
	switch {
	case err != nil:
		return exit.Errorf(exit.Usage, "--at: %q is not a time of day such as 03:30", at)
	case schedule.Keep < 1:
		return exit.Errorf(exit.Usage, "--keep must be at least 1")
	case !filepath.IsAbs(c.Args[0]):
		return exit.Errorf(exit.Usage, "%q is not an absolute path such as /var/backups/site", c.Args[0])
	}
	schedule.Directory = filepath.Clean(c.Args[0])
	begin := onSite(func(ctx context.Context, c *shell.Call, s site.Site) (err error) {
		if err := requireOnBoth(ctx, c, "timer for backups", "run "+catalog.Lamp.Command("--update"), catalog.LampUnitDir+catalog.BackupTimer); err != nil {
			return err
		}
		schedule.Saved, err = attemptBackup(ctx, c, s, schedule)
		if err != nil {
			return fmt.Errorf("%w\nthe schedule was not changed", err)
		}
		schedule.Remote = site.IsRemote(schedule.Directory)
		return setSchedule(ctx, c, schedule)
	})
	return begin(ctx, c)
}

// runScheduledBackup makes one backup, and records its success or failure in the CIB.
func runScheduledBackup(ctx context.Context, c *shell.Call, s site.Site) error {
	doc, err := c.Source.Read(ctx) // the command for which this one has waited may have changed the schedule
	if err != nil {
		return err
	}
	schedule := sitebackup.Read(doc.Root())
	byTimer, _ := c.Flags.GetBool("if-due")
	if !schedule.Exists() || byTimer && !isDue(ctx, c, schedule) {
		return nil
	}
	attempt, failure := attemptBackup(ctx, c, s, schedule)
	if errors.Is(failure, site.ErrNoSite) && !schedule.HasSaved() {
		if byTimer {
			return awaitSite(ctx, c, schedule)
		}
		return failure
	}
	if failure == nil {
		c.IO.Printf("The backup is in %s.\n", attempt.Detail)
	}
	return errors.Join(failure, editSchedule(ctx, c, func(current *sitebackup.Schedule) {
		current.Failed = attempt
		if failure == nil {
			current.Saved, current.Failed = attempt, sitebackup.Attempt{}
		}
	}))
}

// awaitSite keeps a schedule from becoming overdue while there is no site to back up. It writes to the CIB only twice a day.
func awaitSite(ctx context.Context, c *shell.Call, schedule sitebackup.Schedule) error {
	if c.Now().Sub(schedule.Since).Abs() < 12*time.Hour && !schedule.HasFailed() {
		return nil
	}
	return editSchedule(ctx, c, func(current *sitebackup.Schedule) { current.Since, current.Failed = c.Now(), sitebackup.Attempt{} })
}

// maxBackupError bounds what a failure puts into the CIB, in characters.
const maxBackupError = 500

func attemptBackup(
	ctx context.Context, c *shell.Call, s site.Site, schedule sitebackup.Schedule,
) (a sitebackup.Attempt, err error) {
	a.Time = c.Now()
	a.Node, err = c.LocalName(ctx)
	if err == nil {
		a.Detail, err = s.AddGeneration(ctx, schedule, a.Time)
	}
	if err != nil {
		a.Detail = fmt.Sprintf("%.*s", maxBackupError, display.Folded(err.Error()))
	}
	return a, err
}

func setSchedule(ctx context.Context, c *shell.Call, schedule sitebackup.Schedule) error {
	if err := editSchedule(ctx, c, func(current *sitebackup.Schedule) { *current = schedule }); err != nil {
		return err
	}
	showSchedule(ctx, c, schedule)
	return nil
}

func editSchedule(ctx context.Context, c *shell.Call, edit func(*sitebackup.Schedule)) error {
	_, _, err := c.Source.Update(ctx, source.Change{Client: "crm", Comment: "crm site schedule"}, func(root *cib.Element) (*cib.Element, error) {
		schedule := sitebackup.Read(root)
		edit(&schedule)
		return schedule.Into(root), nil
	})
	return err
}

func lastBackupIsGone(ctx context.Context, c *shell.Call, s sitebackup.Schedule) bool {
	if !s.HasSaved() || !c.Source.Live() {
		return false
	}
	node, err := c.LocalName(ctx)
	return err == nil && site.LastIsGone(s, node)
}

func describe(s sitebackup.Schedule) string {
	return fmt.Sprintf("The active machine backs up the site every day at %s, and keeps the last %d in %s.", s.At.Format(sitebackup.Clock), s.Keep, s.Directory)
}

func showSchedule(ctx context.Context, c *shell.Call, s sitebackup.Schedule) {
	if !s.Exists() {
		c.IO.Printf("No backups are scheduled.\n")
		return
	}
	c.IO.Println(describe(s))
	if s.HasSaved() {
		c.IO.Printf("Last backup: %s\n", s.Saved)
	} else {
		c.IO.Printf("No backup has been made yet; the first is due within ten minutes, once there is a site.\n")
	}
	if lastBackupIsGone(ctx, c, s) {
		c.IO.Printf("That file no longer exists; to make a new backup, run crm site schedule --now on the active machine.\n")
	}
	if s.HasFailed() {
		c.IO.Printf("Failed since: %s\n", s.Failed)
	}
}
