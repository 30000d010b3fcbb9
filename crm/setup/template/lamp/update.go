package lamp

import (
	"maps"
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
)

// This file plans the update of the pair. convert.go and farmupdate.go add to that plan.

// unusedWith lists, for each value of app, the variables that do not apply. An update drops their saved answers.
var unusedWith = map[App][]string{
	Packaged: {ArchiveVariable, webrootVariable},
	Upstream: {wordPressVariable},
	Own:      {ArchiveVariable, wordPressVariable, titleVariable, adminVariable, adminEmailVariable},
}

// UpdatedAnswers implements [template.Updater].
func (v *Values) UpdatedAnswers(t *template.Template, c template.Cluster, changes form.Answers) (form.Answers, error) {
	answers := t.LatestAnswers(c)
	before := App(answers[appVariable])
	maps.Copy(answers, changes)
	answers[editionVariable] = string(lastEdition)
	after := App(answers[appVariable])
	for _, name := range unusedWith[after] {
		if changes[name] == "" {
			delete(answers, name)
		}
	}
	refreshFarm(c, answers, changes)
	return answers, checkDirection(c, before, after)
}

// Follow implements [template.Follower].
func (v *Values) Follow(changes form.Answers, rename func(string) string) {
	staysFarm := false
	for name, nodes := range map[string]NodeSet{websVariable: v.Webs, phpVariable: v.PHP, directorsVariable: v.Directors} {
		if nodes != nil {
			changes.Add(name, rename(nodes.String()))
			staysFarm = staysFarm || changes[name] != "none"
		}
	}
	address, differs := v.NewAddress(changes)
	if differs && v.Host == form.AsHost(v.Address) {
		changes.Add(hostVariable, form.AsHost(address))
	}
	if differs && staysFarm && address.Is4() == v.Address.Is4() { // it is derived from the address, and has mounts
		changes.Add(shareVariable, v.Share().String())
	}
}

// PlanRebuild implements [template.Rebuilder]. The new machines have no certificate, so the URL goes back to HTTP.
func (v *Values) PlanRebuild(_ template.Site, c template.Cluster, e *template.Edit) {
	e.Texts[0] = withScheme(e.Texts[0], schemeIn(c))
}

func withScheme(configuration, scheme string) string {
	return strings.ReplaceAll(configuration, `url="http://`, `url="`+scheme+`://`)
}

// Change is a [template.Update] with this template's old and new values. Get it from [ChangeOf].
type Change struct {
	template.Update
	from, to *Values
	cluster  template.Cluster
}

// ChangeOf returns the Change for an update, or false if the update belongs to another template.
func ChangeOf(u template.Update, c template.Cluster) (Change, bool) {
	from, _ := u.From.Values.(*Values)
	to, ours := u.To.Values.(*Values)
	return Change{u, from, to, c}, ours
}

// schemeIn returns the scheme of the site's URL in the CIB, which crm site https may have changed.
func schemeIn(c template.Cluster) string {
	if strings.HasPrefix(URLIn(c), "https:") {
		return "https"
	}
	return "http"
}

func (u Change) scheme() string { return schemeIn(u.cluster) }

func (u Change) URL() string { return u.scheme() + "://" + u.to.Host }

// Renames reports whether the site gets another host name.
func (u Change) Renames() bool { return u.from.Host != u.to.Host }

func (u Change) Setup() Setup { return setupOf(u.to, u.To.Rendered) }

// PlanUpdate implements [template.Updater].
func (v *Values) PlanUpdate(common *template.Planner, update template.Update, plan *template.UpdatePlan) {
	u, _ := ChangeOf(update, common.Cluster)
	if u.mustStartSerially() {
		plan.Texts[len(plan.Texts)-1] = v.configuration(startSerial)
	}
	for i, text := range plan.Texts {
		plan.Texts[i] = withScheme(text, u.scheme())
	}
	plan.Warnings = slices.Concat(u.conversionWarnings(), u.farmWarnings())
	plan.Before = u.steps()
	if u.stopsWordPress() {
		plan.Undo = []template.Step{{What: "keep the site running", Action: datastep.StartResources{IDs: []string{"wordpress"}}}}
	}
	u.planFarm(planner{common, v}, &plan.Work)
}

// mustStartSerially reports whether the site's group must keep starting its members one after the other. Release 1.0.0 did that,
// and an administrator who has since changed the group's members may rely on that order.
func (u Change) mustStartSerially() bool {
	statement := u.From.Statements("group")[0]
	members := statement[1:slices.Index(statement, "meta")] // the statement is: group ID MEMBER... meta ...
	return u.from.Edition == firstEdition && !slices.Equal(u.cluster.Groups[catalog.Lamp.Group()], members)
}

func (u Change) stopsWordPress() bool {
	return u.Active && u.LeavesPackage() && !isConverted(u.cluster)
}

// steps returns what makes the revised files take effect. Only the active machine reloads or restarts servers.
func (u Change) steps() (steps []template.Step) {
	if !u.Active {
		return append(steps, u.to.enableStep())
	}
	steps = append(steps, template.Step{What: "add what /srv/site lacks", Action: u.to.layout()}, u.to.enableStep())
	for _, f := range stacks[u.to.Web].files {
		if outdated := u.Changes(f.path) || u.getsArchive() || u.Renames(); outdated && f.activate != "" {
			steps = append(steps, f.activation())
		}
	}
	steps = append(steps, u.copyToPeer()...)
	if u.stopsWordPress() {
		const what = "stop the resource wordpress, which app replaces"
		steps = append(steps, template.Step{What: what, Action: datastep.StopResources{IDs: []string{"wordpress"}}})
	}
	if !slices.Equal(urgentDatabaseSettings(u.From), urgentDatabaseSettings(u.To)) {
		steps = append(steps, databaseFile.activation())
	}
	return steps
}

func (f siteFile) activation() template.Step {
	return template.Step{What: "run " + f.activate, Script: f.activate}
}

// urgentDatabaseSettings returns the lines of my.cnf whose change needs a restart: all but comments and the TLS key.
func urgentDatabaseSettings(s template.Site) []string {
	return slices.DeleteFunc(strings.Split(s.Rendered.Text(databaseFile.path), "\n"), func(line string) bool {
		return strings.HasSuffix(line, "/systole-tls.cnf") || strings.HasPrefix(line, "#")
	})
}
