package clitext

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
)

// This file reads and prints the statements about the whole cluster: node, property, rsc_defaults, op_defaults, tag and
// fencing_topology.

// node reads `node [$id=ID|ID:] UNAME[:TYPE] [attributes…] [utilization…]`.
func (b *builder) node(s *scan) (*cib.Element, error) {
	id := ""
	if _, value, ok := s.idOption(); ok {
		id = value
	} else if _, text, ok := s.label(); ok {
		id = text
	}
	w, err := s.need("the node name")
	if err != nil {
		return nil, err
	}
	uname, typ, typed := strings.Cut(w.text, ":")
	if !validID(uname) {
		return nil, errorAt(w, "not a valid node name; expected NAME or NAME:TYPE")
	}
	if id == "" {
		id = uname
		if b.old != nil {
			id = b.old.ID() // a node known by its name keeps its id
		}
	}
	e := cib.New("node", "id", id, "uname", uname)
	if typed {
		canonical, ok := fold(typ, "normal", "member", "ping", "remote")
		if !ok {
			return nil, errorAt(w, "unknown node type; use normal, member, ping or remote")
		}
		e = e.With("type", canonical)
	}
	e = description(s, e)
	keywords := []string{"attributes", "utilization"}
	for s.more() {
		w := s.next()
		if !fits(w, keywords...) {
			return nil, errorAt(w, "not expected here; put the keyword \"attributes\" or \"utilization\" before the values")
		}
		set, err := b.nvset(s, setTags[w.text], uname, keywords...)
		if err != nil {
			return nil, err
		}
		e = e.Append(set)
	}
	return e, nil
}

func printNode(p *printer, e *cib.Element) []string {
	words := []string{p.keyword}
	uname := e.Get("uname")
	if e.ID() != uname {
		words = append(words, e.ID()+":")
	}
	if t, ok := e.Lookup("type"); ok {
		uname += ":" + t
	}
	parts := append([]string{strings.Join(append(words, uname), " ")}, printDescription(e)...)
	for _, c := range e.Children() {
		switch c.Name() {
		case "instance_attributes":
			parts = append(parts, printSet(p, "attributes", c, e.Get("uname")))
		case "utilization":
			parts = append(parts, printSet(p, "utilization", c, e.Get("uname")))
		}
	}
	return parts
}

// optionSets has the default id of the option set that each statement changes.
var optionSets = map[string]string{"property": "cib-bootstrap-options", "rsc_defaults": "rsc-options", "op_defaults": "op-options"}

func (b *builder) property(s *scan) (*cib.Element, error) {
	return b.options(s, "cluster_property_set", "property")
}

func (b *builder) rscDefaults(s *scan) (*cib.Element, error) {
	return b.options(s, "meta_attributes", "rsc_defaults")
}

func (b *builder) opDefaults(s *scan) (*cib.Element, error) {
	return b.options(s, "meta_attributes", "op_defaults")
}

// optionsID returns the id of the option set that a property, rsc_defaults or op_defaults statement changes: the id that the
// statement gives, or else usually the default id from optionSets. But a rule governs a whole set, so a statement with a rule
// goes to the set with the same rule and score, and one without a rule to a set without one. If none exists, the id is new.
func (d *Draft) optionsID(s *scan, keyword string) string {
	if _, value, ok := s.idOption(); ok {
		return value
	}
	if w := s.peek(); strings.HasSuffix(w.text, ":") && !isScore(strings.TrimSuffix(w.text, ":")) {
		if _, text, ok := s.label(); ok {
			return text
		}
	}
	lookahead := &scan{words: s.words, pos: s.pos}
	lookahead.label() // skip the score, if any
	defaultID := optionSets[keyword]
	if lookahead.is("rule") {
		b := &builder{namer: newNamer(idPool{}, nil), draft: d}
		if e, err := b.nvsetBody(&scan{words: s.words, pos: s.pos}, cib.New("set", "id", defaultID)); err == nil {
			for _, set := range d.section(objects[keyword].section) {
				if set.Get("score") == e.Get("score") && sameRules(set, e) {
					return set.ID()
				}
			}
		}
		return newNamer(d.ids, nil).fresh(defaultID + "-rule")
	}
	k := objects[keyword]
	o, exists := d.find(defaultID)
	isPlainSet := exists && o.kind.keyword == keyword && o.elem.Child("rule") == nil
	if d.ids[defaultID] == 0 || isPlainSet {
		return defaultID
	}
	for _, set := range d.section(k.section) {
		if set.Child("rule") == nil && set.Name() == k.tag {
			return set.ID()
		}
	}
	return newNamer(d.ids, nil).fresh(defaultID + "-always")
}

// options reads a set of properties or defaults. Options that exist already and are not in the statement stay.
func (b *builder) options(s *scan, tag, keyword string) (*cib.Element, error) {
	id := b.draft.optionsID(s, keyword)
	if !validID(id) {
		return nil, errorAt(s.words[0], "%q is not a valid id for a set; use letters, digits, dots, - and _", id)
	}
	e, err := b.nvsetBody(s, cib.New(tag, "id", id))
	if err != nil {
		return nil, err
	}
	// Warn of options whose rule cannot take effect, because the default set overrides all other sets.
	if bootstrapID := optionSets["property"]; keyword == "property" && id != bootstrapID && e.Child("rule") != nil {
		for nv := range e.Each("nvpair") {
			if o, ok := b.draft.find(bootstrapID); ok && hasValue(o.elem, nv.Get("name")) {
				b.draft.Notes = append(b.draft.Notes, fmt.Sprintf("%s is also set in %s, which takes precedence; this rule has no effect until you remove %[1]s from %[2]s", nv.Get("name"), bootstrapID))
			}
		}
	}
	if b.old == nil {
		return e, nil
	}
	for nv := range e.Each("nvpair") {
		if name := nv.Get("name"); nv.Get("value") == "" && nv.Get("id-ref") == "" && hasValue(b.old, name) {
			return nil, errValueLost(s.words[0], name)
		}
	}
	return mergeSet(b.old, e), nil
}

func errValueLost(at word, name string) error {
	return errorAt(at, "%s has no value in this statement, so its current value would be lost; use %[1]s=VALUE, or remove the setting with crm configure edit", name)
}

// sameRules reports whether two sets apply under the same conditions, whatever the ids of their rules are.
func sameRules(a, b *cib.Element) bool {
	return slices.EqualFunc(slices.Collect(a.Each("rule")), slices.Collect(b.Each("rule")), func(x, y *cib.Element) bool {
		return Equivalent(x.With("id", ""), y.With("id", ""))
	})
}

func hasValue(set *cib.Element, name string) bool {
	return set.IndexFunc(func(nv *cib.Element) bool { return nv.Get("name") == name && nv.Get("value") != "" }) >= 0
}

// mergeSet returns old with the score, the rules and the options of e. Other options of old stay.
func mergeSet(old, e *cib.Element) *cib.Element {
	if v, ok := e.Lookup("score"); ok {
		old = old.With("score", v)
	}
	children := slices.Clone(old.Children())
	rules := slices.Collect(e.Each("rule"))
	if rules != nil && !slices.EqualFunc(rules, slices.Collect(old.Each("rule")), Equivalent) {
		children = afterComments(slices.DeleteFunc(children, func(c *cib.Element) bool { return c.Name() == "rule" }), rules)
	}
	for c := range e.Each("nvpair") {
		i := slices.IndexFunc(children, func(o *cib.Element) bool {
			return o.Name() == "nvpair" && o.Get("name") == c.Get("name") && o.Get("id-ref") == c.Get("id-ref")
		})
		if i < 0 {
			children = append(children, c)
			continue
		}
		if id := children[i].ID(); id != "" {
			c = c.With("id", id)
		}
		children[i] = c
	}
	return old.WithChildren(children...)
}

// addedTo merges the node e, parsed from a statement, into the existing node, and returns the result. at is for errors.
func addedTo(node, e *cib.Element, at word) (*cib.Element, error) {
	for _, a := range e.Attrs() {
		node = node.With(a.Name, a.Value)
	}
	for _, set := range e.Children() {
		i := node.IndexFunc(func(c *cib.Element) bool { return c.Name() == set.Name() && sameRules(c, set) })
		if i < 0 {
			node = node.Append(set)
			continue
		}
		old := node.Children()[i]
		for nv := range set.Each("nvpair") {
			if _, given := nv.Lookup("value"); !given && nv.Get("id-ref") == "" && hasValue(old, nv.Get("name")) {
				return nil, errValueLost(at, nv.Get("name"))
			}
		}
		node = node.ReplaceChild(i, mergeSet(old, set))
	}
	return node, nil
}

func printProperty(p *printer, e *cib.Element) []string {
	p.markUsed(e.ID())
	return append([]string{p.keyword + " " + e.ID() + ":"}, printSetBody(p, e)...)
}

// tag reads `tag ID[:] RSC…`.
func (b *builder) tag(s *scan) (*cib.Element, error) {
	w, err := s.need("the tag name")
	if err != nil {
		return nil, err
	}
	id := strings.TrimSuffix(w.text, ":")
	if !validID(id) {
		return nil, errorAt(w, "%q is not a valid id; use letters, digits, dots, - and _", id)
	}
	if err := b.claim(w, id); err != nil {
		return nil, err
	}
	e := cib.New("tag", "id", id)
	for s.more() {
		w := s.next()
		if !validID(w.text) {
			return nil, errorAt(w, "not a valid id; a tag lists the ids of resources or constraints")
		}
		e = e.Append(cib.New("obj_ref", "id", w.text))
	}
	if len(e.Children()) == 0 {
		return nil, errorAt(s.peek(), "tag %s is empty; add at least one id", id)
	}
	return e, nil
}

func printTag(p *printer, e *cib.Element) []string {
	words := []string{p.keyword, e.ID()}
	for o := range e.Each("obj_ref") {
		words = append(words, o.ID())
	}
	return []string{strings.Join(words, " ")}
}

// topology reads `fencing_topology [TARGET] DEVICES…`; DEVICES are joined by
// commas, TARGET is NODE:, attr:NAME=VALUE or pattern:REGEX. Without a target
// the levels are written for every node there is.
func (b *builder) topology(s *scan) (*cib.Element, error) {
	e := cib.New("fencing-topology")
	var targets [][]string // for each current target, the XML attributes that name it; nil before the first
	index := 0
	for s.more() {
		w := s.next()
		if t := topologyTarget(w); t != nil {
			targets, index = [][]string{t}, 0
			continue
		}
		if targets == nil {
			for _, n := range b.draft.section("nodes") {
				if n.Name() == "node" {
					targets = append(targets, []string{"target", n.Get("uname")})
				}
			}
			if targets == nil {
				return nil, errorAt(w, "devices listed without a node apply to all nodes, but the configuration has no nodes yet; put a node name before the devices, as in NODE: DEVICE")
			}
		}
		if strings.Contains(","+w.text+",", ",,") {
			return nil, errorAt(w, "a device name is missing before or after a comma; list each level's devices without spaces, as in a,b")
		}
		index++
		for _, t := range targets {
			e = e.Append(cib.New("fencing-level", append(slices.Clone(t), "index", strconv.Itoa(index), "devices", w.text)...))
		}
	}
	if index == 0 {
		return nil, errorAt(s.peek(), "no fencing device given; specify at least one")
	}
	levels := slices.Clone(e.Children())
	if len(targets) > 1 { // the levels were created by index; the CIB keeps them grouped by node
		slices.SortStableFunc(levels, func(x, y *cib.Element) int {
			at := func(l *cib.Element) int {
				return slices.IndexFunc(targets, func(t []string) bool { return t[1] == l.Get("target") })
			}
			return at(x) - at(y)
		})
	}
	for i, l := range levels {
		levels[i] = l.With("id", b.fresh("fencing"))
	}
	return e.WithChildren(levels...), nil
}

// topologyTarget parses the target of fencing levels into XML attribute names and values. It returns nil if the word is a device.
func topologyTarget(w word) []string {
	if attr, ok := strings.CutPrefix(w.text, "attr:"); ok {
		if name, value, ok := strings.Cut(attr, "="); ok {
			return []string{"target-attribute", name, "target-value", value}
		}
	}
	if re, ok := strings.CutPrefix(w.text, "pattern:"); ok {
		return []string{"target-pattern", re}
	}
	if node, ok := strings.CutSuffix(w.text, ":"); ok {
		return []string{"target", node}
	}
	return nil
}

func printTopology(p *printer, e *cib.Element) []string {
	type group struct{ target, devices string }
	var groups []group
	for l := range e.Each("fencing-level") {
		target := l.Get("target") + ":"
		switch {
		case l.Get("target-pattern") != "":
			target = printPlainWord("pattern:" + l.Get("target-pattern"))
		case l.Get("target-attribute") != "":
			target = printPlainWord("attr:" + l.Get("target-attribute") + "=" + l.Get("target-value"))
		}
		if n := len(groups) - 1; n >= 0 && groups[n].target == target {
			groups[n].devices += " " + l.Get("devices")
			continue
		}
		groups = append(groups, group{target, l.Get("devices")})
	}
	var nodes []string
	for _, n := range p.nodes {
		if n.Name() == "node" {
			nodes = append(nodes, n.Get("uname")+":")
		}
	}
	sameForAllNodes := len(groups) == len(nodes) && len(groups) > 0 // if so, the targets can be left out
	parts := []string{p.keyword}
	for i, g := range groups {
		sameForAllNodes = sameForAllNodes && g.target == nodes[i] && g.devices == groups[0].devices
		parts = append(parts, g.target+" "+g.devices)
	}
	if sameForAllNodes {
		return []string{p.keyword + " " + groups[0].devices}
	}
	return parts
}

// printPlainWord writes a word that is not name=value, in quotation marks only if necessary.
func printPlainWord(s string) string {
	if strings.ContainsAny(s, " \t\"'\\") {
		return quote(s)
	}
	return s
}

// printName writes the name of an attribute or node.
func printName(s string) string {
	if s == "" || strings.ContainsFunc(s, func(r rune) bool { return needsQuote(r) && !strings.ContainsRune("#:+,/@%!^*|~", r) }) {
		return quote(s)
	}
	return s
}
