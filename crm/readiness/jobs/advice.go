package jobs

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
	"systole/resources"
)

// This file says which jobs would not run where the data is, and writes the messages about them.

// Setting is what the owner has decided about a service's jobs.
type Setting struct {
	// Follow has the entries of jobs=, and Except the patterns of except=.
	Follow, Except []string
}

// Follows reports whether a job is to follow the service.
func (s Setting) Follows(j Job) bool {
	isNamed := slices.Contains(s.Follow, j.Name) && !readiness.Covers(s.Except, j.Source)
	return isNamed || slices.Contains(s.Follow, j.Source)
}

// MustMoveLines reports whether some lines of a table are to follow, and are still in it.
func (s Setting) MustMoveLines(j Job) bool {
	return j.Lines != nil && j.Obstacle == "" && s.Follows(j) && !slices.Contains(s.Follow, j.Source)
}

// IsUnsettled reports whether a job uses the service, is not exempted, and does not follow or cannot.
func (s Setting) IsUnsettled(j Job) bool {
	return j.Uses != nil && j.runs() && !readiness.Covers(s.Except, j.Source) && (!s.Follows(j) || j.Obstacle != "")
}

// CanFollow reports whether a job is unsettled, and an entry in jobs= would settle it.
func (s Setting) CanFollow(j Job) bool {
	return s.IsUnsettled(j) && j.Obstacle == "" && leftbehind.IsPlain(j.Name)
}

func (j Job) runs() bool { return !resources.IsTimer(j.Name) || j.Enabled || j.Active }

// String names the job, and what it uses.
func (j Job) String() string {
	name := j.Source
	if !leftbehind.IsPlain(name) {
		name = fmt.Sprintf("%q", name)
	}
	if resources.IsTimer(j.Name) {
		name = j.Name
	}
	if j.Lines != nil {
		name += ":" + strings.ReplaceAll(strings.Trim(fmt.Sprint(j.Lines), "[]"), " ", ",")
	}
	if j.Uses == nil {
		return name
	}
	return name + " (uses " + strings.Join(j.Uses, ", ") + ")"
}

// Exemption returns the template argument that exempts some jobs.
func (s Setting) Exemption(jobs ...Job) string {
	var sources []string
	for _, j := range jobs {
		sources = append(sources, j.Source)
	}
	return leftbehind.ExceptAnswer(s.Except, sources)
}

// Judge turns the jobs that a node has found into the finding for a service.
func Judge(service readiness.JobService, node string, found []Job) readiness.Finding {
	f := readiness.Finding{Key: service.Key(), Node: node}
	s := Setting{service.Follow, service.Except}
	var faulty []Job
	var details []string
	for _, j := range found {
		if why := s.fault(j, service); why != "" {
			faulty, details = append(faulty, j), append(details, j.String()+" "+why)
		}
	}
	if faulty == nil {
		return f.With(readiness.Passed, "")
	}
	apply := service.Site.Command("--apply")
	f.Command = apply + " jobs=all"
	f.Remedy = fmt.Sprintf("Run %q, which does not interrupt the service.", f.Command)
	if !service.IsActive {
		f.Remedy += fmt.Sprintf(" If only %s has a job, first move the service there, or delete the job.", node)
	}
	f.Remedy += fmt.Sprintf(" To leave the jobs with their machine, run %q.", apply+" "+s.Exemption(faulty...))
	return f.With(readiness.Faulty, strings.Join(details, "; "))
}

// fault says what is wrong with a job on a node; "" if nothing is.
func (s Setting) fault(j Job, service readiness.JobService) string {
	isUncompared := func(file string) bool { return !readiness.Covers(slices.Concat(service.Compared, s.Except), file) }
	switch {
	case s.IsUnsettled(j) && j.Obstacle != "":
		return "must be changed first: " + j.Obstacle
	case s.IsUnsettled(j), s.MustMoveLines(j):
		return "does not follow the service"
	case !s.Follows(j):
		return ""
	case j.Enabled, !service.IsActive && j.runs():
		return "also runs without the service"
	}
	if i := slices.IndexFunc(j.Needs, isUncompared); i >= 0 && service.IsActive {
		return "needs " + j.Needs[i] + ", which the standby may lack"
	}
	return ""
}
