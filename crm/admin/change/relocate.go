package change

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/isotime"
	"systole/crm/config/model"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// This file validates a request to move or ban a resource against the cluster's status, and adds the location constraints.

// Relocation is a request to move or ban a resource.
type Relocation struct {
	Resource string
	// Node is the destination of a move, or the node to ban. If it is "", the resource's current node is banned.
	Node string
	// Lifetime is an ISO 8601 duration or date; "" is for ever.
	Lifetime string
	Promoted bool // applies only to the promoted role
	Force    bool // a move also bans the resource from its current node
	// AcceptsOlder lets a move remove a release ban from its destination, as Force does too.
	AcceptsOlder bool
}

// Relocated describes what [Move] or [BanFrom] did.
type Relocated struct {
	Resource string
	Promoted bool
	Until    time.Time // zero is for ever
	Banned   string    // the node it is banned from, "" if none
	BanID    string    // the id of that ban
	Notes    []string  // messages for the user
	Blockers []string  // a message for each ban that overrides the move
}

// Move adds the constraint that moves a resource to a node. Without a node, it bans the resource from its current node.
func Move(root *cib.Element, r Relocation, now time.Time) (*cib.Element, Relocated, error) {
	if r.Node == "" {
		return BanFrom(root, r, now)
	}
	s := status.Unpack(root, now)
	out, rsc, err := r.resolve(s, now)
	if err != nil {
		return root, out, err
	}
	node, ok := s.Node(r.Node)
	if !ok {
		return root, out, exit.Errorf(exit.NoSuch, "Node '%s' not found", r.Node)
	}
	currentNodes := activeNodes(s, rsc, false)
	promotedAt := activeNodes(s, rsc, true)
	if rsc.Promotable && !out.Promoted && len(promotedAt) == 1 {
		currentNodes = promotedAt
	}
	if len(currentNodes) == 1 && currentNodes[0] == node.Index && !r.Force && !isMigrating(s, rsc) {
		return root, out, exit.Errorf(exit.Exists, "%s is already on %s", r.Resource, node.Name)
	}
	// A resource that follows a database's primary can only run on the node where the check for the primary passes.
	check, followsPrimary := catalog.Followed(catalog.PrimaryChecks(s), s.Resources[s.Top(rsc.Index)].ID)
	if followsPrimary && !check.PassesOn(node.Name) {
		return root, out, exit.Errorf(exit.Unsatisfied, "%s follows a primary, and %s is not the primary; "+
			"use the server's own switchover", r.Resource, node.Name)
	}
	root, lifted := Clear(root, ClearFilter{Resource: s.Resources[s.Top(rsc.Index)].ID, Node: node.Name, ReleaseBans: true})
	if lifted != nil && !r.Force && !r.AcceptsOlder {
		return s.Source, out, exit.Errorf(exit.Unsafe, "%s was not moved: %s has an older release than the one that has run on its "+
			"data; upgrade %[2]s, or add --force if the older release can still read the data", r.Resource, node.Name)
	}
	root, _ = Clear(root, ClearFilter{Resource: out.Resource, Node: node.Name, kind: model.BanPrefix})
	for _, member := range WithMembers(root, out.Resource)[1:] { // its earlier move would hold the whole group back
		root, _ = Clear(root, ClearFilter{Resource: member, kind: model.MovePrefix})
	}
	root = Prefer(root, Location{Resource: out.Resource, Node: node.Name, Promoted: out.Promoted, Until: out.Until})
	if r.Force && len(currentNodes) == 1 && currentNodes[0] != node.Index {
		root = out.ban(root, s.Nodes[currentNodes[0]].Name)
	}
	out.Blockers = blockingBans(effective.Read(root, now), rsc.BaseID, node.Name)
	return root, out, nil
}

// isMigrating reports whether a resource or one of its members is migrating away from the node that it is shown on.
func isMigrating(s *status.Status, r *status.Resource) bool {
	return r.PendingTask == "migrate_to" ||
		slices.ContainsFunc(r.Children, func(member status.ResID) bool { return isMigrating(s, &s.Resources[member]) })
}

// blockingBans describes the constraints that keep a resource off a node, including those on its containers and members.
func blockingBans(v *effective.View, id, node string) (found []string) {
	on := []effective.Attributes{v.Node(node)}
	for _, r := range v.Resources() {
		if r.ID != id && !slices.ContainsFunc(r.Within, func(outer *model.Resource) bool { return outer.ID == id }) {
			continue
		}
		for _, ban := range v.Bans(r, on) {
			text := fmt.Sprintf("the constraint %s keeps %s off %s; the move has no effect until that constraint is deleted", ban.Constraint, ban.Resource, node)
			if !slices.Contains(found, text) {
				found = append(found, text)
			}
		}
	}
	return found
}

// BanFrom makes the constraint that keeps a resource off a node.
func BanFrom(root *cib.Element, r Relocation, now time.Time) (*cib.Element, Relocated, error) {
	s := status.Unpack(root, now)
	out, rsc, err := r.resolve(s, now)
	if err != nil {
		return root, out, err
	}
	if r.Node == "" {
		currentNodes := activeNodes(s, rsc, false)
		if rsc.Promotable && len(currentNodes) != 1 {
			if promoted := activeNodes(s, rsc, true); len(promoted) == 1 {
				currentNodes = promoted
			}
		}
		if len(currentNodes) != 1 {
			return root, out, exit.Errorf(exit.Usage, "%s is active on %d nodes; specify the node to move it away from", r.Resource, len(currentNodes))
		}
		r.Node = s.Nodes[currentNodes[0]].Name
	} else if _, ok := s.Node(r.Node); !ok {
		return root, out, exit.Errorf(exit.NoSuch, "Node '%s' not found", r.Node)
	}
	root = out.ban(root, r.Node)
	return root, out, nil
}

func (r *Relocated) ban(root *cib.Element, node string) *cib.Element {
	root = Ban(root, Location{Resource: r.Resource, Node: node, Promoted: r.Promoted, Until: r.Until})
	constraints := ManualConstraints(root, r.Resource)
	at := slices.IndexFunc(constraints, ClearFilter{Resource: r.Resource, Node: node, kind: model.BanPrefix}.matches)
	r.Banned, r.BanID = node, constraints[at].ID()
	return root
}

// resolve validates the request, and returns the resource and a result with the expiry filled in.
func (r Relocation) resolve(s *status.Status, now time.Time) (Relocated, *status.Resource, error) {
	out := Relocated{Resource: r.Resource, Promoted: r.Promoted}
	rsc := FindResource(s, r.Resource)
	if rsc == nil {
		return out, nil, exit.Errorf(exit.NoSuch, "Resource '%s' not found", r.Resource)
	}
	if rsc.Instance != "" && r.Resource != rsc.BaseID {
		return out, nil, exit.Errorf(exit.InvalidParam, "%s is one instance of a clone, but a constraint can only apply to the whole clone; specify %s instead", r.Resource, rsc.BaseID)
	}
	if top := &s.Resources[s.Top(rsc.Index)]; r.Promoted && !top.Promotable && top.Kind != model.Bundle {
		return out, nil, exit.Errorf(exit.Usage, "%s is not promotable, so it has no promoted role; omit --promoted", r.Resource)
	}
	if r.Lifetime != "" {
		until, err := lifetimeEnd(r.Lifetime, now)
		if err != nil {
			return out, nil, exit.With(exit.Usage, fmt.Errorf("lifetime %q: %w; expected a duration such as PT5M, or a date", r.Lifetime, err))
		}
		out.Until = until
		out.Notes = append(out.Notes, "Migration will take effect until: "+until.UTC().Format(UntilFormat))
	}
	return out, rsc, nil
}

// lifetimeEnd reads a duration from now, or a date.
func lifetimeEnd(text string, now time.Time) (time.Time, error) {
	if !strings.HasPrefix(strings.TrimSpace(text), "P") {
		return isotime.Parse(text, now)
	}
	d, err := isotime.ParseDuration(text)
	return d.AddTo(now), err
}

// FindResource finds a resource by its configured ID or an instance ID. For a cloned resource it returns the first instance.
func FindResource(s *status.Status, id string) *status.Resource {
	if r, ok := s.Resource(id); ok {
		return r
	}
	for i := range s.Resources {
		if r := &s.Resources[i]; r.BaseID == id || r.HistoryID == id {
			return r
		}
	}
	return nil
}

// activeNodes returns the nodes on which a resource or any member is active, or only those on which it is promoted.
func activeNodes(s *status.Status, r *status.Resource, promoted bool) []status.NodeID {
	var out []status.NodeID
	add := func(n status.NodeID) {
		if !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	if len(r.Children) == 0 {
		for _, n := range r.Active {
			if !promoted || r.Role == status.RolePromoted {
				add(n)
			}
		}
		return out
	}
	for _, c := range r.Children {
		for _, n := range activeNodes(s, &s.Resources[c], promoted) {
			add(n)
		}
	}
	return out
}

// RunningOn returns the names of the nodes on which a resource is active.
func RunningOn(s *status.Status, id string) []string {
	r := FindResource(s, id)
	if r == nil {
		return nil
	}
	var names []string
	for _, n := range activeNodes(s, r, false) {
		names = append(names, s.Nodes[n].Name)
	}
	return names
}
