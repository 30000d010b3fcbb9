package monitor

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/api/problem"
	"systole/crm/view/incident"
)

// This file shows the daemon's problems, grouped into incidents (a problem with its causes). They appear above the table as far
// as there is room, and in full on a page.

// othersShown is how many problems after the worst get a line above the table.
const othersShown = 2

// problems renders the worst problem with its cause and remedy, and the next headlines, in at most height lines.
func (m Model) problems(width, height int) []Line {
	all := incident.Group(m.snapshot.Problems)
	if len(all) == 0 {
		return nil
	}
	worst, others := all[0].Problem, all[1:]
	headline := m.headline(worst)
	if n := len(all[0].Causes); n > 1 {
		headline += fmt.Sprintf("; %d causes (press p)", n)
	}
	out := styled(styleOf(worst), clipped(headline, width, min(max(height, 1), noticeLines)))
	// The remedy comes before the cause and the other incidents when lines are scarce.
	cause, remedy := causeAndRemedy(all[0], width, height-len(out)-min(len(others), 1))
	room := height - len(out) - len(remedy)
	// The other incidents leave noticeLines for the cause, but get one line if there is any room.
	othersListed := min(len(others), othersShown, max(room-noticeLines, min(room, 1)))
	if cause != "" {
		out = append(out, styled(Plain, clipped("  "+cause, width, room-othersListed))...)
	}
	out = append(out, styled(Plain, remedy)...)
	for i, p := range others[:max(othersListed, 0)] {
		more := ""
		if i == othersListed-1 && othersListed < len(others) {
			more = fmt.Sprintf("  and %d more (press p)", len(others)-othersListed)
		}
		out = append(out, append(line(styleOf(p.Problem), clipped(m.headline(p.Problem), width-len(more), 1)[0]), Span{more, Quiet}))
	}
	return out
}

// causeAndRemedy returns the texts for the root cause of an incident. The remedy includes its command only if all of it
// fits in height, because the rest of the remedy says when the command is safe.
func causeAndRemedy(inc incident.Incident, width, height int) (cause string, remedy []string) {
	root := inc.Causes[0]
	advice := incident.AdviceOn(root)
	remedyAt := 0 // the sentences before it describe the cause
	if root.Remedy != "" {
		remedyAt = len(advice.Sentences) - 1
	}
	if root.ID() != inc.ID() {
		cause = root.Summary + ". "
	}
	cause = strings.TrimSpace(cause + strings.Join(advice.Sentences[:remedyAt], " "))
	text := "  " + strings.Join(advice.Sentences[remedyAt:], " ")
	withCommand := slices.Concat(wrap(text, width), wrap("  "+advice.Place, width), wrap("      "+advice.Command, width))
	if advice.Command == "" || len(withCommand) > height {
		return cause, clipped(text, width, height)
	}
	return cause, withCommand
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

func (m Model) problemsInFull() (lines []string) {
	if m.snapshot == nil {
		return nil
	}
	for _, in := range incident.Group(m.snapshot.Problems) {
		lines = append(lines, strings.Split(incident.Layout{Now: m.now}.Text(in), "\n")...)
	}
	for _, w := range problem.Unquoted(m.snapshot.Problems, m.snapshot.Status.Warnings) {
		lines = append(lines, "Note: "+w)
	}
	return lines
}

// staleReason reports whether the known state of a node is out of date, and returns the problem that causes this.
func (m Model) staleReason(node string) (problem.Problem, bool) {
	return problem.Obscuring(m.snapshot.Problems, m.snapshot.Status.Node, node)
}
