package catalog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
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

const office = `node 1: a attributes service-mail=origin
primitive mail-data ocf:systole:Filesystem
primitive mail-unit-postfix systemd:postfix.service
primitive mail-vip ocf:systole:IPaddr2 params ip=192.0.2.25
group mail mail-data mail-unit-postfix mail-vip
primitive mail-disk ocf:systole:drbd
clone mail-disks mail-disk meta promotable=true
primitive p systemd:named
primitive q ocf:x:y
group dns p q
primitive lone systemd:cron
primitive list ocf:x:y
order needs Mandatory: mail list
primitive bmc stonith:fence_ipmilan`

func TestWordsForPeople(t *testing.T) {
	s := cluster(t, office)
	x := NewIndex(s)
	for id, want := range map[string]string{
		"mail": "mail", "mail-unit-postfix": "mail (postfix)", "mail-vip": "mail (192.0.2.25)", "mail-data": "mail (data)",
		"mail-disks": "mail (disk)", "p": "dns (named)", "q": "dns (q)", "lone": "cron", "bmc": "bmc", "gone": "gone",
	} {
		if got := x.Title(id); got != want {
			t.Errorf("%s: got %q, want %q", id, got, want)
		}
	}
	if got := x.NamesOf(strings.Fields("q mail-disk p bmc mail-vip")); !slices.Equal(got, []string{"dns", "mail", "bmc"}) {
		t.Errorf("names: got %v", got)
	}
	if got := x.Services[0].Caption(s.Evaluator()); got != "mail (192.0.2.25, postfix)" {
		t.Errorf("caption: got %q", got)
	}
}

func TestScope(t *testing.T) {
	s := cluster(t, office)
	for _, row := range []struct {
		p    problem.Problem
		want string
	}{
		{problem.Problem{Kind: problem.Files, Subject: "dns"}, "dns"},
		{problem.Problem{Kind: problem.Degraded, Resources: []string{"mail-disk"}}, "mail list"},
		{problem.Problem{Kind: problem.NotReady, Subject: "service-mail"}, "mail list"},
		{problem.Problem{Kind: problem.NotReady, Subject: "list"}, "mail list"},
		{problem.Problem{Kind: problem.NotReady, Subject: "bmc"}, "mail dns list"},
		{problem.Problem{Kind: problem.NodeOffline, Subject: "dns"}, "mail dns list"},
		{problem.Problem{Kind: problem.Maintenance}, "mail dns list"},
	} {
		unconcerned := func(name string) bool { return !ScopeOf(s, name).Concerns(row.p) }
		if got := strings.Join(slices.DeleteFunc([]string{"mail", "dns", "list"}, unconcerned), " "); got != row.want {
			t.Errorf("%s concerns %q, want %q", row.p.ID(), got, row.want)
		}
	}
}
