package template

import (
	"errors"
	"maps"
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/control/catalog"
	"systole/crm/control/pair"
	"systole/crm/setup/template/merge"
)

// This file changes the cluster's configuration when a site is updated, and keeps what the owner has edited by hand. It
// is a three-way merge: the difference between the template's old text and its new one is applied to the configuration
// as it is now. Where both have changed the same thing, the owner's version stays.

// Edit is a change of the cluster's configuration.
type Edit struct {
	// Texts are crm scripts: the one that the cluster was given, any in between, and the wanted one. The difference
	// between each and the next is merged into the configuration.
	Texts      []string
	Properties PropertyChanges
	// Nodes are node statements to add, because the merge ignores nodes.
	Nodes [][]string
	// Withdraws are the attributes that are removed from all nodes.
	Withdraws []catalog.Attribute
	// Deletes are the IDs of objects that are deleted if they exist.
	Deletes []string
	// Revise makes a further change to the merged configuration, or refuses the edit. It may be nil.
	Revise func(configuration *cib.Element) (*cib.Element, error)
}

// editFrom returns the edit that leads to s. recorded is the site that a machine remembers, and stored the cluster's.
func (s Site) editFrom(recorded, stored Site, c Cluster) Edit {
	e := Edit{Texts: []string{recorded.Rendered.Configuration}, Properties: s.propertyChanges(stored, c)}
	if stored.Answers != recorded.Answers && stored.Answers != s.Answers { // the machine has missed an update
		e.Texts = append(e.Texts, stored.Configuration)
	}
	e.Texts = append(e.Texts, s.Configuration)
	if len(recorded.IDs("node")) == 0 { // release 1.0.0 had no attribute; a new machine gets it when it is prepared
		e.Nodes = slices.DeleteFunc(s.Statements("node"), func(args []string) bool { return s.isNew(c, args[0]) })
	}
	return e
}

// Rebuilding returns the edit that gives a lost site the values of its new machines. A site is lost if the
// cluster has its resources, but all its machines are new. The edit does not let the site start.
func (s Site) Rebuilding(c Cluster) (Edit, error) {
	e := Edit{Texts: []string{s.Configuration}, Withdraws: s.Names().Attributes()}
	// If the backup was made while the mirror was broken, DRBD has barred all machines but a lost one.
	e.Deletes = []string{pair.NewHold(s.Names().Group(), s.Names().ID("disks"), "").ID}
	old := s.Template.LatestAnswers(c)
	if len(old) == 0 { // without the old values, the owner's edits cannot be told apart
		return e, nil
	}
	maps.Copy(old, givenSecrets(old, s.explicitAnswers()))
	before, err := s.Template.render(old)
	if err != nil {
		return Edit{}, err
	}
	e.Texts, e.Properties = []string{before.Configuration, s.Configuration}, s.propertyChanges(before, c)
	if rebuilder, isRebuilder := s.Values.(Rebuilder); isRebuilder {
		rebuilder.PlanRebuild(before, c, &e)
	}
	return e, nil
}

// Rebuilder is implemented by [Values] that must undo some edits when a site is rebuilt.
type Rebuilder interface {
	PlanRebuild(before Site, c Cluster, e *Edit)
}

// Apply makes the edit in a draft. It returns the template's changes that it has skipped, because they collide with the
// owner's. parse turns one of the texts into a configuration. A single text has nothing to merge with, and replaces its
// objects.
func (e Edit) Apply(d *clitext.Draft, parse func(text string) (*cib.Element, error)) (skipped []string, err error) {
	var parsed []*cib.Element
	for _, text := range e.Texts {
		configuration, err := parse(text)
		if err != nil {
			return nil, err
		}
		parsed = append(parsed, configuration)
	}
	configuration := d.Configuration()
	if len(parsed) == 1 { // take the current objects as the old text, so that nothing counts as the owner's edit
		parsed = slices.Insert(parsed, 0, merge.Counterparts(configuration, parsed[0]))
	}
	for i := range len(parsed) - 1 {
		var collisions []string
		configuration, collisions = merge.Configuration(parsed[i], configuration, parsed[i+1])
		skipped = collisions // an earlier collision shows again, unless the next step has settled it
	}
	configuration = catalog.WithoutAttributes(e.Properties.Apply(configuration), e.Withdraws)
	if e.Revise != nil {
		if configuration, err = e.Revise(configuration); err != nil {
			return nil, err
		}
	}
	d.Replace(configuration)
	for _, id := range e.Deletes {
		if d.Has(id) {
			_, failure := d.Delete(id)
			err = errors.Join(err, failure)
		}
	}
	for _, args := range e.Nodes {
		err = errors.Join(err, d.Define(clitext.FromArgs(append([]string{"node"}, args...)), clitext.Create))
	}
	return skipped, err
}
