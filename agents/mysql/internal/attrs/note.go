package attrs

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/lineage"
	"systole/resources"
)

// This file has the permanent node attributes, on which the decision to promote relies.

// NodeAttrs has the permanent attributes of all nodes, by node and name. [Store.Notes] reads them from the cluster.
type NodeAttrs map[string]map[string]string

// RequirePrimary fails unless this instance is the primary on record.
func (a Store) RequirePrimary(ctx context.Context) (nodeAttrs NodeAttrs, err error) {
	notes, nodeAttrs, err := a.Notes(ctx)
	if node, last, _ := lineage.Latest(notes); err == nil && (node != a.op.Node || last.Role != lineage.RolePrimary) {
		err = fmt.Errorf("%s is not the primary", a.String())
	}
	return nodeAttrs, err
}

// TablesAttr returns the attribute that says whether a node's server has tables.
func (a Store) TablesAttr() string { return a.Resource() + "-has-tables" }

// WriteHasTables records whether this node's server has tables, if that has changed.
func (a Store) WriteHasTables(ctx context.Context, has bool, nodeAttrs NodeAttrs) error {
	if has == (nodeAttrs[a.op.Node][a.TablesAttr()] == "true") {
		return nil
	}
	return a.cluster.Keep(ctx, a.op, a.TablesAttr(), strconv.FormatBool(has))
}

func (a Store) filteredAttr() string { return a.Resource() + "-filtered" }

// IsFlawed reports whether a node has recorded that its data is flawed, for example by a replication filter.
func (a Store) IsFlawed(node string, nodeAttrs NodeAttrs) bool {
	return nodeAttrs[node][a.filteredAttr()] == "true"
}

// WriteFlawed records whether this instance's data is flawed, if that has changed.
func (a Store) WriteFlawed(ctx context.Context, is bool, nodeAttrs NodeAttrs) error {
	if is == a.IsFlawed(a.op.Node, nodeAttrs) {
		return nil
	}
	return a.cluster.Keep(ctx, a.op, a.filteredAttr(), strconv.FormatBool(is))
}

// lineageAttr returns the node attribute that holds a node's note: its replication record, a [lineage.Note].
func (a Store) lineageAttr() string { return a.Resource() + "-lineage" }

// Notes returns the note of each node that has one, and all permanent attributes, by node and name.
func (a Store) Notes(ctx context.Context) (notes map[string]lineage.Note, nodeAttrs NodeAttrs, err error) {
	if a.cluster == nil {
		return nil, nil, ocferr.Errorf(resources.ErrConfigured, "a promotable clone of mysql can only run in a cluster")
	}
	if nodeAttrs, err = a.cluster.Kept(ctx, a.op); err != nil {
		return nil, nil, err
	}
	notes = map[string]lineage.Note{}
	for node, attrs := range nodeAttrs {
		text, ok := attrs[a.lineageAttr()]
		if !ok {
			continue
		}
		if notes[node], err = lineage.ParseNote(text); err != nil {
			return nil, nil, fmt.Errorf("attribute %s of node %s: %w", a.lineageAttr(), node, err)
		}
	}
	return notes, nodeAttrs, nil
}

// WriteNote replaces this node's note. When it succeeds, the change is committed in the cluster.
func (a Store) WriteNote(ctx context.Context, n lineage.Note) error {
	if err := a.cluster.Keep(ctx, a.op, a.lineageAttr(), n.String()); err != nil {
		return fmt.Errorf("the replication state cannot be recorded in the cluster: %w", err)
	}
	return nil
}

// Resign sets this replica's note to StateOut, also in notes: it may have lost transactions that it has confirmed.
func (a Store) Resign(ctx context.Context, notes map[string]lineage.Note) error {
	own := notes[a.op.Node]
	if own.Role != lineage.RoleReplica || own.State == lineage.StateOut {
		return nil
	}
	own.State = lineage.StateOut
	notes[a.op.Node] = own
	return a.WriteNote(ctx, own)
}

// LostMember reports whether a replica that acknowledges the last primary's commits has stopped, resigned, or been asked to.
func (a Store) LostMember(ctx context.Context, notes map[string]lineage.Note) bool {
	_, last, _ := lineage.Latest(notes)
	return slices.ContainsFunc(last.With, func(m lineage.Member) bool {
		active, err := a.cluster.Active(ctx, a.op)
		stopped := err == nil && !slices.Contains(active, m.Node)
		return stopped || m.Leaving || lineage.StateOf(last, m, notes) == lineage.StateOut
	})
}
