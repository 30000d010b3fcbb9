package sitecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api"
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
			"machine with a DIRECTORY, in which it makes a backup at once. Options that you leave out keep their present values.",
		Flags: func(fs *pflag.FlagSet) {
			fs.Int("keep", sitebackup.DefaultKeep, "keep the backups of this `NUMBER` of days")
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
		showSchedule(c, schedule)
	case mode == "off":
		return endSchedule(ctx, c)
	case mode == "now" && !schedule.Exists():
		return exit.Errorf(exit.NoSuch, "no backups are scheduled; run crm site schedule DIRECTORY")
	case mode == "now":
		return onSite(runScheduledBackup)(ctx, c)
	case schedule.Exists():
		return backUpIfDue(ctx, c, schedule)
	}
	return nil
}

// backUpIfDue is what the timer runs.
func backUpIfDue(ctx context.Context, c *shell.Call, schedule sitebackup.Schedule) error {
	node, err := c.LocalName(ctx)
	if err != nil {
		return err
	}
	days := daysIn(c, schedule)
	// The CIB may lack a backup, as after a crash before it was recorded. If it cannot be corrected, the next backup is still made.
	var recordErr error
	if newest := sitebackup.Newest(days); schedule.IsBehind(newest.Time) {
		recordErr = record(ctx, c, sitebackup.Saved, sitebackup.Attempt{Time: newest.Time, Node: node, Detail: newest.Path})
	}
	if !schedule.Due(days, node, c.Now().Local()) {
		return recordErr
	}
	if err := onSite(runScheduledBackup)(ctx, c); !errors.Is(err, site.ErrNotActive) {
		return err
	}
	return nil
}

// daysIn returns the backups that this machine has in a schedule's directory.
func daysIn(c *shell.Call, schedule sitebackup.Schedule) []sitebackup.Day {
	return schedule.Days(site.Generations(schedule.Directory), c.Now().Local())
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
func beginSchedule(ctx context.Context, c *shell.Call) error {
	schedule, err := requestedSchedule(ctx, c)
	if err != nil {
		return err
	}
	begin := onSite(func(ctx context.Context, c *shell.Call, s site.Site) error {
		if err := requireOnBoth(ctx, c, "timer for backups", "run "+catalog.Lamp.Command("--update"), catalog.LampUnitDir+catalog.BackupTimer); err != nil {
			return err
		}
		node, err := c.LocalName(ctx)
		if err != nil {
			return err
		}
		now := c.Now().Local()
		made, err := s.AddGeneration(ctx, schedule, now)
		if err != nil {
			return fmt.Errorf("%w\nthe schedule was not changed", err)
		}
		schedule.Saved = sitebackup.Attempt{Time: now, Node: node, Detail: made.Path}
		schedule.Remote = site.IsRemote(schedule.Directory)
		if err := editSchedule(ctx, c, func(current *sitebackup.Schedule) { *current = schedule }); err != nil {
			return err // a schedule that was refused deletes nothing
		}
		defer showSchedule(c, schedule)
		return made.Rotate(schedule)
	})
	return begin(ctx, c)
}

// requestedSchedule returns the schedule of the command line. An option that is left out keeps its present value.
func requestedSchedule(ctx context.Context, c *shell.Call) (schedule sitebackup.Schedule, err error) {
	schedule.Directory = filepath.Clean(c.Args[0])
	schedule.Keep, _ = c.Flags.GetInt("keep")
	at, _ := c.Flags.GetString("at")
	schedule.At, err = time.Parse(sitebackup.Clock, at)
	switch {
	case err != nil:
		return schedule, exit.Errorf(exit.Usage, "--at: %q is not a time of day such as 03:30", at)
	case schedule.Keep < 1:
		return schedule, exit.Errorf(exit.Usage, "--keep must be at least 1")
	case !filepath.IsAbs(schedule.Directory):
		return schedule, exit.Errorf(exit.Usage, "%q is not an absolute path such as /var/backups/site", c.Args[0])
	}
	doc, err := c.Source.Read(ctx)
	if err != nil {
		return schedule, err
	}
	present := sitebackup.Read(doc.Root())
	if present.Exists() && !c.Flags.Changed("at") {
		schedule.At = present.At
	}
	if !c.Flags.Changed("keep") {
		// The directory may have the backups of a longer schedule that the CIB does not know, as on a new pair.
		schedule.Keep = max(cmp.Or(present.Keep, schedule.Keep), len(daysIn(c, schedule)))
	}
	return schedule, nil
}

// runScheduledBackup makes one backup, and records its success or failure in the CIB.
func runScheduledBackup(ctx context.Context, c *shell.Call, s site.Site) error {
	doc, err1 := c.Source.Read(ctx) // the command for which this one has waited may have changed the schedule
	node, err2 := c.LocalName(ctx)
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	schedule, now := sitebackup.Read(doc.Root()), c.Now().Local()
	byTimer, _ := c.Flags.GetBool("if-due")
	if !schedule.Exists() || byTimer && !schedule.Due(daysIn(c, schedule), node, now) {
		return nil
	}
	made, err := s.AddGeneration(ctx, schedule, now)
	if errors.Is(err, site.ErrNoSite) && !schedule.HasSaved() {
		if byTimer {
			return awaitSite(ctx, c, schedule)
		}
		return err
	}
	if err == nil {
		c.IO.Printf("The backup is in %s.\n", made.Path)
		err = made.Rotate(schedule)
	}
	if err != nil {
		detail := fmt.Sprintf("%.*s", maxBackupError, display.Folded(err.Error()))
		return errors.Join(err, record(ctx, c, sitebackup.Failed, sitebackup.Attempt{Time: now, Node: node, Detail: detail}))
	}
	return record(ctx, c, sitebackup.Saved, sitebackup.Attempt{Time: now, Node: node, Detail: made.Path})
}

// maxBackupError bounds what a failure puts into the CIB, in characters.
const maxBackupError = 500

// record stores an attempt for crm health: in the configuration, or in a node attribute if the cluster takes no changes now.
func record(ctx context.Context, c *shell.Call, outcome sitebackup.Outcome, attempt sitebackup.Attempt) error {
	refusal := editSchedule(ctx, c, func(current *sitebackup.Schedule) { current.Record(outcome, attempt) })
	client, err := c.Source.Client()
	if refusal == nil || err != nil {
		return refusal
	}
	name, value := attempt.Attribute(outcome)
	if client.UpdateAttr(ctx, api.AttrUpdate{Name: name, Value: &value}) != nil {
		return refusal
	}
	return nil
}

// awaitSite keeps a schedule from becoming overdue while there is no site to back up. It writes to the CIB only twice a day.
func awaitSite(ctx context.Context, c *shell.Call, schedule sitebackup.Schedule) error {
	if c.Now().Sub(schedule.Since).Abs() < 12*time.Hour && !schedule.HasFailed() {
		return nil
	}
	return editSchedule(ctx, c, func(current *sitebackup.Schedule) { current.Since, current.Failed = c.Now(), sitebackup.Attempt{} })
}

func endSchedule(ctx context.Context, c *shell.Call) error {
	off := sitebackup.Schedule{Off: true}
	if err := editSchedule(ctx, c, func(current *sitebackup.Schedule) { *current = off }); err != nil {
		return err
	}
	showSchedule(c, off)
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

func describe(s sitebackup.Schedule) string {
	return fmt.Sprintf("The active machine backs up the site every day at %s, and keeps the last %d days in %s.", s.At.Format(sitebackup.Clock), s.Keep, s.Directory)
}

func showSchedule(c *shell.Call, s sitebackup.Schedule) {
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
	if s.HasFailed() {
		c.IO.Printf("Failed since: %s\n", s.Failed)
	}
	if days := daysIn(c, s); len(days) > 0 {
		c.IO.Printf("Newest backup on this machine: %s\nDays with a backup on this machine: %d\n", sitebackup.Newest(days).Path, len(days))
	} else if s.HasSaved() {
		c.IO.Printf("This machine has no backup in that directory.\n")
	}
}
