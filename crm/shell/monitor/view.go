package monitor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clipperhouse/displaywidth"
	"systole/crm/api"
)

// The smallest screen that makes sense.
const (
	leastWidth  = 40
	leastHeight = 12
)

// View are the lines of a screen, at most as many and as wide as it is.
func (m Model) View(width, height int) []Line {
	if width < leastWidth || height < leastHeight {
		return []Line{line(Plain, cut(fmt.Sprintf("needs %d x %d", leastWidth, leastHeight), width))}
	}
	top := m.top(width)
	if m.page != nil {
		return append(top, m.page.view(width, height-len(top))...)
	}
	if m.facts == nil {
		return append(top, nil, line(Quiet, "q quit"))
	}
	bottom := m.bottom(width, height/2)
	room := height - len(top) - len(bottom)
	sections := m.sections(width)
	want := 0
	for _, s := range sections {
		if len(s.lines) > 0 {
			want += len(s.lines) + 1
		}
	}
	table := m.table(width, max(room-want, room*3/5))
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

// top says which cluster this is, and what is out of order as a whole.
func (m Model) top(width int) []Line {
	clock := m.now.Format(time.TimeOnly)
	if m.facts == nil {
		title := Line{{fit("crm monitor", width-len(clock)), Chosen}, {clock, Chosen}}
		if m.away.IsZero() {
			return []Line{title, line(Plain, "Asking the cluster...")}
		}
		return append([]Line{title}, alerts(width, m.absence())...)
	}
	b, st := m.facts.Board, m.facts.Status
	online := 0
	for _, n := range b.Nodes {
		if n.Online {
			online++
		}
	}
	dc := "no DC"
	if b.DC != "" {
		dc = "DC " + b.DC
	}
	name := st.Cluster
	if name == "" {
		name = "cluster"
	}
	text := clean(fmt.Sprintf(" %s  %s  %d of %d nodes online", cut(clean(name), width/3), dc, online, len(b.Nodes)))
	out := []Line{{{fit(displaywidth.TruncateString(text, width-len(clock)-2, ""), width-len(clock)-1), Chosen}, {clock + " ", Chosen}}}
	var wrong []string
	if !m.away.IsZero() {
		wrong = append(wrong, m.absence())
	}
	if p := st.Pair; p != nil && p.Trouble {
		wrong = append(wrong, strings.SplitAfter("Pair: "+p.String(), ". ")...) // so that the remedy is not cut off
	} else if p != nil {
		for _, l := range wrap("Pair: "+p.String(), width) {
			out = append(out, line(Plain, l))
		}
	}
	if !b.Quorum {
		wrong = append(wrong, "NO QUORUM: what other nodes run is shown as it was last known.")
	}
	if b.Maintenance {
		wrong = append(wrong, "Maintenance: nothing is started, stopped or repaired.")
	}
	if b.StopAll {
		wrong = append(wrong, "All resources are kept stopped (stop-all-resources).")
	}
	if b.Danger != "" {
		wrong = append(wrong, "Data is not protected: "+b.Danger)
	}
	return append(out, alerts(width, wrong...)...)
}

// absence says since when the cluster does not answer.
func (m Model) absence() string {
	text := fmt.Sprintf("No answer since %s (%s)", m.away.Format(time.TimeOnly), length(m.now.Sub(m.away)))
	if m.facts != nil {
		text += ", what stands here is from then"
	}
	return text + ": " + m.why
}

// noticeLines bounds one notice; the board matters more.
const noticeLines = 2

func alerts(width int, texts ...string) []Line {
	var out []Line
	for _, t := range texts {
		lines := wrap(t, width)
		if len(lines) > noticeLines {
			lines = lines[:noticeLines]
			lines[noticeLines-1] = displaywidth.TruncateString(lines[noticeLines-1]+" ...", width, "...")
		}
		for _, l := range lines {
			out = append(out, line(Alert, l))
		}
	}
	return out
}

// length is a time span in words short enough for a line.
func length(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%d s", int(max(d, 0).Round(time.Second).Seconds()))
	}
	return strings.TrimSuffix(d.Round(time.Second).String(), "0s")
}

// section is a part of the board below the table.
type section struct {
	title string
	more  string // the key that shows all of it
	lines []Line
}

// view is the section in at most so many lines; nothing where it has nothing to say.
func (s section) view(width, height int) []Line {
	if len(s.lines) == 0 || height < 2 {
		return nil
	}
	out := []Line{line(Quiet, "-- "+s.title+" "+strings.Repeat("-", max(width-displaywidth.String(s.title)-4, 0)))}
	for i, l := range s.lines {
		if len(out) == height-1 && i < len(s.lines)-1 {
			return append(out, line(Quiet, fmt.Sprintf("   and %d more: %s", len(s.lines)-i, s.more)))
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
		{"now", "crm cluster status", wrapped(m.waits(), width)},
		{"failures and fencing", "key f", wrapped(m.troubles(), width)},
		{"load balancing", "key b", wrapped(m.balancing(), width)},
		{"lately", "key v", wrapped(m.lately(), width)},
	}
}

// wrapped breaks lines of one style that are too wide.
func wrapped(lines []Line, width int) []Line {
	var out []Line
	for _, l := range lines {
		for _, text := range wrap(l.String(), width) {
			out = append(out, line(l[0].Style, text))
		}
	}
	return out
}

// waits are what the cluster does now, and until when it waits for it.
func (m Model) waits() []Line {
	var out []Line
	add := func(style Style, format string, args ...any) {
		out = append(out, line(style, " "+fmt.Sprintf(format, args...)))
	}
	t := m.facts.Status.Transition
	for _, w := range t.Waiting {
		add(Alert, "the DC waits for %s", w)
	}
	for _, a := range t.Awaited {
		text := a.Task
		if a.Resource != "" {
			text += " of " + a.Resource
		}
		text += " on " + a.Node
		if !a.Since.IsZero() {
			text += ", since " + length(m.now.Sub(a.Since))
		}
		if !a.Until.IsZero() {
			text += ", at most until " + a.Until.Local().Format(time.TimeOnly)
		}
		add(Plain, "%s", text)
	}
	for _, n := range m.facts.Board.Nodes {
		switch {
		case !n.ProofBy.IsZero():
			add(Alert, "%s is lost: what it ran starts elsewhere from %s", n.Name, n.ProofBy.Local().Format(time.TimeOnly))
		case !n.Clean:
			add(Alert, "%s is lost: what it ran starts elsewhere once it is fenced. %s", n.Name, n.Why)
		case n.Leaving && n.Online:
			add(Plain, "%s is leaving", n.Name)
		}
	}
	if len(out) == 0 && t.State == api.TransitionRunning {
		add(Plain, "a transition is running")
	}
	return out
}

// troubles are the failures that are remembered, and fencing.
func (m Model) troubles() []Line {
	if m.facts == nil {
		return nil
	}
	at := m.moment
	var out []Line
	for _, f := range m.facts.Board.Fencing {
		switch f.State {
		case "pending":
			out = append(out, line(Alert, fmt.Sprintf(" fencing of %s (%s) is under way, asked by %s", f.Target, f.Action, f.Origin)))
		case "failed":
			out = append(out, line(Alert, fmt.Sprintf(" %sfencing of %s FAILED: %s", at(f.Completed), f.Target, f.Reason)))
		}
	}
	for _, f := range m.facts.Board.Failures {
		text := fmt.Sprintf(" %s%s: %s on %s: %s", at(f.Time), f.Resource, f.Operation, f.Node, f.Result)
		if f.Reason != "" {
			text += " (" + f.Reason + ")"
		}
		out = append(out, line(Alert, text))
	}
	for _, f := range m.facts.Board.Fencing {
		if f.State == "success" {
			out = append(out, line(Plain, fmt.Sprintf(" %s%s was fenced (%s) by %s", at(f.Completed), f.Target, f.Action, f.By)))
		}
	}
	if !m.facts.Board.FencingKnown {
		out = append(out, line(Alert, " the history of fencing could not be read"))
	}
	return out
}

// moment is a time of today, or a day, with a blank behind it.
func (m Model) moment(t time.Time) string {
	switch {
	case t.IsZero():
		return ""
	case t.Local().Format(time.DateOnly) == m.now.Local().Format(time.DateOnly):
		return t.Local().Format(time.TimeOnly) + " "
	}
	return t.Local().Format(time.DateOnly) + " "
}

// lately are the newest events, newest first.
func (m Model) lately() []Line {
	var out []Line
	for _, e := range slices.Backward(m.facts.Events) {
		style := Plain
		if e.Warning {
			style = Alert
		}
		out = append(out, line(style, " "+m.moment(e.Time)+e.Text))
	}
	return out
}

// bottom is the question, or what the keys are about and which there are.
func (m Model) bottom(width, height int) []Line {
	if q := m.question; q != nil {
		out := []Line{line(Chosen, fit(" "+q.text, width))}
		if q.waiting != 0 {
			return append(out, line(Plain, "Finding out what would happen..."), line(Quiet, "any key: no"))
		}
		var texts []string
		for _, l := range q.lines {
			texts = append(texts, wrap(l, width)...)
		}
		if most := height - 2; len(texts) > most {
			texts = append(texts[:most-1:most-1], fmt.Sprintf("  and %d lines more", len(texts)-most+1))
		}
		for _, t := range texts {
			out = append(out, line(Plain, t))
		}
		if q.refused {
			return append(out, line(Quiet, "This cannot be done. Any key: back"))
		}
		return append(out, line(Alert, "y: do it    any other key: no"))
	}
	said := line(Quiet, cut(clean(m.choice()), width))
	if m.said != "" {
		said = line(Alert, cut(clean(m.said), width))
	}
	return []Line{said, line(Quiet, displaywidth.TruncateString("e explain  v events  l log  c clean up  m move  s standby  o online  ? all  q", width, ""))}
}

// choice says in full what the keys are about.
func (m Model) choice() string {
	for _, r := range m.facts.Board.Resources {
		if r.ID == m.resource {
			text := r.ID
			if r.Agent != "" {
				text += " (" + r.Agent + ")"
			}
			return text + " and node " + m.node
		}
	}
	return "node " + m.node
}

// view is the page in so many lines.
func (p *page) view(width, height int) []Line {
	var texts []string
	if p.waiting != 0 {
		texts = []string{"Asking..."}
	}
	for _, l := range p.lines[min(p.top, len(p.lines)):] {
		if texts = append(texts, wrap(l, width)...); len(texts) > height {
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
		keys = fmt.Sprintf("q back  up and down: more (line %d of %d)", p.top+1, len(p.lines))
	}
	return append(out, line(Quiet, keys))
}

// still is the model with its clock at the last answer, so that time alone changes nothing.
func (m Model) still() Model {
	if !m.heard.IsZero() || !m.away.IsZero() {
		m.now = m.heard
		if !m.away.IsZero() {
			m.now = m.away
		}
	}
	return m
}
