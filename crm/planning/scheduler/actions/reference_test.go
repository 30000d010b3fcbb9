package actions_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/isotime"
	"systole/integration/scheduler/cases"
)

// TestReferenceSummaries compares the transition summary with that of the given cases, when they are there.
func TestReferenceSummaries(t *testing.T) {
	dir := cases.Dir(t)
	manifest, err := os.ReadFile(filepath.Join(dir, "MANIFEST.tsv"))
	if err != nil {
		t.Fatal(err)
	}
	read := func(parts ...string) string {
		b, err := os.ReadFile(filepath.Join(append([]string{dir}, parts...)...))
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	differ, all := 0, 0
	for line := range strings.Lines(string(manifest)) {
		f := append(strings.Split(strings.TrimSpace(line), "\t"), "", "", "")
		if f[0] == "name" || f[0] == "" {
			continue
		}
		all++
		root, err := cib.Parse([]byte(read("xml", f[0]+".xml")))
		if err != nil {
			t.Fatalf("%s: %v", f[0], err)
		}
		_, r := decide(root, moment(t, root, strings.TrimPrefix(f[3], "-t|")))
		got, want := summaryLines(r), summary(read("summary", f[0]+".summary"))
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			differ++
			t.Logf("%s:\ngot  %q\nwant %q", f[0], got, want)
		}
	}
	if differ > 0 {
		t.Errorf("%d of %d cases differ", differ, all)
	}
}

// moment is when a case takes place.
func moment(t *testing.T, root *cib.Element, given string) time.Time {
	at := now
	if text, ok := root.Lookup("execution-date"); ok {
		seconds, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		at = time.Unix(seconds, 0)
	}
	if given != "" {
		var err error
		if at, err = isotime.Parse(given, at); err != nil {
			t.Fatal(err)
		}
	}
	return at
}

var quoted = regexp.MustCompile(` '(.*)'$`)

// summary are the lines of crm_simulate's transition summary, as [summaryLines] writes them.
func summary(text string) (out []string) {
	_, text, _ = strings.Cut(text, "Transition Summary:\n")
	for line := range strings.Lines(text) {
		line, ok := strings.CutPrefix(line, "  * ")
		if !ok {
			break
		}
		line = strings.Join(strings.Fields(line), " ")
		line = strings.NewReplacer("( ", "(", " )", ")", "(blocked)", "blocked").Replace(line)
		out = append(out, quoted.ReplaceAllString(line, " due to $1"))
	}
	return out
}
