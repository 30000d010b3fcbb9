package clitext

import (
	"os"
	"strings"
	"testing"

	"pgregory.net/rapid"
	"systole/crm/config/cib"
)

// loadsOnce loads a text twice, with a comment above each statement. The second time must change nothing.
func loadsOnce(t rapid.TB, d *Draft, text string) {
	t.Helper()
	var commented strings.Builder
	continued := false
	for line := range strings.Lines(text) {
		if !continued && strings.TrimSpace(line) != "" {
			commented.WriteString("#\n# about " + strings.Fields(line)[0] + "\n#\n")
		}
		commented.WriteString(line)
		continued = strings.HasSuffix(line, "\\\n")
	}
	var first *cib.Element
	for range 2 {
		first = d.Configuration()
		if err := d.Load(commented.String(), LoadUpdate); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
	}
	if !cib.Equal(first, d.Configuration()) {
		t.Errorf("%s\nloaded once:\n%s\ntwice:\n%s", text, first, d.Configuration())
	}
}

func TestUpdateTwice(t *testing.T) {
	forms, err := os.ReadFile("testdata/forms.crm")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		string(forms),
		"rsc_defaults resource-stickiness=100\nop_defaults timeout=60s\nproperty a=1\nproperty b=2",
		"property default-resource-stickiness=5",
		"rsc_defaults rule date spec hours=9-17 resource-stickiness=100\nrsc_defaults rule date spec hours=18-23 resource-stickiness=1\nrsc_defaults priority=1",
		"rsc_defaults 5: rule date gt 2030-01-01 priority=1\nrsc_defaults 6: rule date gt 2030-01-01 priority=2",
		"rsc_defaults day: rule date spec hours=9-17 rule date gt 2030-01-01 resource-stickiness=100",
		"rsc_defaults rule $id=day date spec hours=9-17 $sticky:resource-stickiness=100",
		"monitor old 10s:30s",
		"primitive p Dummy\nmonitor p 10s:30s\nmonitor p:Promoted 11s",
		"node n1 attributes a=1\nnode n2 utilization cpu=2\nfencing_topology old",
		"primitive p Dummy\ngroup g old p\nclone c g",
	} {
		d := NewDraft(nil)
		if err := d.Load("primitive old Dummy", LoadUpdate); err != nil {
			t.Fatal(err)
		}
		loadsOnce(t, d, text)
	}
}

func TestPropUpdateTwice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		conf := configuration(t)
		text, err := NewDraft(conf).Show(nil, nil, ShowOptions{})
		if err != nil {
			t.Fatal(err)
		}
		loadsOnce(t, NewDraft(nil), text)
		loadsOnce(t, NewDraft(conf), text)
	})
}

// An update of a set with a rule changes that set: a second one with the same rule would have no effect.
func TestUpdateOfSetWithRule(t *testing.T) {
	d := NewDraft(nil)
	for _, value := range []string{"1", "2"} {
		if err := d.Load("rsc_defaults rule date spec hours=9-17 priority="+value, LoadUpdate); err != nil {
			t.Fatal(err)
		}
	}
	if sets := d.section("rsc_defaults"); len(sets) != 1 || sets[0].Child("nvpair").Get("value") != "2" {
		t.Error(d.Configuration())
	}
}

func TestUpdateReplacesCommentsOfOptions(t *testing.T) {
	for _, keyword := range []string{"property", "rsc_defaults", "op_defaults"} {
		d := NewDraft(nil)
		for _, text := range []string{"# old\nK a=1", "# new\nK b=1\n# more\nK c=1", "K d=1"} {
			if err := d.Load(strings.ReplaceAll(text, "K", keyword), LoadUpdate); err != nil {
				t.Fatal(err)
			}
		}
		got := d.Configuration().String()
		if strings.Contains(got, "old") || !strings.Contains(got, "new") || !strings.Contains(got, "more") || strings.Count(got, "<nvpair") != 4 {
			t.Error(got)
		}
	}
}
