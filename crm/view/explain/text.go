package explain

import (
	"fmt"
	"strings"

	"systole/crm/view/display"
	"systole/resources/plaintext"
)

// width is the column at which text is wrapped. Commands are not wrapped, because people copy them.
const width = 80

// String formats the answer for a terminal: first what is wrong and its remedy, then how each node was judged.
func (a Answer) String() string {
	var b strings.Builder
	for _, wait := range a.Waits {
		writeWrapped(&b, "", wait)
	}
	for _, p := range a.Problems {
		if p.Command == "crm explain "+a.Resource { // do not advise the command that the user has just run
			p.Remedy = ""
		}
		b.WriteString(p.String() + "\n")
	}
	if !strings.Contains(b.String(), a.Pair) { // a.Pair describes a two-node cluster; it may be empty, or printed above already
		b.WriteString(a.Pair + "\n") // not wrapped, because it contains a command
	}
	if len(a.Findings) == 0 {
		a.accounts(&b)
		for _, s := range a.Blocking {
			writeWrapped(&b, "", s)
		}
		a.remedies(&b)
		return b.String()
	}
	for _, f := range a.Findings {
		writeWrapped(&b, "", f.title())
		for _, cause := range f.Causes {
			writeWrapped(&b, "  ", cause)
		}
	}
	a.remedies(&b)
	writeWrapped(&b, "", "In detail:")
	a.accounts(&b)
	return b.String()
}

func (f Finding) title() string {
	state := f.State
	if len(f.Resources) > 1 {
		for one, many := range map[string]string{"is ": "are ", "has ": "have "} {
			if rest, yes := strings.CutPrefix(f.State, one); yes {
				state = many + rest
			}
		}
	}
	return plaintext.Some(f.Resources, namesShown) + " " + state + ":"
}

func (a Answer) accounts(b *strings.Builder) {
	for _, x := range a.Accounts {
		b.WriteString(x.String())
	}
}

func (a Answer) remedies(b *strings.Builder) {
	for _, f := range a.Fencings {
		if f.Command == "" {
			continue
		}
		writeWrapped(b, "", "If the cluster keeps waiting for "+f.Node+", make sure that the node is powered off, and only then confirm the fencing:")
		fmt.Fprintf(b, "    %s\n", display.OneLine(f.Command))
	}
	for _, s := range a.Suggestions {
		aim := "To run " + a.Resource
		if s.Promoted {
			aim = "To promote " + a.Resource
		}
		writeWrapped(b, "", aim+" on "+s.Node+", "+s.Text+":")
		fmt.Fprintf(b, "    %s\n", display.OneLine(s.Command))
	}
	for _, n := range a.Unsolved {
		switch {
		case n == "" && a.Incomplete:
			writeWrapped(b, "", "None of the simulated changes would start "+a.Resource+", but not every possible change was simulated.")
		case n == "":
			writeWrapped(b, "", "No single change would start "+a.Resource+".")
		case a.Incomplete:
			writeWrapped(b, "", "None of the simulated changes would move "+a.Resource+" to "+n+", but not every possible change was simulated.")
		default:
			writeWrapped(b, "", "No single change would move "+a.Resource+" to "+n+".")
		}
	}
}

func (a Account) String() string {
	var b strings.Builder
	writeWrapped(&b, "", a.Resource+": "+strings.Join(a.Now, ", "))
	for _, p := range a.Planned {
		writeWrapped(&b, "  ", "planned: "+p)
	}
	if a.Node != "" || len(a.Nodes) == 0 { // for an unplaced resource, the lines of the nodes give the reasons
		writeWrapped(&b, "  ", "why: "+a.Why)
	}
	if a.RoleWhy != "" {
		writeWrapped(&b, "  ", "role: "+a.RoleWhy)
	}
	for _, n := range a.Nodes {
		mark := "  "
		if n.Chosen {
			mark = "* "
		}
		verdict := n.Verdict
		mentionsScore := strings.Contains(strings.TrimPrefix(verdict, a.Resource+" "), n.Score) // skip digits in the name
		if n.Score != "" && !mentionsScore {
			verdict += " (score " + n.Score + ")"
		}
		writeWrapped(&b, "  "+mark, n.Node+": "+verdict)
		for _, r := range n.Reasons {
			if !strings.Contains(n.Verdict, r.Text) {
				writeWrapped(&b, "      ", r.Text)
			}
		}
	}
	return b.String()
}

// writeWrapped writes a text wrapped at width, with a hanging indent.
func writeWrapped(b *strings.Builder, indent, text string) {
	for _, line := range plaintext.Wrap(strings.Fields(display.OneLine(text)), width, indent, strings.Repeat(" ", len(indent)+2)) {
		b.WriteString(line + "\n")
	}
}
