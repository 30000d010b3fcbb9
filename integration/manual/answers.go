package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"systole/crm/cli/cmdtree"
	"systole/crm/cli/shell"
)

// answers makes the page about the output of commands with -o json. It has the types of the answers with their comments
// from the source.
func answers() (string, error) {
	forms := shell.Answers(cmdtree.Tree())
	a := answerPage{comments: map[string]map[string]string{}, described: map[reflect.Type]bool{}}
	var b strings.Builder
	b.WriteString("# JSON output\n\nAppend `-o json` to any `crm` command that displays information to get its output as JSON. The format is stable: fields may be added, but they are never renamed or removed.\n" +
		"Lists are never null. Times are in UTC, in RFC 3339 format. If the name of a resource parameter indicates a secret, such as a password, its value is shown as `******`. The exit status is the same as without `-o json`, and errors go to standard error.\n\n" +
		"    crm status -o json | jq -r '.resources[].instances[] | select(.failed) | .id'\n\n| command | output |\n|---|---|\n")
	for _, path := range slices.Sorted(maps.Keys(forms)) {
		fmt.Fprintf(&b, "| `%s` | %s |\n", path, a.name(forms[path]))
	}
	for len(a.waiting) > 0 {
		t := a.waiting[0]
		a.waiting = a.waiting[1:]
		text, err := a.describe(t)
		if err != nil {
			return "", err
		}
		b.WriteString(text)
	}
	return b.String(), nil
}

type answerPage struct {
	comments  map[string]map[string]string // by package, then by "Type" or "Type.Field"
	described map[reflect.Type]bool
	waiting   []reflect.Type
}

// name returns the name of a type in words. Structures get a section of their own on the page.
func (a *answerPage) name(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return a.name(t.Elem())
	case reflect.Slice, reflect.Array:
		return "list of " + a.name(t.Elem())
	case reflect.Map:
		return "map of " + a.name(t.Elem())
	case reflect.Bool:
		return "boolean"
	case reflect.String:
		return "string"
	case reflect.Struct:
		if t == reflect.TypeFor[time.Time]() {
			return "time"
		}
		if t.NumField() == 0 || !t.Field(0).IsExported() { // it writes itself as text, like an address
			return "string"
		}
		if !a.described[t] {
			a.described[t] = true
			a.waiting = append(a.waiting, t)
		}
		return fmt.Sprintf("[%s](#%s)", heading(t), strings.ReplaceAll(strings.ToLower(heading(t)), " ", "-"))
	case reflect.Interface:
		return "any"
	}
	return "number"
}

// heading returns a unique heading for a type. It has the package, because two packages may have a type with the same name.
// Headings are the targets of links, so all packages of crm's commands go by one name.
func heading(t reflect.Type) string {
	public, _, _ := strings.Cut(t.PkgPath(), "/internal/") // such a type is known by its alias
	pkg := filepath.Base(public)
	if pkg == "apply" || strings.HasSuffix(pkg, "cmd") {
		pkg = "shell"
	}
	return pkg + " " + t.Name()
}

func (a *answerPage) describe(t reflect.Type) (string, error) {
	about, err := a.comment(t, "")
	if err != nil {
		return "", err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n## %s\n\n%s\n\n| field | type | description |\n|---|---|---|\n", heading(t), about)
	err = a.fields(&b, t)
	return b.String(), err
}

// fields writes a line for each field. The fields of an embedded structure belong to the outer one.
func (a *answerPage) fields(b *strings.Builder, t reflect.Type) error {
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case !f.IsExported() || name == "-":
			continue
		case f.Anonymous && name == "":
			if err := a.fields(b, f.Type); err != nil {
				return err
			}
			continue
		}
		about, err := a.comment(t, f.Name)
		if err != nil {
			return err
		}
		kind := a.name(f.Type)
		if options != "" {
			kind += ", may be absent"
		}
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", cmp.Or(name, f.Name), kind, strings.ReplaceAll(about, "|", `\|`))
	}
	return nil
}

// comment returns the description of a type or of one of its fields, on one line.
func (a *answerPage) comment(t reflect.Type, field string) (string, error) {
	path := strings.TrimPrefix(t.PkgPath(), "systole/")
	if a.comments[path] == nil {
		files, err := filepath.Glob(filepath.Join(path, "*.go"))
		if err != nil {
			return "", err
		}
		a.comments[path] = map[string]string{}
		for _, file := range files {
			tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				return "", err
			}
			collect(tree, a.comments[path])
		}
	}
	if field == "" {
		return description(t.Name(), a.comments[path][t.Name()]), nil
	}
	return description(field, a.comments[path][t.Name()+"."+field]), nil
}

// description removes the Go identifier from the start of a doc comment: "Ban is a constraint" becomes "A constraint".
// A comment that does not begin with "NAME is" or "NAME are" is returned unchanged.
func description(name, comment string) string {
	for _, verb := range []string{" is ", " are "} {
		if rest, ok := strings.CutPrefix(comment, name+verb); ok && rest != "" {
			return strings.ToUpper(rest[:1]) + rest[1:]
		}
	}
	return comment
}

// collect stores the first paragraph of each type and field comment. Later paragraphs are meant for Go programmers.
func collect(tree *ast.File, into map[string]string) {
	words := func(groups ...*ast.CommentGroup) string {
		var all []string
		for _, g := range groups {
			first, _, _ := strings.Cut(g.Text(), "\n\n")
			all = append(all, strings.Fields(first)...)
		}
		return strings.Join(all, " ")
	}
	for _, d := range tree.Decls {
		g, ok := d.(*ast.GenDecl)
		if !ok {
			continue
		}
		for _, s := range g.Specs {
			t, ok := s.(*ast.TypeSpec)
			if !ok {
				continue
			}
			into[t.Name.Name] = words(g.Doc, t.Doc)
			structure, ok := t.Type.(*ast.StructType)
			if !ok {
				continue
			}
			for _, f := range structure.Fields.List {
				for _, name := range f.Names {
					into[t.Name.Name+"."+name.Name] = words(f.Doc, f.Comment)
				}
			}
		}
	}
}
