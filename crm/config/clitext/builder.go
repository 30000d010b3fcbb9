package clitext

import (
	"maps"
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// This file has the table (kinds) of all statements that define an object, such as a primitive or a constraint, with the
// functions that parse and print each. It also has the parsing helpers that these statements share.

// builder parses one statement into the XML element of its object. Its namer generates the ids that the text leaves out.
type builder struct {
	*namer
	draft *Draft
	old   *cib.Element // the object it replaces, nil for a new one
}

// objects maps each keyword, including synonyms, to its entry in kinds.
var objects map[string]kind

// kind describes one kind of object: how it is read and printed, and where it is in the CIB.
type kind struct {
	keyword string
	tag     string // the XML tag of the object
	section string // the CIB section that holds it; "" if the object is a section itself
	// read makes the element from the words after the keyword.
	read func(b *builder, s *scan) (*cib.Element, error)
	// print returns the parts of the statement. Each is printed on a line of its own.
	print func(p *printer, e *cib.Element) []string
}

// kinds lists the kinds of object, in the order in which "configure show" prints them, as in crmsh.
var kinds []kind

// synonyms are other spellings of keywords.
var synonyms = map[string]string{"master": "ms", "collocation": "colocation"}

func init() { // init, because the functions named here use kinds themselves
	kinds = []kind{
		{"node", "node", "nodes", (*builder).node, printNode},
		{"rsc_template", "template", "resources", (*builder).template, printPrimitive},
		{"primitive", "primitive", "resources", (*builder).primitive, printPrimitive},
		{"bundle", "bundle", "resources", (*builder).bundle, printBundle},
		{"group", "group", "resources", (*builder).group, printContainer},
		{"ms", "master", "resources", (*builder).ms, printContainer},
		{"clone", "clone", "resources", (*builder).clone, printContainer},
		{"tag", "tag", "tags", (*builder).tag, printTag},
		{"colocation", "rsc_colocation", "constraints", (*builder).colocation, printColocation},
		{"location", "rsc_location", "constraints", (*builder).location, printLocation},
		{"order", "rsc_order", "constraints", (*builder).order, printOrder},
		{"fencing_topology", "fencing-topology", "", (*builder).topology, printTopology},
		{"rsc_ticket", "rsc_ticket", "constraints", (*builder).ticket, printTicket},
		{"property", "cluster_property_set", "crm_config", (*builder).property, printProperty},
		{"rsc_defaults", "meta_attributes", "rsc_defaults", (*builder).rscDefaults, printProperty},
		{"op_defaults", "meta_attributes", "op_defaults", (*builder).opDefaults, printProperty},
		{"role", "acl_role", "acls", (*builder).role, printRole},
		{"acl_target", "acl_target", "acls", (*builder).target, printTarget},
		{"acl_group", "acl_group", "acls", (*builder).aclGroup, printTarget},
		{"alert", "alert", "alerts", (*builder).alert, printAlert},
	}
	objects = map[string]kind{}
	for _, k := range kinds {
		objects[k.keyword] = k
	}
	for alias, k := range synonyms {
		objects[alias] = objects[k]
	}
}

// kindOf finds the kind of an element of the configuration by its section and tag.
func kindOf(section, tag string) (kind, bool) {
	i := slices.IndexFunc(kinds, func(k kind) bool { return k.section == section && k.tag == tag })
	if i < 0 {
		return kind{}, false
	}
	return kinds[i], true
}

// Keywords returns the statements that define objects, sorted, with synonyms.
func Keywords() []string {
	return slices.Sorted(slices.Values(slices.AppendSeq([]string{"xml", "monitor", "user"}, maps.Keys(objects))))
}

// ident reads the id of an object: X, id=X or $id=X.
func (b *builder) ident(s *scan, what string) (string, error) {
	w, err := s.need("the id of the " + what)
	if err != nil {
		return "", err
	}
	id := w.text
	if name, value, ok := w.pair(); ok && (name == "id" || name == "$id") {
		id = value
	}
	if !validID(id) {
		return "", errorAt(w, "%q is not a valid id; begin with a letter or _ and use only letters, digits, dots, - and _", id)
	}
	return id, b.claim(w, id)
}

// validID accepts what XML accepts as an id, without colons. An id may also begin with a digit, because the ids of
// nodes are numbers and Pacemaker accepts that.
func validID(id string) bool {
	return id != "" && !strings.ContainsFunc(id, invalidInID) && id[0] != '-' && id[0] != '.'
}

// invalidInID reports whether an id may not contain r. Like crmsh, it allows # and all non-ASCII characters.
func invalidInID(r rune) bool { return needsQuote(r) && r != '#' && r < 0x80 }

// description reads description=… if it comes next.
func description(s *scan, e *cib.Element) *cib.Element {
	if name, value, ok := s.peek().pair(); ok && name == "description" {
		s.next()
		return e.With("description", value)
	}
	return e
}

// reference resolves the value of $id-ref to the id of an element with this tag. The user may also name the object that contains
// the element: "params $id-ref=web" refers to the first parameter set of web. An unknown id is returned as it is.
func (b *builder) reference(tag, id string) string {
	e := b.draft.tree.part(id)
	if e == nil || e.Name() == tag {
		return id
	}
	for x := range cib.All(e) {
		if x.Name() == tag && x.ID() != "" {
			return x.ID()
		}
	}
	return id
}

// sections reads attribute sets, such as "meta a=1", until the end of the statement. Each must begin with one of the keywords.
func (b *builder) sections(s *scan, e *cib.Element, keywords ...string) (*cib.Element, error) {
	for s.more() {
		w := s.next()
		if !fits(w, keywords...) {
			return nil, errorAt(w, "not expected here; use one of %s", strings.Join(keywords, ", "))
		}
		set, err := b.nvset(s, setTags[w.text], e.ID(), keywords...)
		if err != nil {
			return nil, err
		}
		e = e.Append(set)
	}
	return e, nil
}
