package clitext

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/redact"
)

var aclRights = []string{"read", "write", "deny"}

// This file reads and prints access control: the statements role, acl_target and acl_group.

// shortcut is a short form for an XPath in a role, such as meta:RSC:ATTR.
type shortcut struct {
	word string // before the first colon
	// xpath has %1 and %2 for the parts after colons.
	xpath string
	parts int // how many such parts the shortcut takes
}

// shortcuts are those of crmsh, and secrets. The printer tries them in this order, so those with more parts come first.
var shortcuts = []shortcut{
	{"meta", "//primitive[@id='%1']/meta_attributes/nvpair[@name='%2']", 2},
	{"meta", "//primitive[@id='%1']/meta_attributes", 1},
	{"params", "//primitive[@id='%1']/instance_attributes/nvpair[@name='%2']", 2},
	{"params", "//primitive[@id='%1']/instance_attributes", 1},
	{"utilization", "//primitive[@id='%1']/utilization", 1},
	{"location", "//rsc_location[@id='cli-prefer-%1' and @rsc='%1']", 1},
	{"property", "//crm_config/cluster_property_set/nvpair[@name='%1']", 1},
	{"property", "//crm_config/cluster_property_set", 0},
	{"nodeattr", "//nodes/node/instance_attributes/nvpair[@name='%1']", 1},
	{"nodeattr", "//nodes/node/instance_attributes", 0},
	{"nodeutil", "//nodes/node/utilization[@uname='%1']", 1},
	{"nodeutil", "//nodes/node/utilization", 0},
	{"node", "//nodes/node[@uname='%1']", 1},
	{"node", "//nodes/node", 0},
	{"status", "/cib/status", 0},
	{"cib", "/cib", 0},
	{"secrets", redact.XPath, 0},
}

// role reads `role ID {read|write|deny SPEC…}…`.
func (b *builder) role(s *scan) (*cib.Element, error) {
	id, err := b.ident(s, "role")
	if err != nil {
		return nil, err
	}
	e := description(s, cib.New("acl_role", "id", id))
	for s.more() {
		w := s.next()
		if !fits(w, aclRights...) {
			return nil, errorAt(w, "expected read, write or deny, followed by a part of the configuration")
		}
		all, err := permissions(w, s)
		if err != nil {
			return nil, err
		}
		for _, p := range all {
			e = e.Append(p.With("id", b.freshNumber(id+"-", 0)))
		}
	}
	if len(e.Children()) == 0 {
		return nil, errorAt(s.peek(), "role %s has no rule; add one, such as \"read status\"", id)
	}
	return e, nil
}

// selectors are the XML attributes by which a permission selects elements. A rule's permissions are stored in this order.
var selectors = []string{"xpath", "reference", "object-type"}

// permissions reads what follows read, write or deny. A permission has one selector, so a rule with several
// becomes several permissions.
func permissions(right word, s *scan) (all []*cib.Element, _ error) {
	base := description(s, cib.New("acl_permission", "kind", right.text))
	values := map[string][]string{}
	for s.more() && !s.is(aclRights...) {
		name, value, err := aclSpec(s.next())
		if err != nil {
			return nil, err
		}
		values[name] = append(values[name], value)
	}
	attributes := values["attribute"]
	if attributes != nil && values["object-type"] == nil {
		return nil, errorAt(right, "attribute:NAME works only together with type:TAG; add type:TAG")
	}
	for _, name := range selectors {
		for _, value := range values[name] {
			p := base.With(name, value)
			if name != "object-type" || attributes == nil {
				all = append(all, p)
				continue
			}
			for _, a := range attributes {
				all = append(all, p.With("attribute", a))
			}
		}
	}
	if all == nil {
		return nil, errorAt(right, "%s must be followed by a selector, such as xpath:, ref:, type: or status", right.text)
	}
	return all, nil
}

// aclPrefixes maps the prefix of a word such as ref:ID to the XML attribute of the permission that it sets.
var aclPrefixes = map[string]string{"xpath": "xpath", "tag": "object-type", "type": "object-type", "ref": "reference", "attribute": "attribute", "attr": "attribute"}

// aclSpec reads one word of a rule as an attribute of a permission.
func aclSpec(w word) (attribute, value string, _ error) {
	name, rest, _ := strings.Cut(w.text, ":")
	if attribute := aclPrefixes[name]; attribute != "" && rest != "" {
		return attribute, rest, nil
	}
	args := strings.Split(w.text, ":")[1:]
	for _, sc := range shortcuts {
		if sc.word == name && sc.parts == len(args) && !slices.Contains(args, "") {
			x := sc.xpath
			for i, a := range args {
				x = strings.ReplaceAll(x, "%"+strconv.Itoa(i+1), a)
			}
			return "xpath", x, nil
		}
	}
	return "", "", errorAt(w, "not a valid selector for a role; use xpath:, type:, ref:, attribute:, or a shortcut (meta:RSC:ATTR, params:RSC:ATTR, utilization:RSC, location:RSC, property:NAME, node:NAME, nodeattr:NAME, nodeutil:NAME, status, cib, secrets)")
}

func printRole(p *printer, e *cib.Element) []string {
	parts := append([]string{p.keyword + " " + e.ID()}, printDescription(e)...)
	for a := range e.Each("acl_permission") {
		words := append([]string{a.Get("kind")}, printDescription(a)...)
		if x, ok := a.Lookup("xpath"); ok {
			words = append(words, printXPath(x))
		}
		if v, ok := a.Lookup("reference"); ok {
			words = append(words, "ref:"+v)
		}
		if v, ok := a.Lookup("attribute"); ok {
			words = append(words, "attr:"+v)
		}
		if v, ok := a.Lookup("object-type"); ok {
			words = append(words, "type:"+v)
		}
		parts = append(parts, strings.Join(words, " "))
	}
	return parts
}

// printXPath writes an XPath, as a shortcut if there is one.
func printXPath(x string) string {
	for _, sc := range shortcuts {
		// Turn the shortcut into a regular expression with a group for each placeholder.
		pattern := strings.NewReplacer("%1", "([^':]+)", "%2", "([^':]+)").Replace(regexp.QuoteMeta(sc.xpath))
		m := regexp.MustCompile("^" + pattern + "$").FindStringSubmatch(x)
		repeatDiffers := len(m) == 3 && sc.parts == 1 && m[1] != m[2] // "location" uses %1 twice
		if m == nil || repeatDiffers {
			continue
		}
		return strings.Join(append([]string{sc.word}, m[1:1+sc.parts]...), ":")
	}
	return "xpath:" + quoteAlways(x)
}

// quoteAlways writes a value in quotation marks, as crmsh does an XPath.
func quoteAlways(s string) string {
	if q := quote(s); strings.HasPrefix(q, `"`) {
		return q
	}
	return `"` + s + `"`
}

func (b *builder) target(s *scan) (*cib.Element, error)   { return b.roles(s, "acl_target") }
func (b *builder) aclGroup(s *scan) (*cib.Element, error) { return b.roles(s, "acl_group") }

// roles reads `acl_target USER ROLE…`.
func (b *builder) roles(s *scan, tag string) (*cib.Element, error) {
	id, err := b.ident(s, "user")
	if err != nil {
		return nil, err
	}
	e := cib.New(tag, "id", id)
	for s.more() {
		w := s.next()
		role := strings.TrimPrefix(w.text, "role:")
		if !validID(role) {
			return nil, errorAt(w, "not a valid role id")
		}
		e = e.Append(cib.New("role", "id", role))
	}
	return e, nil
}

func printTarget(p *printer, e *cib.Element) []string {
	parts := []string{p.keyword + " " + e.ID()}
	for r := range e.Each("role") {
		parts = append(parts, r.ID())
	}
	return parts
}
