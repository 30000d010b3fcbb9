package monitor

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/problem"
	"systole/crm/view/incident"
)

// This file shows the daemon's problems: above the table as far as there is room, and in full on a page.

// othersShown is how many problems after the worst get a line above the table.
const othersShown = 2

// problems are the worst problem with its cause and remedy, and the headlines of the next ones, in at most so many lines.
func (m Model) problems(width, height int) []Line {
	all := incident.Group(m.facts.Problems)
	if len(all) == 0 {
		return nil
	}
	worst, others := all[0].Problem, all[1:]
	out := styled(styleOf(worst), clipped(m.headline(worst), width, min(max(height, 1), noticeLines)))
	// The command comes before the cause and the other incidents when lines are scarce.
	advice := incident.AdviceOn(all[0].Causes[0])
	if root := all[0].Causes[0]; root.ID() != worst.ID() {
		advice.Sentences = slices.Insert(advice.Sentences, 0, root.Summary+".")
	}
	var command []string
	if advice.Command != "" {
		command = slices.Concat(wrap("  "+advice.Place, width), wrap("      "+advice.Command, width))
	}
	if len(command) >= height-len(out) {
		command = nil
	}
	room := height - len(out) - len(command)
	listed := min(len(others), othersShown, max(room-noticeLines, min(room, 1)))
	if advice.Sentences != nil {
		out = append(out, styled(Plain, clipped("  "+strings.Join(advice.Sentences, " "), width, room-listed))...)
	}
	out = append(out, styled(Plain, command)...)
	for i, p := range others[:max(listed, 0)] {
		more := ""
		if i == listed-1 && listed < len(others) {
			more = fmt.Sprintf("  and %d more (press p)", len(others)-listed)
		}
		out = append(out, append(line(styleOf(p.Problem), clipped(m.headline(p.Problem), width-len(more), 1)[0]), Span{more, Quiet}))
	}
	return out
}

func (m Model) headline(p problem.Problem) string {
	text := strings.ToUpper(string(p.Severity)) + ": " + p.Summary
	if !p.Since.IsZero() {
		text += " (for " + problem.Length(m.now.Sub(p.Since)) + ")"
	}
	return text
}

func styleOf(p problem.Problem) Style {
	if p.Severity == problem.Critical {
		return Alert
	}
	return Warning
}

// problemsInFull are the lines of the page of problems.
func (m Model) problemsInFull() (lines []string) {
	if m.facts == nil {
		return nil
	}
	for _, in := range incident.Group(m.facts.Problems) {
		lines = append(lines, strings.Split(incident.Layout{Now: m.now}.Text(in), "\n")...)
	}
	for _, w := range problem.Unquoted(m.facts.Problems, m.facts.Status.Warnings) {
		lines = append(lines, "Note: "+w)
	}
	return lines
}

// obscuring is the problem because of which all that is known of a node is old.
func (m Model) obscuring(node string) (problem.Problem, bool) {
	return problem.Obscuring(m.facts.Problems, m.facts.Status.Node, node)
}
