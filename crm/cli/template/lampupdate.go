package template

import (
	"maps"
	"slices"
	"strings"
)

// This file has lamp-pair's part of an update.

// The editions of lamp-pair. Whoever changes a released text in sites/ adds an edition, and keeps the old text as in edition1/.
const (
	firstEdition  = "1" // release 1.0.0
	secondEdition = "2" // release 1.1.0
	latestEdition = "3"
)

func lampUpdating() *updating {
	return &updating{changeable: []string{"host", "aliases", "app", "archive", "webroot", "webs", "php", "directors", "share-address", "machines"},
		answers: lampAnswers, plan: lampWork}
}

func lampAnswers(t *Template, c Cluster, changes map[string]string) (map[string]string, error) {
	answers := t.latest(c)
	before := answers["app"]
	maps.Copy(answers, changes)
	answers["edition"] = latestEdition
	unused := map[string][]string{
		packagedApp: {"archive", "webroot"},
		upstreamApp: {"wordpress"},
		ownApp:      {"archive", "wordpress", "title", "admin", "admin-email"},
	}
	for _, name := range unused[answers["app"]] {
		if changes[name] == "" {
			delete(answers, name)
		}
	}
	farmAnswers(c, answers, changes)
	return answers, checkDirection(c, before, answers["app"])
}

func lampWork(u Update, c Cluster) (Work, error) {
	w := Work{Before: u.lampSteps(c)}
	if u.stopsWordPress(c) {
		w.Undo = []Step{{What: "keep the site running", Script: "crm -w resource start wordpress"}}
	}
	return u.farmWork(c, w)
}

func (u Update) stopsWordPress(c Cluster) bool {
	return u.Active && u.LeavesPackage() && !isConverted(c)
}

// applyMirrorTimeouts runs one part of "drbdadm adjust"; the others would start a mirror that is down or disconnected on purpose.
// "drbdadm net-options" does not read the options from the file.
const applyMirrorTimeouts = `if drbdadm cstate site >/dev/null 2>&1; then
	commands=$(drbdadm --dry-run adjust site)
	printf '%s\n' "$commands" | sed -n '/ net-options /p' | PATH=$PATH:/lib/drbd sh -e
fi`

func (u Update) lampSteps(c Cluster) []Step {
	var steps []Step
	if u.From.text(mirrorFile) != u.To.text(mirrorFile) {
		steps = append(steps, Step{What: "apply DRBD's new timeouts", Script: applyMirrorTimeouts})
	}
	if !u.Active {
		return append(steps, u.To.enable())
	}
	steps = append(steps, Step{What: "add what /srv/site lacks", Action: u.To.values.layoutAction()}, u.To.enable())
	for _, f := range u.To.needs.files {
		outdated := u.From.text(f) != u.To.text(f) || u.getsArchive() || u.Renames()
		if f.activate != "" && f != databaseFile && outdated {
			steps = append(steps, f.activation())
		}
	}
	steps = append(steps, u.handToPeer(c)...)
	if u.stopsWordPress(c) {
		steps = append(steps, Step{What: "stop the resource wordpress, which app replaces", Script: "crm -w resource stop wordpress"})
	}
	if !slices.Equal(u.From.urgentDatabaseSettings(), u.To.urgentDatabaseSettings()) {
		steps = append(steps, databaseFile.activation())
	}
	return steps
}

func (f siteFile) activation() Step { return Step{What: "run " + f.activate, Script: f.activate} }

// urgentDatabaseSettings are those that are worth a restart. The TLS key only shortens the next start.
func (s Site) urgentDatabaseSettings() []string {
	return slices.DeleteFunc(lines(s.text(databaseFile)), func(line string) bool {
		return strings.HasSuffix(line, "/systole-tls.cnf") || strings.HasPrefix(line, "#")
	})
}
