package lamp

import (
	"slices"
	"strings"

	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
)

// This file plans --remove for a web site. The storage stays, and so do its mark (the file that records what is on it)
// and the mirror's configuration, so that --apply finds the site's data again.

// removedDir receives the servers' files, which their owner may have edited.
const removedDir = "/var/backups/systole/removed"

// PlanRemoval implements [template.Values].
func (v *Values) PlanRemoval(p *template.Planner, _ template.RemovalMode) (r template.Removal) {
	r.Before = p.DeleteResources()
	files := []string{p.AgentFile}
	for _, f := range v.siteFiles() {
		files = append(files, f.path)
	}
	script := texts.Render("remove.sh", struct {
		Files []string
		Dir   string
	}{template.Without(files, []string{""}), removedDir})
	r.After = []template.Step{{What: "stop the site's timers, and move its configuration to " + removedDir, Script: script}}
	if v.IsFarm() && v.Storage.IsMirrored() && slices.Contains(v.Nodes.List(), p.Cluster.Here) {
		r.After = append(r.After, releaseNFSStep(v))
	}
	// On an export, only the machine that has created the site has a mark, and that machine may have been replaced.
	if here := p.Side(p.Cluster.Here); v.Storage.IsNFS() && p.Admits(here.Node) && here.Mark != datastep.HasData {
		const what = "record that the site's data is on the storage"
		r.After = append(r.After, template.Step{What: what, Action: datastep.Seal{Storage: here.Storage}})
	}
	r.After = append(r.After, p.Forget()...)
	if p.Cluster.Here == p.Creator {
		r.Outcome = "The site is stopped, and its data stays on " + v.Storage.Text + ". To bring it back, run:\n    " +
			v.Names().Command("--apply "+strings.Join(arguments(p.Answers.Text, v), " ")) + "\n"
	}
	return r
}

// arguments returns the saved answers (the site's NAME=VALUE settings) as words for a shell, without the defaults.
func arguments(saved string, v *Values) (words []string) {
	answers := form.Read(saved)
	v.Fencing.KeepDevices(answers)
	for _, variable := range form.Settable(v.Variables(template.Cluster{})) {
		value := answers[variable.Name]
		isDefault := value == variable.Default && !variable.DefaultIsExample()
		if value != "" && !isDefault {
			words = append(words, variable.Name+"="+shellWord(value))
		}
	}
	return words
}

// shellWord quotes a text only if a shell would misread it.
func shellWord(text string) string {
	if !strings.ContainsAny(text, " \t\"'\\$`*?&;|<>()[]{}~#!") {
		return text
	}
	return datastep.ShellQuote(text)
}
