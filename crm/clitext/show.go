package clitext

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"systole/crm/cib"
)

// This file prints a configuration, whole or in parts. "crm configure show" and the editor use it. It also hides
// passwords.

// ShowOptions say how a configuration is printed.
type ShowOptions struct {
	// XML prints the whole configuration, or the chosen objects, as XML.
	XML bool
	// Root is the <cib> whose attributes the XML gets; nil gives it none.
	Root *cib.Element
	// Obscure has patterns, in lower case, for the names of attributes whose values must be hidden. References to a secret
	// that is kept elsewhere (lrm://) are not hidden.
	Obscure []string
	// DocumentOrder prints objects in the order of the CIB, members before their container. So loading the text gives the
	// same order. Otherwise objects are sorted by kind and id, as in crmsh.
	DocumentOrder bool
}

// Hidden is printed in place of a hidden value.
const Hidden = "******"

// Show prints the selected objects (see [Draft.Select]); all if the selection is empty. Each statement ends with a line
// end.
func (d *Draft) Show(selection []string, base *Draft, opt ShowOptions) (string, error) {
	var terms []string
	for _, t := range selection {
		if glob, ok := strings.CutPrefix(t, "obscure:"); ok {
			opt.Obscure = append(slices.Clip(opt.Obscure), strings.ToLower(glob))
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
		sortObjects(chosen)
	}
	var b strings.Builder
	var inside []*cib.Element // containers printed as XML, which already have their members
	texts := make([]string, len(chosen))
	for i, o := range chosen {
		text, asXML := d.text(o, opt.Obscure)
		if asXML && isContainer(o.elem.Name()) {
			inside = append(inside, o.elem)
		}
		texts[i] = text + "\n"
	}
	for i, o := range chosen {
		if !slices.ContainsFunc(inside, func(c *cib.Element) bool { return c != o.elem && holds(c, o.elem) }) {
			b.WriteString(texts[i])
		}
	}
	return b.String(), nil
}

// sortObjects sorts by kind, then by id, as crmsh does.
func sortObjects(list []object) {
	slices.SortStableFunc(list, func(x, y object) int {
		if c := rank(x.kind) - rank(y.kind); c != 0 {
			return c
		}
		return strings.Compare(sortID(x), sortID(y))
	})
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
			sections = append(sections, Obscure(section, opt.Obscure))
			continue
		}
		var kept []*cib.Element
		for _, e := range section.Children() {
			if keep[e] || slices.ContainsFunc(chosen, func(o object) bool { return isContainer(e.Name()) && holds(e, o.elem) }) {
				kept = append(kept, Obscure(e, opt.Obscure))
			}
		}
		if len(kept) > 0 || slices.Index(sectionOrder, section.Name()) < 4 {
			sections = append(sections, section.WithChildren(kept...))
		}
	}
	root := cmp.Or(opt.Root, cib.New("cib")).WithChildren(d.Configuration().WithChildren(sections...))
	return `<?xml version="1.0" ?>` + "\n" + root.String() + "\n"
}

// holds says whether a resource is in a container, also inside another container.
func holds(container, e *cib.Element) bool {
	return slices.ContainsFunc(container.Children(), func(c *cib.Element) bool { return c == e || isContainer(c.Name()) && holds(c, e) })
}

// Obscure returns the element with the values hidden whose name matches a pattern.
func Obscure(e *cib.Element, globs []string) *cib.Element {
	if len(globs) == 0 {
		return e
	}
	if value := e.Get("value"); e.Name() == "nvpair" && value != "" && !strings.HasPrefix(value, "lrm://") && slices.ContainsFunc(globs, func(g string) bool {
		ok, err := path.Match(g, strings.ToLower(e.Get("name")))
		return ok && err == nil
	}) {
		return e.With("value", Hidden)
	}
	children := slices.Clone(e.Children())
	for i, c := range children {
		children[i] = Obscure(c, globs)
	}
	return e.WithChildren(children...)
}
