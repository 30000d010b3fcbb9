package frozen

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"systole/crm/control/catalog"
)

func sum(name, text string) string {
	digest := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x %s", digest[:8], name)
}

func TestTextsAreThoseOfTheReleasedPrograms(t *testing.T) {
	for _, release := range []Release{release10, Release11, Release12} {
		recorded, err := os.ReadFile("testdata/" + string(release))
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range strings.Split(strings.TrimSpace(string(recorded)), "\n\n")[1:] {
			lines := strings.Split(block, "\n")
			name, words, _ := strings.Cut(lines[0], " ")
			template, answers := catalog.Template(name), strings.ReplaceAll(words, " ", "\n")
			site, known := Of(template, answers).Render(template, answers)
			got := []string{sum("configuration", site.Configuration)}
			for _, f := range site.Files {
				got = append(got, sum(f.Path, f.Text))
			}
			want := lines[1:]
			if release == Release11 && template == catalog.VIPTemplate { // 1.2.0 added a comment
				got[0] = sum("configuration", strings.Replace(site.Configuration, addedComment, "", 1))
			}
			slices.Sort(got)
			slices.Sort(want)
			if !known || !slices.Equal(got, want) {
				t.Errorf("%s, %s:\ngot  %q\nwant %q", release, lines[0], got, want)
			}
		}
	}
}

const addedComment = "# No data is copied between the machines.\n"

func TestLaterVariableIsNotIgnored(t *testing.T) {
	if _, known := Release12.Render(catalog.VIPTemplate, "address=192.0.2.10\nlater=yes\n"); known {
		t.Error("a site is rendered without one of its answers")
	}
}
