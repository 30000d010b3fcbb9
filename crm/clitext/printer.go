package clitext

import (
	"slices"
	"strconv"
	"strings"

	"systole/crm/cib"
	"systole/crm/redact"
)

// printer writes one object as text. It generates the same ids as the reader, so it knows which ids must be written.
type printer struct {
	keyword string
	nodes   []*cib.Element
	used    map[string]bool
}

// take notes an id that is written in the text.
func (p *printer) take(id string) { p.used[id] = true }

// made reports whether the reader will generate this id from the base.
func (p *printer) made(base, id string) bool {
	want := ncName(base)
	for i := 0; p.used[want]; i++ {
		want = ncName(base) + "-" + strconv.Itoa(i)
	}
	p.used[id] = true
	return id == want
}

// continuation is written between the parts of a statement.
const continuation = " \\\n\t"

// text prints an object of the draft as a statement, without a line end. It uses XML if the statement would not have exactly
// the same meaning. Secret values are masked, but do not decide between the two forms.
func (d *Draft) text(o object, secrets redact.Secrets) (text string, asXML bool) {
	e := secrets.Mask(o.elem)
	if text, ok := d.statement(o); ok {
		if e != o.elem {
			text = d.print(o.kind, e)
		}
		return o.comments() + text, false
	}
	if o.kind.tag == "meta_attributes" { // two sections have such elements, so the section must be written too
		e = cib.New(o.kind.section).WithChildren(e)
	}
	return "xml " + strings.ReplaceAll(e.String(), "\n", " \\\n"), true
}

// statement prints the object as a statement. It reads its output again and returns false if the result differs.
func (d *Draft) statement(o object) (string, bool) {
	if o.elem.Text() != "" || o.kind.print == nil {
		return "", false
	}
	text := d.print(o.kind, o.elem)
	ss, err := Statements(text)
	if err != nil || len(ss) != 1 || ss[0].Keyword() != o.kind.keyword {
		return "", false
	}
	reader := &builder{namer: newNamer(idPool{}, nil), draft: &Draft{tree: d.tree}}
	back, err := o.kind.read(reader, &scan{words: ss[0].words, pos: 1})
	if err != nil || !Equivalent(back, withoutComments(o.elem)) {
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
