package builtin

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

// The tests of this package are about little else than these.
type (
	Cluster  = template.Cluster
	File     = template.File
	Goal     = template.Goal
	Plan     = template.Plan
	Site     = template.Site
	Step     = template.Step
	Template = template.Template
	Update   = template.Update
	Work     = template.Work
)

const today = "2026-12-26"

func find(name string) *Template {
	return Templates[slices.IndexFunc(Templates, func(t *Template) bool { return string(t.Name) == name })]
}

func parse(t *Template, assignments []string) (form.Answers, error) {
	return form.Parse(string(t.Name), t.Variables(), assignments)
}

func TestVariablesAreComplete(t *testing.T) {
	for _, tmpl := range Templates {
		all := form.Names(tmpl.Variables(), func(form.Variable) bool { return true })
		for i, v := range tmpl.Variables() {
			switch {
			case v.Name == "" || slices.Index(all, v.Name) != i:
				t.Errorf("%s: the variable %q needs a name of its own", tmpl.Name, v.Name)
			case v.Kind() == "":
				t.Errorf("%s: %s needs a Value", tmpl.Name, v.Name)
			case v.Default == "" || v.Meaning == "" && !v.Internal:
				t.Errorf("%s: %s needs a Default and a Meaning", tmpl.Name, v.Name)
			case (v.When.Text == "") != (v.When.Holds == nil):
				t.Errorf("%s: the condition of %s needs both Text and Holds", tmpl.Name, v.Name)
			case slices.Index(all, v.DependsOn) >= i:
				t.Errorf("%s: %s follows %s, which comes later", tmpl.Name, v.Name, v.DependsOn)
			case i > 0 && v.BeforeInspection && !tmpl.Variables()[i-1].BeforeInspection:
				t.Errorf("%s: %s leads, so it must come before the variables that do not", tmpl.Name, v.Name)
			}
		}
	}
}

// A field without a variable would always be empty, and a variable whose field nothing reads would have no effect.
func TestEveryValueIsSetAndRead(t *testing.T) {
	for _, tmpl := range Templates {
		values := reflect.TypeOf(tmpl.New()).Elem()
		own := sourcesIn(t, filepath.Join("..", filepath.Base(values.PkgPath())))
		for field := range values.Fields() {
			uses := regexp.MustCompile(`\.`+field.Name+`\b`).FindAllString(own, -1)
			bound := regexp.MustCompile(`Bind\(&v\.` + field.Name + `,|v\.` + field.Name + `\.Variable\(`)
			switch {
			case field.Anonymous:
			case !bound.MatchString(own):
				t.Errorf("%s: no variable sets the field %s", tmpl.Name, field.Name)
			case len(uses) < 2:
				t.Errorf("%s: no code or text reads the field %s", tmpl.Name, field.Name)
			}
		}
	}
}

// sourcesIn returns the code and the texts of a template's package.
func sourcesIn(t *testing.T, dir string) string {
	code, _ := filepath.Glob(dir + "/*.go")
	texts, _ := filepath.Glob(dir + "/texts/*")
	var all strings.Builder
	for _, file := range slices.Concat(code, texts) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(file, "_test.go") {
			all.Write(text)
		}
	}
	return all.String()
}
