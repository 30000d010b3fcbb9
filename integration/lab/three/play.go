package three

import (
	"slices"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/scenario"
)

// buildWithin is how long it may take to set up a site. With shell agents it has taken three minutes.
const buildWithin = 8 * time.Minute

// storyTime is how long a site with one fault takes on the reference machine.
const storyTime = 90 * time.Second

// Play tests the first variant. The suite lamp calls it if this computer is too small for six machines.
func Play(t *testing.T, l *lab.Lab) { playStory(t, l, variants[0], (*site).play) }

// playStory sets up a site and plays faults on it.
func playStory(t *testing.T, l *lab.Lab, v variant, play func(*site, *scenario.Story)) {
	t.Helper()
	if !l.TimeFor(t, "the site of three machines", storyTime) {
		return
	}
	s, err := newSite(l, v)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := l.Within(t.Context(), buildWithin)
	defer cancel()
	if err := s.Build(ctx, t.Logf); err != nil {
		l.GiveUp(t, "the site: %v", err)
	}
	begun := scenario.Begin(t, s.Site)
	play(s, begun)
	begun.End()
}

// play injects the faults, one after another.
func (s *site) play(t *scenario.Story) {
	written := func() *lab.Node { return t.Active(s.single[0]) }
	t.Play(t.PowerCut("the machine that is written to", written(), newStorage))
	t.Play(t.PowerCut("a machine that only shows pages", s.idle(t), byCheck))
	t.Play(t.Kill("a machine that only shows pages", s.idle(t), "nginx", byCheck))
	t.Play(t.Kill("the machine that is written to", written(), "mariadbd", newStorage, s.Nodes...))
	t.Play(t.Standby(written(), newStorage))
	t.Play(t.ColdStart(scenario.Targets{}))
}

// idle returns a machine that runs no single resource. If there is none, it returns one that does not run the first
// of them.
func (s *site) idle(t *scenario.Story) *lab.Node {
	var busy []*lab.Node
	for _, resource := range s.single {
		busy = append(busy, t.Active(resource))
	}
	for _, taken := range [][]*lab.Node{busy, busy[:1]} {
		for _, n := range s.Nodes {
			if !slices.Contains(taken, n) {
				return n
			}
		}
	}
	panic("three machines, and all have the first resource")
}
