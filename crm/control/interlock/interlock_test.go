package interlock

import (
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/planning/transition"
)

func tiesOf(t *testing.T, text string) *Ties {
	d := clitext.NewDraft(nil)
	const base = "node 1: a\nnode 2: b\nprimitive x ocf:t:T\nprimitive y ocf:t:T\nprimitive z ocf:t:T utilization cpu=1\n"
	if err := d.Load(base+text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	return Read(effective.Read(cib.Empty().Root().WithChildren(d.Configuration()), time.Time{}))
}

// action reads "start x a" or "stonith a". A migration goes to b.
func action(text string) *transition.Action {
	words := strings.Fields(text)
	a := &transition.Action{Kind: transition.KindCluster, Task: words[0], Key: text, Node: words[len(words)-1]}
	if len(words) == 3 {
		a.Kind, a.Resource = transition.KindResource, &transition.Resource{ID: words[1]}
		a.Attributes = []cib.Attr{{Name: "CRM_meta_migrate_source", Value: a.Node}, {Name: "CRM_meta_migrate_target", Value: "b"}}
	}
	return a
}

// A plan is chains of actions, such as "stop x a > start x b, monitor y a". Those with "!" must be withheld.
func TestWithhold(t *testing.T) {
	const (
		ordered = "order o Mandatory: x y"
		cloned  = "clone xs x meta interleave=true\norder o Mandatory: xs y"
	)
	for name, c := range map[string]struct{ config, running, plan string }{
		"unrelated":          {"", "start x a", "stop y a > start y b"},
		"I1 a probe":         {ordered, "monitor x a", "!monitor x a, monitor x b, start y a"},
		"I1 a shutdown":      {"", "stop x a", "!do_shutdown a, do_shutdown b"},
		"I1 a target":        {"", "migrate_to x a", "!monitor x b"},
		"I2 another node":    {"", "stop x a", "!start x b, monitor x b"},
		"I2 a clone":         {"group g x y\nclone gs g", "notify y a", "!start x b"},
		"I3 dependents":      {"group g x y z", "stop x a", "!start z b, stop y a"},
		"I3 optional":        {"order o Optional: x y", "promote x a", "!start y b"},
		"I3 siblings":        {ordered + "\norder p Mandatory: x z", "start y a", "stop z a > start z a, monitor x a"},
		"I3 advice":          {"colocation c 100: y x", "start x a", "start y a"},
		"I4 down":            {ordered, "start y a", "!stop x b"},
		"I4 up here":         {cloned, "stop y a", "!start x a"},
		"I4 up elsewhere":    {cloned, "start y a", "start x b"},
		"I4 optional":        {"order o Optional: x y", "stop y a", "stop x a > start x a"},
		"I5 apart":           {"colocation c -inf: x y", "migrate_to x a", "!start y b"},
		"I5 apart elsewhere": {"colocation c -inf: x y", "start x a", "start y b"},
		"I5 serialized":      {"order o Serialize: x y z", "start z a", "!stop x b"},
		"I6 capacity":        {"property placement-strategy=balanced", "migrate_to x a", "!start z b, start y b"},
		"I6 no strategy":     {"", "migrate_to x a", "start z b"},
		"I7 successors":      {"", "stop x a", "!stop x a > !start y a > !monitor y a"},
		"I8 half a move":     {ordered, "promote x b", "!stop y a > !start y b"},
		"I8 a dependent":     {"colocation c inf: y x", "monitor x b", "!monitor x b > !start x b, !start y b"},
		"I8 a primary":       {"colocation c inf: y x", "monitor y a", "!stop y a, !start x b"},
		"I8 a shared clone":  {cloned + "\norder p Mandatory: xs z", "start y a", "stop z b > !stop x b, start z a"},
		"I9 it is back":      {"", "stonith b", "!stop x a > !start x b"},
		"I9 a fencing":       {"", "stonith b", "!stonith b > !start x a, stop x a"},
		"I10 a lost node":    {"", "stop x a", "!stop x a > stonith lost > start y a"},
		"I10 another node":   {"", "stop x a", "!stop x a > !stonith b"},
		"I11 aside":          {cloned, "aside stop x b", "stop x a > start x a > start y a"},
		"I11 its node":       {cloned, "aside stop x b", "!start y b"},
	} {
		var g transition.Graph
		var want, got []string
		for chain := range strings.SplitSeq(c.plan, ", ") {
			var inputs []transition.ActionID
			for text := range strings.SplitSeq(chain, " > ") {
				text, withheld := strings.CutPrefix(text, "!")
				if !withheld {
					want = append(want, text)
				}
				a := action(text)
				a.ID = transition.ActionID(len(g.Synapses) + 1)
				g.Synapses = append(g.Synapses, transition.Synapse{Action: a, Inputs: inputs})
				inputs = []transition.ActionID{a.ID}
			}
		}
		text, aside := strings.CutPrefix(c.running, "aside ")
		rest, waits := tiesOf(t, c.config).Withhold(&g, []Running{{Action: action(text), Aside: aside}}, func(node string) bool { return node == "lost" })
		run := transition.NewRun(rest)
		for a := range run.Ready(time.Time{}) {
			got = append(got, a.Key)
			run.Confirm(a.ID, transition.Succeeded)
		}
		if !slices.Equal(got, want) || len(waits)+len(got) != len(g.Synapses) {
			t.Errorf("%s: %q is carried out and %d wait, want %q", name, got, len(waits), want)
		}
	}
}

func TestIndependentClone(t *testing.T) {
	for meta, want := range map[string]bool{
		"interleave=true": true, "interleave=false": false, "interleave=true notify=true": false, "interleave=true ordered=true": false,
		"interleave=true promotable=true": false, "interleave=true globally-unique=true": false, "interleave=true clone-max=2": false,
	} {
		if got := tiesOf(t, "node 3: c\nclone xs x meta "+meta).IndependentClone("x") != nil; got != want {
			t.Errorf("%s: %t", meta, got)
		}
	}
}
