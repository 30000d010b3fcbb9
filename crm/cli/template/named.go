package template

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"systole/crm/exit"
	"systole/crm/service/inspect"
)

// This file tells several sites of one template apart. A site's name prefixes its resources, and is part of the names of its files.

// unnamedGroup is the group, and the mirror, of a site that has no name.
const unnamedGroup = "site"

var (
	plainName = matching("a name of up to 24 letters, digits, hyphens and underscores", `^[A-Za-z][\w-]{0,23}$`, "shop")
	siteName  = kind{"a name", func(s string) (value, error) {
		if s == unnamedGroup || s == "fence" || s == "all" { // drbdadm takes the last for every mirror
			return value{}, errors.New(s + " is reserved; choose another name")
		}
		return plainName.parse(s)
	}}
)

func (t *Template) repeats() bool { return t.Variables[0].Name == "name" }

func (t *Template) stores() bool { return t.Applies() && t.pair.storage != nil }

func (t *Template) named(site string) *Template {
	if site == "none" {
		return t
	}
	one := *t
	one.site = site
	return &one
}

// key names the site's saved answers and its node attribute.
func (t *Template) key() string {
	if t.site == "" {
		return t.Name
	}
	return t.Name + "-" + t.site
}

func (t *Template) prefix() string {
	if t.site == "" {
		return ""
	}
	return t.site + "-"
}

// Own returns those of some resources that have the site's name.
func (t *Template) Own(ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id != t.site && !strings.HasPrefix(id, t.prefix()) })
}

// Noun is what messages call the template's sites.
func (t *Template) Noun() string {
	if t.Name == serviceName {
		return "service"
	}
	return "site"
}

// Command is what a person types to run the template for this site.
func (t *Template) Command(option string) string {
	command := "crm template " + t.Name + " " + option
	if t.site == "" {
		return command
	}
	return command + " name=" + t.site
}

// For returns the template for the one site that is meant. If that is another than t, the machines must be asked its [Template.Questions].
// What a person answers is added to answers.
func (t *Template) For(answers map[string]string, c Cluster, question Question) (*Template, error) {
	if !t.repeats() || c.Machines == nil {
		return t, nil
	}
	if names := t.sitesIn(c); len(answers) == 0 && len(names) == 1 && question == nil {
		answers["name"] = names[0]
	}
	first, err := t.leading(1, answers, c, question)
	if err != nil {
		return nil, err
	}
	one := t.named(first["name"])
	if one == t {
		return t, nil
	}
	if i := slices.IndexFunc(c.Machines, func(m inspect.Machine) bool { return m.Error == "" && m.Sites == nil }); i >= 0 {
		return nil, exit.Errorf(exit.Unsatisfied, "%s runs an earlier release of Systole; upgrade it first", c.Machines[i].Node)
	}
	count := slices.IndexFunc(t.Variables, func(v Variable) bool { return !v.leads })
	one.subject, err = one.leading(count, answers, c.about(one.key()), question)
	return one, err
}

// leading settles the first variables.
func (t *Template) leading(count int, answers map[string]string, c Cluster, question Question) (values, error) {
	start := *t
	start.Variables = t.Variables[:count]
	all := maps.Clone(answers)
	choices, err := start.Choose(all, c, question)
	if err != nil {
		return nil, err
	}
	for _, choice := range choices {
		if choice.Origin == fromPerson {
			answers[choice.Name] = choice.Value
		}
	}
	s, err := start.settle(all)
	return s.flat(), err
}

// sitesIn are the names under which the template has been applied, with "none" for no name.
func (t *Template) sitesIn(c Cluster) (names []string) {
	for _, key := range c.sites() {
		if name, ours := strings.CutPrefix(key, t.Name+"-"); ours {
			names = append(names, name)
		}
		if key == t.Name {
			names = append(names, "none")
		}
	}
	return names
}

// sites are the keys of all sites for which a machine has saved answers.
func (c Cluster) sites() []string {
	all := map[string]inspect.Saved{}
	for _, m := range c.Machines {
		maps.Copy(all, m.Sites)
	}
	return slices.Sorted(maps.Keys(all))
}

// about returns the cluster with the answers of another site.
func (c Cluster) about(key string) Cluster {
	c.Machines = slices.Clone(c.Machines)
	for i, m := range c.Machines {
		c.Machines[i].Answers, c.Machines[i].Answered = m.Sites[key].Text, m.Sites[key].Written
	}
	return c
}
