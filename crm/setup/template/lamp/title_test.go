package lamp

import (
	"slices"
	"testing"

	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

func FuzzTitleStaysText(f *testing.F) {
	for _, title := range []string{"Anna's blog", "Tom & Jerry", `"a" install=false \`, "Anna’s “blog” – 日本語", "$(id) `id` {host} #1 _%"} {
		if _, err := form.Line.Parse(title); err != nil {
			f.Error(err)
		}
		f.Add(title)
	}
	f.Fuzz(func(t *testing.T, title string) {
		site, err := Template.Render(form.Answers{titleVariable: title}, template.Cluster{}, "2026-01-01")
		if err != nil || title == "" {
			return
		}
		if saved := form.Read(site.Answers.Text)[titleVariable]; saved != title && saved != "" { // the default is not saved
			t.Errorf("%q is saved as %q", title, saved)
		}
		if words := slices.Concat(site.Statements("primitive")...); !slices.Contains(words, "title="+title) {
			t.Errorf("%q is not among %q", title, words)
		}
	})
}
