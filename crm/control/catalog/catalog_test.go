package catalog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"systole/crm/cib"
	"systole/crm/clitext"
	"systole/crm/scheduler/placement"
	"systole/crm/status"
)

func cluster(t *testing.T, text string) *status.Status {
	t.Helper()
	root := cib.Empty().Root()
	d := clitext.NewDraft(root.Child("configuration"))
	for _, text := range []string{"node 1: a\nnode 2: b\nnode 3: c", text} {
		if err := d.Load(text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
	}
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	return status.Unpack(root.WithChildren(d.Configuration(), root.Child("status")), now)
}

// TestRead prints one line for each service of a configuration in testdata/services.
func TestRead(t *testing.T) {
	datadriven.RunTest(t, "testdata/services", func(t *testing.T, d *datadriven.TestData) string {
		s := cluster(t, d.Input)
		var lines []string
		for _, v := range Read(s) {
			lines = append(lines, describe(s, v))
		}
		return strings.Join(lines, "\n")
	})
}

func describe(s *status.Status, v Service) string {
	words := []string{v.Name + ":"}
	for _, p := range v.Parts {
		words = append(words, p.ID)
	}
	for _, a := range v.Addresses(s.Evaluator()) {
		words = append(words, a.IP.String())
	}
	if v.Site != (Site{}) {
		words = append(words, fmt.Sprintf("(%s, prepared on %v)", v.Site.Key(), v.Prepared()))
	}
	return strings.Join(words, " ")
}

func TestCandidates(t *testing.T) {
	s := cluster(t, "primitive www ocf:x:y\nlocation not-b www -inf: b")
	www, _ := s.Resource("www")
	var got []string
	for _, n := range Candidates(s, placement.Eligible(s), www.Index) {
		got = append(got, n.Name)
	}
	if want := []string{"a", "c"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestByGroups(t *testing.T) {
	s := cluster(t, "primitive p ocf:x:y\nprimitive q ocf:x:y\ngroup g p q\nprimitive r ocf:x:y\nclone rs r")
	for primitives, want := range map[string]string{"r q p": "g r", "q r": "q r"} {
		if got := strings.Join(ByGroups(s, strings.Fields(primitives)), " "); got != want {
			t.Errorf("%s: got %q, want %q", primitives, got, want)
		}
	}
}
