package console

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/simulate"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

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
		"unproven": {cib: site(t, `uname="store-a" in_ccm="true" crmd="online" join="member"`, `uname="store-a" in_ccm="false" crmd="offline" join="down" unproven="true"`,
			`name="stonith-enabled" value="true"`, `name="stonith-enabled" value="false"`), st: api.Status{Warnings: []string{
			"Node store-a is lost, and it may still run db, which therefore cannot start elsewhere: bring the node back, or switch it off and confirm that with \"stonith_admin --confirm store-a\"."}}},
		"alone": {cib: pretend(t, site(t), simulate.Change{Kind: simulate.Quorum, Value: "0"}, simulate.Change{Kind: simulate.NodeDown, Value: "web-2"}),
			st: api.Status{Warnings: []string{"Node web-2 is lost and is not fenced. It may still be stopping db.", "Two machines vote."}}},
	} {
		t.Run(name, func(t *testing.T) {
			got := text(paint(sight{tt.st, tt.cib}, at))
			golden := filepath.Join("testdata", name+".txt")
			if *rewrite {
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

func TestPair(t *testing.T) {
	const sentence = "A sentence."
	for state, want := range map[string]Level{"together": Fine, "alone": Warn, "waiting": Bad, "alone without proof": Bad} {
		st := api.Status{Pair: &api.PairStatus{State: state, Sentence: sentence, Trouble: want != Fine}}
		if st.Pair.Trouble {
			st.Warnings = []string{sentence}
		}
		if p := paint(sight{st, site(t)}, at); p.Level != want || strings.Count(p.Pair+text(p), sentence) != 1 {
			t.Errorf("%s: want %s and the sentence once, got %q and\n%s", state, want, p.Pair, text(p))
		}
	}
}

func text(p Picture) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n", p.Level, p.Headline)
	for _, x := range p.Problems {
		fmt.Fprintf(&b, "  %s: %s | %s\n", x.Level, x.What, x.Then)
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
		fmt.Fprintf(&b, "%s%s %s (%s) %s:", strings.Repeat("  ", r.Depth), r.ID, r.Agent, r.Level, r.State)
		for i, c := range r.Cells {
			if c.State != "" {
				fmt.Fprintf(&b, " %s=%s", p.Nodes[i].Name, c.State)
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}
