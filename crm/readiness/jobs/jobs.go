// Package jobs finds the cron jobs and systemd timers that use a service's data, and says which of them would not run
// where that data is. It reads a machine only through [Machine]; see DESIGN.md.
package jobs

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"

	"systole/crm/view/lists"
	"systole/resources"
)

// Machine is what the search reads.
type Machine interface {
	// List returns the paths in a directory, except for its subdirectories.
	List(dir string) []string
	// Read returns a small text file on a local disk; "" for anything else.
	Read(file string) string
	// Resolve follows the symbolic links in a path, as far as they are on local disks.
	Resolve(name string) string
	Home(user string) string
	// IsAccountOf reports whether a user is one of the accounts of the service with some directories.
	IsAccountOf(user string, dirs []string) bool
}

// Service is what the jobs may use.
type Service struct {
	Name  string   `json:"name"`
	Dirs  []string `json:"dirs"`
	Units []string `json:"units,omitempty"`
}

// Timer is a systemd timer with the service that it starts.
type Timer struct {
	Name            string
	Enabled, Active bool
	// UnitFiles define both units. The first is the timer's own.
	UnitFiles []string
	User      string
	// Script has the service's variables, directory and commands, as a shell would take them.
	Script string
}

// Job is a timer, a script that cron runs, or a cron table. It has none of their text, which may contain passwords.
type Job struct {
	// Name is the entry of jobs= that makes it follow. Source is its file.
	Name   string `json:"name"`
	Source string `json:"source"`
	// Lines are those that must move from the Source to the file Name, counted from 1. Checksum is that of the Source.
	Lines    []int  `json:"lines,omitempty"`
	Checksum string `json:"checksum,omitempty"`
	// Uses has the directories and programs by which it uses the service. It is empty for a job of the machine.
	Uses []string `json:"uses,omitempty"`
	// Needs are its scripts, lists and unit files that no package provides.
	Needs []string `json:"needs,omitempty"`
	// Obstacle says why following would not make it work, and what to do.
	Obstacle string `json:"obstacle,omitempty"`
	// Enabled and Active are the state of a timer.
	Enabled bool `json:"enabled,omitempty"`
	Active  bool `json:"active,omitempty"`
}

const (
	systemTable = "/etc/crontab"
	tableDir    = "/etc/cron.d"
)

// Find returns all jobs of a machine, including those that do not use the service.
func Find(m Machine, s Service, timers []Timer) (all []Job) {
	for _, t := range timers {
		u := newUsage(m, s, cmp.Or(t.User, "root"))
		u.run(t.Script)
		for _, file := range t.UnitFiles {
			u.need(file)
		}
		job := Job{Name: t.Name, Source: t.UnitFiles[0], Enabled: t.Enabled, Active: t.Active}
		if !s.hasUnit(t.Name) {
			all = append(all, u.addTo(job))
		}
	}
	if slices.Contains(s.Units, "cron") || s.hasUnit("cron.", "crond") { // cron itself runs only with the service
		return all
	}
	tables := append(m.List(tableDir), systemTable)
	for _, dir := range resources.CrontabDirs {
		tables = append(tables, m.List(dir)...)
	}
	for _, file := range lists.Filter(tables, isRun) {
		if text := m.Read(file); text != "" {
			all = append(all, tableJob(m, s, file, text))
		}
	}
	for _, period := range []string{"hourly", "daily", "weekly", "monthly", "yearly"} {
		for _, file := range lists.Filter(m.List("/etc/cron."+period), isRun) {
			u := newUsage(m, s, "root")
			u.examine(m.Resolve(file)) // a link may lead into the service's directories
			u.run(m.Read(file))
			all = append(all, u.addTo(Job{Name: file, Source: file}))
		}
	}
	return all
}

// isRun is false for the copies that editors and package managers leave, which no cron runs.
func isRun(file string) bool {
	name := path.Base(file)
	extension, _, _ := strings.Cut(path.Ext(name), "-")
	isCopy := slices.Contains([]string{".dpkg", ".ucf", ".rpmnew", ".rpmsave", ".bak", ".old", ".disabled"}, extension)
	return !isCopy && !strings.HasSuffix(name, "~") && !strings.HasPrefix(name, ".") && !strings.HasPrefix(name, "tmp.")
}

func (s Service) hasUnit(prefixes ...string) bool {
	return slices.ContainsFunc(s.Units, func(unit string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(unit, prefix) })
	})
}

// tableJob returns the job for a cron table.
func tableJob(m Machine, s Service, file, text string) Job {
	job, owner := Job{Name: file, Source: file}, resources.CrontabUser(file)
	isAccount := owner != "" && m.IsAccountOf(owner, s.Dirs)
	var variables string
	var machines Job // the lines that do not use the service
	for i, line := range parseTable(text, owner) {
		if line.isVariable {
			variables += line.text + "\n"
		}
		if line.command == "" || strings.Contains(line.command, "/run/systemd/system") { // it runs only without systemd
			continue
		}
		u := newUsage(m, s, line.user)
		u.isCustomer = isAccount
		u.run(variables + line.command)
		if u.addTo(Job{}).Uses == nil {
			machines = u.addTo(machines)
			machines.Lines = append(machines.Lines, i+1)
			continue
		}
		job = u.addTo(job)
		job.Lines = append(job.Lines, i+1)
		if line.schedule == "@reboot" {
			job.Obstacle = "it runs at boot, before the service is there; make that line a unit in units="
		}
	}
	switch {
	case isAccount:
		job = Job{Name: resources.AccountJobs, Source: file, Uses: job.Uses, Needs: append(job.Needs, machines.Needs...)}
		if job.Uses == nil {
			job.Uses = []string{"the account " + owner}
		}
	case job.Uses == nil:
		job.Needs = machines.Needs
	case path.Dir(file) == tableDir && machines.Lines == nil:
		job.Lines = nil
	default:
		job.Name, job.Checksum = s.tableFor(file), Checksum(text)
	}
	return job
}

// tableFor returns the file that gets the service's lines of a table. Debian's cron takes only plain names.
func (s Service) tableFor(source string) string {
	name := "systole-" + s.Name + "-from-" + path.Base(source)
	if resources.CrontabUser(source) != "" {
		name += "-crontab"
	}
	return tableDir + "/" + strings.Map(func(r rune) rune {
		if isNameCharacter(r) || r == '-' {
			return r
		}
		return '_'
	}, name)
}

// Checksum returns the [Job.Checksum] of a text.
func Checksum(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }
