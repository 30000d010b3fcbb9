package template

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/redact"
	"systole/crm/service/inspect"
	"systole/crm/setup/template/form"
)

// This file turns a crm template command line into the complete values (NAME=VALUE settings, or answers) that a site is
// to have. A new site gets them from the command line, detection and prompts. A loaded site keeps its stored values,
// except for those that are given. A lost one keeps all that do not describe its lost machines. state.go defines those
// three states.

// Goal is what one command wants of a site. Every machine's job gets it, and plans its own steps from it.
type Goal struct {
	Template *Template `json:"-"` // bound to the site's name
	// Answers are all values of the site, and Given those on the command line.
	Answers, Given form.Answers
	// Leader is the machine that changes what all machines share. It is empty unless the site is loaded.
	Leader string
	// Today is the date to record if the owner accepts a risk.
	Today string
}

// Goal completes the given answers. c must have been inspected with [Template.Questions]. prompt is nil in a script.
// The choices are for the user to see: all values of a site that is not loaded, and otherwise those that change.
func (t *Template) Goal(
	given form.Answers, c Cluster, prompt form.Prompter, today string,
) (g Goal, choices []form.Choice, err error) {
	if err := t.checkSecrets(given, c); err != nil {
		return Goal{}, nil, err
	}
	g = Goal{Template: t, Answers: maps.Clone(given), Given: given, Today: today}
	switch isRebuilding := c.Stored[t.Names()].IsRebuilding; {
	case t.Loaded(c):
		g.Answers, choices, err = t.change(given, c)
	case t.Lost(c) && !isRebuilding && len(t.LatestAnswers(c)) > 0:
		choices, err = t.chooseForNewMachines(g.Answers, c, prompt)
	default:
		choices, err = t.Choose(g.Answers, c, prompt)
	}
	if err != nil {
		return Goal{}, nil, err
	}
	site, err := t.render(g.Answers)
	if err == nil && t.Loaded(c) {
		g.Leader = site.leader(c)
	}
	return g, choices, err
}

// Bind returns the goal with its template, after it was sent to another machine.
func (g Goal) Bind(t *Template) (Goal, error) {
	site, err := t.render(g.Answers)
	if err != nil {
		return Goal{}, err
	}
	g.Template = site.Template
	g.Template.leading = site.Values // they decide what is inspected on the machines
	return g, nil
}

// Site returns the site as a new machine must get it.
func (g Goal) Site(c Cluster) (Site, error) { return g.Template.Render(g.Answers, c, g.Today) }

// leader returns the active machine. Without storage, that is any machine that has a record and can work, preferably
// this one. It returns "" if there is none.
func (s Site) leader(c Cluster) string {
	candidates := slices.Concat([]inspect.Machine{c.Machine(c.Here)}, c.Machines)
	leads := func(m inspect.Machine) bool { return m.Answers != "" && c.Blocker(m.Node) == "" }
	if s.Values.Workload().Stores() {
		leads = func(m inspect.Machine) bool {
			return slices.Contains(s.Nodes.List(), m.Node) && s.Values.IsActive(m)
		}
	}
	if i := slices.IndexFunc(candidates, leads); i >= 0 {
		return candidates[i].Node
	}
	return ""
}

// checkSecrets returns an error if a stored value is a secret that the cluster lacks, and is not given again.
func (t *Template) checkSecrets(given form.Answers, c Cluster) error {
	var errs []error
	stored := c.Stored[t.Names()].Values
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		if strings.HasPrefix(stored[name], redact.Reference) && given[name] == "" {
			const missing = "%s is missing: it was stored as a secret, which the cluster no longer has; " +
				"specify %[1]s=VALUE"
			errs = append(errs, fmt.Errorf(missing, name))
		}
	}
	return exit.With(exit.Usage, errors.Join(errs...))
}

// change returns the values of a loaded site after the given changes, and lists those that differ.
func (t *Template) change(given form.Answers, c Cluster) (form.Answers, []form.Choice, error) {
	stored := t.explicit(t.LatestAnswers(c))
	changes := maps.Clone(given)
	delete(changes, NameVariable)
	for _, name := range form.Names(t.Variables(), func(v form.Variable) bool { return v.Update == form.ForOneRun }) {
		delete(changes, name)
	}
	before, err := t.Latest(c)
	if err != nil {
		return nil, nil, err
	}
	before.addConsequences(changes, c)
	answers, err := t.leadingValues().UpdatedAnswers(t, c, changes)
	if err != nil {
		return nil, nil, err
	}
	wanted := t.explicit(answers)
	noLongerApplies := func(name, _ string) bool { return wanted[name] == "" && given[name] == "" }
	maps.DeleteFunc(answers, noLongerApplies)
	after, err := t.render(answers)
	if err != nil {
		return nil, nil, err
	}
	var choices []form.Choice
	var refusals []error
	for _, v := range form.Settable(t.Variables()) {
		oldValue, newValue := stored[v.Name], wanted[v.Name]
		if oldValue == newValue || newValue == "" || v.Update == form.ForOneRun { // such a value only follows a machine's new name
			continue
		}
		origin := "was " + cmp.Or(oldValue, "not used")
		choices = append(choices, form.Choice{Name: v.Name, Value: newValue, Origin: origin})
		changesOldMachine := v.Update == form.ForNewMachine && !after.differsOnlyForNewMachines(before, c)
		isFixed := v.Update == form.Fixed || changesOldMachine
		if isFixed && oldValue != "" && changes[v.Name] != "" { // a fixed variable may still get its first value
			const fixed = "%s cannot change while the %s exists; it is %s"
			refusals = append(refusals, fmt.Errorf(fixed, v.Name, t.Noun, oldValue))
		}
	}
	if refusals != nil {
		const advice = "use crm configure edit, or %s and set it up again; these can change: %s"
		changeable := strings.Join(t.Changeable(), ", ")
		refusals = append(refusals, fmt.Errorf(advice, t.Names().Command("--remove"), changeable))
	}
	return answers, choices, exit.With(exit.Unsatisfied, errors.Join(refusals...))
}

// Changeable returns the variables that can get another value at any time.
func (t *Template) Changeable() []string {
	return form.Names(form.Settable(t.Variables()), func(v form.Variable) bool { return v.Update == form.Changeable })
}

// chooseForNewMachines is [Template.Choose] for a lost site. It keeps the stored values, except for those that
// describe the lost machines.
func (t *Template) chooseForNewMachines(answers form.Answers, c Cluster, prompt form.Prompter) ([]form.Choice, error) {
	kept := t.explicit(t.LatestAnswers(c))
	given := maps.Clone(answers)
	maps.Copy(kept, givenSecrets(kept, given))
	before, err := t.render(kept)
	if err != nil {
		return nil, err
	}
	before.addConsequences(answers, c)
	before.refitNetwork(answers, c)
	for _, name := range form.Names(t.Variables(), func(v form.Variable) bool { return v.DescribesMachines }) {
		delete(kept, name)
		if given[name] == "" {
			delete(answers, name)
		}
	}
	v := t.newValues()
	from := form.Sources{Saved: kept, SavedIn: storedOrigin, Cluster: true, Prompt: prompt}
	choices, err := form.Choose(t.variables(v, c), answers, from)
	for i, choice := range choices {
		if choice.Origin == form.FromCommandLine && given[choice.Name] == "" { // it was added to answers above
			choices[i].Origin = "follows from the new machines"
		}
	}
	return choices, err
}

// givenSecrets returns the given values that stand in for missing secrets.
func givenSecrets(stored, given form.Answers) form.Answers {
	some := maps.Clone(given)
	maps.DeleteFunc(some, func(name, _ string) bool { return !strings.HasPrefix(stored[name], redact.Reference) })
	return some
}

// storedOrigin is shown as the origin of a value that a lost site keeps.
const storedOrigin = "stored in the cluster"

func (s Site) explicitAnswers() form.Answers { return s.Template.explicit(form.Read(s.Answers.Text)) }
