package template

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"systole/crm/cli/template/form"
	"systole/crm/control/catalog"
	"systole/crm/exit"
	"systole/crm/service/inspect"
)

// This file tells several sites of one template apart. A site's name prefixes its resources, and is part of the names
// of its files.

// NameVariable is the first variable of a template that can be applied several times.
const NameVariable = "name"

var plainName = form.Matching[string]("a name of up to 24 letters, digits, hyphens and underscores",
	`^[A-Za-z][\w-]{0,23}$`, "shop")

// SiteName is the kind of [Pair.Name].
var SiteName = form.ZeroAs("none", form.Text("a name", func(s string) (string, error) {
	if s == catalog.UnnamedGroup || s == "fence" || s == "all" { // drbdadm takes the last for every mirror
		return "", errors.New(s + " is reserved; choose another name")
	}
	return plainName.Parse(s)
}))

func (t *Template) repeats() bool { return t.Variables()[0].Name == NameVariable }

func (t *Template) named(site string) *Template {
	one := *t
	one.site = site
	return &one
}

// Own returns those of some resources that have the site's name.
func (t *Template) Own(ids []string) []string {
	foreign := func(id string) bool { return id != t.site && !strings.HasPrefix(id, t.Names().Prefix()) }
	return slices.DeleteFunc(slices.Clone(ids), foreign)
}

// Look inspects the machines.
type Look func(inspect.Questions) (Cluster, error)

// For returns the template for the one site that is meant. If that is another than t, the machines must be asked its
// [Template.Questions]. What a person answers is added to answers.
func (t *Template) For(answers form.Answers, c Cluster, question form.Question, look Look) (*Template, error) {
	if !t.repeats() || c.Machines == nil {
		return t, nil
	}
	if names := t.sitesIn(c); len(answers) == 0 && len(names) == 1 && question == nil {
		answers[NameVariable] = names[0]
	}
	first, err := t.leading(func(v form.Variable) bool { return v.Name == NameVariable }, answers, c, question)
	if err != nil {
		return nil, err
	}
	one := t.named(first.Common().Name)
	if one.site == "" {
		return t, nil
	}
	for _, m := range c.Machines {
		if m.Error == "" && m.Sites == nil {
			return nil, olderRelease(m)
		}
	}
	if c, err = one.lookForGuess(answers, c.About(one.Names()), question, look); err != nil {
		return nil, err
	}
	leads := func(v form.Variable) bool { return v.Leads }
	one.subject, err = one.leading(leads, answers, c, question)
	return one, err
}

// lookForGuess inspects the machines for a variable that has no answer yet, and can suggest one.
func (t *Template) lookForGuess(answers form.Answers, c Cluster, question form.Question, look Look) (Cluster, error) {
	all := t.Variables()
	i := slices.IndexFunc(all, func(v form.Variable) bool { return v.Suggest != nil })
	if i < 0 || answers[all[i].Name] != "" || t.Latest(c)[all[i].Name] != "" {
		return c, nil
	}
	before := form.Names(all[:i], func(v form.Variable) bool { return v.Leads })
	var err error
	t.subject, err = t.leading(func(v form.Variable) bool { return slices.Contains(before, v.Name) }, answers, c, question)
	if err != nil {
		return c, err
	}
	return look(t.Questions())
}

func olderRelease(m inspect.Machine) error {
	return exit.Errorf(exit.Unsatisfied, "%s runs an earlier release of Systole; upgrade it first", m.Node)
}

// leading sets the first variables.
func (t *Template) leading(
	leads func(form.Variable) bool, answers form.Answers, c Cluster, question form.Question,
) (Values, error) {
	v := t.blank()
	variables := slices.DeleteFunc(t.variables(v, c), func(v form.Variable) bool { return !leads(v) })
	choices, err := t.choose(v, variables, maps.Clone(answers), c, question)
	for _, choice := range choices {
		if choice.Origin == form.FromPerson {
			answers[choice.Name] = choice.Value
		}
	}
	return v, err
}

// sitesIn are the names under which the template has been applied, with "none" for no name.
func (t *Template) sitesIn(c Cluster) (names []string) {
	unnamed := t.named("").Names().Key()
	for _, key := range c.sites() {
		if name, ours := strings.CutPrefix(key, unnamed+"-"); ours {
			names = append(names, name)
		}
		if key == unnamed {
			names = append(names, "none")
		}
	}
	return names
}

// Existing refuses a name under which no machine has a site.
func (t *Template) Existing(c Cluster, answers form.Answers) error {
	name := answers[NameVariable]
	if name == "" || slices.Contains(t.sitesIn(c), name) {
		return nil
	}
	return t.named(name).unknownHere(c)
}

func (t *Template) unknownHere(c Cluster) error {
	if names := t.sitesIn(Cluster{Machines: []inspect.Machine{c.Machine(c.Here)}}); names != nil {
		return exit.Errorf(exit.NoSuch, "%s has no %s %s, only %s", c.Here, t.Noun, t.site, strings.Join(names, ", "))
	}
	return exit.Errorf(exit.NoSuch, "%s has no %s %s", c.Here, t.Noun, t.site)
}
