package template

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/clitext"
	"systole/crm/exit"
	"systole/crm/service/inspect"
)

// This file plans crm template --update. What a machine was set up with is rendered again from its saved answers, so the owner's
// edits can be told from the template's changes.

// updating is what a template adds to an update.
type updating struct {
	changeable []string // the variables that a running site can change
	// adding are those that may add data. Beside one of them, from= says whose data is meant.
	adding []string
	// answers returns all answers of the updated site.
	answers func(t *Template, c Cluster, changes map[string]string) (map[string]string, error)
	// plan returns the work on this machine, or why the update is not possible.
	plan func(Update, Cluster) (Work, error)
}

// Updates says whether a running site of this template can be updated.
func (t *Template) Updates() bool { return t.Applies() && t.pair.update != nil }

// Changeable are the variables that an update can change.
func (t *Template) Changeable() []string { return t.pair.update.changeable }

// Work surrounds one change of the cluster's configuration. Each step can be repeated.
type Work struct {
	Before []Step
	// Undo lets the site run as it did, after a failure that has left the configuration unchanged.
	Undo  []Step
	After []Step
}

// Update takes one machine from the site that it has to the one that it is to have.
type Update struct {
	From, To Site
	// Active says that this machine runs the site. It then also updates the shared storage and the cluster's configuration.
	Active bool
	// Next is the other machine, if it has yet to be updated.
	Next string
	// follows says that the other machine has been updated.
	follows bool
	// source is the machine whose files the owner has chosen for the added directories, or "". It is not saved.
	source string
}

// Update plans for a node. changes are the variables that the owner has given; the second machine learns them from the first.
func (t *Template) Update(c Cluster, node string, changes map[string]string, today string) (Update, error) {
	source, changes := t.takeSource(changes)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		if !slices.Contains(t.Changeable(), name) {
			return Update{}, exit.Errorf(exit.Usage, "--update cannot change %s, only %s; use crm configure edit for the rest", name, strings.Join(t.Changeable(), ", "))
		}
	}
	if t.FurtherMachine(c, node) {
		return Update{}, exit.Errorf(exit.Unsatisfied, "%s is not one of the pair; run this command on the active machine (crm resource locate site)", node)
	}
	here, _ := c.machine(node)
	if here.Answers == "" || !t.Loaded(c) {
		return Update{}, exit.Errorf(exit.Unsatisfied, "%s has no %s to update; to set one up, run %s", node, t.Noun(), t.Command("--apply"))
	}
	from, err := t.Render(t.saved(here.Answers), today)
	if err != nil {
		return Update{}, err
	}
	answers, err := t.pair.update.answers(t, c, changes)
	if err != nil {
		return Update{}, err
	}
	to, err := t.Render(answers, today)
	if err != nil {
		return Update{}, err
	}
	peer, _ := c.machine(from.peerOf(node))
	u := Update{From: from.asRunIn(c, from), To: to.asRunIn(c, from), Active: t.isActive(here), source: source}
	u.follows = peer.Answers == to.answers.Text
	if !u.follows && peer.Answers != "" {
		u.Next = peer.Node
	}
	return u, exit.With(exit.Unsatisfied, u.obstacle(peer))
}

// takeSource separates from= from the changes, if they may add data.
func (t *Template) takeSource(changes map[string]string) (source string, rest map[string]string) {
	if !slices.ContainsFunc(t.pair.update.adding, func(name string) bool { return changes[name] != "" }) {
		return "", changes
	}
	rest = maps.Clone(changes)
	delete(rest, "from")
	return changes["from"], rest
}

// activeSign is a directory that exists only on the machine that has the site's storage mounted.
func (t *Template) activeSign() string {
	if t.Name == serviceName {
		return serviceMounts + "/" + t.site + "/files"
	}
	return databaseDir
}

func (t *Template) isActive(m inspect.Machine) bool {
	_, mounted := m.Files[t.activeSign()]
	_, substitutes := m.Files[SubstituteSign]
	return mounted && !(substitutes && t.Name == lampPair)
}

func (s Site) peerOf(node string) string {
	if s.Nodes[0] == node {
		return s.Nodes[1]
	}
	return s.Nodes[0]
}

func (u Update) obstacle(peer inspect.Machine) error {
	switch {
	case u.Done():
		return nil
	case peer.Release == "":
		return errors.New(peer.Node + " is offline or runs an earlier release of Systole; start or upgrade it first")
	case !u.Active && !u.follows:
		return fmt.Errorf("this machine does not run the %s; run this command on the active machine first (crm resource locate %s)", u.To.values["noun"], u.To.values["group"])
	}
	return nil
}

// asRunIn renders the script with what has become of a site since it was made. It may have been switched to HTTPS. And if the owner has
// changed the members of its group, they rely on starting one after the other.
func (s Site) asRunIn(c Cluster, made Site) Site {
	if strings.HasPrefix(c.URL, "https:") {
		s.values = s.values.with("scheme", "https")
	}
	group := made.statements("group")[0]
	if !slices.Equal(c.Groups[group[0]], group[1:slices.Index(group, "meta")]) {
		s.values = s.values.with("start", "serial")
	}
	s.Files = slices.Clone(s.Files)
	s.Files[0].Text = s.values.render(s.template.Name + ".crm")
	return s
}

// Done says that this machine is up to date.
func (u Update) Done() bool { return u.From.answers == u.To.answers }

// Revision is the change of one file.
type Revision struct {
	Path          string
	Before, After string
	Skipped       []string // the template's lines, where the owner's stay
	Check         string   // a script that fails if the file is not valid, or ""
}

// Revisions returns the files that change or have conflicts. read returns "" for a file that does not exist.
func (u Update) Revisions(read func(path string) (string, error)) ([]Revision, error) {
	var all []Revision
	for _, f := range u.To.needs.files {
		current, err := read(f.path)
		if err != nil {
			return nil, err
		}
		r := Revision{Path: f.path, Before: current, Check: f.check}
		r.After, r.Skipped = mergeText(u.From.text(f), current, u.To.text(f))
		if current == "" && u.From.text(f) != "" { // the owner has moved it
			r.After = ""
			r.Skipped = []string{"the whole file, which does not exist; " + u.To.template.Command("--output DIR/") + " writes a copy"}
		}
		if r.After != r.Before || r.Skipped != nil {
			all = append(all, r)
		}
	}
	return all, nil
}

// text is a file as the template writes it, or "" if the site has no such file.
func (s Site) text(f siteFile) string {
	if !slices.Contains(s.needs.files, f) {
		return ""
	}
	return s.values.render(f.name)
}

// Plan returns the work that follows the revisions. c has the answers to the questions of u.To.
func (u Update) Plan(c Cluster) (Work, error) { return u.To.template.pair.update.plan(u, c) }

// Warnings are what a person should know before agreeing.
func (u Update) Warnings(c Cluster) []string {
	return slices.Concat(u.To.serviceWarnings(c), u.conversionWarnings(c), u.farmWarnings(c))
}

// Nodes are the statements that give the nodes the attribute which a first edition lacks.
func (u Update) Nodes() (all []clitext.Statement) {
	if u.From.needs.attribute != "" {
		return nil
	}
	for _, args := range u.To.statements("node") {
		all = append(all, clitext.FromArgs(append([]string{"node"}, args...)))
	}
	return all
}

// Finish is the last step. Until it is done, the update starts over when it is run again.
func (u Update) Finish() Step { return u.To.saveAnswers() }
