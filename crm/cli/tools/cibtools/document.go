// Package cibtools implements the Pacemaker-named programs that need at most a CIB: cibadmin, crm_diff, crm_verify,
// crm_shadow, crm_rule, iso8601 and crm_error. Options, output and exit statuses are those of Pacemaker 2.1.5.
//
// Each works on what the environment names: a file (CIB_file), a shadow (CIB_shadow) or the running cluster.
package cibtools

import (
	"io"

	"systole/crm/admin/source"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
)

// document is an XML input of a tool: a text from the command line, a file, or standard input.
type document struct {
	text, file string
	pipe       bool
	hasText    bool // text was given, even if it is empty
}

func (d document) given() bool { return d.hasText || d.file != "" || d.pipe }

func (d document) parse(r *cmdline.Call) (*cib.Element, error) {
	doc, err := d.read(r)
	if err != nil {
		return nil, err
	}
	return cib.Parse(doc)
}

func (d document) read(r *cmdline.Call) ([]byte, error) {
	switch {
	case d.hasText:
		return []byte(d.text), nil
	case d.pipe || d.file == "-":
		return source.ReadAll(r.In)
	}
	return source.ReadFile(d.file)
}

func (d document) name() string {
	switch {
	case d.hasText:
		return "XML"
	case d.pipe || d.file == "-":
		return "stdin"
	}
	return d.file
}

// printXML writes an element as cibadmin does.
func printXML(w io.Writer, e *cib.Element) { _, _ = w.Write(e.AppendXML(nil)) }
