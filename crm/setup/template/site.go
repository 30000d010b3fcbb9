package template

import (
	"net/netip"
	"path"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/clitext"
	"systole/crm/service/inspect"
	"systole/crm/setup/template/form"
)

// Site is a template with all its variables set. A command gets it from [Template.Render], inspects the machines with
// [Site.Questions], and carries out [Site.Plan].
type Site struct {
	Template *Template // bound to this site's name
	Values   Values
	*Pair
	// Design has the configuration and files as this release renders them. Rendered has the ones that are actually installed,
	// which may come from an earlier release.
	Design
	Rendered Rendering
	// Answers is the file in which the variables are saved, and from which the second machine learns them.
	Answers File

	today string
}

// newSite designs the site for v, and adds what its address, storage and fencing need. answers is the text to save.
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

// Render returns the site for some answers. Unanswered variables get their defaults, and all invalid values are
// reported together. today is the date to record if the owner accepts a risk.
func (t *Template) Render(answers form.Answers, c Cluster, today string) (Site, error) {
	s, err := t.render(answers)
	if err != nil {
		return Site{}, err
	}
	s.today = today
	s.Rendered = s.renderedFor(c)
	return s, nil
}

// WithDate replaces [datePlaceholder] in a configuration with the date of this run.
func (s Site) WithDate(configuration string) string {
	return strings.Replace(configuration, datePlaceholder, strings.TrimSuffix(datePlaceholder, "TODAY")+s.today, 1)
}

// Script is the configuration to load.
func (s Site) Script() string { return s.WithDate(s.Rendered.Configuration) }

func (s Site) Members() []string { return slices.Concat(s.Nodes.List(), s.ExtraNodes()) }

func (d Design) ExtraNodes() (nodes []string) {
	for _, f := range d.ExtraMachines {
		nodes = append(nodes, f.Node)
	}
	return nodes
}

// Output is a site as files, for --output and for offline verification.
type Output struct {
	// Files have paths below the site's directory. The scripts come first, in the order in which they are loaded.
	Files []File
	Nodes []string // the site's machines
	// ExistingResources defines the existing resources that the scripts refer to, so that they can be verified offline.
	ExistingResources string
}

func (s Site) Output() Output {
	o := s.OutputOf(s.Rendered.Configuration)
	for _, f := range s.Rendered.Files {
		o.Files = append(o.Files, File{path.Join("files", f.Path), f.Text})
	}
	return o
}

// OutputOf returns one configuration of the site, without the files.
func (s Site) OutputOf(configuration string) Output {
	return Output{Files: []File{{"site.crm", s.WithDate(configuration)}}, Nodes: s.Members(), ExistingResources: s.ExistingResources}
}

// Script concatenates the crm scripts among the files.
func (o Output) Script() string {
	var all []string
	for _, f := range o.Files {
		if path.Ext(f.Path) == ".crm" {
			all = append(all, f.Text)
		}
	}
	return strings.Join(all, "up\n\n")
}

// Questions returns the inspection that [Site.Plan] needs. c is the result of inspecting with [Template.Questions].
func (s Site) Questions(c Cluster) inspect.Questions {
	q := s.Values.Questions(c)
	q.Template = s.Names().Key()
	q.Modules = append(q.Modules, "softdog")
	s.AddQuestions(&q)
	if s.Template.Loaded(c) { // probing an address takes a second, and one that the site has is not checked
		q.Addresses = slices.DeleteFunc(q.Addresses, func(a netip.Addr) bool { return s.hasAddress(c, a) })
	}
	s.addTrialQuestions(c, &q)
	for _, f := range s.Rendered.Files {
		q.Files = append(q.Files, f.Path)
	}
	for _, f := range s.Files { // an update may add some
		q.Files = append(q.Files, f.Path)
	}
	storage := append(s.Storage.Disks.List(), s.Storage.kernelDevice(), s.Volume.MarkFile)
	if s.Storage.OnDisks() {
		q.Volumes = s.Storage.Disks.List()
	}
	q.Files = Without(Union(q.Files, storage, []string{s.Fencing.Watchdog}), []string{""})
	return q
}

// hasAddress reports whether one of the site's resources has an address in the CIB.
func (s Site) hasAddress(c Cluster, a netip.Addr) bool {
	return slices.ContainsFunc(s.IDs("primitive"), func(id string) bool { return c.VirtualIPs[id] == a })
}

// Statements returns the arguments of the configuration's statements that begin with one of some keywords.
func (s Site) Statements(keywords ...string) (found [][]string) {
	all, _ := clitext.Statements(s.Script()) // cannot fail: the tests parse every variant of the templates
	for _, st := range all {
		if slices.Contains(keywords, st.Keyword()) {
			found = append(found, st.Args())
		}
	}
	return found
}

// IDs returns the IDs of the objects that the configuration defines with some keywords, such as primitive.
func (s Site) IDs(keywords ...string) (ids []string) {
	for _, args := range s.Statements(keywords...) {
		ids = append(ids, args[0])
	}
	return ids
}

// RequiredResources returns the primitives that must be running on a prepared node, or on any node for "".
func (s Site) RequiredResources(node string) []string {
	if node == "" {
		return Without(s.IDs("primitive"), s.OptionalResources)
	}
	if i := slices.Index(s.ExtraNodes(), node); i >= 0 {
		return s.ExtraMachines[i].Runs
	}
	return nil
}
