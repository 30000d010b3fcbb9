// Package importertest has the fixtures and assertions that the tests of all importers share.
package importertest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"systole/agents/ipvs/config"
	"systole/crm/admin/goldentest"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/service/alerts"
	"systole/crm/setup/importer"
	"systole/resources/plaintext"
)

func File(t *testing.T, name string) importer.File {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return importer.File{Name: name, Text: string(text)}
}

// Open returns an Opener that reads the files in testdata that match a pattern.
func Open(t *testing.T) importer.Opener {
	return func(_, pattern string) ([]importer.File, error) {
		names, err := filepath.Glob(filepath.Join("testdata", pattern))
		if err != nil || len(names) == 0 {
			return nil, os.ErrNotExist
		}
		var files []importer.File
		for _, n := range names {
			files = append(files, File(t, filepath.Base(n)))
		}
		return files, nil
	}
}

// Golden compares the script and the report with a file of testdata.
func Golden(t *testing.T, r importer.Result, name string) {
	t.Helper()
	file := filepath.Join("testdata", name+".golden")
	got := r.Config.Script("") + "\n" + r.Report.String()
	if goldentest.Rewrite() {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s (-want +got); make golden accepts it:\n%s", file, diff)
	}
}

// Expect requires that each regular expression matches the configuration or the report; one that begins with ! must not.
func Expect(t *testing.T, r importer.Result, want ...string) {
	t.Helper()
	all := r.Config.Text() + "\n" + r.Report.String()
	for _, w := range want {
		text, forbidden := strings.CutPrefix(w, "!")
		if regexp.MustCompile("(?m)"+text).MatchString(all) == forbidden {
			t.Errorf("%q is there: %v\n%s", text, forbidden, all)
		}
	}
}

// Check verifies what must hold for any source, however broken. The report has each line exactly once, with an outcome, and with
// a reason if the line was not imported. Both crm configure and the IPVS director accept the configuration.
func Check(t *testing.T, r importer.Result, sources ...importer.File) {
	t.Helper()
	lines := map[importer.Place]importer.Line{}
	for _, l := range r.Report.Lines() {
		if _, twice := lines[l.Place]; twice {
			t.Errorf("%s is in the report twice", l.Place)
		}
		lines[l.Place] = l
		if l.Outcome == importer.Unread || l.Outcome == importer.Unsupported && len(l.Notes) == 0 {
			t.Errorf("%s is lost without a reason: %q", l.Place, l.Text)
		}
	}
	for _, f := range sources {
		clean := importer.File{Text: string(plaintext.Read([]byte(f.Text)))}
		for i, text := range clean.Lines() {
			l, ok := lines[importer.Place{File: f.Name, Line: i + 1}]
			if !ok || l.Text != text && utf8.ValidString(text) && !strings.Contains(l.Text, "******") {
				t.Errorf("line %d of %s is not in the report: the file has %q, but the report has %q", i+1, f.Name, text, l.Text)
			}
		}
	}
	configuration := Load(t, r)
	for _, a := range alerts.Targets(configuration, time.Time{}) {
		if err := a.Check(); err != nil {
			t.Errorf("the cluster does not take the alert %s: %v", a.Alert, err)
		}
	}
	for _, text := range services(configuration) {
		if _, err := config.Parse(text, config.Defaults{}); err != nil {
			t.Errorf("the director does not read its services: %v\n%s", err, text)
		}
	}
}

// Services returns the parameter "services" of every director in a result.
func Services(t *testing.T, r importer.Result) []string { return services(Load(t, r)) }

// Load parses a result as crm configure would, and fails the test if that is impossible.
func Load(t *testing.T, r importer.Result) *cib.Element {
	t.Helper()
	draft := clitext.NewDraft(cib.New("configuration"))
	if err := draft.Load(r.Config.Text(), clitext.LoadUpdate); err != nil {
		t.Fatalf("crm configure does not read it: %v\n%s", err, r.Config.Text())
	}
	return draft.Configuration()
}

func services(root *cib.Element) (out []string) {
	for e := range cib.All(root) {
		if e.Name() == "nvpair" && e.Get("name") == "services" {
			out = append(out, e.Get("value"))
		}
	}
	return out
}
