package monitor

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clipperhouse/displaywidth"
	"systole/crm/api/problem"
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
	board, shown := m.snapshot.Board, m.filter.shown(m.snapshot)
	nameWidth := m.nameColumn(width)
	cellWidth := minCellWidth
	for _, n := range board.Nodes {
		cellWidth = max(cellWidth, min(displaywidth.String(clean(n.Name))+1, maxCellWidth))
		if _, isStale := m.staleReason(n.Name); isStale {
			cellWidth = max(cellWidth, staleCellWidth)
		}
	}
	nodes := window(len(board.Nodes), slices.Index(m.nodes(), m.node), max((width-nameWidth)/cellWidth, 1))
	var out []Line
	if text := m.filter.String(); text != "" {
		out = append(out, line(Plain, cut(fmt.Sprintf("%s: %d of %d rows (esc: all)", text, len(shown), len(board.Resources)), width)))
	}
	rows := window(len(shown), slices.IndexFunc(shown, func(r display.ResourceState) bool { return r.ID == m.resource }), max(height-len(out)-2, 1))

	head, states := Line{{fit(rangeLabel(nodes, len(board.Nodes), "nodes "), nameWidth), Quiet}}, Line{{fit(rangeLabel(rows, len(shown), ""), nameWidth), Quiet}}
	for _, n := range board.Nodes[nodes.from:nodes.to] {
		style := Plain
		if n.Name == m.node {
			style = Selected
		}
		head = append(head, Span{fit(n.Name, cellWidth-1), style}, Span{" ", Plain})
		word, style := nodeWord(n), nodeStyle(n)
		if p, isStale := m.staleReason(n.Name); isStale {
			word, style = staleNodeWord(p, n)
		}
		states = append(states, Span{fit(word, cellWidth), style})
	}
	out = append(out, head.within(width), states.within(width))
	for _, r := range shown[rows.from:rows.to] {
		out = append(out, m.row(r, board.Nodes[nodes.from:nodes.to], nameWidth, cellWidth, width).within(width))
	}
	return out
}

// span is a half-open range of indexes.
type span struct{ from, to int }

// window returns a range of size entries out of total, centred on the index selected as far as possible.
func window(total, selected, size int) span {
	if total <= size {
		return span{0, total}
	}
	from := min(max(selected-size/2, 0), total-size)
	return span{from, from + size}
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
	for parent := r.In; parent != "" && depth < 4; depth++ {
		i := slices.IndexFunc(m.snapshot.Board.Resources, func(x display.ResourceState) bool { return x.ID == parent })
		if i < 0 {
			break
		}
		parent = m.snapshot.Board.Resources[i].In
	}
	name, labels := r.Heading()
	text := strings.Repeat("  ", depth) + name
	if labels != "" && labels != name {
		text += " " + labels
	}
	return text
}

// row renders one resource. A resource with a problem is marked with "!".
func (m Model) row(r display.ResourceState, nodes []display.NodeState, nameWidth, cellWidth, width int) Line {
	const cursor, problemMark, name = 0, 1, 2 // the first spans of the line
	l := Line{{" ", Plain}, {" ", Plain}, {fit(m.label(r), nameWidth-3), Plain}, {" ", Plain}}
	if r.ID == m.resource {
		l[cursor].Text, l[name].Style = ">", Selected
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
		l[problemMark], remark = Span{"!", styleOf(p)}, Span{p.Kind.Label(), styleOf(p)}
	}
	if !slices.ContainsFunc(r.Instances, func(i display.InstanceState) bool { return i.Node != "" }) { // it runs nowhere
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
		if _, isStale := m.staleReason(n.Name); isStale && word != "-" && word != unknown {
			word, style = "was "+word, Quiet
		}
		l = append(l, Span{fit(word, cellWidth), style})
	}
	if nameWidth+len(nodes)*cellWidth+len(remark.Text) > width {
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
