package datasearch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"systole/agents/support/footprint"
	"systole/crm/readiness/jobs"
	"systole/crm/service/standby/samefiles"
)

// This file reads a machine's scheduled jobs for crm/readiness/jobs.

// FindJobs returns the jobs of this machine, and what they use of a service.
func (s *Searcher) FindJobs(ctx context.Context, service jobs.Service) (found []jobs.Job, _ error) {
	req := s.newRequest()
	req.JobsOf = &service
	if err := req.runInChild(ctx, &found); err != nil {
		return nil, fmt.Errorf("search for scheduled jobs: %w", err)
	}
	return found, nil
}

// jobReader implements [jobs.Machine].
type jobReader struct {
	*machine
	ctx context.Context
}

func (m *machine) findJobs(ctx context.Context) ([]jobs.Job, error) {
	timers, err := loadedTimers(ctx)
	return jobs.Find(jobReader{m, ctx}, *m.JobsOf, timers), err
}

func (r jobReader) List(dir string) (files []string) {
	if real, isLocal := r.resolve(dir); isLocal {
		entries, _ := os.ReadDir(real) // few machines have all of cron's directories
		for _, e := range entries {
			if !e.IsDir() {
				files = append(files, filepath.Join(dir, e.Name()))
			}
		}
	}
	return files
}

func (r jobReader) Read(file string) string {
	const maxSize = 256 << 10
	real, isLocal := r.resolve(file)
	if !isLocal {
		return ""
	}
	if f, exists := r.stat(real); !exists || !f.Mode.IsRegular() || f.Size > maxSize {
		return ""
	}
	text, err := os.ReadFile(real)
	if err != nil || strings.Contains(string(text), "\x00") {
		return ""
	}
	return string(text)
}

func (r jobReader) Resolve(name string) string { return samefiles.ResolveUpTo(name, r.excluded) }

func (r jobReader) Home(name string) string {
	if account, err := user.Lookup(name); err == nil {
		return account.HomeDir
	}
	return ""
}

func (r jobReader) IsAccountOf(name string, dirs []string) bool {
	return footprint.IsAccountOf(r.ctx, name, dirs)
}

// loadedTimers returns the timers that systemd has loaded, which include all that are active.
func loadedTimers(ctx context.Context) (all []jobs.Timer, _ error) {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return nil, nil
	}
	timers, err := showUnits(ctx, "Id,Unit,ActiveState,UnitFileState,FragmentPath,DropInPaths", "*.timer")
	var names []string
	for _, timer := range timers {
		names = append(names, timer["Unit"])
	}
	if names == nil {
		return nil, err
	}
	services, err := showUnits(ctx, "Id,FragmentPath,DropInPaths,User,Environment,EnvironmentFiles,WorkingDirectory,"+
		"ExecStartPre,ExecStart,ExecStartPost", names...)
	if err != nil || len(services) != len(timers) {
		return nil, errors.Join(err, errors.New("systemd does not show the services of its timers"))
	}
	for i, timer := range timers {
		if service := services[i]; timer["FragmentPath"] != "" {
			all = append(all, jobs.Timer{
				Name: timer["Id"], UnitFiles: append(filesOf(timer), filesOf(service)...),
				Enabled: timer["UnitFileState"] == "enabled", Active: timer["ActiveState"] == "active",
				User: service["User"], Script: scriptOf(service),
			})
		}
	}
	return all, nil
}

// filesOf returns a unit's file, and the drop-ins that the owner has written for that unit alone.
func filesOf(unit map[string]string) []string {
	files := strings.Fields(unit["FragmentPath"])
	for file := range strings.FieldsSeq(unit["DropInPaths"]) {
		if filepath.Dir(file) == "/etc/systemd/system/"+unit["Id"]+".d" {
			files = append(files, file)
		}
	}
	return files
}

// showUnits returns some properties of each unit. The values of a repeated property are on separate lines.
func showUnits(ctx context.Context, properties string, units ...string) (all []map[string]string, _ error) {
	args := append([]string{"show", "--all", "--property=" + properties, "--"}, units...)
	out, ok := footprint.Output(ctx, "systemctl", args...)
	if !ok {
		return nil, errors.New("systemctl show has failed")
	}
	for block := range strings.SplitSeq(strings.TrimSpace(out), "\n\n") {
		unit := map[string]string{}
		for line := range strings.Lines(block) {
			name, value, _ := strings.Cut(line, "=")
			unit[name] = strings.TrimSpace(unit[name] + "\n" + value)
		}
		if unit["Id"] != "" {
			all = append(all, unit)
		}
	}
	return all, nil
}

// scriptOf returns a [jobs.Timer.Script].
func scriptOf(service map[string]string) string {
	script := service["Environment"] + "\n"
	for line := range strings.Lines(service["EnvironmentFiles"]) {
		file, _, _ := strings.Cut(line, " (")
		script += ". " + file + "\n"
	}
	script += "cd " + strings.TrimLeft(service["WorkingDirectory"], "!-") + "\n"
	commands := service["ExecStartPre"] + "\n" + service["ExecStart"] + "\n" + service["ExecStartPost"]
	for line := range strings.Lines(commands) {
		_, command, _ := strings.Cut(line, "argv[]=")
		command, _, _ = strings.Cut(command, " ; ignore_errors=")
		script += command + "\n"
	}
	return script
}
