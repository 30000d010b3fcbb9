package monitor

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clipperhouse/displaywidth"
	"systole/crm/problem"
	"systole/crm/view/display"
)

// This file renders the main table, which has a row for each resource and a column for each node.

// Widths of the table's columns.
const (
	minCellWidth   = 11 // "unpromoted" and a blank
	staleCellWidth = 15 // with "was " before it
	maxCellWidth   = 18
)

// table renders as many rows and columns as fit, around the selected resource and node.
func (m Model) table(width, height int) []Line {
	b, shown := m.snapshot.Board, m.filter.shown(m.snapshot)
	names := m.nameColumn(width)
	cell := minCellWidth
	for _, n := range b.Nodes {
		cell = max(cell, min(displaywidth.String(clean(n.Name))+1, maxCellWidth))
		if _, old := m.staleReason(n.Name); old {
			cell = max(cell, staleCellWidth)
		}
	}
	nodes := window(len(b.Nodes), slices.Index(m.nodes(), m.node), max((width-names)/cell, 1))
	var out []Line
	if text := m.filter.String(); text != "" {
		out = append(out, line(Plain, cut(fmt.Sprintf("%s: %d of %d rows (esc: all)", text, len(shown), len(b.Resources)), width)))
	}
	rows := window(len(shown), slices.IndexFunc(shown, func(r display.ResourceState) bool { return r.ID == m.resource }), max(height-len(out)-2, 1))

	head, states := Line{{fit(rangeLabel(nodes, len(b.Nodes), "nodes "), names), Quiet}}, Line{{fit(rangeLabel(rows, len(shown), ""), names), Quiet}}
	for _, n := range b.Nodes[nodes.from:nodes.to] {
		style := Plain
		if n.Name == m.node {
			style = Selected
		}
		head = append(head, Span{fit(n.Name, cell-1), style}, Span{" ", Plain})
		word, style := nodeWord(n), nodeStyle(n)
		if p, old := m.staleReason(n.Name); old {
			word, style = staleNodeWord(p, n)
		}
		states = append(states, Span{fit(word, cell), style})
	}
	out = append(out, head.within(width), states.within(width))
	for _, r := range shown[rows.from:rows.to] {
		out = append(out, m.row(r, b.Nodes[nodes.from:nodes.to], names, cell, width).within(width))
	}
	return out
}

// span is a half-open range of indexes.
type span struct{ from, to int }

// window returns the range of room entries, out of all, that is centred on chosen as far as possible.
func window(all, chosen, room int) span {
	if all <= room {
		return span{0, all}
	}
	from := min(max(chosen-room/2, 0), all-room)
	return span{from, from + room}
}

// rangeLabel returns a label such as "nodes 1-5 of 12", or "" if everything is visible.
func rangeLabel(s span, all int, what string) string {
	if s.to-s.from == all {
		return ""
	}
	return what + strconv.Itoa(s.from+1) + "-" + strconv.Itoa(s.to) + " of " + strconv.Itoa(all)
}

// nameColumn returns the width of the first column: at most two fifths of the screen, or what the nodes leave free.
func (m Model) nameColumn(width int) int {
	widest := 16 // "nodes 1-5 of 12"
	for _, r := range m.snapshot.Board.Resources {
		widest = max(widest, displaywidth.String(clean(m.label(r)))+3)
	}
	return min(widest, max(width*2/5, width-len(m.snapshot.Board.Nodes)*maxCellWidth))
}

// label returns a resource's name with its address or unit, indented by its depth in groups and clones.
func (m Model) label(r display.ResourceState) string {
	depth := 0
	for in := r.In; in != "" && depth < 4; depth++ {
		i := slices.IndexFunc(m.snapshot.Board.Resources, func(x display.ResourceState) bool { return x.ID == in })
		if i < 0 {
			break
		}
		in = m.snapshot.Board.Resources[i].In
	}
	name, labels := r.Heading()
	text := strings.Repeat("  ", depth) + name
	if labels != "" && labels != name {
		text += " " + labels
	}
	return text
}

// row renders one resource. names and cell are column widths. A resource with a problem is marked with "!".
func (m Model) row(r display.ResourceState, nodes []display.NodeState, names, cell, width int) Line {
	l := Line{{" ", Plain}, {" ", Plain}, {fit(m.label(r), names-3), Plain}, {" ", Plain}}
	if r.ID == m.resource {
		l[0].Text, l[2].Style = ">", Selected
	}
	if len(r.Instances) == 0 {
		return append(l, Span{r.Kind, Quiet})
	}
	var remark Span
	ids := []string{r.ID}
	if r.Kind != "primitive" {
		for _, member := range primitivesByTop(m.snapshot.Board.Resources)[r.ID] {
			ids = append(ids, member.ID)
		}
	}
	p, hasProblem := problem.Of(m.snapshot.Problems, ids...)
	if hasProblem {
		l[1], remark = Span{"!", styleOf(p)}, Span{p.Kind.Label(), styleOf(p)}
	}
	if !slices.ContainsFunc(r.Instances, func(i display.InstanceState) bool { return i.Node != "" }) {
		if p.Kind == problem.Down && !r.Disabled {
			return append(l, remark)
		}
		word := "stopped"
		if r.Disabled {
			word = "stopped on purpose"
		} else if r.Spare {
			word = "not needed now"
		}
		if remark.Text != "" {
			word += ": "
		}
		return append(l, Span{word, Quiet}, remark)
	}
	for _, n := range nodes {
		word, style := "-", Quiet
		for _, i := range r.Instances {
			if i.Node == n.Name {
				word, style = instanceWord(r, i, n)
				if i.Failed || i.Blocked {
					break
				}
			}
		}
		if p.Kind == problem.Down && style == Good {
			word, style = "down", styleOf(p)
		}
		if _, old := m.staleReason(n.Name); old && word != "-" && word != unknown {
			word, style = "was "+word, Quiet
		}
		l = append(l, Span{fit(word, cell), style})
	}
	if names+len(nodes)*cell+len(remark.Text) > width {
		return l
	}
	return append(l, remark)
}

// unknown is the word for a resource on a lost node, which may or may not still run it.
const unknown = "unknown"

var progressWords = map[string]string{
	"start": "starting", "stop": "stopping", "promote": "promoting", "demote": "demoting",
	"migrate_to": "moving", "migrate_from": "moving",
}

func instanceWord(r display.ResourceState, i display.InstanceState, n display.NodeState) (string, Style) {
	switch {
	case !n.Clean && !n.Online:
		return unknown, Alert
	case i.Blocked:
		return "BLOCKED", Alert
	case progressWords[i.Doing] != "":
		return progressWords[i.Doing], Warning
	case i.Failed:
		return "FAILED", Alert
	case r.Removed:
		return "left over", Alert
	case !r.Managed:
		return "unmanaged", Plain
	}
	return strings.ToLower(i.Role), Good
}

// staleNodeWord returns the state to show for a node whose known state is out of date because of p.
func staleNodeWord(p problem.Problem, n display.NodeState) (string, Style) {
	switch {
	case slices.Contains(p.Nodes, n.Name):
		return "LOST", Alert
	case p.Since.IsZero():
		return "was " + nodeWord(n), Quiet
	}
	return "as of " + p.Since.Local().Format(time.TimeOnly), Quiet
}

func nodeWord(n display.NodeState) string {
	switch {
	case !n.Clean && n.Online:
		return "TO FENCE"
	case !n.Clean:
		return "LOST"
	case !n.Online:
		return "OFFLINE"
	case n.Leaving:
		return "leaving"
	case n.Standby:
		return "standby"
	case n.Maintenance:
		return "maintenance"
	}
	return n.State
}

func nodeStyle(n display.NodeState) Style {
	switch {
	case !n.Online || !n.Clean:
		return Alert
	case n.Standby || n.Maintenance || n.Leaving:
		return Plain
	}
	return Good
}
