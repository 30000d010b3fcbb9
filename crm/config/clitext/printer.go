package clitext

import (
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/redact"
)

// printer prints one object as a statement. It leaves out the ids that the parser would generate anyway, so it repeats the
// parser's way of generating them (see namer).
type printer struct {
	keyword string          // the first word of the statement
	nodes   []*cib.Element  // the nodes section, for fencing_topology
	used    map[string]bool // the ids printed or implied so far
}

// markUsed records an id as used, so that implies does not expect the parser to generate it.
func (p *printer) markUsed(id string) { p.used[id] = true }

// implies reports whether the parser would generate id from base, so that the id need not be printed. It records id as used.
func (p *printer) implies(base, id string) bool {
	want := ncName(base)
	for i := 0; p.used[want]; i++ {
		want = ncName(base) + "-" + strconv.Itoa(i)
	}
	p.used[id] = true
	return id == want
}

// continuation is written between the parts of a statement.
const continuation = " \\\n\t"

// text prints an object as a statement, without a final newline. It falls back to an xml statement if the normal form would not
// have exactly the same meaning. Secret values are masked after the form has been chosen.
func (d *Draft) text(o object, secrets redact.Secrets) (text string, asXML bool) {
	masked := secrets.Mask(o.elem)
	if text, ok := d.statement(o); ok {
		if masked != o.elem {
			text = d.print(o.kind, masked)
		}
		return o.comments() + text, false
	}
	if o.kind.tag == "meta_attributes" { // two sections have such elements, so the section must be written too
		masked = cib.New(o.kind.section).WithChildren(masked)
	}
	return "xml " + strings.ReplaceAll(masked.String(), "\n", " \\\n"), true
}

// statement prints the object as a statement. It reads its output again and returns false if the result differs.
func (d *Draft) statement(o object) (string, bool) {
	if o.elem.Text() != "" || o.kind.print == nil {
		return "", false
	}
	text := d.print(o.kind, o.elem)
	statements, err := Statements(text)
	if err != nil || len(statements) != 1 || statements[0].Keyword() != o.kind.keyword {
		return "", false
	}
	reader := &builder{namer: newNamer(idPool{}, nil), draft: &Draft{tree: d.tree}}
	reparsed, err := o.kind.read(reader, &scan{words: statements[0].words, pos: 1})
	if err != nil || !Equivalent(reparsed, withoutComments(o.elem)) {
		return "", false
	}
	return text, true
}

// print returns the statement for an element, unchecked.
func (d *Draft) print(k kind, e *cib.Element) string {
	p := &printer{keyword: k.keyword, nodes: d.section("nodes"), used: map[string]bool{}}
	return strings.Join(k.print(p, e), continuation)
}

// comments returns the comment lines of the object, each with its line end.
func (o object) comments() string {
	var b strings.Builder
	for _, c := range o.elem.Children() {
		if c.Name() != "#comment" {
			continue
		}
		for line := range strings.Lines(strings.TrimSpace(c.Text())) {
			line = strings.TrimSpace(line)
			if !strings.HasPrefix(line, "#") {
				line = "# " + line
			}
			b.WriteString(line + "\n")
		}
	}
	return b.String()
}

func withoutComments(e *cib.Element) *cib.Element {
	if e.Child("#comment") == nil {
		return e
	}
	return e.WithChildren(slices.DeleteFunc(slices.Clone(e.Children()), func(c *cib.Element) bool { return c.Name() == "#comment" })...)
}
