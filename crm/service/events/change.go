package events

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/redact"
	"systole/crm/consensus/command"
)

// This file describes the difference between two configurations in words. It never quotes a resource's parameters.

// maxNamed is how many changes or resources one event lists.
const maxNamed = 8

// differences calls note with a phrase for each difference, such as "created primitive web". isPublic selects the values to quote.
func differences(before, after *cib.Element, isPublic func(value string) bool, note func(o *object, what string)) {
	oldIndex, newIndex := objects(before), objects(after)
	for _, id := range newIndex.order {
		element, oldElement := newIndex.byID[id], oldIndex.byID[id]
		switch {
		case oldElement == nil:
			o := newObject(element)
			movePhrase, _ := o.relocation()
			note(o, cmp.Or(movePhrase, "created "+o.title()))
		case element != oldElement:
			o := newObject(element)
			for name, s := range o.settings {
				s.public = s.public && isPublic(s.value)
				o.settings[name] = s
			}
			for _, what := range o.changesSince(newObject(oldElement)) {
				note(o, what)
			}
		}
	}
	for _, id := range oldIndex.order {
		if newIndex.byID[id] == nil {
			o := newObject(oldIndex.byID[id])
			_, clearPhrase := o.relocation()
			note(o, cmp.Or(clearPhrase, "deleted "+o.title()))
		}
	}
}

// abbreviate returns the first n words, followed by "and N more" if there are more.
func abbreviate(n int, words []string) []string {
	if len(words) > n {
		return append(words[:n:n], fmt.Sprintf("and %d more", len(words)-n))
	}
	return words
}

// addConfigChange adds one event that names the user and all changes that a log entry has made to the configuration.
func (s *builder) addConfigChange(e command.Entry, before, after *cib.Element) {
	event := api.HistoryEvent{Kind: api.EventChange, User: e.User}
	var phrases []string
	differences(before, after, func(string) bool { return true }, func(o *object, what string) {
		phrases = append(phrases, what)
		event.Nodes = append(event.Nodes, o.nodes...)
		event.Resources = append(event.Resources, o.resources...)
		event.Objects = append(event.Objects, o.ids...)
	})
	if phrases == nil {
		return
	}
	phrases = abbreviate(maxNamed, phrases)
	for _, names := range []*[]string{&event.Nodes, &event.Resources, &event.Objects} {
		slices.Sort(*names)
		*names = slices.Compact(*names)
	}
	who := requester(e)
	if !requestedByUser(e) {
		who, event.User = "The cluster itself", ""
	}
	s.add(event, "%s %s", who, strings.Join(phrases, ", "))
}

// objectIndex holds the elements of a configuration that have an ID of their own. order lists the IDs in document order.
type objectIndex struct {
	byID  map[string]*cib.Element
	order []string
}

// nestedElements are the tags that count as part of the enclosing object.
var nestedElements = []string{"meta_attributes", "instance_attributes", "utilization", "nvpair", "operations", "op", "rule", "expression", "date_expression", "rsc_expression", "op_expression", "select", "role"}

func objects(configuration *cib.Element) objectIndex {
	out := objectIndex{byID: map[string]*cib.Element{}}
	var walk func(e *cib.Element)
	walk = func(e *cib.Element) {
		for _, c := range e.Children() {
			if slices.Contains(nestedElements, c.Name()) {
				continue
			}
			if c.ID() != "" {
				out.byID[c.ID()], out.order = c, append(out.order, c.ID())
			}
			walk(c)
		}
	}
	walk(configuration)
	return out
}

// object is a configured object, such as a node, a resource or a constraint, with its settings flattened by name.
type object struct {
	*cib.Element
	settings              map[string]setting
	nodes, resources, ids []string // what an event about the object refers to, for filters and ACLs
}

type setting struct {
	value  string
	public bool // its value may be quoted
	id     string
}

func newObject(e *cib.Element) *object {
	o := &object{Element: e, settings: map[string]setting{}}
	switch e.Name() {
	case "node":
		o.nodes = []string{e.Get("uname")}
	case "primitive":
		o.resources = []string{e.ID()}
	default:
		o.ids = []string{e.ID()}
	}
	for _, a := range e.Attrs() {
		switch a.Name {
		case "id":
			continue
		case "node":
			o.nodes = append(o.nodes, a.Value)
		case "rsc", "with-rsc", "first", "then":
			o.ids = append(o.ids, a.Value)
		}
		o.settings[a.Name] = setting{value: a.Value}
	}
	if model.ByHand(e) && o.nodes == nil && model.NodeOf(e) != "" { // a move or ban with an expiry names its node in a rule
		o.nodes = []string{model.NodeOf(e)}
	}
	o.read(e, e.Name() == "cluster_property_set" || e.Name() == "node")
	return o
}

// read collects the settings of the elements nested in e. Meta attributes are always public.
func (o *object) read(e *cib.Element, public bool) {
	for _, c := range e.Children() {
		switch {
		case c.Name() == "nvpair":
			o.settings[c.Get("name")] = setting{value: c.Get("value"), public: public, id: c.ID()}
		case c.Name() == "role":
			o.settings["role "+c.ID()] = setting{value: c.ID()}
		case c.Name() == "select":
			o.settings["select"] = setting{value: c.String()}
		case c.Name() == "op":
			name := "operation " + c.Get("name")
			if i := c.Get("interval"); i != "" && i != "0" {
				name += " " + i
			}
			o.settings[name] = setting{value: c.String()}
		case slices.Contains(nestedElements, c.Name()):
			o.read(c, public || c.Name() == "meta_attributes")
		}
	}
}

// changesSince returns a phrase for each changed setting. Settings that are not public are named without their values.
func (o *object) changesSince(was *object) (out []string) {
	oldPhrase, _ := was.relocation()
	if movePhrase, _ := o.relocation(); movePhrase != "" && movePhrase != oldPhrase {
		return []string{movePhrase}
	}
	var unquoted []string
	for _, name := range slices.Sorted(maps.Keys(o.settings)) {
		s, old := o.settings[name], was.settings[name]
		switch {
		case s.value == old.value && s.id == old.id:
		case s.public && redact.Value(name, s.value) == s.value:
			o.ids = append(o.ids, s.id)
			out = append(out, cmp.Or(o.commandPhrase(name, s.value), fmt.Sprintf("set %s%s to %q", name, o.ofSuffix(), s.value)))
		default:
			unquoted = append(unquoted, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(was.settings)) {
		if _, still := o.settings[name]; !still {
			out = append(out, fmt.Sprintf("removed %s%s", name, o.ofSuffix()))
		}
	}
	if unquoted != nil {
		out = append(out, fmt.Sprintf("changed %s%s", strings.Join(unquoted, ", "), o.ofSuffix()))
	}
	return out
}

func (o *object) ofSuffix() string {
	if o.Name() == "cluster_property_set" {
		return ""
	}
	return " of " + o.displayName()
}

func (o *object) displayName() string {
	if o.Name() == "node" {
		return "node " + o.Get("uname")
	}
	return o.ID()
}

// title returns the object's type and name, such as "primitive web".
func (o *object) title() string {
	switch o.Name() {
	case "node":
		return o.displayName()
	case "cluster_property_set":
		return "options " + o.ID()
	case "rsc_location":
		if o.Get("node") != "" && o.Get("rsc") != "" {
			return fmt.Sprintf("location %s (%s on %s: %s)", o.ID(), o.Get("rsc"), o.Get("node"), o.Get("score"))
		}
	}
	return strings.TrimPrefix(o.Name(), "rsc_") + " " + o.ID()
}
