package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clipperhouse/displaywidth"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/control/pair"
	"systole/crm/view/display"
	"systole/crm/view/verdict"
)

// These are the dimensions of the smallest usable screen.
const (
	minWidth  = 40
	minHeight = 12
)

// View renders the screen: a header, the problems, the table, the sections that fit, and a footer.
func (m Model) View(width, height int) []Line {
	if width < minWidth || height < minHeight {
		return []Line{line(Plain, cut(fmt.Sprintf("needs %d x %d", minWidth, minHeight), width))}
	}
	top := m.header(width)
	if m.page != nil {
		return append(top, m.page.view(width, height-len(top))...)
	}
	if m.snapshot == nil {
		return append(top, nil, line(Quiet, "q quit"))
	}
	bottom := m.footer(width, height/2)
	top = append(top, m.problems(width, (height-len(top)-len(bottom))*2/5)...)
	if p := m.snapshot.Status.Pair; p != nil && m.unreachableSince.IsZero() {
		top = append(top, line(Plain, cut(clean("Pair: "+pair.Describe(p.State, p.Peer)), width)))
	}
	if m.snapshot.Failover != "" && m.unreachableSince.IsZero() {
		top = append(top, line(Plain, cut(clean("Failover: "+m.snapshot.Failover), width)))
	}
	room := height - len(top) - len(bottom)
	sections := m.sections(width)
	sectionLines := 0
	for _, s := range sections[:len(sections)-1] { // past events get only the room that the table leaves
		if len(s.lines) > 0 {
			sectionLines += len(s.lines) + 1
		}
	}
	table := m.table(width, max(room-sectionLines, room*2/3))
	if !m.unreachableSince.IsZero() {
		table = styled(Quiet, plain(table))
	}
	room -= len(table)
	out := append(top, table...)
	for _, s := range sections {
		lines := s.view(width, room)
		room -= len(lines)
		out = append(out, lines...)
	}
	for ; room > 0; room-- {
		out = append(out, nil)
	}
	return append(out, bottom...)
}

// header renders the title bar, and the notices on the cluster as a whole.
func (m Model) header(width int) []Line {
	clock := m.now.Format(time.TimeOnly)
	if width >= 2*minWidth {
		clock += m.now.Format(" MST")
	}
	if m.snapshot == nil {
		title := Line{{fit("crm monitor", width-len(clock)), Selected}, {clock, Selected}}
		if m.unreachableSince.IsZero() {
			return []Line{title, line(Plain, "Asking the cluster...")}
		}
		return append([]Line{title}, styled(Alert, clipped(m.unreachableNotice(), width, noticeLines))...)
	}
	board, st := m.snapshot.Board, m.snapshot.Status
	online := 0
	for _, n := range board.Nodes {
		if n.Online {
			online++
		}
	}
	name := cmp.Or(st.Cluster, "cluster")
	dc := "no DC"
	if board.DC != "" {
		dc = "DC " + board.DC
	}
	state := fmt.Sprintf("%s  %d of %d nodes online", dc, online, len(board.Nodes))
	if slices.ContainsFunc(board.Nodes, func(n display.NodeState) bool { _, isStale := m.staleReason(n.Name); return isStale }) {
		state = "only " + st.Node + " is known to be online"
	}
	text := fmt.Sprintf(" %s  %s", cut(clean(name), width/3), clean(state))
	out := []Line{{{fit(displaywidth.TruncateString(text, width-len(clock)-2, ""), width-len(clock)-1), Selected}, {clock + " ", Selected}}}
	if !m.unreachableSince.IsZero() {
		out = append(out, styled(Alert, clipped(m.unreachableNotice(), width, noticeLines))...)
	}
	if m.unreachableSince.IsZero() && m.snapshot.State == verdict.OK {
		out = append(out, styled(Good, clipped(m.snapshot.Headline, width, 1))...)
	}
	if m.unreachableSince.IsZero() && m.snapshot.Farm != "" {
		out = append(out, styled(Plain, clipped(m.snapshot.Farm, width, 1))...)
	}
	if board.Danger != "" {
		out = append(out, styled(Warning, clipped("Data is not protected: "+board.Danger, width, noticeLines))...)
	}
	return out
}

func (m Model) unreachableNotice() string {
	text := fmt.Sprintf("No answer since %s (%s)", m.unreachableSince.Format(time.TimeOnly), problem.Length(m.now.Sub(m.unreachableSince)))
	if m.snapshot != nil {
		text += ", so the data below is stale"
	}
	return text + ": " + m.unreachableReason
}

// noticeLines limits the height of one notice, to leave room for the table.
const noticeLines = 2

// clipped wraps a text, and truncates it to height lines.
func clipped(text string, width, height int) []string {
	lines := wrap(text, width)
	if len(lines) > height && height > 0 {
		lines[height-1] = displaywidth.TruncateString(lines[height-1]+" ...", width, "...")
	}
	return lines[:min(len(lines), max(height, 0))]
}

func styled(style Style, texts []string) (lines []Line) {
	for _, t := range texts {
		lines = append(lines, line(style, t))
	}
	return lines
}

// section is a titled list below the table. more says how to see all of it.
type section struct {
	title string
	more  string
	lines []Line
}

// view renders the section in at most height lines. An empty section has no heading either.
func (s section) view(width, height int) []Line {
	if len(s.lines) == 0 || height < 2 {
		return nil
	}
	out := []Line{line(Quiet, "-- "+s.title+" "+strings.Repeat("-", max(width-displaywidth.String(s.title)-4, 0)))}
	for i, l := range s.lines {
		if len(out) == height-1 && i < len(s.lines)-1 {
			return append(out, line(Quiet, fmt.Sprintf("   and %d more (%s)", len(s.lines)-i, s.more)))
		}
		out = append(out, l)
	}
	return out
}

// within cuts a line at the screen's edge.
func (l Line) within(width int) Line {
	var out Line
	for _, s := range l {
		w := displaywidth.String(s.Text)
		if w > width {
			return append(out, Span{displaywidth.TruncateString(s.Text, width, ""), s.Style})
		}
		out, width = append(out, s), width-w
	}
	return out
}

func (m Model) sections(width int) []section {
	return []section{
		{"now", "crm cluster status", wrapLines(m.pendingActions(), width)},
		{"load balancing", "press b", wrapLines(m.balancing(), width)},
		{"lately", "press v", wrapLines(m.recentEvents(), width)},
	}
}

func wrapLines(lines []Line, width int) []Line {
	var out []Line
	for _, l := range lines {
		out = append(out, styled(l[0].Style, wrap(l.String(), width))...)
	}
	return out
}

// pendingActions renders the actions in progress, with their deadlines.
func (m Model) pendingActions() []Line {
	var out []Line
	add := func(style Style, format string, args ...any) {
		out = append(out, line(style, " "+fmt.Sprintf(format, args...)))
	}
	t := m.snapshot.Status.Transition
	for _, w := range t.Waiting {
		add(Alert, "the DC is waiting for %s", w)
	}
	for _, a := range t.Awaited {
		text := a.Task
		if a.Resource != "" {
			text += " of " + a.Resource
		}
		text += " on " + a.Node
		if !a.Since.IsZero() {
			text += ", since " + problem.Length(m.now.Sub(a.Since))
		}
		if !a.Until.IsZero() {
			text += ", at most until " + a.Until.Local().Format(time.TimeOnly)
		}
		add(Plain, "%s", text)
	}
	for _, n := range m.snapshot.Board.Nodes {
		if n.Leaving && n.Online {
			add(Plain, "%s is leaving", n.Name)
		}
	}
	if len(out) == 0 && t.State == api.TransitionRunning {
		add(Plain, "a transition is running")
	}
	return out
}

// failures renders the recorded resource failures and the fencing history.
func (m Model) failures() []Line {
	if m.snapshot == nil {
		return nil
	}
	at := m.timestamp
	var out []Line
	for _, f := range m.snapshot.Board.Fencing {
		switch {
		case f.State == "pending":
			out = append(out, line(Alert, fmt.Sprintf(" fencing of %s (%s) is in progress, requested by %s", f.Target, f.Action, f.Origin)))
		case f.Cancelled:
			out = append(out, line(Plain, fmt.Sprintf(" %sfencing of %s was cancelled: %s", at(f.Completed), f.Target, f.Reason)))
		case f.State == "failed":
			out = append(out, line(Alert, fmt.Sprintf(" %sfencing of %s FAILED: %s", at(f.Completed), f.Target, f.Reason)))
		}
	}
	for _, f := range m.snapshot.Board.Failures {
		text := fmt.Sprintf(" %s%s: %s on %s: %s", at(f.Time), f.Resource, f.Operation, f.Node, f.Result)
		if f.Reason != "" {
			text += " (" + f.Reason + ")"
		}
		out = append(out, line(Alert, text))
	}
	for _, f := range m.snapshot.Board.Fencing {
		if f.State == "success" {
			out = append(out, line(Plain, fmt.Sprintf(" %s%s was fenced (%s) by %s", at(f.Completed), f.Target, f.Action, f.By)))
		}
	}
	if !m.snapshot.Board.FencingKnown {
		out = append(out, line(Alert, " the fencing history could not be read"))
	}
	return out
}

// timestamp formats t as a time if it is today, and otherwise as a date, with a trailing space.
func (m Model) timestamp(t time.Time) string {
	switch {
	case t.IsZero():
		return ""
	case t.Local().Format(time.DateOnly) == m.now.Local().Format(time.DateOnly):
		return t.Local().Format(time.TimeOnly) + " "
	}
	return t.Local().Format(time.DateOnly) + " "
}

func (m Model) recentEvents() []Line {
	var out []Line
	for _, e := range slices.Backward(m.snapshot.Events) {
		style := Plain
		if e.Warning {
			style = Warning
		}
		out = append(out, line(style, " "+m.timestamp(e.Time)+e.Text))
	}
	return out
}

// footer renders the confirmation, the search line, or the selection with the key help.
func (m Model) footer(width, height int) []Line {
	if q := m.confirmation; q != nil {
		out := []Line{line(Selected, fit(" "+q.text, width))}
		if q.waiting != 0 {
			return append(out, line(Plain, "Finding out what would happen..."), line(Quiet, "any key: no"))
		}
		var texts []string
		for _, l := range q.lines {
			texts = append(texts, wrap(l, width)...)
		}
		if maxLines := height - 2; len(texts) > maxLines {
			texts = append(texts[:maxLines-1:maxLines-1], fmt.Sprintf("  and %d more lines", len(texts)-maxLines+1))
		}
		out = append(out, styled(Plain, texts)...)
		if q.refused {
			return append(out, line(Quiet, "This cannot be done. Press any key to go back."))
		}
		return append(out, line(Alert, "y: confirm    any other key: cancel"))
	}
	if m.filter.typing {
		return []Line{line(Plain, cut("Search: "+m.filter.text+"_", width)), line(Quiet, "enter: keep filter    esc: show all")}
	}
	status := line(Quiet, cut(clean(m.selectionLine()), width))
	if m.message != "" {
		status = line(Alert, cut(clean(m.message), width))
	}
	keys := "? keys  / search  ! only problems  e explain  + start  - stop  c clean up  q"
	return []Line{status, line(Quiet, displaywidth.TruncateString(keys, width, ""))}
}

// selectionLine names the selected resource and node, and the resource's problem if it has one.
func (m Model) selectionLine() string {
	for _, r := range m.snapshot.Board.Resources {
		if r.ID == m.resource {
			text := r.ID
			if r.Agent != "" {
				text += " (" + r.Agent + ")"
			}
			if p, hasProblem := problem.Of(m.snapshot.Problems, r.ID); hasProblem {
				return r.ID + " and node " + m.node + "  ! " + p.Summary
			}
			return text + " and node " + m.node
		}
	}
	return "node " + m.node
}

func (p *page) view(width, height int) []Line {
	var texts []string
	if p.waiting != 0 {
		texts = []string{"Asking..."}
	}
	for _, l := range p.lines[min(p.top, len(p.lines)):] {
		texts = append(texts, wrap(l, width)...)
		if len(texts) > height {
			break
		}
	}
	room := height - 2
	out := []Line{line(Quiet, cut("-- "+clean(p.title)+" "+strings.Repeat("-", max(width-displaywidth.String(clean(p.title))-4, 0)), width))}
	for i := range room {
		if i < len(texts) {
			out = append(out, line(Plain, texts[i]))
		} else {
			out = append(out, nil)
		}
	}
	keys := "q back"
	if len(texts) > room || p.top > 0 {
		keys = fmt.Sprintf("q back  up/down scroll (line %d of %d)", p.top+1, len(p.lines))
	}
	return append(out, line(Quiet, keys))
}

// frozen sets the clock back to the last poll, so that a dumb terminal is not redrawn just because time passes.
func (m Model) frozen() Model {
	if !m.unreachableSince.IsZero() {
		m.now = m.unreachableSince
	} else if !m.polledAt.IsZero() {
		m.now = m.polledAt
	}
	return m
}
