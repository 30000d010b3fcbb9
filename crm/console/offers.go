package console

import (
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file decides which buttons the console shows for a resource. An offer is the name of a button's action, such as
// "stop"; act.go has the command for each. An action that could not do what it says is not offered.

// addOffers fills in the offers of the rows and their cells.
func addOffers(o *Overview, s *status.Status) {
	v := effective.Read(s.Source, s.Now)
	stopped := map[string]bool{} // by row ID; a group's row comes before those of its members
	hasManualConstraint := func(id string) bool { return change.ManualConstraints(s.Source, id) != nil }
	for i := range o.Rows {
		row := &o.Rows[i]
		stopped[row.ID] = row.Stopped
		r, isConfigured := v.Resource(row.ID)
		if !isConfigured {
			continue
		}
		if row.Failed {
			row.Offers = append(row.Offers, "cleanup")
		}
		if slices.ContainsFunc(change.WithMembers(s.Source, row.ID), hasManualConstraint) {
			row.Offers = append(row.Offers, "clear")
		}
		if row.Unmanaged {
			row.Offers = append(row.Offers, offersToResume(v, r)...)
			continue
		}
		switch {
		case !row.Stopped:
			row.Offers = append(row.Offers, "stop")
		case !stopped[row.In]: // otherwise its group must be started
			row.Offers = append(row.Offers, "start")
		}
		row.Offers = append(row.Offers, "unmanage")
		isTopLevel := row.In == "" // a member moves only with its group
		if isTopLevel && !row.Stopped {
			addMoves(row, o.Nodes, v)
		}
	}
}

// offersToResume returns the action that puts an unmanaged resource back under the cluster's control: "manage" ends its
// maintenance, and "resume" undoes is-managed=false. There is none if the cause is not the resource's own setting, but
// the maintenance of its node or of the cluster.
func offersToResume(v *effective.View, r effective.Resource) []string {
	own := v.Values(r.Source, "meta_attributes")
	isManaged, isSet := cib.ParseBool(own["is-managed"])
	switch {
	case cib.True(own["maintenance"]):
		return []string{"manage"}
	case isSet && !isManaged:
		return []string{"resume"}
	}
	return nil
}

// addMoves offers the nodes that could take a top-level resource, or its promoted role.
func addMoves(row *Row, nodes []Node, v *effective.View) {
	for i, n := range nodes {
		switch cell := &row.Cells[i]; {
		case !n.Online || n.Standby || n.Maintenance: // the node can take nothing
		case row.Kind == "clone":
			if cell.State == "unpromoted" {
				cell.Offer = "promote"
			}
		case cell.State == "" && !isKeptOff(v, row, n.Name): // an empty state means "not active here"
			cell.Offer = "move"
		}
	}
}

// isKeptOff reports whether one of a row's primitives is banned from a node, and would still be after a move. A move
// removes only the bans that a command has put on the resource itself.
func isKeptOff(v *effective.View, row *Row, node string) bool {
	return slices.ContainsFunc(row.Parts, func(id string) bool {
		part, found := v.Resource(id)
		outlastsMove := func(b effective.Ban) bool {
			return b.Resource != row.ID || !strings.HasPrefix(b.Constraint, model.BanPrefix) ||
				strings.HasPrefix(b.Constraint, model.ReleaseBanPrefix)
		}
		return found && slices.ContainsFunc(v.Bans(part, []effective.Attributes{v.Node(node)}), outlastsMove)
	})
}
