package shell

import (
	"context"
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

// This file resolves the resource names on a command line, including tags and patterns, and builds the errors for unknown names.

// mustExist returns the element of a configured resource, or an error that suggests a similar name.
func mustExist(root *cib.Element, id string) (*cib.Element, error) {
	if e, _ := change.Resource(root, id); e != nil {
		return e, nil
	}
	return nil, noResource(root, id)
}

// refuseInstance returns an error if word names one instance of a clone ("db:0"), for commands that affect all instances.
func refuseInstance(root *cib.Element, word string) error {
	if e, _ := change.Resource(root, word); e != nil && e.ID() != word {
		return exit.Errorf(exit.Usage, "%s is one instance of a clone, but this command would change all instances; specify %s instead, or stop one instance with crm resource ban %[2]s NODE", word, e.ID())
	}
	return nil
}

// noResource returns the error for a word that is not the ID of a resource.
func noResource(root *cib.Element, word string) error {
	if ids := matchTagOrPattern(root, word); len(ids) > 0 {
		return exit.Errorf(exit.Usage, "%s matches %s, but this command takes a single resource; name one", word, strings.Join(ids, ", "))
	}
	if id := resourceForUnit(root, word); id != "" {
		return exit.Errorf(exit.NoSuch, "there is no resource %q; did you mean %s?", word, id)
	}
	return exit.Errorf(exit.NoSuch, "there is no resource %q%s", word, didYouMean(word, resourceIDs(root)))
}

// resourceForUnit returns the first resource that runs a systemd unit or an instance of it, or "".
func resourceForUnit(root *cib.Element, unit string) string {
	for _, id := range resourceIDs(root) {
		e, _ := change.Resource(root, id)
		if e == nil || e.Get("class") != "systemd" {
			continue
		}
		name := strings.TrimSuffix(e.Get("type"), ".service")
		template, _, _ := strings.Cut(name, "@")
		if slices.Contains([]string{name, template}, strings.TrimSuffix(unit, ".service")) {
			return id
		}
	}
	return ""
}

func matchTagOrPattern(root *cib.Element, word string) []string {
	tag := root.Path("configuration", "tags").Find(word)
	if tag == nil && !clitext.IsPattern(word) {
		return nil
	}
	return slices.DeleteFunc(resourceIDs(root), func(id string) bool { return tag.Find(id) == nil && !clitext.Matches(word, id) })
}

// expandNames replaces tags and patterns by their resources. Other words stay, even if they name nothing.
func expandNames(root *cib.Element, words []string) (ids []string) {
	for _, w := range words {
		more := matchTagOrPattern(root, w)
		if len(more) == 0 {
			more = []string{w}
		}
		ids = append(ids, subtract(more, ids)...)
	}
	return ids
}

// resourcesNamed is [expandNames] on this node's copy of the CIB.
func (c *Call) resourcesNamed(ctx context.Context, words []string) ([]string, error) {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	return expandNames(base.Root(), words), nil
}
