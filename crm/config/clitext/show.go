package clitext

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/redact"
)

// This file prints a configuration, whole or in parts. "crm configure show" and the editor use it. It also hides
// passwords.

// ShowOptions say how a configuration is printed.
type ShowOptions struct {
	// XML prints the whole configuration, or the chosen objects, as XML.
	XML bool
	// Root is the <cib> whose attributes the XML gets; nil gives it none.
	Root *cib.Element
	// Secrets are the elements of [Draft.Configuration] whose values are masked.
	Secrets redact.Secrets
	// DocumentOrder prints objects in the order of the CIB, members before their container. So loading the text gives the
	// same order. Otherwise objects are sorted by kind and id, as in crmsh.
	DocumentOrder bool
}

// Show prints the objects that selection selects (see [Draft.Select], also for base), or all if it is empty. The selection may
// begin with "xml", and may contain "obscure:PATTERN" to mask the values whose names match.
func (d *Draft) Show(selection []string, base *Draft, opt ShowOptions) (string, error) {
	var terms []string
	for _, t := range selection {
		if glob, ok := strings.CutPrefix(t, "obscure:"); ok {
			opt.Secrets = withNamed(opt.Secrets, d.Configuration(), strings.ToLower(glob))
			continue
		}
		if t == "xml" && len(terms) == 0 {
			opt.XML = true
			continue
		}
		terms = append(terms, t)
	}
	chosen, err := d.choose(terms, base)
	if err != nil {
		return "", err
	}
	if opt.XML {
		return d.showXML(chosen, opt), nil
	}
	if !opt.DocumentOrder {
		slices.SortStableFunc(chosen, shownOrder)
	}
	var b strings.Builder
	var xmlContainers []*cib.Element // containers printed as XML, which already have their members
	texts := make([]string, len(chosen))
	for i, o := range chosen {
		text, asXML := d.text(o, opt.Secrets)
		if asXML && isContainer(o.elem.Name()) {
			xmlContainers = append(xmlContainers, o.elem)
		}
		texts[i] = text + "\n"
	}
	for i, o := range chosen {
		if !slices.ContainsFunc(xmlContainers, func(c *cib.Element) bool { return c != o.elem && holds(c, o.elem) }) {
			b.WriteString(texts[i])
		}
	}
	return b.String(), nil
}

// shownOrder sorts by kind, then by id, as crmsh does.
func shownOrder(x, y object) int {
	return cmp.Or(rank(x.kind)-rank(y.kind), strings.Compare(sortID(x), sortID(y)))
}

func rank(k kind) int {
	i := slices.IndexFunc(kinds, func(o kind) bool { return o.keyword == k.keyword })
	if i < 0 {
		return len(kinds)
	}
	return i
}

func sortID(o object) string {
	if o.kind.keyword == "fencing_topology" {
		return ""
	}
	return o.elem.ID()
}

// showXML prints a CIB that has only the chosen objects, and no status.
func (d *Draft) showXML(chosen []object, opt ShowOptions) string {
	keep := map[*cib.Element]bool{}
	for _, o := range chosen {
		keep[o.elem] = true
	}
	var sections []*cib.Element
	for _, section := range d.Configuration().Children() {
		if keep[section] {
			sections = append(sections, opt.Secrets.Mask(section))
			continue
		}
		var kept []*cib.Element
		for _, e := range section.Children() {
			if keep[e] || slices.ContainsFunc(chosen, func(o object) bool { return isContainer(e.Name()) && holds(e, o.elem) }) {
				kept = append(kept, opt.Secrets.Mask(e))
			}
		}
		if len(kept) > 0 || !isOptional(section.Name()) {
			sections = append(sections, section.WithChildren(kept...))
		}
	}
	root := cmp.Or(opt.Root, cib.New("cib")).WithChildren(d.Configuration().WithChildren(sections...))
	return `<?xml version="1.0" ?>` + "\n" + root.String() + "\n"
}

// holds reports whether resource e is in the container, directly or in a nested container.
func holds(container, e *cib.Element) bool {
	return slices.ContainsFunc(container.Children(), func(c *cib.Element) bool { return c == e || isContainer(c.Name()) && holds(c, e) })
}

// withNamed returns a copy of secrets that also has the nvpairs whose lower-case name matches glob. It skips values that are only
// references to a secret stored elsewhere.
func withNamed(secrets redact.Secrets, configuration *cib.Element, glob string) redact.Secrets {
	all := redact.Secrets{}
	maps.Copy(all, secrets)
	for e := range cib.All(configuration) {
		if value := e.Get("value"); e.Name() == "nvpair" && value != "" && !strings.HasPrefix(value, redact.Reference) {
			if match, _ := path.Match(glob, strings.ToLower(e.Get("name"))); match {
				all[e] = true
			}
		}
	}
	return all
}
