package templatecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"

	"github.com/aymanbagabas/go-udiff"

	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/config/cib"
	"systole/crm/config/redact"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/resources/plaintext"
)

// This file shows the plan for all machines, as text for a person or as JSON for a script.

// preview is everything that the owner is asked to confirm.
type preview struct {
	template.Rollout
	siteKey string
	choices []form.Choice // the site's values, and where they came from
	// updateSteps describes, by node, what a machine's update does before its other steps.
	updateSteps map[string][]string
	// fileDiffs has, by node, the diffs of the files that the update changes.
	fileDiffs map[string]string
	// configuration has a line for each change of the cluster's configuration, and effect says what follows from them.
	configuration []string
	effect        string
	fencingSetup  []string // the arguments of "crm cluster fencing setup", if that must run first
	isRemoval     bool     // the command is --remove
	pages         string   // the pages that the cluster will watch, as lines
}

// previewRollout completes a plan with what only the machines' files and the CIB can tell.
func (s *session) previewRollout(ctx context.Context, goal template.Goal, r template.Rollout) (preview, error) {
	p := preview{
		Rollout: r, siteKey: r.Site.Names().Key(), choices: s.choices, fencingSetup: r.Site.FencingSetup(s.Cluster),
		updateSteps: map[string][]string{}, fileDiffs: map[string]string{},
	}
	if !r.Loaded && !r.Lost {
		p.pages = s.previewPages(ctx, r.Site)
	}
	if r.Rebuilds {
		edit, err := r.Site.Rebuilding(s.Cluster)
		if err == nil {
			err = s.previewEdit(ctx, &p, edit)
		}
		return p, err
	}
	for _, job := range r.Jobs {
		if job.Update == nil {
			continue
		}
		u, err := s.readUpdate(ctx, job.Node, *job.Update)
		if err != nil {
			return p, fmt.Errorf("on %s: %w", job.Node, err)
		}
		p.addUpdate(job.Node, u)
		if u.Active {
			p.effect = cmp.Or(u.Effect, "Resources with new parameters restart, which interrupts the "+
				goal.Template.Noun+" for a few seconds.")
			if err := s.previewEdit(ctx, &p, u.Edit); err != nil {
				return p, err
			}
		}
	}
	return p, nil
}

// previewPages has the machines request the pages of a new site. The plan does not depend on the answers.
func (s *session) previewPages(ctx context.Context, site template.Site) string {
	if site.Pages.Nodes == nil {
		return ""
	}
	found, _ := inspect.ClusterPages(ctx, s.client, site.Pages) // a daemon that has not been reloaded may not know the question
	for i, m := range found {
		if m.Error != "" {
			found[i].Error = cmp.Or(s.Blocker(m.Node), m.Error) // another release, for example
		}
	}
	return template.PagesSummary(found)
}

// mirrorSecret matches DRBD's shared secret, which a diff may show as the context of a changed line.
var mirrorSecret = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`shared-secret\s.*`) })

// addUpdate adds the steps, diffs and warnings of one machine's update.
func (p *preview) addUpdate(node string, u localUpdate) {
	first, last := u.app.first, u.app.last
	for _, r := range u.revisions {
		if r.Before != r.After {
			diff := udiff.Unified(r.Path, r.Path, r.Before, r.After)
			p.fileDiffs[node] += mirrorSecret().ReplaceAllString(diff, "shared-secret ******;")
			first = append(first, "update "+r.Path)
		}
		p.warnOfCollisions(r.Path+" on "+node, r.Skipped)
	}
	p.updateSteps[node] = slices.Concat(
		first, descriptions(u.Before), descriptions(u.After), last, []string{u.Finish().What})
	p.Warnings = append(p.Warnings, template.Without(u.Warnings, p.Warnings)...)
}

// warnOfCollisions lists the template's changes that are skipped because the owner has edited the same place.
func (p *preview) warnOfCollisions(where string, skipped []string) {
	if skipped != nil {
		lines := redact.Text(strings.Join(skipped, "\n    "))
		p.Warnings = append(p.Warnings, "your edits in "+where+" are kept in place of:\n    "+lines)
	}
}

// previewEdit tries an edit of the cluster configuration on a draft, and adds its changes and warnings to p.
func (s *session) previewEdit(ctx context.Context, p *preview, edit template.Edit) error {
	own, collecting := s.IO, *s.IO // a draft prints the warnings of its verification, which belong to the plan
	collecting.Err = &lineWriter{each: func(line []byte) { p.Warnings = append(p.Warnings, warningIn(line)) }}
	s.IO = &collecting
	defer func() { s.IO = own }()
	d, err := s.NewDraft(ctx)
	if err != nil {
		return err
	}
	skipped, err := edit.Apply(d.Objects, s.parser(ctx, p.Site))
	if err != nil {
		return err
	}
	p.warnOfCollisions("the cluster configuration", skipped)
	changes, err := d.Changes(ctx)
	p.configuration = withoutArguments(changes, s.template.LatestAnswers(s.Cluster), form.Read(p.Site.Answers.Text))
	if err != nil || changes == nil || p.fencingSetup != nil {
		return err // without the fence devices that are yet to come, the configuration would not verify
	}
	return d.Verify(ctx)
}

// withoutArguments masks, wherever they appear in lines, the arguments of the commands that are stored as secrets. For
// the value "/opt/claim TOKEN", it masks TOKEN, and leaves the program's name.
func withoutArguments(lines []string, values ...form.Answers) []string {
	const quotes = `"'\`
	var arguments []string
	for _, answers := range values {
		for name, value := range answers {
			if template.MayHavePassword(name, value) {
				for _, word := range strings.Fields(value)[1:] {
					arguments = append(arguments, strings.Trim(word, quotes))
				}
			}
		}
	}
	for i, line := range lines {
		words := strings.Fields(line)
		for k, word := range words {
			if bare := strings.Trim(word, quotes); bare != "" && slices.Contains(arguments, bare) {
				words[k] = strings.Replace(word, bare, redact.Masked, 1)
			}
		}
		lines[i] = strings.Join(words, " ")
	}
	return lines
}

// parser returns the function that turns a rendered configuration of the site into XML.
func (s *session) parser(ctx context.Context, site template.Site) func(string) (*cib.Element, error) {
	return func(text string) (*cib.Element, error) {
		doc, err := loadOffline(ctx, s.Call, site.OutputOf(text))
		if err != nil {
			return nil, err
		}
		return doc.Configuration(), nil
	}
}

func descriptions(steps []template.Step) (all []string) {
	for _, step := range steps {
		all = append(all, step.Description())
	}
	return all
}

// stepsOf describes a job.
func (p preview) stepsOf(job template.Job) []string {
	if job.Task == template.Load {
		return append(descriptions(job.Steps), "load the configuration, which starts the "+p.Site.Noun())
	}
	return slices.Concat(p.updateSteps[job.Node], descriptions(job.Steps))
}

func (p preview) question() string {
	var nodes []string
	for _, job := range p.Jobs {
		nodes = template.Union(nodes, []string{job.Node})
	}
	return "Do this on " + cmp.Or(plaintext.And(nodes), "the cluster") + " now (y/n)? "
}

func (s *session) printPlan(p preview) {
	setsUpSite := !p.Loaded && !p.isRemoval
	if p.Jobs != nil || setsUpSite {
		s.printValues()
	}
	out := s.IO.Err
	if p.fencingSetup != nil {
		fmt.Fprintf(out, "To do first: crm cluster fencing setup %s\n", strings.Join(p.fencingSetup, " "))
	}
	if p.configuration != nil {
		fmt.Fprintln(out, "Changes of the cluster configuration:")
		printList(out, p.configuration)
	}
	shownDiffs := ""
	for i, job := range p.Jobs {
		if i == 0 || p.Jobs[i-1].Node != job.Node {
			fmt.Fprintf(out, "To do on %s:\n", job.Node)
		}
		printList(out, p.stepsOf(job))
		// The machines' files are usually alike, so the same diffs are not repeated.
		if diffs := p.fileDiffs[job.Node]; job.Update != nil && diffs != shownDiffs {
			fmt.Fprint(out, diffs)
			shownDiffs = diffs
		}
	}
	if p.configuration != nil && p.effect != "" {
		fmt.Fprintln(out, p.effect)
	}
	if p.Handover != nil {
		fmt.Fprintln(out, p.Handover.Data)
	}
	fmt.Fprint(out, p.pages)
	if setsUpSite {
		fmt.Fprintln(out, p.Site.FailoverSummary(s.Cluster))
	}
	for _, warning := range p.Warnings {
		s.Warn("%s", warning)
	}
}

func printList(out io.Writer, items []string) {
	for _, item := range items {
		fmt.Fprintf(out, "  - %s\n", item)
	}
}

// maxColumnWidth keeps one long list from pushing a whole column off the screen.
const maxColumnWidth = 48

// printValues prints the site's values, and where they came from.
func (s *session) printValues() {
	if s.choices == nil {
		return
	}
	fmt.Fprintln(s.IO.Err, "Values (to change one, add NAME=VALUE to the command):")
	table := tabwriter.NewWriter(s.IO.Err, 0, 0, 2, ' ', 0)
	for _, c := range s.choices {
		gap := "\t"
		if len(c.Value) > maxColumnWidth {
			gap = "  "
		}
		if slices.Contains(s.asked, c.Name) { // an early prompt, such as for name, would otherwise show as "command line"
			c.Origin = form.FromUser
		}
		fmt.Fprintf(table, "  %s=%s%s%s\n", c.Name, masked(c.Name, c.Value), gap, maskedOrigin(c))
	}
	table.Flush()
}

// masked hides the password in a value. If the value may have one, but none is recognized, it hides the whole value.
func masked(name, value string) string {
	if text := redact.Text(value); text != value || !template.MayHavePassword(name, value) {
		return text
	}
	return redact.Masked
}

// maskedOrigin returns where a value came from, without passwords. The origin of a changed value is "was OLD".
func maskedOrigin(c form.Choice) string {
	if former, isChanged := strings.CutPrefix(c.Origin, "was "); isChanged {
		return "was " + masked(c.Name, former)
	}
	return redact.Text(c.Origin)
}

// printAnswers prints the replies to prompts as arguments, so that the owner need not retype them after an error.
func (s *session) printAnswers() {
	var words []string
	for _, c := range s.choices {
		if slices.Contains(s.asked, c.Name) {
			words = append(words, c.Name+"="+c.Value)
		}
	}
	if words != nil {
		fmt.Fprintf(s.IO.Err, "To keep your answers next time, add: %s\n", strings.Join(words, " "))
	}
}

// result is what -o json prints. docs/reference/start-details.md describes it.
type result struct {
	Site string `json:"site"`
	// Changed is true if the command has changed something, or would.
	Changed       bool               `json:"changed"`
	Values        map[string]string  `json:"values"`
	Configuration []string           `json:"configuration"`
	Steps         []machineSteps     `json:"steps"`
	Skipped       []template.Skipped `json:"skipped"`
	Warnings      []string           `json:"warnings"`
}

type machineSteps struct {
	Node  string   `json:"node"`
	Steps []string `json:"steps"`
}

func (p preview) result() result {
	r := result{
		Site: p.siteKey, Changed: p.Jobs != nil || p.isRemoval, Values: map[string]string{},
		Configuration: p.configuration, Skipped: p.Skipped, Warnings: p.Warnings,
	}
	for _, c := range p.choices {
		r.Values[c.Name] = c.Value
		if template.MayHavePassword(c.Name, c.Value) {
			r.Values[c.Name] = redact.Masked
		}
	}
	for _, job := range p.Jobs {
		r.Steps = append(r.Steps, machineSteps{job.Node, p.stepsOf(job)})
	}
	return r
}

// onlyShows reports whether the command must change nothing.
func (s *session) onlyShows() bool { return s.DryRun() || s.checks }

// endPreview says whether anything would change. With --check, the exit status says so too.
func (s *session) endPreview() error {
	s.printSkipped(s.result.Skipped)
	switch {
	case s.result.Changed:
		s.IO.Printf("The %s would change; nothing was done.\n", s.template.Noun)
	case s.result.Skipped != nil:
		s.IO.Printf("Nothing would change on the other machines.\n")
	default:
		s.IO.Printf("The %s is up to date; nothing would change.\n", s.template.Noun)
		return nil
	}
	if !s.checks {
		return nil
	}
	return exit.With(exit.NotYetInEffect, shell.ErrStatusOnly)
}
