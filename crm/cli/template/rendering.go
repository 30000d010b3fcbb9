package template

import (
	"encoding/json"
	"path"
	"slices"

	"systole/crm/cli/template/merge"
	"systole/crm/cli/template/released"
	"systole/crm/service/inspect"
)

// This file remembers what a template has rendered for a machine, because that is the base against which an update
// tells the owner's edits from the template's changes. The past is never computed from today's texts.
//
// A base may be older than a machine's files: the merge then finds changes that are made already. It must never be
// newer, because the merge would take what is missing for the owner's deletions.

// datePlaceholder stands in a configuration for the day on which the owner accepts a risk. So two machines that are prepared on
// different days have the same [Rendering].
const datePlaceholder = "accept-unfenced-data=TODAY"

// Rendering is a site's configuration and files, before any edit of their owner.
type Rendering struct {
	Configuration string `json:"configuration"`
	Files         []File `json:"files"`
}

// Text returns that of a file, or "" if the site has no such file.
func (r Rendering) Text(path string) string {
	if i := slices.IndexFunc(r.Files, func(f File) bool { return f.Path == path }); i >= 0 {
		return r.Files[i].Text
	}
	return ""
}

func (r Rendering) equal(other Rendering) bool {
	return r.Configuration == other.Configuration && slices.Equal(r.Files, other.Files)
}

// record is the file that a machine saves with its answers.
type record struct {
	// Answers tie it to them. A release that saves no record may have changed the site since.
	Answers string `json:"answers"`
	Rendering
}

// RecordFile is where a machine remembers what was rendered for it.
func (t *Template) RecordFile() string { return path.Join(inspect.RenderedDir, t.Names().Key()) }

// saveAnswersStep is the step that ends the preparation or the update of a machine.
func (s Site) saveAnswersStep(r Rendering) Step {
	text, _ := json.MarshalIndent(record{s.Answers.Text, r}, "", "\t") // it has nothing but strings
	return Step{
		What: "save the answers in " + s.Answers.Path,
		File: s.Answers, Record: File{s.Template.RecordFile(), string(text) + "\n"},
	}
}

// savesRecords says that a machine runs a release that saves records.
func savesRecords(m inspect.Machine) bool { return m.Rendered != nil }

// SiteOn returns the site as a machine was prepared for it, with the texts of that time.
func (t *Template) SiteOn(m inspect.Machine) (Site, error) {
	s, err := t.render(t.SavedAnswers(m))
	if err != nil {
		return Site{}, err
	}
	var r record
	if savesRecords(m) && json.Unmarshal([]byte(*m.Rendered), &r) == nil && r.Answers == m.Answers {
		s.Rendered = r.Rendering
	} else if frozen, known := s.renderedBy(released.Of(t.Name, m.Answers)); known {
		s.Rendered = frozen
	}
	return s, nil
}

// renderedBy returns what a release that saved no record made of the site's answers, if it knew all of them.
func (s Site) renderedBy(release released.Release) (r Rendering, known bool) {
	if s.NeedsNewRelease {
		return Rendering{}, false
	}
	site, known := release.Render(s.Template.Name, s.Answers.Text)
	r.Configuration = site.Configuration
	for _, f := range site.Files {
		r.Files = append(r.Files, File(f))
	}
	return r, known
}

// mergeBase returns the text from which a machine's file has been edited. Release 1.2.0 left the units of 1.1.0 as they
// were when it updated a site, so one that is exactly as 1.1.0 wrote it has no edits.
func (s Site) mergeBase(file, current string) string {
	if path.Ext(file) == ".service" && current != "" {
		if second, _ := s.renderedBy(released.Release11); current == second.Text(file) {
			return current
		}
	}
	return s.Rendered.Text(file)
}

// renderedFor returns the texts with which the site is set up in a cluster. Both machines must get the same.
func (s Site) renderedFor(c Cluster) (Rendering, error) {
	if s.Template.Loaded(c) {
		return s.inheritedFrom(c.LastPrepared()), nil
	}
	for _, m := range c.Machines {
		if !RunsOldRelease(m) {
			continue
		}
		frozen, known := s.renderedBy(released.Release12)
		if !known {
			return Rendering{}, errOlderRelease(m)
		}
		return frozen, nil
	}
	return s.Rendered, nil
}

// inheritedFrom returns the texts of a running site, for a machine that replaces another. Its answers may differ a
// little, such as in the name of its disk.
func (s Site) inheritedFrom(m inspect.Machine) Rendering {
	running, err := s.Template.SiteOn(m)
	if err != nil { // the plan refuses that
		return s.Rendered
	}
	r := Rendering{Configuration: running.Rendered.Configuration}
	for _, f := range running.Rendered.Files {
		f.Text, _ = merge.Text(running.fileText(f.Path), f.Text, s.fileText(f.Path))
		r.Files = append(r.Files, f)
	}
	return r
}

// fileText returns today's text of a file, or "" if the site has no such file.
func (d Design) fileText(path string) string {
	if i := slices.IndexFunc(d.Files, func(f SiteFile) bool { return f.Path == path }); i >= 0 {
		return d.Files[i].Text
	}
	return ""
}
