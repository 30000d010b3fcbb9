package console

import (
	"slices"
	"strings"

	"systole/crm/api/problem"
	"systole/crm/view/display"
)

// rowsOf builds the rows of the overview's table, one for each resource, with a cell for each node. Fence devices come last.
func rowsOf(b display.Board, nodes []Node, problems []problem.Problem) []Row {
	t := table{members: map[string][]*display.ResourceState{}, failed: map[string]bool{}, nodes: nodes, problems: problems}
	for i := range b.Resources {
		r := &b.Resources[i]
		t.members[r.In] = append(t.members[r.In], r)
	}
	for _, f := range b.Failures {
		t.failed[primitiveOf(f.Resource)] = true
	}
	for _, f := range b.FailCounts {
		t.failed[primitiveOf(f.Resource)] = true
	}
	rows, devices := []Row{}, []Row{}
	for _, r := range t.members[""] {
		if strings.HasPrefix(r.Agent, "stonith:") {
			devices = append(devices, t.rows(r, "")...)
		} else {
			rows = append(rows, t.rows(r, "")...)
		}
	}
	return append(rows, devices...)
}

// primitiveOf strips the instance number from an ID such as web:1.
func primitiveOf(instance string) string {
	id, _, _ := strings.Cut(instance, ":")
	return id
}

type table struct {
	members  map[string][]*display.ResourceState // the members of each resource; the top level is under ""
	failed   map[string]bool                     // primitives with a failure on record
	nodes    []Node
	problems []problem.Problem
}

// rows returns the rows of a resource and its members. A clone of one primitive is one row.
func (t *table) rows(r *display.ResourceState, parent string) []Row {
	row, members := t.row(r, parent), t.members[r.ID]
	if r.Kind == "clone" && len(members) == 1 { // a row for the cloned resource would repeat the clone's
		row.Agent = members[0].Agent
		members = t.members[members[0].ID]
	}
	rows := []Row{row}
	for _, m := range members {
		rows = append(rows, t.rows(m, r.ID)...)
	}
	return rows
}

// primitives returns the primitives in a resource, at any depth.
func (t *table) primitives(r *display.ResourceState) []*display.ResourceState {
	if r.Kind == "primitive" {
		return []*display.ResourceState{r}
	}
	var all []*display.ResourceState
	for _, m := range t.members[r.ID] {
		all = append(all, t.primitives(m)...)
	}
	return all
}

func (t *table) row(r *display.ResourceState, parent string) Row {
	primitives := t.primitives(r)
	out := Row{ID: r.ID, Kind: r.Kind, Agent: r.Agent, In: parent, Parts: []string{}, Level: Fine, Stopped: len(primitives) > 0, Unmanaged: !r.Managed}
	out.Name, out.Label = r.Heading()
	for _, primitive := range primitives {
		out.Parts = append(out.Parts, primitive.ID)
		out.Stopped = out.Stopped && primitive.Disabled
		out.Failed = out.Failed || t.failed[primitive.ID]
	}
	for _, n := range t.nodes {
		out.Cells = append(out.Cells, cell(primitives, n))
	}
	idle := !slices.ContainsFunc(out.Cells, func(c Cell) bool { return c.State != "" })
	switch p, hasProblem := problem.Of(t.problems, out.Parts...); {
	case hasProblem:
		out.State, out.Level = p.Kind.Label(), levelOf(p)
		for i, c := range out.Cells {
			if p.Kind == problem.Down && c.Level == Fine { // some members run on this node, but the service as a whole is down
				out.Cells[i] = Cell{Level: out.Level, State: "down"}
			}
		}
	case len(primitives) == 0:
		out.State, out.Level = "nothing to run", Off
	case r.Removed:
		out.State, out.Level = "no longer configured", Off
	case idle && out.Stopped:
		out.State, out.Level = "stopped on purpose", Off
	case idle && !slices.ContainsFunc(primitives, func(p *display.ResourceState) bool { return !p.Spare }): // all are spares
		out.State = "not needed now"
	case idle:
		out.State, out.Level = "stopped", Off
	}
	if out.Unmanaged {
		out.State, out.Level = strings.TrimPrefix(out.State+", not managed", ", "), worse(out.Level, Off)
	}
	return out
}

func active(i display.InstanceState) bool { return i.Node != "" && i.Role != "Stopped" }

// cell returns the most severe state that any of the primitives has on a node.
func cell(primitives []*display.ResourceState, n Node) Cell {
	var out Cell
	for _, primitive := range primitives {
		for _, i := range primitive.Instances {
			if i.Node != n.Name {
				continue
			}
			if c := cellOf(i, n.unknown); slices.Index(levels, c.Level) > slices.Index(levels, out.Level) {
				out = c
			}
		}
	}
	if n.Level == Old && out.State != "" && !n.unknown {
		return Cell{Level: Old, State: "was " + out.State}
	}
	return out
}

// pendingStates maps an operation in progress to the state that a cell shows.
var pendingStates = map[string]string{"start": "starting", "stop": "stopping", "promote": "promoting", "demote": "demoting", "migrate_to": "leaving", "migrate_from": "coming", "monitor": "checking"}

func cellOf(i display.InstanceState, nodeLost bool) Cell {
	role := strings.ToLower(i.Role)
	switch {
	case nodeLost && active(i):
		return Cell{Level: Bad, State: "unknown"}
	case i.Blocked:
		return Cell{Level: Bad, State: "blocked"}
	case pendingStates[i.Doing] != "":
		return Cell{Level: Busy, State: pendingStates[i.Doing]}
	case i.Failed:
		return Cell{Level: Bad, State: "failed"}
	case !active(i):
		return Cell{}
	}
	return Cell{Level: Fine, State: role, Lag: i.Lag}
}
