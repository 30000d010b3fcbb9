package cib

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"systole/crm/api/exit"
)

// Patch is the difference of two documents in the diff format 2 of crm_diff.
type Patch struct {
	// Source and Target are the versions before and after; nil when the patch
	// has none and is applied to whatever is there.
	Source, Target *Version
	Changes        []Change
}

// ChangeKind is the operation attribute of a change.
type ChangeKind string

// The kinds of change.
const (
	ChangeCreate ChangeKind = "create"
	ChangeDelete ChangeKind = "delete"
	ChangeMove   ChangeKind = "move"
	ChangeModify ChangeKind = "modify"
)

// Change is one step of a patch.
type Change struct {
	Kind ChangeKind
	// Path is the id path of the element; for create that of the parent.
	Path string
	// Position among all children, comments too; -1 when not given.
	Position int
	// Element is the child to create; for modify the element as it will be, without children.
	Element *Element
	// Set and Unset are the attributes a modify changes.
	Set   []Attr
	Unset []string
}

// Empty reports whether the patch changes nothing.
func (p Patch) Empty() bool { return len(p.Changes) == 0 }

// XML returns the patch as a <diff format="2"> element.
func (p Patch) XML() *Element {
	var children []*Element
	if p.Source != nil && p.Target != nil {
		children = append(children, New("version").WithChildren(versionElement("source", *p.Source), versionElement("target", *p.Target)))
	}
	for _, c := range p.Changes {
		children = append(children, c.xml())
	}
	return New("diff", "format", "2").WithChildren(children...)
}

func versionElement(name string, v Version) *Element {
	return New(name, "admin_epoch", strconv.Itoa(v.AdminEpoch), "epoch", strconv.Itoa(v.Epoch), "num_updates", strconv.Itoa(v.NumUpdates))
}

func (c Change) xml() *Element {
	e := New("change", "operation", string(c.Kind), "path", c.Path)
	if c.Position >= 0 && c.Kind != ChangeModify {
		e = e.With("position", strconv.Itoa(c.Position))
	}
	switch c.Kind {
	case ChangeCreate:
		return e.Append(c.Element)
	case ChangeModify:
		list := make([]*Element, 0, len(c.Set)+len(c.Unset))
		for _, a := range c.Set {
			list = append(list, New("change-attr", "name", a.Name, "operation", "set", "value", a.Value))
		}
		for _, name := range c.Unset {
			list = append(list, New("change-attr", "name", name, "operation", "unset"))
		}
		return e.Append(New("change-list").WithChildren(list...), New("change-result").WithChildren(c.Element))
	}
	return e
}

// ParsePatch reads a <diff format="2"> element. The error carries [exit.DataErr].
func ParsePatch(diff *Element) (Patch, error) {
	var p Patch
	if diff == nil || diff.name != "diff" || diff.Get("format") != "2" {
		return p, exit.Errorf(exit.DataErr, `a patch must be a <diff format="2"> element, as produced by crm_diff`)
	}
	if v := diff.Child("version"); v != nil && v.Child("source") != nil && v.Child("target") != nil {
		source, err := versionOf(v.Child("source"))
		if err != nil {
			return p, exit.With(exit.DataErr, err)
		}
		target, err := versionOf(v.Child("target"))
		if err != nil {
			return p, exit.With(exit.DataErr, err)
		}
		p.Source, p.Target = &source, &target
	}
	for e := range diff.Each("change") {
		c, err := parseChange(e)
		if err != nil {
			return Patch{}, exit.Errorf(exit.DataErr, "patch line %d, change to %s: %w", e.line, e.Get("path"), err)
		}
		p.Changes = append(p.Changes, c)
	}
	return p, nil
}

func parseChange(e *Element) (Change, error) {
	c := Change{Kind: ChangeKind(e.Get("operation")), Path: e.Get("path"), Position: -1}
	if text, ok := e.Lookup("position"); ok {
		n, err := strconv.Atoi(text)
		if err != nil || n < -1 {
			return c, fmt.Errorf("position=%q is not a position", text)
		}
		c.Position = n
	}
	switch c.Kind {
	case ChangeDelete:
	case ChangeMove:
		if c.Position < 0 {
			return c, fmt.Errorf("move operation has no position")
		}
	case ChangeCreate:
		if len(e.children) != 1 {
			return c, fmt.Errorf("a create operation needs exactly one child element, but has %d", len(e.children))
		}
		if c.Element = e.children[0]; c.Path == "/" && c.Element.name == commentName {
			return c, fmt.Errorf("a comment cannot be the document root")
		}
	case ChangeModify:
		if r := e.Child("change-result"); r != nil && len(r.children) > 0 {
			c.Element = r.children[0]
		}
		for a := range e.Child("change-list").Each("change-attr") {
			if !IsName(a.Get("name")) {
				return c, fmt.Errorf("%q is not a valid attribute name", a.Get("name"))
			}
			switch a.Get("operation") {
			case "set":
				c.Set = append(c.Set, Attr{a.Get("name"), a.Get("value")})
			case "unset":
				c.Unset = append(c.Unset, a.Get("name"))
			default:
				return c, fmt.Errorf("change-attr operation %q is not valid: use set or unset", a.Get("operation"))
			}
		}
	default:
		return c, fmt.Errorf("unknown operation %q", c.Kind)
	}
	return c, nil
}

// Apply applies the changes to root, without checking versions. Deleting a missing element is not an error. Any other path that
// is not found gives an error with [exit.Error], as in cibadmin.
func (p Patch) Apply(root *Element) (*Element, error) {
	w := &draftElement{e: root}
	top := &draftElement{kids: []*draftElement{w}, expanded: true} // an artificial parent, so that the root has one too
	var inserts []insert                                           // deferred, because their positions refer to the final document
	for _, c := range p.Changes {
		if c.Kind == ChangeCreate && c.Path == "/" {
			top.kids[0], top.byID = &draftElement{e: c.Element}, nil
			continue
		}
		in, err := top.perform(c)
		if err != nil {
			return nil, exit.Errorf(exit.Error, "patch does not apply: %s %s: %w", c.Kind, c.Path, err)
		}
		inserts = append(inserts, in...)
	}
	placeAll(inserts)
	if len(top.kids) == 0 {
		return nil, exit.Errorf(exit.Error, "patch does not apply: it deletes the document itself")
	}
	return top.kids[0].element(), nil
}

// draftElement is a mutable element while a patch is applied. Its children are expanded only along the patch's paths.
type draftElement struct {
	e        *Element
	kids     []*draftElement
	expanded bool
	scans    int                     // searches for an id among kids; see scansBeforeIndex
	byID     map[key][]*draftElement // the kids that have an id, in their order; nil until it is worth building
}

// child returns the child that a step of a path leads to, nil without one.
func (w *draftElement) child(s pathStep) *draftElement {
	if !s.hasID || w.byID == nil && w.scans < scansBeforeIndex {
		w.scans++
		if i := s.among(w.children()); i >= 0 {
			return w.kids[i]
		}
		return nil
	}
	if w.byID == nil {
		w.byID = make(map[key][]*draftElement, len(w.children()))
		for _, kid := range w.kids {
			if id, ok := kid.e.Lookup("id"); ok {
				w.byID[key{kid.e.name, id}] = append(w.byID[key{kid.e.name, id}], kid)
			}
		}
	}
	if same := w.byID[key{s.name, s.id}]; len(same) > 0 {
		return same[0]
	}
	return nil
}

func (w *draftElement) remove(kid *draftElement) {
	w.kids = withoutKid(w.kids, kid)
	if k := (key{kid.e.name, kid.e.ID()}); len(w.byID[k]) > 0 {
		w.byID[k] = withoutKid(w.byID[k], kid)
	}
}

func withoutKid(kids []*draftElement, kid *draftElement) []*draftElement {
	switch i := slices.Index(kids, kid); {
	case i < 0:
		return kids
	case i < len(kids)/2: // patches delete from the front, so shift the shorter part
		copy(kids[1:], kids[:i])
		return kids[1:]
	default:
		return slices.Delete(kids, i, i+1)
	}
}

// set replaces the element of a kid.
func (w *draftElement) set(kid *draftElement, e *Element) {
	oldID, hadID := kid.e.Lookup("id")
	if id, hasID := e.Lookup("id"); id != oldID || hasID != hadID {
		w.byID, w.scans = nil, 0
	}
	kid.e = e
}

func (w *draftElement) children() []*draftElement {
	if !w.expanded {
		w.expanded = true
		w.kids = make([]*draftElement, len(w.e.children))
		for i, c := range w.e.children {
			w.kids[i] = &draftElement{e: c}
		}
	}
	return w.kids
}

func (w *draftElement) element() *Element {
	if !w.expanded {
		return w.e
	}
	children := make([]*Element, len(w.kids))
	for i, k := range w.kids {
		children[i] = k.element()
	}
	return w.e.WithChildren(children...)
}

// insert is a child waiting to be put at its final position.
type insert struct {
	parent, child *draftElement
	position      int
}

// perform applies one change below w. A creation or move is not carried out yet, but returned for placeAll.
func (w *draftElement) perform(c Change) ([]insert, error) {
	commentPosition := -1
	if c.Kind == ChangeDelete {
		commentPosition = c.Position
	}
	parent, target, err := w.find(c.Path, commentPosition)
	if c.Kind == ChangeDelete && err != nil {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	switch c.Kind {
	case ChangeCreate:
		return []insert{{target, &draftElement{e: c.Element}, c.Position}}, nil
	case ChangeDelete:
		parent.remove(target)
	case ChangeMove:
		return []insert{{parent, target, c.Position}}, nil
	case ChangeModify:
		parent.set(target, c.modified(target.e))
	}
	return nil, nil
}

// modified returns e with a modify change applied. If the change lists attributes to set or unset, only those are touched, so
// that patches to different attributes of one element do not undo each other. Otherwise c.Element gives all attributes.
func (c Change) modified(e *Element) *Element {
	for _, a := range c.Set {
		e = e.With(a.Name, a.Value)
	}
	for _, name := range c.Unset {
		e = e.Without(name)
	}
	switch {
	case c.Element == nil:
	case len(c.Set)+len(c.Unset) == 0 && !equalAttrs(e, c.Element):
		return e.withAttrs(c.Element.AttrList()).WithText(c.Element.Text())
	case e.Text() != c.Element.Text():
		return e.WithText(c.Element.Text())
	}
	return e
}

// placeAll puts created and moved children at their final positions. For each parent, it removes the moved children, and then
// inserts all in the order of their positions. Those without a position go last.
func placeAll(inserts []insert) {
	byParent := make(map[*draftElement][]insert)
	for _, in := range inserts {
		byParent[in.parent] = append(byParent[in.parent], in)
	}
	for parent, list := range byParent {
		moving := make(map[*draftElement]bool, len(list))
		for _, in := range list {
			moving[in.child] = true
		}
		slices.SortStableFunc(list, byPosition)
		stay := slices.DeleteFunc(slices.Clone(parent.children()), func(k *draftElement) bool { return moving[k] })
		kids := make([]*draftElement, 0, len(stay)+len(list))
		for _, in := range list {
			for in.position >= 0 && len(kids) < in.position && len(stay) > 0 {
				kids, stay = append(kids, stay[0]), stay[1:]
			}
			if in.position < 0 {
				kids, stay = append(kids, stay...), nil
			}
			kids = append(kids, in.child)
		}
		parent.kids = append(kids, stay...)
	}
}

// byPosition sorts by position. As a uint, -1 (no position) comes last.
func byPosition(a, b insert) int {
	return cmp.Compare(uint(max(a.position, -1)), uint(max(b.position, -1)))
}

// find resolves a path, and returns the target and its parent. A step is tag, tag[@id='…'] or tag[n].
// A last step "comment" means the comment at commentPosition, unless that is -1.
func (w *draftElement) find(path string, commentPosition int) (parent, target *draftElement, err error) {
	target = w
	rest, ok := strings.CutPrefix(path, "/")
	if !ok || rest == "" {
		return nil, nil, fmt.Errorf("the path does not begin at the document root")
	}
	for rest != "" {
		var s pathStep
		if s, rest, err = parseStep(rest); err != nil {
			return nil, nil, err
		}
		parent = target
		wantsComment := s.name == "comment" && rest == "" && commentPosition >= 0
		if wantsComment && commentPosition < len(parent.children()) && parent.kids[commentPosition].e.name == commentName {
			return parent, parent.kids[commentPosition], nil
		}
		if target = parent.child(s); target == nil {
			return nil, nil, fmt.Errorf("no %s at that path", s)
		}
	}
	return parent, target, nil
}
