package cmdline

import (
	"io"
	"strconv"

	"systole/crm/config/cib"
)

// Report collects the elements of a tool's XML output.
type Report struct {
	Request string // the command line
	Content []*cib.Element
	out     io.Writer
}

// AnswerInXML makes the report the only thing that appears on standard output. request is the command line.
func (c *Call) AnswerInXML(request string) {
	stdio := *c.IO
	c.XML = &Report{Request: request, out: c.Out}
	stdio.Out = io.Discard
	c.IO = &stdio
}

func (r *Report) Add(e *cib.Element) { r.Content = append(r.Content, e) }

// Within appends e to the report's last element if that has the tag, or else to a new element with the tag.
func (r *Report) Within(tag string, e *cib.Element) {
	if n := len(r.Content); n > 0 && r.Content[n-1].Name() == tag {
		r.Content[n-1] = r.Content[n-1].Append(e)
		return
	}
	r.Add(cib.New(tag).Append(e))
}

// List adds a <list> element with an <item> for each name and value.
func (r *Report) List(name string, items ...cib.Attr) {
	l := cib.New("list", "name", name, "count", strconv.Itoa(len(items)))
	for _, i := range items {
		l = l.Append(cib.New("item", "name", i.Name).WithText(i.Value))
	}
	r.Add(l)
}
