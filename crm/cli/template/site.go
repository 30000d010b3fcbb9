package template

import (
	"path"
	"slices"
	"strings"

	"systole/crm/cli/template/form"
	"systole/crm/clitext"
	"systole/crm/exit"
	"systole/crm/service/inspect"
)

// Site is what a template makes of some answers. A command gets it from [Template.Render], inspects the machines with
// [Site.Questions], and carries out [Site.Plan].
type Site struct {
	Template *Template // for this one site
	Values   Values
	*Pair
	// Design has today's texts. Those that count are in Rendered.
	Design
	Rendered Rendering
	// Answers is the file from which the second machine learns them.
	Answers File

	today string
}

func newSite(t *Template, v Values, answers string) (Site, error) {
	p := v.Common()
	if err := p.Fencing.check(); err != nil {
		return Site{}, exit.With(exit.DataErr, err)
	}
	d, err := v.Design()
	if err != nil {
		return Site{}, err
	}
	d.addStorage(v)
	d.Addresses = append(d.Addresses, p.Address)
	if p.Tiebreaker.IsValid() {
		d.Hosts = append(d.Hosts, p.Tiebreaker.String())
	}
	if p.Fencing.Way == ByIPMI {
		d.Packages = append(d.Packages,
			Package{"fence-agents", []string{"/usr/sbin/fence_ipmilan"}},
			Package{"ipmitool", []string{"/usr/bin/ipmitool"}})
	}
	s := Site{Template: t, Values: v, Pair: p, Design: d, Answers: File{t.AnswersFile(), answers}}
	s.Rendered.Configuration = d.Configuration
	for _, f := range d.Files {
		s.Rendered.Files = append(s.Rendered.Files, f.File)
	}
	return s, nil
}

// Render makes the site of some answers, as it is to be set up in a cluster. What is not answered has its default, and
// all wrong values are reported together. today is the date on which a risk is accepted, if the site has one.
func (t *Template) Render(answers form.Answers, c Cluster, today string) (Site, error) {
	s, err := t.render(answers)
	if err != nil {
		return Site{}, err
	}
	s.today = today
	s.Rendered, err = s.renderedFor(c)
	return s, err
}

// WithDate completes a configuration of the site with the day of the command.
func (s Site) WithDate(configuration string) string {
	return strings.Replace(configuration, datePlaceholder, strings.TrimSuffix(datePlaceholder, "TODAY")+s.today, 1)
}

// Script is the configuration to load.
func (s Site) Script() string { return s.WithDate(s.Rendered.Configuration) }

// Members are all machines of the site.
func (s Site) Members() []string { return slices.Concat(s.Nodes.List(), s.ExtraNodes()) }

// ExtraNodes are the members besides the pair.
func (d Design) ExtraNodes() (nodes []string) {
	for _, f := range d.ExtraMachines {
		nodes = append(nodes, f.Node)
	}
	return nodes
}

// Output is a site on paper.
type Output struct {
	// Files have paths below the site's directory. The scripts come first, in the order in which they are loaded.
	Files []File
	Nodes []string // whom the cluster consists of
	// Assumed is as in [Design].
	Assumed string
}

// Output returns the site as crm template --output writes it.
func (s Site) Output() Output {
	o := s.OutputOf(s.Rendered.Configuration)
	for _, f := range s.Rendered.Files {
		o.Files = append(o.Files, File{path.Join("files", f.Path), f.Text})
	}
	return o
}

// OutputOf returns one configuration of the site, without the files.
func (s Site) OutputOf(configuration string) Output {
	return Output{Files: []File{{"site.crm", s.WithDate(configuration)}}, Nodes: s.Members(), Assumed: s.Assumed}
}

// Script is all scripts as one.
func (o Output) Script() string {
	var all []string
	for _, f := range o.Files {
		if path.Ext(f.Path) == ".crm" {
			all = append(all, f.Text)
		}
	}
	return strings.Join(all, "up\n\n")
}

// Questions are what must be known of the machines for [Site.Plan]. c has the answers to the template's questions.
func (s Site) Questions(c Cluster) inspect.Questions {
	q := s.Values.Questions(c)
	q.Template = s.Names().Key()
	q.Modules = append(q.Modules, "softdog")
	s.AddQuestions(&q)
	s.addTrialQuestions(c, &q)
	for _, f := range s.Rendered.Files {
		q.Files = append(q.Files, f.Path)
	}
	storage := append(s.Storage.Disks.List(), s.Storage.kernelDevice(), s.Volume.MarkFile)
	q.Files = Without(Union(q.Files, storage, []string{s.Fencing.Watchdog}), []string{""})
	return q
}

// Statements returns the arguments of the configuration's statements that begin with one of some keywords.
func (s Site) Statements(keywords ...string) (found [][]string) {
	all, _ := clitext.Statements(s.Script()) // the tests read all variants
	for _, st := range all {
		if slices.Contains(keywords, st.Keyword()) {
			found = append(found, st.Args())
		}
	}
	return found
}

// IDs returns the IDs of what the configuration defines with some keywords, such as primitive.
func (s Site) IDs(keywords ...string) (ids []string) {
	for _, args := range s.Statements(keywords...) {
		ids = append(ids, args[0])
	}
	return ids
}

// RequiredResources are the primitives that must run once a node is prepared: somewhere, and on that node.
func (s Site) RequiredResources(node string) (somewhere, there []string) {
	if i := slices.Index(s.ExtraNodes(), node); i >= 0 {
		there = s.ExtraMachines[i].Runs
	}
	return Without(s.IDs("primitive"), s.OptionalResources), there
}
