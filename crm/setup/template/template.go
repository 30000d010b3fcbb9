// Package template plans the ready-made cluster setups of crm template. A template, such as vip or lamp-pair, turns
// answers (NAME=VALUE) into a site: a CIB configuration, files, and steps for each machine. This package has what all
// templates share. The templates are in the packages below it, and package templatecmd runs their plans; see DESIGN.md.
//
// Everything here is a pure function of what crm/service/inspect reports, and none of it is specific to one template.
package template

import (
	"maps"
	"path"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/frozen"
)

// Values is the struct in which a template keeps the values of one site. It embeds [Pair].
//
// [Values.Variables] and [Values.Questions] are called before all values are known. The other methods are called only
// afterwards, and must not change the values.
type Values interface {
	Updater
	Common() *Pair
	// Variables binds each variable to a field. Their Find functions detect values in c.
	Variables(c Cluster) []form.Variable
	// Questions returns what the template needs from an inspection. c is the result of the previous inspection.
	Questions(c Cluster) inspect.Questions
	// Workload returns the kind of workload that fails over with the address.
	Workload() Workload
	// Design describes the site, or refuses values that do not fit together.
	Design() (Design, error)
	// Plan adds the steps of --apply to p, and reports errors with p.Refuse.
	Plan(p *Planner)
	// Warnings are what the user should know before the site is loaded.
	Warnings(c Cluster) []string
	// PlanRemoval plans --remove for the machine p.Cluster.Here, and reports errors with p.Refuse. p.Creator is the
	// machine that deletes the resources, or "" if they are gone.
	PlanRemoval(p *Planner, by RemovalMode) Removal
}

// Template describes one kind of site. It is immutable. A command narrows it to one site with [Template.ForSite],
// and completes its values with [Template.Goal].
type Template struct {
	Name  catalog.Template
	Short string // a one-line description
	Noun  string // what messages call its sites
	// Example has command lines for the help. It may be empty.
	Example string
	// Main are resources that only this template creates. [Template.Loaded] tests for them.
	Main []catalog.Resource
	// AnyNumber is true if a site may have any number of machines. It then has no storage and no files.
	AnyNumber bool
	// New returns empty values.
	New func() Values
	// Imply adds the answers that follow from other answers, as bmc= implies after-crash=fence. It may be nil.
	Imply func(form.Answers)
	// UpgradeAnswers adds to saved answers what an earlier release did not save. It may be nil.
	UpgradeAnswers func(form.Answers)

	site    string // the site's name, set by ForSite
	leading Values // only the variables that decide what to inspect (form.Variable.BeforeInspection); nil for an unnamed site
}

// Names returns the naming scheme of the site's resources, files and commands.
func (t *Template) Names() catalog.Site { return catalog.Site{Template: t.Name, Name: t.site} }

func (t *Template) newValues() Values {
	v := t.New()
	v.Common().template, v.Common().noun = t.Name, t.Noun
	v.Common().anyNumber = t.AnyNumber
	return v
}

// variables returns the variables, bound to the fields of v. Those added after release 1.2.0 are marked Implicit (not saved
// while they have their default), so that a machine with that release can still read the saved answers.
func (t *Template) variables(v Values, c Cluster) []form.Variable {
	all := v.Variables(c)
	for i := range all {
		all[i].Implicit = !frozen.Saves(t.Name, all[i].Name)
	}
	return all
}

// Variables returns the template's variables, for help and for parsing the command line.
func (t *Template) Variables() []form.Variable { return t.variables(t.newValues(), Cluster{}) }

// Questions returns the inspection that is needed to detect the values of variables.
// It includes the disks of the site that c remembers, which a new machine may lack.
func (t *Template) Questions(c Cluster) inspect.Questions {
	q := t.leadingValues().Questions(Cluster{})
	if stored, err := parseAnySource(t.LatestAnswers(c)[storageVariable]); err == nil && stored.OnDisks() {
		q.Files = Union(q.Files, stored.Disks.List())
	}
	q.Template = t.Names().Key()
	return q
}

func (t *Template) leadingValues() Values {
	if t.leading == nil {
		return t.newValues()
	}
	return t.leading
}

// Choose adds the missing answers from saved ones, by detection, or by prompting. prompt is nil in a script.
func (t *Template) Choose(answers form.Answers, c Cluster, prompt form.Prompter) ([]form.Choice, error) {
	v := t.newValues()
	return t.choose(v, t.variables(v, c), answers, c, prompt)
}

func (t *Template) choose(
	v Values, variables []form.Variable, answers form.Answers, c Cluster, prompt form.Prompter,
) ([]form.Choice, error) {
	t.imply(answers)
	v.Common().Fencing.bmcGiven = answers[bmcVariable] != ""
	from := form.Sources{Saved: t.LatestAnswers(c), Cluster: c.Machines != nil, Unchecked: c.Unchecked(), Prompt: prompt}
	from.SavedIn = storedOrigin
	if len(c.Stored[t.Names()].Values) == 0 {
		from.SavedIn = "saved on " + c.LastPrepared().Node + " in " + t.AnswersFile()
	}
	if !t.Loaded(c) {
		for _, name := range form.Names(variables, func(v form.Variable) bool { return v.Provisional }) {
			delete(from.Saved, name)
		}
	}
	return form.Choose(variables, answers, from)
}

func (t *Template) imply(answers form.Answers) {
	if t.newValues().Workload().Stores() {
		implyAfterCrash(answers)
	}
	if t.Imply != nil {
		t.Imply(answers)
	}
}

// AnswersFile is where a machine saves the answers with which it was prepared.
func (t *Template) AnswersFile() string { return path.Join(inspect.AnswersDir, t.Names().Key()) }

// render makes a site with this release's texts. Unanswered variables get their defaults.
func (t *Template) render(answers form.Answers) (Site, error) {
	all := form.Answers{}
	maps.Copy(all, answers)
	t.imply(all)
	v := t.newValues()
	saved, err := form.Fill(t.variables(v, Cluster{}), all)
	if err != nil {
		return Site{}, err
	}
	return newSite(t.withName(v.Common().Name), v, saved)
}
