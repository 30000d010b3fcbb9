package template

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"systole/crm/clitext"
	"systole/crm/exit"
	"systole/crm/service/inspect"
)

// This file plans crm template --update. What a machine was set up with is rendered again from its saved answers, so the owner's
// edits can be told from the template's changes.

// The editions of lamp-pair. Whoever changes a released text in sites/ adds an edition, and keeps the old text as in edition1/.
const (
	firstEdition  = "1" // release 1.0.0
	secondEdition = "2" // release 1.1.0
	latestEdition = "3"
)

// changeable are the variables that a running site can change.
var changeable = []string{"host", "aliases", "app", "webroot"}

// Updates says whether a running site of this template can be updated.
func (t *Template) Updates() bool { return t.Name == lampPair }

// Update takes one machine from the site that it has to the one that it is to have.
type Update struct {
	From, To Site
	// Active says that this machine runs the site. It then also updates the shared storage and the cluster's configuration.
	Active bool
	// Next is the other machine, if it has yet to be updated.
	Next string
}

// Update plans for a node. changes are the variables that the owner has given; the second machine learns them from the first.
func (t *Template) Update(c Cluster, node string, changes map[string]string, today string) (Update, error) {
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		if !slices.Contains(changeable, name) {
			return Update{}, exit.Errorf(exit.Usage, "--update cannot change %s, only %s; use crm configure edit for the rest", name, strings.Join(changeable, ", "))
		}
	}
	here, _ := c.machine(node)
	if here.Answers == "" || !t.Loaded(c) {
		return Update{}, exit.Errorf(exit.Unsatisfied, "%s has no site to update; to set one up, run crm template %s --apply", node, t.Name)
	}
	from, err := t.Render(t.saved(here.Answers), today)
	if err != nil {
		return Update{}, err
	}
	answers := t.latest(c)
	maps.Copy(answers, changes)
	answers["edition"] = latestEdition
	for _, v := range t.Variables {
		if v.when == "app=wordpress" && answers["app"] == "own" {
			delete(answers, v.Name)
		}
	}
	if answers["app"] != "own" && changes["webroot"] == "" {
		delete(answers, "webroot")
	}
	to, err := t.Render(answers, today)
	if err != nil {
		return Update{}, err
	}
	peer, _ := c.machine(from.peerOf(node))
	u := Update{From: from.asRunIn(c, from), To: to.asRunIn(c, from), Active: isActive(here)}
	if peer.Answers != to.answers.Text {
		u.Next = peer.Node
	}
	return u, exit.With(exit.Unsatisfied, u.obstacle(peer))
}

func isActive(m inspect.Machine) bool {
	_, mounted := m.Files[databaseDir]
	return mounted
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
	case !u.Active && u.Next != "":
		return errors.New("this machine does not run the site; run this command on the active machine first (crm resource locate site)")
	case u.From.values["app"] == "own" && u.To.values["app"] != "own":
		return errors.New("a site with app=own cannot go back to the distribution's WordPress")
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
			r.Skipped = []string{"the whole file, which does not exist; crm template " + lampPair + " --output DIR/ writes a copy"}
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

// applyMirrorTimeouts runs one part of "drbdadm adjust"; the others would start a mirror that is down or disconnected on purpose.
// "drbdadm net-options" does not read the options from the file.
const applyMirrorTimeouts = `if drbdadm cstate site >/dev/null 2>&1; then
	commands=$(drbdadm --dry-run adjust site)
	printf '%s\n' "$commands" | sed -n '/ net-options /p' | PATH=$PATH:/lib/drbd sh -e
fi`

// Steps follow the revisions. Each of them can be repeated.
func (u Update) Steps() []Step {
	var steps []Step
	if u.From.text(mirrorFile) != u.To.text(mirrorFile) {
		steps = append(steps, Step{What: "apply DRBD's new timeouts", Script: applyMirrorTimeouts})
	}
	if !u.Active {
		return append(steps, u.To.enable())
	}
	steps = append(steps, Step{What: "add what /srv/site lacks", Script: u.To.values.render("layout.sh")}, u.To.enable())
	if u.From.values["app"] != u.To.values["app"] {
		steps = append(steps, Step{
			What:   "stop WordPress; the site is empty until you run crm site import",
			Script: "if crm configure show wordpress; then crm -w resource stop wordpress; fi",
		})
	}
	for _, f := range u.To.needs.files {
		if f.activate != "" && u.From.text(f) != u.To.text(f) {
			steps = append(steps, Step{What: "run " + f.activate, Script: f.activate})
		}
	}
	return steps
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
