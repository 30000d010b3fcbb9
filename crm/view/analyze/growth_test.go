package analyze

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/control/planner"
)

// grown is a cluster at rest with many groups of five, every tenth of which goes with the one before it.
func grown(t testing.TB, groups int) *cib.Element {
	var b strings.Builder
	for g := range groups {
		for m := range 5 {
			fmt.Fprintf(&b, "primitive r%04d%d ocf:systole:Dummy params state=/run/r%d%d op monitor interval=10s\n", g, m, g, m)
		}
		fmt.Fprintf(&b, "group g%04d r%04d0 r%04d1 r%04d2 r%04d3 r%04d4\n", g, g, g, g, g, g)
		if g%10 == 1 {
			fmt.Fprintf(&b, "colocation c%d inf: g%04d g%04d\n", g, g, g-1)
		}
	}
	rounds := planner.Settle(cluster(t, []string{"a", "b", "c"}, b.String()), now, settleRounds)
	return rounds[len(rounds)-1].CIB
}

// oneGroup is a cluster at rest with a single group.
func oneGroup(t testing.TB, members int) *cib.Element {
	text, group := "", "group g"
	for m := range members {
		text += fmt.Sprintf("primitive r%04d ocf:systole:Dummy op monitor interval=10s\n", m)
		group += fmt.Sprintf(" r%04d", m)
	}
	rounds := planner.Settle(cluster(t, []string{"a", "b", "c"}, text+group), now, settleRounds)
	return rounds[len(rounds)-1].CIB
}

// However many groups are alike, or members of a group, the scheduler is asked about each kind once.
func TestAlikeIsPlannedOnce(t *testing.T) {
	for what, grow := range map[string]func(testing.TB, int) *cib.Element{"groups": grown, "members": oneGroup} {
		asked := func(n int) int {
			s, err := New(grow(t, n), now, Options{Depth: 1})
			if err != nil {
				t.Fatal(err)
			}
			p := s.Planner()
			for _, sc := range s.Scenarios() {
				if _, err := p.Run(sc); err != nil {
					t.Fatal(err)
				}
			}
			return len(p.trees)
		}
		if abridged, many := asked(30), asked(90); abridged == 0 || many != abridged {
			t.Errorf("%d courses for 30 %s, %d for 90: want as many", abridged, what, many)
		}
	}
}

// In a pair without fencing, no resource failure needs a plan for the whole cluster.
func TestFailureInUnfencedPairCostsTheSameAtAnySize(t *testing.T) {
	allocations := func(resources int) float64 {
		text := "property stonith-enabled=false\n"
		for r := range resources {
			text += fmt.Sprintf("primitive r%d ocf:systole:Dummy op monitor interval=10s\n", r)
		}
		s, err := New(cluster(t, []string{"a", "b"}, text), now, Options{Depth: 1})
		if err != nil || !s.lacksProof(Scenario{Lost: []string{"a"}}) {
			t.Fatalf("no pair without proof: %v", err)
		}
		p, all := s.Planner(), s.Scenarios()
		return testing.AllocsPerRun(1, func() {
			if o, err := p.Run(all[len(all)-1]); err != nil || len(o.Unprotected) != 1 {
				t.Errorf("%+v, %v", o, err)
			}
		})
	}
	if few, many := allocations(10), allocations(100); many > 2*few {
		t.Errorf("%v allocations with 10 resources, %v with 100", few, many)
	}
}

// These settings concern all resources, yet no loss and no failure of a usual one needs a plan for the whole cluster.
func TestWhatDoesNotTie(t *testing.T) {
	const capacity = "node 1: a utilization cpu=3\nnode 2: b utilization cpu=3\nnode 3: c utilization cpu=2\nproperty placement-strategy="
	for _, text := range []string{
		capacity + "utilization", capacity + "balanced", capacity + "minimal",
		"primitive far ocf:pacemaker:remote",
		"primitive vm ocf:systole:Dummy meta remote-node=guest",
		"primitive fence stonith:fence_scsi meta provides=unfencing\nproperty stonith-enabled=true",
		"location some /[12]/ 10: c",
		"location l r0 rule $id=lent 10: #uname eq c\nlocation m r1 rule $id-ref=lent",
		"property shutdown-lock=true",
	} {
		for r := range 6 {
			text = fmt.Sprintf("primitive r%d ocf:systole:Dummy utilization cpu=1 op monitor interval=10s\n%s", r, text)
		}
		root := cluster(t, []string{"a", "b", "c"}, text)
		if rounds := planner.Settle(root, now, settleRounds); len(rounds) == settleRounds {
			t.Errorf("never at rest with\n%s", text)
		}
		s, _ := study(t, root, Options{Depth: 1})
		if s.parts == nil || len(s.parts.all) < 6 {
			t.Fatalf("too few parts with\n%s", text)
		}
		for _, sc := range s.Scenarios() {
			if _, err := s.Planner().planParts(sc); err != nil && (sc.Failed == "" || sc.Failed[0] == 'r') {
				t.Errorf("%s: %v, with\n%s", sc, err, text)
			}
		}
	}
}

// BenchmarkGrowth measures how many times longer a study of ten times the resources takes: 10 is linear.
func BenchmarkGrowth(b *testing.B) {
	small, large := grown(b, 100), grown(b, 1000)
	took := func(root *cib.Element, times int) time.Duration {
		start := time.Now()
		for range times {
			study(b, root, Options{Depth: 1})
		}
		return time.Since(start) / time.Duration(times)
	}
	for b.Loop() {
		b.ReportMetric(float64(took(large, 1))/float64(took(small, 10)), "times-longer")
	}
}

// Parts are not used where one of them is nearly everything.
func TestLopsided(t *testing.T) {
	for tied, want := range map[int]bool{25: true, 38: false} {
		var text string
		for r := range 40 {
			text += fmt.Sprintf("primitive r%d ocf:systole:Dummy\n", r)
			if r > 0 && r < tied {
				text += fmt.Sprintf("order o%d r0 r%d\n", r, r)
			}
		}
		s, err := New(cluster(t, []string{"a", "b", "c"}, text), now, Options{Depth: 1})
		if err != nil {
			t.Fatal(err)
		}
		if got := s.parts != nil; got != want {
			t.Errorf("%d of 40 resources are tied: divided %t, want %t", tied, got, want)
		}
	}
}
