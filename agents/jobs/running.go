package jobs

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"systole/agents/internal/proc"
	"systole/agents/support/footprint"
	"systole/agents/support/process"
	"systole/resources"
)

// This file ends the jobs that are running when the service stops. A script that went on would find empty directories.

// gracePeriod is how long a job may go on. It also delays the recovery of a failed service.
const gracePeriod = 5 * time.Second

// runningJobs returns the test for a process that cron or run-parts has started for one of some files.
func (r Resource) runningJobs(p placed) func(pid int) bool {
	var users []string
	var tables string
	for name := range p {
		f, _ := readFile(r.Root + name) // a file that cannot be read has started no job
		users = append(users, resources.CrontabUser(name))
		for line := range strings.Lines(f.Content) {
			if !strings.HasPrefix(line, "#") {
				tables += plain(line) + "\n"
			}
		}
	}
	return func(pid int) bool {
		parent := proc.Name(proc.ParentOf(pid))
		if !slices.Contains([]string{"cron", "crond", "run-parts"}, parent) || !proc.OutsideContainers(pid) {
			return false
		}
		job, _ := proc.Find(pid)
		if parent == "run-parts" {
			return slices.ContainsFunc(strings.Fields(job.Command), func(word string) bool { return p[word] != "" })
		}
		user, _ := proc.Variable(pid, "LOGNAME")
		isOfAccount := user != "" && user != "root" && slices.Contains(users, user)
		return job.Session == pid && (isOfAccount || hasCommand(tables, job.Command))
	}
}

// plain returns a command as it is after cron and a shell have read it.
func plain(command string) string {
	return strings.Join(strings.Fields(strings.NewReplacer(`\`, "", `"`, "", `'`, "").Replace(command)), " ")
}

// hasCommand reports whether some tables have a process's command. The process is the shell that cron has started, or
// the program that has replaced that shell.
func hasCommand(tables, commandLine string) bool {
	_, command, _ := strings.Cut(plain(commandLine), " ")
	command = strings.TrimPrefix(command, "-c ")
	return command != "" && slices.ContainsFunc([]string{"\n", "%", " >", " 2>"}, func(end string) bool {
		return strings.Contains(tables, " "+command+end)
	})
}

// endJobs stops the timers, waits for the running jobs, and then ends them with all their processes.
func (r Resource) endJobs(ctx context.Context, isJob func(pid int) bool) error {
	ctx, cancel := context.WithTimeout(ctx, gracePeriod+stepTimeout)
	defer cancel()
	err := systemctl(ctx, r.timers(), "stop")
	var services []string
	if len(r.timers()) > 0 {
		show := append([]string{"show", "--value", "--property=Unit", "--"}, r.timers()...)
		out, _ := footprint.Output(ctx, "systemctl", show...)
		services = strings.Fields(out)
	}
	var members []int
	isMember := func(pid int) bool {
		for ancestor := pid; ancestor > 1; ancestor = proc.ParentOf(ancestor) {
			if slices.Contains(members, ancestor) || isJob(ancestor) {
				members = append(members, pid) // it stays a member when its parent has ended
				return true
			}
		}
		return false
	}
	isBusy := func() bool {
		if len(services) == 0 {
			return len(proc.Select(isJob)) > 0
		}
		states, _ := footprint.Output(ctx, "systemctl", append([]string{"is-active", "--"}, services...)...)
		return slices.Contains(strings.Fields(states), "activating") || len(proc.Select(isJob)) > 0
	}
	for end := time.Now().Add(gracePeriod); isBusy() && time.Now().Before(end); {
		time.Sleep(gracePeriod / 25)
	}
	if len(proc.Select(isJob)) > 0 {
		proc.Select(isMember)
		err = errors.Join(err, process.EndAll(ctx, "a job", isMember))
	}
	return errors.Join(err, systemctl(ctx, services, "stop"))
}
