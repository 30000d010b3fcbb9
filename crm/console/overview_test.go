package console

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"systole/crm/admin/goldentest"
	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/control/forecast"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/crm/view/display"
	"systole/crm/view/health"
	"systole/crm/view/verdict"
)

var at = time.Date(2026, 12, 23, 3, 12, 0, 0, time.UTC)

// site is the CIB of a shop on six machines, at rest.
func site(t *testing.T, changes ...string) *cib.CIB {
	t.Helper()
	text, err := os.ReadFile("testdata/shop.xml")
	if err != nil {
		t.Fatal(err)
	}
	c, err := cib.ParseCIB([]byte(strings.NewReplacer(changes...).Replace(string(text))))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// pretend is what a site has become by some events.
func pretend(t *testing.T, c *cib.CIB, events ...simulate.Change) *cib.CIB {
	t.Helper()
	root, _, err := simulate.Inject(c.Root(), events, at)
	if err != nil {
		t.Fatal(err)
	}
	after, err := cib.FromRoot(root)
	if err != nil {
		t.Fatal(err)
	}
	return after
}

// problemsOf are those that the daemon of web-1 finds in a CIB.
func problemsOf(c *cib.CIB) []problem.Problem {
	return health.Find(health.Facts{Status: status.Unpack(c.Root(), at), Now: at, Node: "web-1"})
}

// unproven changes the site so that store-a is lost and cannot be fenced.
var unproven = []string{`uname="store-a" in_ccm="true" crmd="online" join="member"`, `uname="store-a" in_ccm="false" crmd="offline" join="down" unproven="true"`,
	`name="stonith-enabled" value="true"`, `name="stonith-enabled" value="false"`}

// What a person sees first of some nights, as text in golden files.
func TestPictures(t *testing.T) {
	fencing := api.TransitionStatus{State: api.TransitionRunning, Trigger: "node store-a is lost", Awaited: []api.Awaited{{Node: "store-a", Task: "stonith", Since: at, Until: at.Add(time.Minute)}}}
	for name, tt := range map[string]struct {
		cib *cib.CIB
		st  api.Status
	}{
		"rest": {cib: site(t)},
		"lost": {cib: pretend(t, site(t), simulate.Change{Kind: simulate.NodeFail, Value: "store-a"}), st: api.Status{Transition: fencing}},
		"failed": {cib: pretend(t, site(t), simulate.Change{Kind: simulate.Operation, Value: "vip_monitor_5000@director-a=1"},
			simulate.Change{Kind: simulate.NodeDown, Value: "web-2"})},
		"unproven": {cib: site(t, unproven...)},
		"alone":    {cib: pretend(t, site(t), simulate.Change{Kind: simulate.Quorum, Value: "0"}, simulate.Change{Kind: simulate.NodeDown, Value: "web-2"})},
	} {
		t.Run(name, func(t *testing.T) {
			tt.st.Node = "web-1"
			got := text(overviewOf(snapshot{tt.st, tt.cib, judged(problemsOf(tt.cib))}, at))
			golden := filepath.Join("testdata", name+".txt")
			if goldentest.Rewrite() {
				if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(want), got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

// The headline is the daemon's worst problem. Neither a warning nor the board makes one.
func TestNoConclusionsOfItsOwn(t *testing.T) {
	lost := pretend(t, site(t), simulate.Change{Kind: simulate.NodeFail, Value: "store-a"})
	st := api.Status{Warnings: []string{"Node web-2 was fenced yesterday."}}
	if p := overviewOf(snapshot{st, lost, judged(nil)}, at); p.Level != Fine || len(p.Problems) > 0 || !slices.Equal(p.Notes, st.Warnings) {
		t.Errorf("without problems:\n%s", text(p))
	}
	mail := problem.Problem{Kind: problem.Undelivered, Severity: problem.Warning, Summary: "The alert mail cannot be delivered"}
	if p := overviewOf(snapshot{st, site(t), judged([]problem.Problem{mail})}, at); p.Level != Warn || p.Headline != mail.Summary {
		t.Errorf("with %v:\n%s", mail, text(p))
	}
}

// What a node cannot know is shown as old, with its age; what it runs itself is not.
func TestOldState(t *testing.T) {
	for kind, want := range map[problem.Kind][]string{
		problem.NoQuorum:  {"director-a", "director-b", "store-a", "store-b", "web-2"},
		problem.PairWaits: {"web-2"},
	} {
		p := overviewOf(snapshot{api.Status{Node: "web-1"}, site(t), judged([]problem.Problem{{Kind: kind, Subject: "web-2", Since: at}})}, at)
		for i, n := range p.Nodes {
			old := slices.Contains(want, n.Name)
			if old != (n.Level == Old) || old != n.AsOf.Equal(at) || slices.ContainsFunc(p.Rows, func(r Row) bool { return r.Cells[i].State != "" && old != (r.Cells[i].Level == Old) }) {
				t.Errorf("%s: the column of %s should be old: %t\n%s", kind, n.Name, old, text(p))
			}
		}
	}
}

func text(p Overview) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n", p.Level, p.Headline)
	for _, x := range p.Problems {
		fmt.Fprintf(&b, "  %s: %s\n", x.Level, x.Key)
		if x.Request != nil {
			fmt.Fprintf(&b, "    button: %s %s%s\n", x.Request.Do, x.Request.Resource, x.Request.Node)
		}
	}
	if p.Work.Why != "" {
		fmt.Fprintf(&b, "now: %s\n", p.Work.Why)
	}
	for _, s := range p.Work.Steps {
		fmt.Fprintf(&b, "  %s, until %s\n", s.Text, s.Until.Format(time.TimeOnly))
	}
	for _, n := range p.Nodes {
		fmt.Fprintf(&b, "%s: %s (%s)\n", n.Name, n.State, n.Level)
	}
	for _, r := range p.Rows {
		fmt.Fprintf(&b, "%s %s (%s) %s:", path.Join(r.In, r.ID), r.Agent, r.Level, r.State)
		for i, c := range r.Cells {
			if c.State != "" {
				fmt.Fprintf(&b, " %s=%s", p.Nodes[i].Name, c.State)
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func TestOnlyServicesMakeANodeUnready(t *testing.T) {
	b := display.Board{Resources: []display.ResourceState{{ID: "bmc", Agent: "stonith:fence_ipmilan"}, {ID: "pg"}}}
	problems := []problem.Problem{{Kind: problem.NotReady, Subject: "pg", SeenBy: "a"}, {Kind: problem.NotReady, Subject: "bmc", SeenBy: "b"}}
	for node, want := range map[string]string{"a": "not-ready:pg@a", "b": ""} {
		if got := strings.Join(problemsAgainstMove(node, b, problems), " "); got != want {
			t.Errorf("%s: got %q, want %q", node, got, want)
		}
	}
}

func judged(open []problem.Problem) verdict.Verdict {
	return verdict.Of(forecast.Forecast{Problems: open})
}
