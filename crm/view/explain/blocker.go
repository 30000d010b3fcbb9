package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/control/catalog"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
	ocf "systole/resources"
	"systole/resources/plaintext"
)

// This file finds out why a resource cannot run on a node, and follows colocations to the resource with the root cause.

// blocker is the root cause that keeps a resource off a node.
type blocker struct {
	text string // the cause as a phrase; the word "here" in it refers to the node
	kind blockerKind
	of   status.ResID // the resource that has the root cause
	ties []string     // the colocations and groups that link the blocked resource to that one, the nearest first
	// promoted is true if the blocked resource must run with the promoted instance of that resource.
	promoted bool
}

// blockerKind marks the causes that callers treat specially. Callers must not search the text instead: it has user-chosen names.
type blockerKind uint8

const (
	otherCause blockerKind = iota
	pastFailure
	missingTicket
)

// These ranks order the reasons against a node. The lowest makes the best explanation.
const (
	rankNode          = iota // nothing can run on the node
	rankOwn                  // the cause is in the resource itself
	rankOtherResource        // another resource is the cause
	rankNone                 // the reason explains nothing
)

// findBlocker returns the best explanation of why a resource cannot run on a node; ok is false if there is none.
func (t *reporter) findBlocker(id status.ResID, n status.NodeID) (best blocker, ok bool) {
	if t.visiting[id] { // a cycle of colocations
		return best, false
	}
	t.visiting[id] = true
	defer delete(t.visiting, id)
	node := &t.result.Status.Nodes[n]
	if node.BundleOnly != t.insideBundle(id) { // only a bundle's own resources run on its container nodes
		return best, false
	}
	if host := hostOf(t.result.Status, node); host != status.NoRes && t.target[host] == status.NoNode {
		why := t.blockersByNode(host)
		return blocker{text: node.Name + " is hosted by " + t.name(host) + ", which cannot run (" + strings.Join(why, "; ") + ")", of: host}, len(why) > 0
	}
	bestRank := rankNone
	for _, source := range t.refusals(id, n) {
		found, rank := t.rankRefusal(id, n, source)
		if rank < bestRank {
			best, bestRank = found, rank
		}
	}
	for _, f := range t.result.Placement.Fence {
		if f.Node == n && bestRank == rankNone {
			best, bestRank = blocker{text: "the node is scheduled to be fenced (" + f.Reason + ")"}, rankNode
		}
	}
	if bestRank < rankOtherResource {
		best.of = id
	}
	return best, bestRank < rankNone
}

// insideBundle reports whether a resource runs inside a bundle's containers.
func (t *reporter) insideBundle(id status.ResID) bool {
	s := t.result.Status
	return s.Bundled(id) && s.Resources[s.Resources[id].Parent].Kind != model.Bundle
}

// hostOf returns the container resource of a guest node, or NoRes for any other node.
func hostOf(s *status.Status, n *status.Node) status.ResID {
	if n.Kind != status.Guest || n.Connection == status.NoRes {
		return status.NoRes
	}
	return s.Resources[n.Connection].Container
}

// refusals returns the reasons that the scheduler has recorded against placing a resource on a node.
func (t *reporter) refusals(id status.ResID, n status.NodeID) []placement.Reason {
	for _, x := range t.explained(id).Nodes {
		if x.Node == t.result.Status.Nodes[n].Name {
			return x.Against
		}
	}
	return nil
}

// rankRefusal converts one of the scheduler's reasons against a node into a blocker and its rank.
func (t *reporter) rankRefusal(id status.ResID, n status.NodeID, why placement.Reason) (blocker, int) {
	name := t.name(id)
	switch why.Kind {
	case placement.ByColocation, placement.ByDependent:
		if bond, other := t.findColocation(id, n, why.ID); bond != nil {
			return t.followColocation(id, n, bond, other)
		}
	case placement.ByLocation:
		if t.result.Status.Resources[id].FenceDevice && why.ID == name+"-elsewhere" { // the ID that service templates give this ban
			return blocker{text: "a node does not run its own fence device"}, rankOwn
		}
		return blocker{text: t.describeBan(name, why.ID)}, rankOwn
	case placement.NodeRemote:
		return blocker{}, rankNone // not worth reporting: nobody expects the resource on a remote node
	case placement.NodeOffline, placement.NodeUnavailable:
		return blocker{text: why.Text}, rankNode
	case placement.ByTargetRole, placement.NoRoomForInstance, placement.NoInstanceLeft:
		return blocker{}, rankNone // follows from another cause, or is reported once for all nodes
	case placement.NotOptedIn:
		return blocker{text: "no location constraint allows " + name + " here (symmetric-cluster is false)"}, rankOwn
	case placement.ExclusiveElsewhere:
		return blocker{text: t.describeExclusive(id, n)}, rankOwn
	case placement.NoCapacity:
		return blocker{text: t.describeCapacity(id, n)}, rankOwn
	case placement.TicketStandby:
		return blocker{text: why.Text, kind: missingTicket}, rankOwn
	case placement.TicketMissing:
		return blocker{text: "ticket " + why.ID + " is not granted", kind: missingTicket}, rankOwn
	case placement.FailedOnce, placement.FailedTooOften:
		return blocker{text: t.describeFailCount(id, n, why), kind: pastFailure}, rankOwn
	case placement.FailurePolicy:
		return blocker{text: name + ": " + why.Text + t.lastFailure(id, n), kind: pastFailure}, rankOwn
	}
	return blocker{text: name + ": " + why.Text}, rankOwn
}

// describeExclusive describes a ban by resource-discovery=exclusive. For a service made from a template, it names the service.
func (t *reporter) describeExclusive(id status.ResID, n status.NodeID) string {
	s := t.result.Status
	switch v, _ := t.services().Of(s.Resources[id].BaseID); {
	case v.Site == catalog.Site{}:
		return "a location constraint with resource-discovery=exclusive restricts " + t.name(id) + " to other nodes"
	case v.IsFarm(), slices.Contains(v.Prepared(), s.NameOf(n)):
		return "the node is not set up to run " + t.name(id)
	default:
		return "the node was never set up for " + v.Name
	}
}

// isSiteGroup reports whether id is the main resource group of a service made from a template.
func (t *reporter) isSiteGroup(id string) bool {
	v, _ := t.services().Of(id)
	return v.Site != catalog.Site{} && v.Site.Group() == id
}

// services reads the services when they are first needed.
func (t *reporter) services() catalog.Index {
	if t.index == nil {
		t.index = new(catalog.NewIndex(t.result.Status))
	}
	return *t.index
}

// describeFailCount describes how a resource's failures keep it off a node.
func (t *reporter) describeFailCount(id status.ResID, n status.NodeID, why placement.Reason) string {
	last := t.lastFailure(id, n)
	if why.Kind == placement.FailedOnce && last == "" { // another member of a cloned group
		return why.Text
	}
	if count, _ := t.ev.FailCount(id, n, true, true, nil); count < int32(score.Infinity) {
		return fmt.Sprintf("%s has failed too often (migration-threshold %d)%s", t.name(id), t.result.Status.Resources[id].MigrationThreshold, last)
	}
	return t.name(id) + " has failed permanently" + last
}

// describeBan describes how a location constraint keeps a resource off a node.
func (t *reporter) describeBan(name, location string) string {
	for _, c := range t.result.Status.Config.Constraints {
		l, ok := c.(*model.Location)
		switch {
		case !ok || l.ID != location:
		case model.IsReleaseBan(l.Source):
			return fmt.Sprintf("%s is kept off this node, because a newer release has run on its data (%s)", l.Resource, l.ID)
		case model.ByHand(l.Source):
			return fmt.Sprintf("%s is kept off this node by a manual move or ban (%s)", l.Resource, l.ID)
		case l.Resource != "":
			name = l.Resource
		}
	}
	return "location " + location + " forbids " + name
}

// findColocation finds the colocation with the ID source, and the resource at its other end. A constraint with resource sets
// expands to many pairs. The best is a negative one whose other resource is on node n, then one in which id is the dependent.
func (t *reporter) findColocation(id status.ResID, n status.NodeID, source string) (found *placement.Bond, other status.ResID) {
	s := t.result.Status
	selfAndParents := []status.ResID{id}
	for p := s.Resources[id].Parent; p != status.NoRes; p = s.Resources[p].Parent {
		selfAndParents = append(selfAndParents, p)
	}
	best := 0
	for i := range t.result.Placement.Bonds {
		b := &t.result.Placement.Bonds[i]
		rank, otherEnd := 0, b.Primary
		switch {
		case b.ID != source:
		case slices.Contains(selfAndParents, b.Dependent):
			rank = 2
		case slices.Contains(selfAndParents, b.Primary):
			rank, otherEnd = 1, b.Dependent
		}
		isThere := func(p status.ResID) bool { return t.result.Placement.Node[p] == n }
		if rank > 0 && b.Score < 0 && slices.ContainsFunc(primitives(s, []status.ResID{otherEnd}), isThere) {
			rank = 3
		}
		if rank > best {
			found, other, best = b, otherEnd, rank
		}
	}
	return found, other
}

// followColocation returns the blocker of the resource at the other end of a colocation, and its rank.
func (t *reporter) followColocation(id status.ResID, n status.NodeID, b *placement.Bond, other status.ResID) (blocker, int) {
	if t.result.Status.IsDisabled(id) || t.name(id) == t.name(other) { // reported elsewhere, or another instance's cause
		return blocker{}, rankNone
	}
	tie := "colocation " + b.ID
	if group, isMirror := strings.CutSuffix(b.ID, "-on-disk"); isMirror && t.isSiteGroup(group) { // service templates colocate with DRBD under this ID
		tie = "the mirrored disk"
	}
	if b.Implied { // not a configured constraint: a group or a bundle implies it
		tie = b.ID
		if up := t.result.Status.Resources[id].Parent; up != status.NoRes && t.result.Status.Resources[up].Kind == model.Group {
			tie = "group " + t.name(up)
		}
	}
	if b.Score < 0 {
		return blocker{text: fmt.Sprintf("%s keeps %s apart from %s", tie, t.name(id), t.name(other))}, rankOwn
	}
	for _, part := range t.relevantPrimitives(other, b.Implied) {
		if o, ok := t.findBlocker(part, n); ok {
			if len(o.ties) == 0 || o.ties[0] != tie {
				o.ties = append([]string{tie}, o.ties...)
			}
			return o, rankOtherResource
		}
	}
	text, known := t.describeElsewhere(other, n, b.PrimaryRole)
	if b.Implied && !known {
		return blocker{}, rankNone
	}
	return blocker{text: text, of: other, ties: []string{tie}, promoted: b.PrimaryRole == status.RolePromoted}, rankOtherResource
}

// describeElsewhere says where a resource is placed instead of on node n. known is false if it is not placed, and the cause is
// unknown.
func (t *reporter) describeElsewhere(id status.ResID, n status.NodeID, role status.Role) (text string, known bool) {
	s := t.result.Status
	var at []string
	for _, p := range primitives(s, []status.ResID{id}) {
		placedOn := t.result.Placement.Node[p]
		if causes := t.globalBlockers(p); causes != nil && (placedOn == n || placedOn == status.NoNode) {
			return strings.TrimSuffix(causes[0], "."), true
		}
		if placedOn != status.NoNode && (role != status.RolePromoted || t.result.Placement.Role[p] == role) && !slices.Contains(at, s.Nodes[placedOn].Name) {
			at = append(at, s.Nodes[placedOn].Name)
		}
	}
	placed := "placed"
	if role == status.RolePromoted {
		placed = "promoted"
	}
	if at == nil {
		return t.name(id) + " will not be " + placed + " on any node", false
	}
	slices.SortFunc(at, status.CompareNames)
	return t.name(id) + " will be " + placed + " on " + plaintext.Some(at, namesShown), true
}

// relevantPrimitives returns the primitives of a resource, or with inGroup those of its whole group.
func (t *reporter) relevantPrimitives(id status.ResID, inGroup bool) []status.ResID {
	s := t.result.Status
	if up := s.Resources[id].Parent; inGroup && up != status.NoRes {
		id = up
	}
	return primitives(s, []status.ResID{id})
}

// blockersByNode returns sentences on what keeps a resource off each node, optionally only for some kinds of blockers.
func (t *reporter) blockersByNode(id status.ResID, only ...blockerKind) []string {
	s := t.result.Status
	var all nodeTexts
	for _, n := range s.NodesByName {
		node := &s.Nodes[n]
		if node.Kind == status.Ping {
			continue
		}
		if o, ok := t.findBlocker(id, n); ok && (only == nil || slices.Contains(only, o.kind)) {
			all.add(node.Name, t.describeBlocker(id, o))
		}
	}
	return all.sentences()
}

// describeBlocker returns a blocker's text. If the cause is in a resource that the user did not ask about, it adds the link to
// it.
func (t *reporter) describeBlocker(id status.ResID, o blocker) string {
	if len(o.ties) == 0 || slices.Contains(t.subject, o.of) {
		return o.text
	}
	name := t.name(t.displayUnit(id))
	ties := slices.DeleteFunc(slices.Clone(o.ties), func(tie string) bool { return tie == "group "+name })
	other := t.name(o.of)
	if o.promoted {
		other = "the promoted instance of " + other
	}
	return fmt.Sprintf("%s, and %s must run with %s (%s)", o.text, name, other, strings.Join(ties, ", "))
}

// displayUnit returns a resource's group if the whole group is part of the subject, and otherwise the resource.
func (t *reporter) displayUnit(id status.ResID) status.ResID {
	s := t.result.Status
	up := s.Resources[id].Parent
	if up == status.NoRes || s.Resources[up].Kind != model.Group {
		return id
	}
	for _, member := range s.Resources[up].Children {
		if !slices.Contains(t.subject, member) {
			return id
		}
	}
	return up
}

// nodeText is a text that applies to some nodes.
type nodeText struct {
	text  string
	nodes []string
}

// nodeTexts collects texts about nodes, and merges the nodes that have the same text.
type nodeTexts []nodeText

func (r *nodeTexts) add(node, text string) {
	if i := slices.IndexFunc(*r, func(x nodeText) bool { return x.text == text }); i >= 0 {
		(*r)[i].nodes = append((*r)[i].nodes, node)
		return
	}
	*r = append(*r, nodeText{text, []string{node}})
}

func (r nodeTexts) sentences() (out []string) {
	for _, x := range r {
		out = append(out, plaintext.Some(x.nodes, namesShown)+": "+x.text)
	}
	return out
}

// name returns a resource's name for display. The instances of an anonymous clone have no number in it.
func (t *reporter) name(id status.ResID) string {
	r := &t.result.Status.Resources[id]
	if r.Instance != "" && !r.Unique {
		return r.BaseID
	}
	return r.ID
}

// lastFailure describes a resource's last failure on a node, such as ": monitor timed out", or returns "".
func (t *reporter) lastFailure(id status.ResID, n status.NodeID) string {
	s := t.result.Status
	r := &s.Resources[id]
	for _, f := range slices.Backward(s.Failures) {
		if f.Node != n || s.Resources[f.Res].BaseID != r.BaseID || r.Unique && f.Res != id {
			continue
		}
		op, how := f.Op.Get("operation"), "failed"
		switch {
		case f.Op.Get("op-status") == fmt.Sprint(int(ocf.StatusTimeout)):
			how = "timed out"
		case op == string(ocf.ActionMonitor) && f.Op.Get("rc-code") == fmt.Sprint(int(ocf.NotRunning)):
			how = "found it stopped"
		}
		if why := f.Op.Get("exit-reason"); why != "" {
			how += " (" + why + ")"
		}
		return ": " + op + " " + how
	}
	return ""
}

// missingUtilization returns a utilization attribute of which a resource needs more than a node has free. name is "" if the
// resource alone would fit.
func (t *reporter) missingUtilization(id status.ResID, n status.NodeID) (name string, need, free int) {
	left := map[string]int{}
	for _, c := range t.result.Placement.Capacities {
		if c.What == "Remaining" && c.Node == n {
			for _, v := range c.Values {
				left[v.Name] = v.Value
			}
		}
	}
	wants := t.result.Status.Resources[id].Utilization
	for _, name := range slices.Sorted(maps.Keys(wants)) {
		if wants[name] > left[name] {
			return name, wants[name], left[name]
		}
	}
	return "", 0, 0
}

func (t *reporter) describeCapacity(id status.ResID, n status.NodeID) string {
	if name, need, free := t.missingUtilization(id, n); name != "" {
		return fmt.Sprintf("%s needs %s=%d, but the node has only %d free", t.name(id), name, need, free)
	}
	return "there is no room for " + t.name(id) + " and the resources that must run with it"
}

// namesShown is how many names a sentence lists.
const namesShown = 4
