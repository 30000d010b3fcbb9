package template

import (
	"embed"
	"io/fs"
	"strings"
	"sync"
	text "text/template"

	"systole/crm/service/fencesetup"
	"systole/crm/setup/template/form"
)

//go:embed texts
var commonFiles embed.FS

var commonTexts = NewTexts(commonFiles)

// Texts is a set of text/template files: a template package's directory texts, plus this package's shared definitions.
// A change to any of them reaches existing sites with their next update.
type Texts struct{ parsed func() *text.Template }

// NewTexts returns the texts in own. It parses them on first use, to keep the startup of every tool fast.
func NewTexts(own fs.FS) Texts {
	return Texts{sync.OnceValue(func() *text.Template {
		all := text.New("").Funcs(text.FuncMap{
			"host":   form.AsHost,
			"words":  func(list []string) string { return strings.Join(list, " ") },
			"list":   func(items ...string) []string { return items },
			"quoted": form.Quoted,
			"script": fencesetup.ScriptText,
		})
		all = text.Must(all.ParseFS(commonFiles, "texts/*.tmpl"))
		return text.Must(all.ParseFS(own, "texts/*"))
	})}
}

// Render fills in a text from a struct. The tests render all texts in all variants, so an error is a bug.
func (t Texts) Render(name string, data any) string {
	var b strings.Builder
	if err := t.parsed().ExecuteTemplate(&b, name, data); err != nil {
		panic(err)
	}
	return strings.TrimLeft(b.String(), "\n")
}
