package console

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"systole/crm/api"
	"systole/crm/display"
	"systole/crm/pair"
)

// problemsOf says what is wrong, worst first, and what happens about each.
func problemsOf(b display.Board, st api.Status, p Picture) []Problem {
	var all []Problem
	add := func(x Problem) { all = append(all, x) }
	warnings := slices.Clone(st.Warnings)
	// said is the daemon's sentence about something, which is then not repeated.
	said := func(begins string) string {
		i := slices.IndexFunc(warnings, func(w string) bool { return strings.HasPrefix(w, begins) })
		if i < 0 {
			return ""
		}
		w := warnings[i]
		warnings = slices.Delete(warnings, i, i+1)
		return w
	}
	switch {
	case st.Pair != nil && st.Pair.Trouble:
		x := Problem{Level: Bad, What: "Node " + st.Node + " of the pair is " + st.Pair.State, Then: st.Pair.Sentence}
		if st.Pair.State == pair.ShownAlone {
			x.Level = Warn
		}
		said(x.Then)
		add(x)
	case !b.Quorum:
		add(Problem{Level: Bad, What: "There is no majority of nodes", Then: "Nothing is started or moved until enough nodes are back. What other nodes run is shown as it was last known."})
	}
	for _, n := range b.Nodes {
		switch {
		case lost(n):
			add(Problem{Level: Bad, What: "Node " + n.Name + " is lost", Then: afterLoss(n, said("Node "+n.Name+" is lost"), p.Work), Node: n.Name})
		case !n.Clean:
			add(Problem{Level: Bad, What: "Node " + n.Name + " must be fenced", Then: n.Why, Node: n.Name})
		case !n.Online && n.Kind == "member" && n.State != "pending":
			add(Problem{Level: Warn, What: "Node " + n.Name + " is off", Then: "It runs nothing. Switch it on when you want it back.", Node: n.Name})
		}
	}
	told := map[string]bool{}
	for _, f := range b.Failures {
		x := failureOf(b, f)
		told[f.Resource] = told[f.Resource] || x.Level == Bad
		add(x)
	}
	for _, r := range p.Rows {
		if r.Kind == "primitive" && r.Level == Bad && !told[r.ID] && r.State == nowhere {
			add(Problem{Level: Bad, What: r.ID + " runs nowhere", Then: "Ask why to see what keeps it from each node.", Resource: r.ID})
		}
	}
	if b.Maintenance {
		add(Problem{Level: Warn, What: "The cluster is in maintenance", Then: "Nothing is started, stopped or checked until it ends."})
	}
	if b.StopAll {
		add(Problem{Level: Warn, What: "All resources are stopped on purpose", Then: "The property stop-all-resources keeps them so."})
	}
	for _, w := range append(warnings, b.Danger) {
		if w != "" {
			add(Problem{Level: Warn, What: sentence(w)})
		}
	}
	slices.SortStableFunc(all, func(a, b Problem) int { return slices.Index(levels, b.Level) - slices.Index(levels, a.Level) })
	return all
}

// sentence begins with a capital.
func sentence(text string) string {
	_, first := utf8.DecodeRuneInString(text)
	return strings.ToUpper(text[:first]) + text[first:]
}

// afterLoss is what happens about a lost node.
func afterLoss(n display.NodeState, said string, w Work) string {
	for _, sep := range []string{" is lost, and ", ". "} { // before it stands the problem itself
		if _, rest, ok := strings.Cut(said, sep); ok {
			return sentence(rest)
		}
	}
	if slices.ContainsFunc(w.Steps, func(s Step) bool { return s.Text == n.Name+" is being fenced" }) {
		return "It is being fenced. What it ran starts elsewhere as soon as that is confirmed."
	}
	if !n.ProofBy.IsZero() {
		return "What it ran can start elsewhere from " + n.ProofBy.UTC().Format("15:04:05 UTC") + " on."
	}
	return "What it ran starts elsewhere once it is certain that it runs there no more."
}

func failureOf(b display.Board, f display.Operation) Problem {
	id, _, _ := strings.Cut(f.Resource, ":")
	x := Problem{Level: Warn, Resource: id, Node: f.Node, Since: f.Time, Failure: true}
	x.What = fmt.Sprintf("%s failed on %s: %s said %q", id, f.Node, f.Operation, f.Result)
	if f.Reason != "" {
		x.What += " (" + f.Reason + ")"
	}
	var on []string
	for _, r := range b.Resources {
		if r.ID != id {
			continue
		}
		for _, i := range r.Instances {
			switch {
			case i.Blocked:
				x.Level, x.Then = Bad, "The cluster leaves it alone until somebody cleans it up."
				return x
			case i.Failed || i.Doing == "start" || i.Doing == "stop":
				x.Level, x.Then = Bad, "The cluster recovers it."
				return x
			case active(i) && !slices.Contains(on, i.Node):
				on = append(on, i.Node)
			}
		}
		if len(on) == 0 && !r.Disabled {
			x.Level, x.Then = Bad, "It runs nowhere now. Ask why to see what keeps it from each node."
			return x
		}
	}
	switch {
	case slices.Contains(on, f.Node):
		x.Then = "It runs again on " + f.Node + ". Clean up when the cause is gone."
	case len(on) > 0:
		x.Then = "It runs on " + strings.Join(on, ", ") + " now. Clean up to let it return to " + f.Node + "."
	}
	return x
}
