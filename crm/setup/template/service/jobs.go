package service

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/readiness/jobs"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
	"systole/crm/view/lists"
	"systole/resources"
)

// This file makes the cron jobs and timers that use a service follow it; see crm/readiness/jobs/DESIGN.md.

const (
	jobsVariable = "jobs"
	allJobs      = "all"

	jobsResource catalog.Resource = "jobs"
)

var (
	jobName = form.Matching[string]("a cron file, a timer, accounts, or all",
		`^(all|accounts|\w[\w.@-]*\.timer|(/etc/cron\.\w+|/var/spool/cron(/\w+)?)/\w[\w.+@-]*)$`, "/etc/cron.d/backup")
	jobList  = form.Or("none", form.List("cron files, timers, accounts or all", jobName))
	fileList = form.Or("none", form.List("files", pattern))
)

func (v *Values) jobVariables(f finder) []form.Variable {
	asked, found := form.Never, []string(nil)
	for _, m := range f.c.Machines {
		for _, j := range lists.Filter(m.Jobs.Found, jobs.Setting{}.CanFollow) {
			asked, found = form.Offered, append(found, m.Node+" has "+j.String())
		}
	}
	return []form.Variable{{
		Name: jobsVariable, Value: form.Bind(&v.Jobs, jobList),
		Meaning: "the cron jobs and timers that run only where the service is; all stands for those that use it",
		Default: "none", Recommended: allJobs, Asked: asked, Tradeoffs: found, Update: form.Changeable, Complete: f.jobs,
	}, {
		Name: "job-files", Value: form.Bind(&v.JobFiles, fileList),
		Default: "none", Asked: form.Never, Internal: true, Complete: f.jobFiles,
	}}
}

func (v *Values) jobsQuestion() *jobs.Service {
	if v.Mounted() == nil {
		return nil
	}
	return &jobs.Service{Name: v.Name, Dirs: v.Mounted(), Units: v.Units}
}

func (v *Values) jobSetting() jobs.Setting { return jobs.Setting{Follow: v.Jobs, Except: v.Except} }

// JobsID is the resource that keeps the jobs, and JobStore its directory.
func (v *Values) JobsID() string   { return v.Names().ID(jobsResource) }
func (v *Values) JobStore() string { return v.Volume().Mount + "/jobs" }

// jobs replaces the word all with the jobs that follow already, those that the source has, and the accounts' crontabs.
func (f finder) jobs(given, saved string) string {
	names, err := jobList.Parse(given)
	if err != nil || !slices.Contains(names, allJobs) {
		return given
	}
	earlier, _ := jobList.Parse(saved) // a new service has none
	names = template.Union(template.Without(names, []string{allJobs}), earlier, []string{resources.AccountJobs})
	setting := jobs.Setting{Follow: names, Except: f.Except}
	for _, j := range lists.Filter(f.dataSource(f.c).Jobs.Found, setting.CanFollow) {
		if f.otherFollower(f.c, j.Name) == "" {
			names = template.Union(names, []string{j.Name})
		}
	}
	return jobList.Format(names)
}

// jobFiles adds the files that the following jobs need now. It drops none, because this machine may just lack one.
func (f finder) jobFiles(_, saved string) string {
	if f.Jobs == nil {
		return "none"
	}
	files, _ := fileList.Parse(saved) // a new service has none
	for _, j := range lists.Filter(f.dataSource(f.c).Jobs.Found, f.jobSetting().Follows) {
		files = template.Union(files, j.Needs)
	}
	return fileList.Format(lists.Filter(files, func(file string) bool { return !withinAny(file, f.Mounted()) }))
}

// otherFollower returns the other service that a job follows already, or "".
func (v *Values) otherFollower(c template.Cluster, name string) string {
	for site, stored := range c.Stored {
		names := strings.Split(stored.Values[jobsVariable], ",")
		if site != v.Names() && name != resources.AccountJobs && slices.Contains(names, name) {
			return site.Name
		}
	}
	return ""
}

// moveNewTimers moves the timers that are new in units= to jobs=, where they need no restart of the service.
func (v *Values) moveNewTimers(answers, saved form.Answers) {
	units := strings.Split(answers[unitsVariable], ",")
	timers := lists.Filter(template.Without(units, strings.Split(saved[unitsVariable], ",")), resources.IsTimer)
	if len(timers) == 0 {
		return
	}
	v.Units = template.Without(units, timers)
	answers.Add(jobsVariable, saved[jobsVariable])
	others := template.Without(strings.Split(answers[jobsVariable], ","), []string{"", "none"})
	answers[unitsVariable], answers[jobsVariable] = v.unitList(), strings.Join(template.Union(others, timers), ",")
}

// unsettledJobs returns a message for each job that would run without the data, and for a search that has failed.
func (v *Values) unsettledJobs(c template.Cluster, concerns func(jobs.Job) bool) (messages []string) {
	s, source := v.jobSetting(), v.dataSource(c)
	for _, node := range v.Nodes.List() {
		found := c.Machine(node).Jobs
		if found.Error != "" {
			messages = append(messages, node+" could not "+found.Error+"; try again")
		}
		for _, j := range lists.Filter(found.Found, concerns) {
			isStandbys := node != source.Node
			isOnlyCopy := isStandbys && s.Follows(j) && !resources.IsTimer(j.Name)
			if isStandbys && hasJob(source, j) || !s.IsUnsettled(j) && !isOnlyCopy {
				continue
			}
			remedy := "to make it follow the service, specify jobs=all"
			switch other := v.otherFollower(c, j.Name); {
			case j.Obstacle != "":
				remedy = j.Obstacle
			case other != "":
				remedy = "it follows " + other + ", so make a separate job for each service"
			case isStandbys:
				remedy = source.Node + " does not have it, so install it there and specify jobs=all, or delete it"
			}
			messages = append(messages, fmt.Sprintf("the job %s on %s would not run where the data is; %s; "+
				"to leave it with its machine, specify %s", j, node, remedy, s.Exemption(j)))
		}
	}
	return messages
}

func anyJob(jobs.Job) bool { return true }

// hasJob reports whether a machine has a job in the same file, unless only one of the two uses the service.
func hasJob(m inspect.Machine, j jobs.Job) bool {
	return slices.ContainsFunc(m.Jobs.Found, func(own jobs.Job) bool {
		return own.Source == j.Source && (own.Uses != nil || j.Uses == nil) || j.Lines != nil && own.Source == j.Name
	})
}

// checkJobs refuses a new service while a job is unsettled.
func (p planner) checkJobs() {
	for _, name := range p.v.Jobs {
		if other := p.v.otherFollower(p.Cluster, name); other != "" {
			p.Refuse("jobs: %s follows %s already", name, other)
		}
	}
	if !p.Loaded && !p.Lost && !p.wasLoaded() {
		p.refuseJobs(anyJob)
	}
}

// checkJobsOf refuses to add directories to a service while a job that uses them is unsettled.
func (p planner) checkJobsOf(added []string) {
	if len(added) > 0 {
		p.refuseJobs(func(j jobs.Job) bool {
			return slices.ContainsFunc(j.Uses, func(used string) bool { return slices.Contains(added, used) })
		})
	}
}

func (p planner) refuseJobs(concerns func(jobs.Job) bool) {
	for _, message := range p.v.unsettledJobs(p.Cluster, concerns) {
		p.Refuse("%s", message)
	}
}

// planJobs adds the steps for each machine. The source of a new service gets its own after the commit.
func (p planner) planJobs() {
	p.checkJobs()
	for _, node := range p.Nodes.List() {
		if p.Loaded || node != p.Creator {
			for _, step := range p.jobSteps(p.Cluster.Machine(node)) {
				p.Add(node, step)
			}
		}
	}
}

// jobSteps returns what a machine lacks so that the following jobs run only with the service.
func (p planner) jobSteps(m inspect.Machine) (steps []template.Step) {
	s, source := p.v.jobSetting(), p.v.dataSource(p.Cluster)
	isStandby := m.Node != source.Node
	var timers, files []string
	for _, j := range m.Jobs.Found {
		isWanted := s.Follows(j) || slices.ContainsFunc(source.Jobs.Found, func(own jobs.Job) bool {
			return own.Source == j.Source && own.Name == resources.AccountJobs && s.Follows(own) // it owns nothing here
		})
		switch {
		case !isWanted:
		case resources.IsTimer(j.Name):
			if j.Enabled || isStandby && j.Active {
				timers = append(timers, j.Name)
			}
		case isStandby && !hasJob(source, j): // it may be the only copy
		case s.MustMoveLines(j):
			what := "move " + j.String() + " to " + j.Name
			steps = append(steps, template.Step{What: what, Action: datastep.MoveLines{Job: j}})
			files = append(files, j.Name)
		case j.Lines == nil || !s.Follows(j) || slices.Contains(s.Follow, j.Source):
			files = append(files, j.Source)
		}
	}
	if isStandby && files != nil {
		steps = append(steps, template.Step{
			What:   "set aside " + commaList(files) + ", because the active machine's copy follows the service",
			Action: datastep.WithdrawJobs{Resource: p.v.JobsID(), Files: files},
		})
	}
	if timers != nil {
		script := texts.Render("timers.sh", struct {
			*Values
			Timers    []string
			IsStandby bool
		}{p.v, timers, isStandby})
		steps = append(steps, template.Step{What: "leave " + commaList(timers) + " to the cluster", Script: script})
	}
	return append(steps, p.renewalSteps(m)...)
}

// describeJobs returns the plan's sentences about the jobs of a new service.
func (p planner) describeJobs(source inspect.Machine) (text string) {
	for _, step := range p.jobSteps(source) {
		text += " Afterwards, " + source.Node + " will " + step.What + "."
	}
	return text + " A backup that another machine pulls must use " + p.Address.String() + " from now on."
}

// renewalSteps installs the script with which certbot copies each renewed certificate to the standby.
func (p planner) renewalSteps(m inspect.Machine) []template.Step {
	file, text := p.v.RenewalHook(), strings.TrimSpace(texts.Render("renewed.sh", p.v))+"\n"
	if !p.v.renews() || m.Error != "" || m.Files[file].Checksum == inspect.Checksum(text) {
		return nil
	}
	script := "install -D /dev/stdin " + file + " <<'END'\n" + text + "END"
	return []template.Step{{What: "let certbot copy each renewed certificate to the other machine", Script: script}}
}

// renews reports whether certbot follows, and keeps its certificates outside the storage.
func (v *Values) renews() bool { return slices.Contains(v.JobFiles, jobs.CertbotDir) }

// RenewalHook is the script that certbot runs for each new certificate.
func (v *Values) RenewalHook() string {
	return jobs.CertbotDir + "/renewal-hooks/deploy/systole-" + v.Name
}

// givenBack returns the steps that leave to this machine the jobs that are not in kept. The agent does that for its
// files, for as long as it exists.
func (v *Values) givenBack(kept []string) (steps []template.Step) {
	if v.Jobs != nil && kept == nil {
		action := datastep.GiveBackJobs{Resource: v.JobsID(), Store: v.JobStore()}
		steps = append(steps, template.Step{What: "put the service's cron jobs back on this machine", Action: action})
	}
	if timers := lists.Filter(template.Without(v.Jobs, kept), resources.IsTimer); timers != nil {
		steps = append(steps, template.Step{
			What:   "enable and start " + commaList(timers) + " on this machine",
			Script: "for t in " + strings.Join(timers, " ") + "; do systemctl --quiet enable --now $t || true; done",
		})
	}
	return steps
}

// changesOnlyJobs reports whether an update leaves all other resources as they are.
func (v *Values) changesOnlyJobs(u template.Update) bool {
	same, from := *v, u.From.Values.(*Values)
	same.Jobs, same.JobFiles, same.Except = from.Jobs, from.JobFiles, from.Except
	return texts.Render("service.crm", &same) == u.From.Rendered.Configuration
}

// servingIDs returns a site's resources without that of the jobs, which comes and goes while the others run.
func (v *Values) servingIDs(s template.Site) []string {
	return template.Without(s.IDs("primitive"), []string{v.JobsID()})
}
