package cib

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Severity says whether a problem makes the document invalid.
type Severity int

// The severities.
const (
	Warning Severity = iota
	Error
)

// String is "warning" or "error".
func (s Severity) String() string {
	if s == Error {
		return "error"
	}
	return "warning"
}

// Problem is one thing wrong with a document.
type Problem struct {
	Severity Severity
	Path     string // id path of the element
	Line     int    // where it is in the document it was parsed from; 0 if not parsed
	Msg      string // what is wrong and what to do
}

// String is "error: /cib/… line 7: message".
func (p Problem) String() string {
	if p.Line == 0 {
		return fmt.Sprintf("%s: %s: %s", p.Severity, p.Path, p.Msg)
	}
	return fmt.Sprintf("%s: %s line %d: %s", p.Severity, p.Path, p.Line, p.Msg)
}

// Errors returns the problems that make a document invalid.
func Errors(problems []Problem) []Problem {
	return slices.DeleteFunc(slices.Clone(problems), func(p Problem) bool { return p.Severity != Error })
}

// Validate lists every problem of a document: first those of single elements, then broken references, then inconsistent
// constraints and options. Only errors make a document invalid, and with validate-with="none" there are only warnings. The status
// section is not checked.
func Validate(root *Element) []Problem {
	v := validator{vocabulary: vocabulary{}, root: root, schema: schemaOf(root)}
	return v.validate()
}

// firstErrors returns the first n errors that [Validate] would list. It spends no memory on the rest, which may be millions.
func firstErrors(root *Element, n int) []Problem {
	v := validator{vocabulary: vocabulary{}, root: root, schema: schemaOf(root), errorsWanted: n}
	return Errors(v.validate())
}

func (v *validator) validate() []Problem {
	root := v.root
	switch v.schema {
	case schemaUnknown:
		v.add(Error, nil, "validate-with=%q is not a known schema: use %s or an older pacemaker-X.Y", root.Get("validate-with"), CurrentSchema)
	case schemaAncient:
		v.add(Warning, nil, "validate-with=%q is older than pacemaker-1.0: upgrade the CIB (cibadmin --upgrade --force)", root.Get("validate-with"))
		return v.problems
	}
	v.element(nil, root)
	v.sections()
	if conf := root.Child("configuration"); conf != nil {
		v.under = Path{slices.Index(root.children, conf)}
		v.references(conf)
		v.semantics(conf)
	}
	if v.schema == schemaNone {
		for i := range v.problems {
			v.problems[i].Severity = Warning
		}
	}
	return v.problems
}

// schema is the generation of the format that a document declares in validate-with.
type schema int

const (
	schemaUnknown schema = iota
	schemaNone           // "none": problems are only warnings
	schemaAncient        // 0.6 and transitional: different tags and attributes
	schemaOld            // 1.x and 2.x: like the current one, plus features since removed
	schemaCurrent        // 3.x
)

func schemaOf(root *Element) schema {
	name, ok := root.Lookup("validate-with")
	version, isPacemaker := strings.CutPrefix(name, "pacemaker-")
	major, minor, _ := strings.Cut(version, ".")
	majorNum, majorErr := strconv.Atoi(major)
	minorNum, minorErr := strconv.Atoi(minor)
	switch {
	case !ok:
		return schemaCurrent // validator.element reports the missing attribute
	case name == "none":
		return schemaNone
	case strings.HasPrefix(name, "transitional"):
		return schemaAncient
	case !isPacemaker || version != "next" && (majorErr != nil || minorErr != nil):
		return schemaUnknown
	case version == "next" || majorNum == 3 && minorNum <= 10:
		return schemaCurrent
	case majorNum == 1 || majorNum == 2:
		return schemaOld
	case majorNum == 0:
		return schemaAncient
	}
	return schemaUnknown
}

type validator struct {
	vocabulary
	root     *Element
	schema   schema
	under    Path // the element that the paths passed to add are relative to
	problems []Problem
	// errorsWanted, unless it is 0, is the number of errors after which no more are noted. No warnings are noted then.
	errorsWanted int
	steps        pathSteps
}

// add notes a problem of the element at the path below v.under.
func (v *validator) add(severity Severity, at Path, format string, args ...any) {
	if v.errorsWanted > 0 && (severity != Error || len(v.problems) == v.errorsWanted) {
		return
	}
	at = slices.Concat(v.under, at)
	v.problems = append(v.problems, Problem{severity, v.steps.idPath(at, v.root), at.In(v.root).Line(), fmt.Sprintf(format, args...)})
}

// element checks the tags and attributes of e and its descendants against the schema (vocabulary.go), except in <status>.
func (v *validator) element(at Path, e *Element) {
	rule := v.ruleOf(e.name)
	v.attributes(at, e, rule)
	if e.Text() != "" {
		v.add(Warning, at, "<%s> contains the text %q, but CIB elements cannot contain text: remove it", e.name, clip([]byte(e.Text())))
	}
	for i, c := range e.children {
		at := append(at, i)
		switch old, known := rule.children[c.name]; {
		case c.name == commentName || e.name == "cib" && c.name == "status":
		case !known || old && v.schema == schemaCurrent:
			v.add(Error, at, "<%s> is not allowed in <%s>", c.name, e.name)
		default:
			v.element(at, c)
		}
	}
}

func (v *validator) attributes(at Path, e *Element, rule *elementRule) {
	for _, name := range rule.required {
		if _, ok := e.Lookup(name); !ok {
			v.add(Error, at, "<%s> has no %s", e.name, name)
		}
	}
	for _, a := range e.Attrs() {
		r, known := rule.attrs[a.Name]
		if !known || r.old && v.schema == schemaCurrent {
			if !strings.HasPrefix(a.Name, "xml") { // xmlns, xml:id…
				v.add(Error, at, "<%s> does not allow the attribute %s: remove it", e.name, a.Name)
			}
			continue
		}
		if r.check == nil {
			continue
		}
		if wrong := r.check(a.Value); wrong != "" {
			v.add(Error, at, "%s=%q is not valid: %s", a.Name, a.Value, wrong)
		}
	}
}
