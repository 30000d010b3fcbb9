package clitext

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/isotime"
	"systole/resources/plaintext"
)

// Draft is a configuration that is being edited. If a method returns an error, it has not changed anything.
type Draft struct {
	tree *tree
	ids  idPool
	// existedBefore has the ids of the top-level resources at the start. A new container of these takes their place (see put).
	existedBefore map[string]bool
	// Resolve finds class and provider for an agent named by its type alone; nil
	// means ocf:heartbeat, which is what crmsh prefers too.
	Resolve func(typ string) (class, provider string)
	// previous has removed objects by id. If a statement defines one of them again, its parts get their former ids.
	previous map[string]*cib.Element
	// Notes tells the user about side effects of the edits, such as a changed constraint. The caller shows and then clears it.
	Notes []string
}

// NewDraft returns a Draft of a configuration; nil means an empty one.
func NewDraft(conf *cib.Element) *Draft {
	if conf == nil {
		conf = cib.New("configuration")
	}
	for _, section := range []string{"crm_config", "nodes", "resources", "constraints"} {
		if conf.Child(section) == nil {
			conf = conf.Append(cib.New(section))
		}
	}
	d := &Draft{tree: newTree(conf), ids: idPool{}, existedBefore: map[string]bool{}}
	d.ids.add(conf, 1)
	for _, e := range d.section("resources") {
		d.existedBefore[e.ID()] = true
	}
	return d
}

// Clone returns an independent copy.
func (d *Draft) Clone() *Draft {
	c := *d
	c.tree, c.ids = newTree(d.Configuration()), maps.Clone(d.ids)
	return &c
}

// Configuration returns the current configuration.
func (d *Draft) Configuration() *cib.Element { return d.tree.root.element() }

func (d *Draft) resolve(typ string) (class, provider string) {
	if d.Resolve != nil {
		if class, provider = d.Resolve(typ); class != "" {
			return class, provider
		}
	}
	return "ocf", "heartbeat"
}

// Mode says what a statement may do to an object that exists.
type Mode int

// The modes.
const (
	Create Mode = iota // an existing object must equal the statement; options, nodes and fencing levels are merged
	Update             // the object is created, or replaces the one with the same id
)

// Define carries out one statement that defines an object.
func (d *Draft) Define(s Statement, mode Mode) error {
	before := d.Configuration()
	if err := d.define(s.unquoted(), mode); err != nil {
		return err
	}
	if k := objects[s.Keyword()]; isContainer(k.tag) || s.Keyword() == "xml" {
		d.Notes = append(d.Notes, d.followIntoContainer(before, nil)...)
	}
	return nil
}

func (d *Draft) define(s Statement, mode Mode) error {
	switch keyword := s.Keyword(); keyword {
	case "xml":
		return d.defineXML(s, mode)
	case "monitor":
		return d.monitor(s, mode)
	case "user":
		return errorAt(s.words[0], "the keyword \"user\" is obsolete ACL syntax; define a role, and assign it with acl_target")
	}
	s, anythingLeft, err := d.moveOldOptions(s, mode)
	if !anythingLeft {
		return err
	}
	k, ok := objects[s.Keyword()]
	if !ok {
		return errorAt(s.words[0], "unknown object; %s", nearest(s.Keyword(), slices.Collect(maps.Keys(objects))))
	}
	old, err := d.replaced(k, s)
	if err != nil {
		return err
	}
	e, err := d.build(k, s, old.elem)
	if err != nil {
		return err
	}
	switch {
	case mode == Update || old.elem == nil || k.isOptions(): // nothing to merge here; options were merged by build
	case k.keyword == "fencing_topology":
		if e, err = d.addedLevels(k, s, old.elem, e); err != nil {
			return err
		}
	case k.keyword == "node":
		if e, err = addedTo(old.elem, withoutComments(e), s.words[0]); err != nil {
			return err
		}
		e = commented(e, s.comments)
	case Equivalent(withoutComments(old.elem), withoutComments(e)):
		return nil
	default:
		return errorAt(s.words[min(1, len(s.words)-1)], "%s %q already exists; change it with \"edit\" or \"load update\", or choose another id", k.keyword, old.id())
	}
	d.put(k, old.at, e)
	return nil
}

// replaced returns the existing object that the statement changes, or the zero object. An object of another kind is an error.
func (d *Draft) replaced(k kind, s Statement) (object, error) {
	id := d.subject(k, s)
	if k.keyword != "node" && k.keyword != "fencing_topology" && d.ids[id] == 0 {
		return object{}, nil // the id is unused; d.ids does not list nodes and the topology
	}
	o, ok := d.find(id)
	switch {
	case !ok:
		return object{}, nil
	case o.kind.section != k.section || o.kind.keyword != k.keyword:
		if k.keyword == "node" || o.kind.keyword == "node" {
			return object{}, nil // a node and a resource may share a name
		}
		return object{}, errorAt(s.words[min(1, len(s.words)-1)], "%q is already a %s; choose another id", id, o.kind.keyword)
	}
	return o, nil
}

func (k kind) isOptions() bool {
	return k.keyword == "property" || k.keyword == "rsc_defaults" || k.keyword == "op_defaults"
}

// subject returns the id of the statement's object without reading the whole statement.
func (d *Draft) subject(k kind, s Statement) string {
	sc := &scan{words: s.words, pos: 1}
	switch k.keyword {
	case "property", "rsc_defaults", "op_defaults":
		return d.optionsID(sc, k.keyword)
	case "fencing_topology":
		return k.keyword
	case "node":
		sc.idOption()
		sc.label()
		uname, _, _ := strings.Cut(sc.peek().text, ":")
		return uname
	case "tag":
		name, _, _ := strings.Cut(sc.peek().text, ":")
		return name
	}
	if _, id, ok := sc.idOption(); ok {
		return id
	}
	return sc.peek().text
}

// build parses the statement into an element. If that replaces an object (old, or one in d.previous), the parts that correspond
// keep their ids.
func (d *Draft) build(k kind, s Statement, old *cib.Element) (*cib.Element, error) {
	names := newNamer(d.ids, idsToReuse(k, s, old))
	e, err := k.read(&builder{namer: names, draft: d, old: old}, &scan{words: s.words, pos: 1})
	if err != nil {
		return nil, err
	}
	e = commented(e, s.comments)
	former := old
	if old == nil {
		former = d.previous[d.subject(k, s)]
	}
	if former == nil || former.Name() != e.Name() || old != nil && k.isOptions() { // options were merged already
		return e, nil
	}
	if withOldIDs := names.keepIDs(former, e); unique(withOldIDs) {
		e = withOldIDs
	}
	if Equivalent(former, e) && !isContainer(e.Name()) {
		return former, nil
	}
	return e, nil
}

// commented adds comments to an object, after those at its beginning. It skips comments that the object has already, as a merged
// set of options may.
func commented(e *cib.Element, comments []string) *cib.Element {
	has := map[string]int{}
	for c := range e.Each("#comment") {
		has[commentText(c)]++
	}
	var missing []*cib.Element
	for _, text := range comments {
		c := cib.New("#comment").WithText(text)
		has[commentText(c)]--
		if has[commentText(c)] < 0 {
			missing = append(missing, c)
		}
	}
	return e.WithChildren(afterComments(slices.Clone(e.Children()), missing)...)
}

// afterComments inserts elements after the comments at the beginning of a list.
func afterComments(list, more []*cib.Element) []*cib.Element {
	at := 0
	for at < len(list) && list[at].Name() == "#comment" {
		at++
	}
	return slices.Insert(list, at, more...)
}

// idsToReuse returns the parts of the replaced object whose ids become free for the new object. That excludes the parts that live
// on: the members of a container, and those options and rules of a set that the statement does not redefine with their ids.
func idsToReuse(k kind, s Statement, old *cib.Element) *cib.Element {
	switch {
	case old == nil:
		return nil
	case k.isOptions():
		written := map[string]bool{}
		for _, w := range s.Args() {
			name, _, _ := strings.Cut(w, "=")
			written[name] = true
		}
		return old.WithChildren(slices.DeleteFunc(slices.Clone(old.Children()), func(c *cib.Element) bool {
			ruleRewritten := c.Name() == "rule" && written["rule"]
			idRewritten := written["$"+c.ID()+":"+c.Get("name")] || written["$"+c.Get("name")] // $ID:NAME= or $NAME=
			return !ruleRewritten && !idRewritten
		})...)
	case isContainer(old.Name()):
		return old.WithChildren(slices.DeleteFunc(slices.Clone(old.Children()), func(c *cib.Element) bool { return cib.IsResource(c.Name()) })...)
	}
	return old
}

// keepIDs replaces the generated ids in e with the ids of the corresponding parts of old.
func (n *namer) keepIDs(old, e *cib.Element) *cib.Element {
	taken := map[*cib.Element]bool{}
	children := slices.Clone(e.Children())
	changed := false
	for i, c := range children {
		if cib.IsResource(c.Name()) {
			continue
		}
		for _, o := range old.Children() {
			if taken[o] || o.Name() != c.Name() || partKey(o) != partKey(c) {
				continue
			}
			taken[o] = true
			if n.auto[c.ID()] && o.ID() != "" {
				c = c.With("id", o.ID())
			}
			children[i] = n.keepIDs(o, c)
			changed = true
			break
		}
	}
	if !changed {
		return e
	}
	return e.WithChildren(children...)
}

// partKey returns a key that is equal for the same part in two versions of an object.
func partKey(e *cib.Element) string {
	switch e.Name() {
	case "nvpair":
		return e.Get("name")
	case "op":
		interval := e.Get("interval")
		if d, err := isotime.ParseInterval(interval); err == nil {
			interval = d.String()
		}
		return e.Get("name") + " " + interval + " " + e.Get("role")
	}
	return ""
}

// unique reports whether every id occurs only once in the element.
func unique(e *cib.Element) bool {
	seen := idPool{}
	seen.add(e, 1)
	return !slices.ContainsFunc(slices.Collect(maps.Values(seen)), func(count int) bool { return count > 1 })
}

// Load carries out all statements of a text. The text need not be sorted: a statement may refer to an object that is defined
// further down. If there are errors, Load returns all of them and changes nothing.
func (d *Draft) Load(text string, mode LoadMode) error {
	statements, err := Statements(text)
	if err != nil {
		return err
	}
	statements = objectsOnly(statements)
	if err := d.definedOnce(statements); err != nil {
		return err
	}
	work := d.Clone()
	keepOrder := mode != LoadUpdate && d.sortedAsShown(statements) // see order.go
	if mode != LoadUpdate {
		work.clear(mode == LoadPush)
	}
	work.existedBefore = nil // so that new containers are placed in the order of the text
	var written []string     // the ids of the constraints that the text defines
	for _, s := range statements {
		if k, ok := objects[s.Keyword()]; ok && k.section == "constraints" {
			written = append(written, work.subject(k, s))
		} else if s.Keyword() == "xml" {
			written = append(written, xmlIDs(s)...)
		}
	}
	work.release(statements)
	work.uncomment(statements)
	var errs []error
	for len(statements) > 0 { // retry the statements that refer to objects not yet defined, until a pass makes no progress
		var later []Statement
		var missing []error
		for _, s := range statements {
			err := work.define(s, Update)
			if _, isMissing := errors.AsType[*missingError](err); isMissing {
				later, missing = append(later, s), append(missing, err)
			} else if err != nil {
				errs = append(errs, err)
			}
		}
		if len(later) == len(statements) {
			errs = append(errs, missing...)
			break
		}
		statements = later
	}
	if errs != nil {
		return errors.Join(errs...)
	}
	if keepOrder {
		work.Replace(inOrderOf(d.Configuration(), work.Configuration()))
	}
	work.previous, work.existedBefore = nil, d.existedBefore
	work.Notes = append(work.Notes, work.followIntoContainer(d.Configuration(), written)...)
	*d = *work
	return nil
}

// definedOnce returns an error if a text has two different definitions of one object, as happens when a line is copied and its id
// is not changed. Options, nodes and the fencing topology may be spread over several statements.
func (d *Draft) definedOnce(statements []Statement) error {
	seen := map[[2]string]Statement{}
	for _, s := range statements {
		k, id, ok := d.defines(s)
		if !ok || k.isOptions() || k.keyword == "node" || k.keyword == "fencing_topology" {
			continue
		}
		key := [2]string{k.keyword, id}
		if first, again := seen[key]; again && !slices.Equal(first.Args(), s.Args()) {
			return errorAt(s.words[min(1, len(s.words)-1)], "%s %q is already defined on line %d; choose another id, or remove one of the definitions", k.keyword, id, first.Line())
		}
		seen[key] = s
	}
	return nil
}

// defines returns the object that a statement defines. Of XML, it recognises a single resource or constraint.
func (d *Draft) defines(s Statement) (k kind, id string, ok bool) {
	if k, ok = objects[s.Keyword()]; ok {
		return k, d.subject(k, s), true
	}
	if s.Keyword() != "xml" {
		return k, "", false
	}
	e, err := parseXML(s)
	if err != nil {
		return k, "", false // Load will return the error
	}
	if k, ok = kindOf("resources", e.Name()); !ok {
		k, ok = kindOf("constraints", e.Name())
	}
	return k, e.ID(), ok
}

// release takes members out of the containers that the statements redefine without them. This lets one text move a member from
// one container to another.
func (d *Draft) release(statements []Statement) {
	for _, s := range statements {
		k, ok := objects[s.Keyword()]
		if !ok || !isContainer(k.tag) {
			continue
		}
		o, ok := d.findResource(d.subject(k, s))
		if !ok || o.elem.Name() != k.tag {
			continue
		}
		named := map[string]bool{}
		for _, word := range s.Args() {
			named[word] = true
		}
		kept := slices.DeleteFunc(slices.Clone(o.elem.Children()), func(c *cib.Element) bool {
			return cib.IsResource(c.Name()) && !named[c.ID()]
		})
		if len(kept) < len(o.elem.Children()) {
			d.put(k, o.at, o.elem.WithChildren(kept...))
		}
	}
}

// uncomment removes the old comments of the option sets for which the statements have new comments. It runs once, before the
// statements, because several of them may add comments to the same set.
func (d *Draft) uncomment(statements []Statement) {
	for _, s := range statements {
		if k := objects[s.Keyword()]; k.isOptions() && len(s.comments) > 0 {
			if o, err := d.replaced(k, s); err == nil && o.elem != nil {
				d.put(k, o.at, withoutComments(o.elem))
			}
		}
	}
}

// Replace replaces the whole configuration of the draft.
func (d *Draft) Replace(conf *cib.Element) {
	next := NewDraft(conf)
	d.tree, d.ids = next.tree, next.ids
}

// LoadMode says what Load does with the current configuration.
type LoadMode int

// The modes of load.
const (
	LoadUpdate  LoadMode = iota // add and change what the text has
	LoadReplace                 // the text is the whole configuration; only nodes stay
	LoadPush                    // like replace, but parts that do not change keep their ids
)

// clear removes all objects except nodes.
func (d *Draft) clear(keepIDs bool) {
	if keepIDs {
		d.previous = map[string]*cib.Element{}
		for _, o := range d.objects() {
			if o.kind.keyword != "node" {
				d.previous[o.id()] = o.elem
			}
		}
	}
	var kept []*cib.Element
	for _, section := range d.Configuration().Children() {
		switch section.Name() {
		case "nodes":
			kept = append(kept, section)
		case "crm_config", "resources", "constraints":
			kept = append(kept, cib.New(section.Name()))
		}
	}
	d.tree = newTree(d.Configuration().WithChildren(kept...))
	d.ids, d.existedBefore = idPool{}, nil
	d.ids.add(d.Configuration(), 1)
}

// Erase removes all objects except nodes.
func (d *Draft) Erase() { d.clear(false) }

// EraseNodes removes the nodes and nothing else.
func (d *Draft) EraseNodes() {
	d.setSection("nodes", nil)
	d.ids = idPool{}
	d.ids.add(d.Configuration(), 1)
}

// nearest returns a hint for an unknown word: a similar known one, if there is one.
func nearest(word string, known []string) string {
	if best := plaintext.Nearest(word, known); best != "" {
		return fmt.Sprintf("did you mean %s?", best)
	}
	return "see \"help configure\" for the valid keywords"
}
