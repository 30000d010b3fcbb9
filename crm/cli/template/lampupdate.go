package template

import (
	"maps"

	"systole/crm/exit"
)

// This file has lamp-pair's part of an update.

// The editions of lamp-pair. Whoever changes a released text in sites/ adds an edition, and keeps the old text as in edition1/.
const (
	firstEdition  = "1" // release 1.0.0
	secondEdition = "2" // release 1.1.0
	latestEdition = "3"
)

func lampUpdating() *updating {
	return &updating{changeable: []string{"host", "aliases", "app", "webroot"}, answers: lampAnswers, plan: lampWork}
}

func lampAnswers(t *Template, c Cluster, changes map[string]string) (map[string]string, error) {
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
	return answers, nil
}

func lampWork(u Update, _ Cluster) (Work, error) {
	if u.From.values["app"] == "own" && u.To.values["app"] != "own" {
		return Work{}, exit.Errorf(exit.Unsatisfied, "a site with app=own cannot go back to the distribution's WordPress")
	}
	return Work{Before: u.lampSteps()}, nil
}

// applyMirrorTimeouts runs one part of "drbdadm adjust"; the others would start a mirror that is down or disconnected on purpose.
// "drbdadm net-options" does not read the options from the file.
const applyMirrorTimeouts = `if drbdadm cstate site >/dev/null 2>&1; then
	commands=$(drbdadm --dry-run adjust site)
	printf '%s\n' "$commands" | sed -n '/ net-options /p' | PATH=$PATH:/lib/drbd sh -e
fi`

func (u Update) lampSteps() []Step {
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
