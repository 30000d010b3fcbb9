// Package template has what all sites for two machines have in common: the questions, the storage, the fencing, the
// steps, and the update. The templates themselves are in the packages below it, and package apply carries out their
// plans. DESIGN.md shows how they fit together.
//
// Everything here is a function of what crm/service/inspect reports: nothing is asked, opened or written. It never
// asks which template it is working for.
package template

import (
	"maps"
	"path"
	"slices"

	"systole/crm/cli/template/form"
	"systole/crm/cli/template/released"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
)

// Values is the struct in which a template keeps the values of one site. It embeds [Pair].
//
// [Values.Variables] and [Values.Questions] are called before all values are known. The other methods are called only
// afterwards, and must not change the values.
type Values interface {
	Updater
	// Common returns the embedded Pair.
	Common() *Pair
	// Variables binds the fields. c is where they may be found.
	Variables(c Cluster) []form.Variable
	// Questions say what the template's own code reads of the machines. c has the answers to earlier questions.
	Questions(c Cluster) inspect.Questions
	// Stake says what fails over with the address.
	Stake() Workload
	// Design describes the site, or refuses values that do not fit together.
	Design() (Design, error)
	// Plan adds the steps of --apply, and the reasons against them.
	Plan(p *Planner)
	// Warnings are what a person should know before the site is loaded.
	Warnings(c Cluster) []string
}

// Template makes sites of one kind. It is immutable. A command gets the one for its site from [Template.ForSite], completes
// the answers with [Template.Choose], and passes them to [Template.Render].
type Template struct {
	Name  catalog.Template
	Short string // what comes of it, in one line
	Noun  string // what messages call its sites
	// Example has command lines for the help. It may be empty.
	Example string
	// Main are resources that only its sites have. A site is loaded if the cluster has one of them.
	Main []catalog.Resource
	// AnyNumber says that a site may have any number of machines, which are equals. It then has no storage and no files.
	AnyNumber bool
	// New returns empty values. They may also be a [Remover].
	New func() Values
	// Imply adds answers that follow from the others. It may be nil.
	Imply func(form.Answers)
	// UpgradeAnswers adds to saved answers what an earlier release did not save. It may be nil.
	UpgradeAnswers func(form.Answers)
	// CarryOver returns a running site's configuration with only those lines of a new one that have changeable variables.
	// With it, an update that changes variables leaves the rest of today's texts to one that changes none. It may be
	// nil, and must be for a site with storage.
	CarryOver func(running, changed string) string

	site    string // the name of one of several such sites
	leading Values // with its leading variables, if it has a name
}

// Names spells the names of the site's resources, and the commands for it.
func (t *Template) Names() catalog.Site { return catalog.Site{Template: t.Name, Name: t.site} }

func (t *Template) newValues() Values {
	v := t.New()
	v.Common().template, v.Common().noun = t.Name, t.Noun
	v.Common().anyNumber = t.AnyNumber
	return v
}

// variables leaves the default of a new variable unsaved, so that earlier releases still find the same answers.
func (t *Template) variables(v Values, c Cluster) []form.Variable {
	all := v.Variables(c)
	for i := range all {
		all[i].Implicit = !released.Saves(t.Name, all[i].Name)
	}
	return all
}

// Variables describe the template.
func (t *Template) Variables() []form.Variable { return t.variables(t.newValues(), Cluster{}) }

// Questions are what must be known of the machines to find values.
func (t *Template) Questions() inspect.Questions {
	q := t.leadingValues().Questions(Cluster{})
	q.Template = t.Names().Key()
	return q
}

func (t *Template) leadingValues() Values {
	if t.leading == nil {
		return t.newValues()
	}
	return t.leading
}

// Choose adds the missing answers: those with which a machine was prepared, those that can be found in the cluster, and
// those of a person. Without a person, question is nil.
func (t *Template) Choose(answers form.Answers, c Cluster, question form.Prompter) ([]form.Choice, error) {
	v := t.newValues()
	return t.choose(v, t.variables(v, c), answers, c, question)
}

func (t *Template) choose(
	v Values, variables []form.Variable, answers form.Answers, c Cluster, question form.Prompter,
) ([]form.Choice, error) {
	t.imply(answers)
	v.Common().Fencing.bmcGiven = answers[bmcVariable] != ""
	from := form.Sources{Saved: t.LatestAnswers(c), Cluster: c.Machines != nil, Prompt: question}
	if from.Cluster {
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
	if t.newValues().Stake().Stores() {
		implyAfterCrash(answers)
	}
	if t.Imply != nil {
		t.Imply(answers)
	}
}

// AnswersFile is where a machine saves the answers with which it was prepared.
func (t *Template) AnswersFile() string { return path.Join(inspect.AnswersDir, t.Names().Key()) }

// SavedAnswers reads the answers with which a machine was prepared.
func (t *Template) SavedAnswers(m inspect.Machine) form.Answers {
	answers := form.Read(m.Answers)
	if m.Answers != "" && t.UpgradeAnswers != nil {
		t.UpgradeAnswers(answers)
	}
	t.imply(answers) // 1.0.0 did not save after-crash
	return answers
}

// LatestAnswers are the answers with which a machine was prepared last.
func (t *Template) LatestAnswers(c Cluster) form.Answers { return t.SavedAnswers(c.LastPrepared()) }

// normalizedAnswers are a machine's answers as this release would save them. There are none if they are not valid.
func (t *Template) normalizedAnswers(m inspect.Machine) form.Answers {
	s, _ := t.render(t.SavedAnswers(m))
	return form.Read(s.Answers.Text)
}

// Loaded says whether the cluster has a site that was made with this template.
func (t *Template) Loaded(c Cluster) bool {
	has := func(r catalog.Resource) bool { return c.Has(t.Names().ID(r)) }
	placedAlone := slices.Contains(c.Constraints, t.Names().ConstraintID(catalog.VIPOnNodes))
	onlyAddress := has(catalog.VIP) && (t.site != "" || t.AnyNumber && placedAlone)
	return len(t.LatestAnswers(c)) > 0 && (onlyAddress || slices.ContainsFunc(t.Main, has))
}

// render makes a site with today's texts. What is not answered has its default.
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
