package cib

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/api/exit"
)

// OpKind is what an operation does; the words are cibadmin's.
type OpKind string

// The operations that change a CIB.
const (
	OpCreate    OpKind = "create"     // add Data to the section or XPath; it must not be there yet
	OpModify    OpKind = "modify"     // merge Data into what is there
	OpReplace   OpKind = "replace"    // put Data in the place of what is there
	OpDelete    OpKind = "delete"     // remove the first element that matches Data's tag and attributes, or XPath's first match
	OpDeleteAll OpKind = "delete-all" // remove every match
	OpErase     OpKind = "erase"      // empty the configuration and the status, raise admin_epoch
	OpPatch     OpKind = "patch"      // apply Data, a <diff format="2">
	OpBump      OpKind = "bump"       // raise epoch, change nothing else
	OpUpgrade   OpKind = "upgrade"    // convert to the current schema; does only part of what [Upgrade] does
)

// Op is one operation on a CIB.
type Op struct {
	Kind OpKind
	// Section is the scope name, "" or "cib" for the whole document. Ignored with XPath.
	Section string
	// XPath says where instead of Section; an operation that needs one element
	// takes the first match.
	XPath string
	// Data is the element to write, or the pattern to delete. For an operation on
	// a section it may be the section, a whole <cib> around it, or an element inside.
	Data *Element
	// AllowCreate lets modify add what is missing (cibadmin -c).
	AllowCreate bool
}

// Stamp says who made a change, and when. Apply records it in attributes of the <cib> element.
type Stamp struct {
	Time   time.Time // cib-last-written, in its own location; nothing is written when zero
	User   string    // update-user
	Client string    // update-client: the program
	Origin string    // update-origin: the node it ran on
}

// Apply performs all operations in order, or none, and returns the resulting CIB. If expected is not nil, the CIB must have that
// version, or the error carries [exit.Old]; see also [AnyNumUpdates]. The version is raised at most once: epoch if the
// configuration changed, num_updates if only the status did. A valid configuration must stay valid (see [Validate]). Other errors
// carry [exit.NoSuch], [exit.Exists], [exit.Config] or [exit.DataErr].
func (c *CIB) Apply(ops []Op, expected *Version, by Stamp) (*CIB, error) {
	return c.ApplyUntil(func() error { return nil }, ops, expected, by)
}

// ApplyUntil is [CIB.Apply] for a caller that may lose interest. It calls interrupted after each operation, and gives up with
// the error that this returns.
func (c *CIB) ApplyUntil(interrupted func() error, ops []Op, expected *Version, by Stamp) (*CIB, error) {
	if expected != nil && !expected.expects(c.version) {
		return c, exit.Errorf(exit.Old, "the CIB is at version %s, not %s: read it again and repeat the change", c.version, *expected)
	}
	root := c.root
	for i, op := range ops {
		next, err := op.apply(root)
		if err != nil {
			return c, exit.With(exit.Of(err), fmt.Errorf("operation %d (%s %s): %w", i+1, op.Kind, op.where(), err))
		}
		if err := interrupted(); err != nil {
			return c, err
		}
		root = next
	}
	has := func(kind OpKind) bool { return slices.ContainsFunc(ops, func(op Op) bool { return op.Kind == kind }) }
	return c.advance(root, has(OpBump), has(OpPatch), by)
}

func (op Op) where() string {
	switch {
	case op.XPath != "":
		return op.XPath
	case op.Section != "":
		return op.Section
	}
	return "cib"
}

// advance validates a changed root and returns it as the next CIB, with a raised version.
func (c *CIB) advance(root *Element, bumped, patched bool, by Stamp) (*CIB, error) {
	next, err := FromRoot(root)
	if err != nil {
		return c, err
	}
	configChanged := bumped || !Equal(c.Configuration(), next.Configuration()) || !equalSettings(c.root, root)
	if !configChanged && Equal(c.Status(), next.Status()) && equalAttrs(c.root, root) {
		return c, nil
	}
	if d := depth(root); d > DefaultMaxDepth {
		return c, exit.Errorf(exit.Config, "the change would nest elements %d levels deep, but the limit is %d", d, DefaultMaxDepth)
	}
	if configChanged {
		if err := c.accept(root); err != nil {
			return c, err
		}
	}
	v, err := c.nextVersion(next.version, configChanged, patched)
	if err != nil {
		return c, err
	}
	next = next.WithVersion(v)
	if configChanged && !by.Time.IsZero() {
		next.root = by.write(next.root)
	}
	return next, nil
}

// nextVersion returns the version after a change. written is the version in the changed document, which the change may have set
// itself. If that is newer than the current one, it is incremented instead, or, after a patch, used as it is.
func (c *CIB) nextVersion(written Version, configChanged, patched bool) (Version, error) {
	v := c.version
	switch order := cmp.Or(cmp.Compare(written.AdminEpoch, v.AdminEpoch), cmp.Compare(written.Epoch, v.Epoch)); {
	case order < 0:
		return v, exit.Errorf(exit.Old, "the change would lower the CIB version from %s to %s", v, written)
	case order > 0 && patched:
		return written, nil
	case order > 0:
		v = written
	}
	if configChanged {
		return Version{v.AdminEpoch, v.Epoch + 1, 0}, nil
	}
	return Version{v.AdminEpoch, v.Epoch, v.NumUpdates + 1}, nil
}

// depth returns how deep elements nest; an element alone has 1. Comments do not count.
func depth(e *Element) int {
	deepest := 0
	for _, c := range e.children {
		if c.name != commentName {
			deepest = max(deepest, depth(c))
		}
	}
	return deepest + 1
}

// equalSettings compares the attributes of <cib> that belong to the configuration.
func equalSettings(a, b *Element) bool {
	for _, name := range []string{"validate-with", "crm_feature_set", "remote-tls-port", "remote-clear-port"} {
		if a.Get(name) != b.Get(name) {
			return false
		}
	}
	return true
}

// accept returns an error if the change to root makes a valid configuration invalid. A configuration that was invalid already,
// such as an old cluster's, may be changed freely, so that it can be repaired step by step.
func (c *CIB) accept(root *Element) error {
	const shown = 20
	errs := firstErrors(root, shown+1)
	if len(errs) == 0 || len(firstErrors(c.root, 1)) > 0 {
		return nil
	}
	lines := make([]string, len(errs))
	for i, p := range errs {
		p.Line = 0 // the line refers to some earlier document, and would mislead
		lines[i] = p.String()
	}
	if len(lines) > shown {
		lines[shown] = "and more errors"
	}
	return exit.Errorf(exit.Config, "the result would not be a valid CIB: %s", strings.Join(lines, "; "))
}

// write records the stamp in the <cib> element. The time has the format of asctime, which clients parse.
func (s Stamp) write(root *Element) *Element {
	root = root.With("cib-last-written", s.Time.Format(time.ANSIC))
	for _, a := range []Attr{{"update-origin", s.Origin}, {"update-client", s.Client}, {"update-user", s.User}} {
		if a.Value == "" {
			root = root.Without(a.Name)
		} else {
			root = root.With(a.Name, a.Value)
		}
	}
	return root
}

// apply performs one operation on the document, and returns the new root.
func (op Op) apply(root *Element) (*Element, error) {
	switch op.Kind {
	case OpErase:
		return erased(root)
	case OpBump:
		return root, nil
	case OpUpgrade:
		u, from, err := newUpgrader(root)
		if err != nil {
			return nil, err
		}
		return u.translate(root, from), nil
	case OpPatch:
		return op.patch(root)
	case OpDelete, OpDeleteAll:
		return op.delete(root)
	}
	if op.Data == nil {
		return nil, exit.Errorf(exit.DataErr, "no element given")
	}
	root, at, data, err := op.target(root)
	if err != nil {
		return nil, err
	}
	switch op.Kind {
	case OpCreate:
		return op.create(root, at, data)
	case OpModify:
		return op.modify(root, at, data)
	case OpReplace:
		return op.replace(root, at, data)
	}
	return nil, exit.Errorf(exit.Usage, "unknown operation %q", op.Kind)
}

// target finds the section or XPath match that the operation works on. It returns the root, the path of the target, and the part
// of Data that belongs there. If the section is missing and the operation may add it, the returned root has it.
func (op Op) target(root *Element) (*Element, Path, *Element, error) {
	if op.XPath != "" {
		found, err := findAll(root, op.XPath)
		if err != nil {
			return nil, nil, nil, err
		}
		if len(found) == 0 {
			return nil, nil, nil, exit.Errorf(exit.NoSuch, "nothing matches")
		}
		return root, found[0], op.Data, nil
	}
	tags, ok := sectionPath(op.Section)
	if !ok {
		return nil, nil, nil, exit.Errorf(exit.NoSuch, "there is no section %q", op.Section)
	}
	if own, ok := sectionPath(op.Data.name); ok && len(tags) == 0 {
		tags = own // a bare <resources> says by itself where it goes
	}
	data, err := sectionOf(op.Data, tags)
	if err != nil {
		return nil, nil, nil, err
	}
	replacesSection := op.Kind == OpReplace && len(tags) > 0 && data.name == tags[len(tags)-1]
	adds := op.Kind == OpCreate || op.Kind == OpModify && op.AllowCreate || replacesSection
	root, at, ok := descend(root, tags, adds)
	if !ok {
		return nil, nil, nil, exit.Errorf(exit.NoSuch, "the CIB has no section %s", strings.Join(tags, "/"))
	}
	return root, at, data, nil
}

// sectionOf extracts the section from data if that is a whole <cib> or <configuration>. Other data is returned unchanged.
func sectionOf(data *Element, tags []string) (*Element, error) {
	inner := data
	if data.name == "cib" {
		inner = data.Path(tags...)
	} else if data.name == "configuration" && len(tags) == 2 {
		inner = data.Child(tags[1])
	}
	if inner == nil {
		return nil, exit.Errorf(exit.DataErr, "the supplied <%s> has no %s section", data.name, strings.Join(tags, "/"))
	}
	return inner, nil
}

// descend follows the tags down from e, and returns e with the path found. If add is set, missing elements are added to the
// returned root; otherwise ok is false if one is missing.
func descend(e *Element, tags []string, add bool) (root *Element, at Path, ok bool) {
	if len(tags) == 0 {
		return e, nil, true
	}
	i := slices.IndexFunc(e.children, func(c *Element) bool { return c.name == tags[0] })
	if i < 0 {
		if !add {
			return nil, nil, false
		}
		e, i = e.Append(New(tags[0])), len(e.children)
	}
	child, below, ok := descend(e.children[i], tags[1:], add)
	if !ok {
		return nil, nil, false
	}
	return e.ReplaceChild(i, child), append(Path{i}, below...), true
}

// create adds data to the element at the path. If data is the target section itself, its children are added.
func (op Op) create(root *Element, at Path, data *Element) (*Element, error) {
	target := at.In(root)
	if op.XPath == "" && len(at) == 0 && data.name != root.name {
		return nil, exit.Errorf(exit.NoSuch, "<%s> cannot be placed directly in <cib>: specify its section", data.name)
	}
	if op.XPath == "" && data.name == target.name {
		created, err := createIn(target, data)
		return at.Set(root, created), err
	}
	created, err := createIn(target, New(target.name).WithChildren(data))
	return at.Set(root, created), err
}

// createIn adds data's children to e. A child without an id that already exists is a container (<resources>,
// <operations>), and its content is added to it. A child with an id must be new among its siblings.
func createIn(e, data *Element) (*Element, error) {
	children := childrenOf(e)
	for _, c := range data.children {
		i := children.indexOf(c)
		switch _, hasID := c.Lookup("id"); {
		case i < 0 || c.name == commentName:
			children.add(c)
		case hasID || len(c.children) == 0:
			return nil, exit.Errorf(exit.Exists, "%s already exists", describe(c))
		default:
			sub, err := createIn(children.list[i], c)
			if err != nil {
				return nil, err
			}
			children.replace(i, sub)
		}
	}
	return children.element(), nil
}

func (op Op) modify(root *Element, at Path, data *Element) (*Element, error) {
	target := at.In(root)
	if found, ok := findLike(target, data); ok {
		found = slices.Concat(at, found)
		return found.Set(root, Merge(found.In(root), data)), nil
	}
	if !op.AllowCreate {
		return nil, exit.Errorf(exit.NoSuch, "%s does not exist", describe(data))
	}
	return at.Set(root, target.Append(Merge(New(data.name), data))), nil
}

func (op Op) replace(root *Element, at Path, data *Element) (*Element, error) {
	if op.XPath != "" {
		return at.Set(root, data), nil
	}
	if len(at) == 0 && data.name == "cib" {
		return replaceRoot(root, data)
	}
	found, ok := findLike(at.In(root), data)
	if !ok {
		return nil, exit.Errorf(exit.NoSuch, "%s does not exist", describe(data))
	}
	return slices.Concat(at, found).Set(root, data), nil
}

// replaceRoot replaces the whole document, unless data has an older version. If data has no status, the old status is kept.
func replaceRoot(root, data *Element) (*Element, error) {
	have, err := versionOf(root)
	if err != nil {
		return nil, exit.With(exit.Config, err)
	}
	given, err := versionOf(data)
	if err != nil {
		return nil, exit.With(exit.DataErr, err)
	}
	if given.Compare(have) < 0 {
		return nil, exit.Errorf(exit.Old, "the given CIB has version %s, but the current version is %s: read the current CIB again and repeat the change", given, have)
	}
	if status := root.Child("status"); status != nil && data.Child("status") == nil {
		data = data.Append(status)
	}
	return data, nil
}

func (op Op) delete(root *Element) (*Element, error) {
	var found []Path
	switch {
	case op.XPath != "":
		all, err := findAll(root, op.XPath)
		if err != nil {
			return nil, err
		}
		found = all
	case op.Data == nil:
		return nil, exit.Errorf(exit.DataErr, "no element given")
	default:
		_, at, data, err := op.target(root)
		if exit.Of(err) == exit.NoSuch {
			return root, nil
		}
		if err != nil {
			return nil, err
		}
		wanted := newPatternSet(patterns(at.In(root), data))
		for p, e := range Walk(at.In(root)) {
			if op.Kind == OpDelete && wanted.take(e) || op.Kind == OpDeleteAll && wanted.matches(e) {
				found = append(found, slices.Concat(at, p))
			}
		}
	}
	if op.Kind == OpDelete && op.XPath != "" && len(found) > 1 {
		found = found[:1]
	}
	return deleteAll(root, found)
}

// patterns returns what to delete: data, or the children of a section given as a whole.
func patterns(target, data *Element) []*Element {
	if data.name == target.name && len(data.children) > 0 {
		return data.children
	}
	return []*Element{data}
}

// describe names an element in an error: <primitive id="p">.
func describe(e *Element) string {
	id, hasID := e.Lookup("id")
	return pathStep{name: e.name, id: id, hasID: hasID}.String()
}

// deleteAll removes the elements at the paths.
func deleteAll(root *Element, found []Path) (*Element, error) {
	if len(found) == 0 {
		return root, nil
	}
	sortPaths(found)
	if len(found[0]) == 0 {
		return nil, exit.Errorf(exit.DataErr, "the root element <cib> cannot be deleted: to empty the CIB, use cibadmin --erase")
	}
	return withoutPaths(root, found, 0), nil
}

// withoutPaths returns e without the elements at the sorted paths. The first depth steps of each path lead to e, and each has more.
func withoutPaths(e *Element, paths []Path, depth int) *Element {
	kept := make([]*Element, 0, len(e.children))
	for i, child := range e.children {
		inChild := 0
		for inChild < len(paths) && paths[inChild][depth] == i {
			inChild++
		}
		switch {
		case inChild == 0:
			kept = append(kept, child)
		case len(paths[0]) > depth+1: // a path to the child itself would be sorted first
			kept = append(kept, withoutPaths(child, paths[:inChild], depth+1))
		}
		paths = paths[inChild:]
	}
	return e.WithChildren(kept...)
}

func (op Op) patch(root *Element) (*Element, error) {
	p, err := ParsePatch(op.Data)
	if err != nil {
		return nil, err
	}
	if p.Source != nil {
		have, err := versionOf(root)
		if err != nil {
			return nil, exit.With(exit.Config, err)
		}
		switch order := p.Source.Compare(have); {
		case order < 0:
			return nil, exit.Errorf(exit.Old, "the patch is for version %s, but the current version is %s: read the CIB again and repeat the change", *p.Source, have)
		case order > 0:
			return nil, exit.Errorf(exit.Error, "the patch is for version %s, but this CIB is only at version %s", *p.Source, have)
		}
	}
	return p.Apply(root)
}

// erased returns the document with empty sections; other attributes of <cib> stay.
func erased(root *Element) (*Element, error) {
	v, err := versionOf(root)
	if err != nil {
		return nil, exit.With(exit.Config, err)
	}
	return root.WithChildren(Empty().root.children...).With("admin_epoch", strconv.Itoa(v.AdminEpoch+1)), nil
}
