package cib

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"systole/crm/api/exit"
)

// These are the schema and feature set that this package writes and upgrades to.
const (
	CurrentSchema     = "pacemaker-3.9"
	CurrentFeatureSet = "3.16.1"
)

// Version is the triple that orders CIBs: admin_epoch is set by hand only, a
// change of the configuration raises epoch and clears num_updates, a change of
// the status raises num_updates.
type Version struct{ AdminEpoch, Epoch, NumUpdates int }

// String returns the triple with dots: "0.12.3".
func (v Version) String() string {
	return fmt.Sprintf("%d.%d.%d", v.AdminEpoch, v.Epoch, v.NumUpdates)
}

// Compare is negative when v is older than w, 0 when equal.
func (v Version) Compare(w Version) int {
	return cmp.Or(cmp.Compare(v.AdminEpoch, w.AdminEpoch), cmp.Compare(v.Epoch, w.Epoch), cmp.Compare(v.NumUpdates, w.NumUpdates))
}

// AnyNumUpdates, as the NumUpdates of an expected version, accepts any changes to the status.
const AnyNumUpdates = -1

// ParseExpected reads an expected version: "A.E.U", or "A.E", which accepts any num_updates.
func ParseExpected(s string) (v Version, err error) {
	v.NumUpdates = AnyNumUpdates
	if strings.Count(s, ".") == 2 {
		_, err = fmt.Sscanf(s, "%d.%d.%d", &v.AdminEpoch, &v.Epoch, &v.NumUpdates)
	} else {
		_, err = fmt.Sscanf(s, "%d.%d", &v.AdminEpoch, &v.Epoch)
	}
	if err != nil {
		return v, fmt.Errorf("version %q is not of the form admin_epoch.epoch.num_updates", s)
	}
	return v, nil
}

// expects reports whether the actual version have matches the expected version v, which may use [AnyNumUpdates].
func (v Version) expects(have Version) bool {
	if v.NumUpdates == AnyNumUpdates {
		v.NumUpdates = have.NumUpdates
	}
	return v == have
}

// CIB is a document with its version. It is immutable, like its elements.
type CIB struct {
	root    *Element
	version Version
}

// Empty returns the CIB of a new cluster, with version 0.0.0 and all required sections empty.
func Empty() *CIB {
	root := New("cib",
		"crm_feature_set", CurrentFeatureSet, "validate-with", CurrentSchema,
		"epoch", "0", "num_updates", "0", "admin_epoch", "0").WithChildren(
		New("configuration").WithChildren(New("crm_config"), New("nodes"), New("resources"), New("constraints")),
		New("status"))
	return &CIB{root: root}
}

// FromRoot makes a CIB of a document. The root must be <cib> and its version
// attributes, where present, whole numbers; a missing one counts as 0. The
// error carries [exit.Config].
func FromRoot(root *Element) (*CIB, error) {
	if root == nil || root.name != "cib" {
		name := "nothing"
		if root != nil {
			name = "<" + root.name + ">"
		}
		return nil, exit.Errorf(exit.Config, "the document's root is %s, not <cib>", name)
	}
	v, err := versionOf(root)
	if err != nil {
		return nil, exit.With(exit.Config, err)
	}
	return &CIB{root, v}, nil
}

// ParseCIB parses an XML document, and makes a CIB of it with [FromRoot].
func ParseCIB(doc []byte, limits ...Limit) (*CIB, error) {
	root, err := Parse(doc, limits...)
	if err != nil {
		return nil, exit.With(exit.Config, err)
	}
	return FromRoot(root)
}

func versionOf(e *Element) (v Version, err error) {
	for _, f := range []struct {
		attr string
		to   *int
	}{{"admin_epoch", &v.AdminEpoch}, {"epoch", &v.Epoch}, {"num_updates", &v.NumUpdates}} {
		text, ok := e.Lookup(f.attr)
		if !ok || text == "" {
			continue
		}
		if *f.to, err = strconv.Atoi(text); err != nil {
			return v, fmt.Errorf("<%s>: %s=%q is not a whole number", e.name, f.attr, text)
		}
	}
	return v, nil
}

// Root returns the <cib> element.
func (c *CIB) Root() *Element { return c.root }

// Version returns the version triple.
func (c *CIB) Version() Version { return c.version }

// Configuration returns the configuration section; nil if the document has none.
func (c *CIB) Configuration() *Element { return c.root.Child("configuration") }

// Status returns the status section; nil if the document has none.
func (c *CIB) Status() *Element { return c.root.Child("status") }

// Section returns a section by its scope name ("resources", "status", "configuration",
// "cib" or "" for the root); nil when the document lacks it or the name is unknown.
func (c *CIB) Section(scope string) *Element {
	at, ok := sectionPath(scope)
	if !ok {
		return nil
	}
	return c.root.Path(at...)
}

// FindID returns the first configuration element with the id, in document order; nil
// without one. It walks the configuration.
func (c *CIB) FindID(id string) *Element { return FindID(c.Configuration(), id) }

// String returns the whole document as cibadmin prints it.
func (c *CIB) String() string { return c.root.String() }

// WithVersion returns the document under another version.
func (c *CIB) WithVersion(v Version) *CIB {
	root := c.root.
		With("admin_epoch", strconv.Itoa(v.AdminEpoch)).
		With("epoch", strconv.Itoa(v.Epoch)).
		With("num_updates", strconv.Itoa(v.NumUpdates))
	return &CIB{root, v}
}

// WithStatus returns the document with another status section, and num_updates incremented.
func (c *CIB) WithStatus(status *Element) *CIB {
	v := c.version
	v.NumUpdates++
	return &CIB{c.root.withChild(status).With("num_updates", strconv.Itoa(v.NumUpdates)), v}
}

// withChild replaces the first child of the same name, or appends.
func (e *Element) withChild(child *Element) *Element {
	for i, c := range e.children {
		if c.name == child.name {
			return e.ReplaceChild(i, child)
		}
	}
	return e.Append(child)
}
