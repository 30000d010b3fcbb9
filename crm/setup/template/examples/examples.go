// Package examples adapts the configurations in conf/examples for crm template. The results are only written to files or
// printed; crm template never applies them to a cluster.
//
// An example is a complete, tested configuration without placeholders. An [Example] lists the literals in it that are
// specific to one site, such as 10.77.0.100, and rendering replaces them. The defaults reproduce it byte for byte.
package examples

import (
	"io/fs"
	"path"
	"strings"

	"systole/conf/examples"
	"systole/crm/api/exit"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

// Example is one of [All]. It is immutable.
type Example struct {
	Name  string
	Short string // a one-line description
	// dir is the directory in conf/examples, and files the names in it, with scripts in the order of loading.
	dir       string
	files     []string
	variables []variable // later ones may build on earlier ones
}

// variable is a literal of the example that the user can replace.
type variable struct {
	name    string
	meaning string
	// example is the value that the example's files have, and also the default. It may refer to another variable as {name}, or
	// to a derived text of that variable as {name.part}, such as {network.bits}.
	example string
	kind    kind
	// patterns are the contexts in which the value is replaced, such as "admin_user={}". {} stands for the whole value, and a
	// name such as {bits} for one of [value.parts]. The default pattern is "{}". A list of nodes has no patterns, because each
	// name and address in it is replaced individually.
	patterns []string
	// network names the variable whose subnet must contain the address, or the nodes' addresses.
	network string
}

// settings are the values of a site, by variable.
type settings map[string]*value

// bind returns the example's variables, and the settings in which they store their values.
func (e *Example) bind() (all []form.Variable, s settings) {
	s = settings{}
	for _, v := range e.variables {
		s[v.name] = &value{}
		k := v.kind
		if v.network != "" {
			k = inNetwork(k, v.network, s[v.network])
		}
		bound := form.Variable{Name: v.name, Meaning: v.meaning, Default: v.example, Value: form.Bind(s[v.name], k)}
		if strings.Contains(v.example, "{") {
			bound.Derive = func() string { return s.expand(v.example) }
		}
		all = append(all, bound)
	}
	return all, s
}

// expand puts the values set so far into a default.
func (s settings) expand(text string) string {
	for name, v := range s {
		text = strings.ReplaceAll(text, "{"+name+"}", v.text)
		for part, value := range v.parts {
			text = strings.ReplaceAll(text, "{"+name+"."+part+"}", value)
		}
	}
	return text
}

// Variables describe the example.
func (e *Example) Variables() []form.Variable {
	all, _ := e.bind()
	return all
}

func (e *Example) resolve(answers form.Answers) (settings, error) {
	variables, s := e.bind()
	_, err := form.Fill(variables, answers)
	return s, err
}

// Render returns the adapted files. Unanswered variables get their defaults, and all invalid values are reported.
func (e *Example) Render(answers form.Answers) (site template.Output, err error) {
	chosen, err := e.resolve(answers)
	if err != nil {
		return site, err
	}
	if site.Files, err = e.adapt(chosen); err != nil {
		return site, exit.With(exit.Software, err) // a bug in All
	}
	for _, v := range e.variables {
		for _, fields := range chosen[v.name].nodes {
			site.Nodes = append(site.Nodes, fields[0])
		}
	}
	return site, nil
}

func (e *Example) adapt(site settings) ([]template.File, error) {
	example, err := e.resolve(nil)
	if err != nil {
		return nil, err
	}
	files, err := e.read()
	literals := e.literals(example, site)
	for i := 0; i < len(files) && err == nil; i++ {
		files[i].Text, err = render(files[i], literals)
	}
	return files, err
}

func (e *Example) read() (files []template.File, err error) {
	add := func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := examples.Files.ReadFile(p)
		files = append(files, template.File{Path: strings.TrimPrefix(p, e.dir+"/"), Text: string(text)})
		return err
	}
	for _, name := range e.files {
		if err := fs.WalkDir(examples.Files, path.Join(e.dir, name), add); err != nil {
			return nil, err
		}
	}
	return files, nil
}
