package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/model"
	"systole/crm/scheduler/placement"
	"systole/crm/score"
	"systole/crm/status"
	ocf "systole/resources"
	"systole/resources/plaintext"
)

// This file finds out why a resource cannot run on a node, and follows colocations to the resource with the root cause.

// blocker is the root cause that keeps a resource off a node.
type obstacle struct {
	text string // the cause, in which "here" means the node
	kind obstacleKind
	of   status.ResID // the resource that has the root cause
	ties []string     // the colocations and groups that lead to that resource, the nearest first
	// promoted is true if the tie is to the promoted instance of that resource.
	promoted bool
}

// blockerKind marks the causes that callers treat specially. They must not match the text, which contains users' names.
type obstacleKind uint8

const (
	otherCause obstacleKind = iota
	pastFailure
	missingTicket
)

// These ranks order the reasons against a node. The lowest makes the best explanation.
const (
	nodeState = iota // nothing can run on the node
	own              // the cause is in the resource itself
	tied             // another resource is the cause
	nothing          // the reason explains nothing
)

// findBlocker returns the best explanation of why a resource cannot run on a node; ok is false if there is none.
func (t *teller) obstacle(id status.ResID, n status.NodeID) (o obstacle, ok bool) {
	if t.asked[id] { // a cycle of colocations
		return o, false
	}
	t.asked[id] = true
	defer delete(t.asked, id)
	node := &t.result.Status.Nodes[n]
	if node.BundleOnly != t.contained(id) { // parts of a bundle and other resources do not mix
		return o, false
	}
	if host := hostOf(t.result.Status, node); host != status.NoRes && t.goes[host] == status.NoNode {
		why := t.everywhere(host)
		return obstacle{text: node.Name + " is hosted by " + t.name(host) + ", which cannot run (" + strings.Join(why, "; ") + ")", of: host}, len(why) > 0
	}
	best := nothing
	for _, source := range t.refusals(id, n) {
		found, rank := t.refusal(id, n, source)
		if rank < best {
			o, best = found, rank
		}
	}
	for _, f := range t.result.Placement.Fence {
		if f.Node == n && best == nothing {
			o, best = obstacle{text: "the node is scheduled to be fenced (" + f.Reason + ")"}, nodeState
		}
	}
	if best < tied {
		o.of = id
	}
	return o, best < nothing
}

// insideBundle reports whether a resource runs inside a bundle's containers.
func (t *teller) contained(id status.ResID) bool {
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

func (t *teller) refusals(id status.ResID, n status.NodeID) []placement.Reason {
	for _, x := range t.explained(id).Nodes {
		if x.Node == t.result.Status.Nodes[n].Name {
			return x.Against
		}
	}
	return nil
}

// rankRefusal converts one of the scheduler's reasons against a node into a blocker and its rank.
func (t *teller) refusal(id status.ResID, n status.NodeID, why placement.Reason) (obstacle, int) {
	name := t.name(id)
	switch why.Kind {
	case placement.ByColocation, placement.ByDependent:
		if bond, other := t.bond(id, n, why.ID); bond != nil {
			return t.follow(id, n, bond, other)
		}
	case placement.ByLocation:
		if t.result.Status.Resources[id].FenceDevice && why.ID == name+"-elsewhere" { // as the templates write it
			return obstacle{text: "a node does not run its own fence device"}, own
		}
		return obstacle{text: t.forbidden(name, why.ID)}, own
	case placement.NodeRemote:
		return obstacle{}, nothing // nobody expects it there
	case placement.NodeOffline, placement.NodeUnavailable:
		return obstacle{text: why.Text}, nodeState
	case placement.ByTargetRole, placement.NoRoomForInstance, placement.NoInstanceLeft:
		return obstacle{}, nothing // a consequence, or reported for the resource as a whole
	case placement.NotOptedIn:
		return obstacle{text: "no location constraint allows " + name + " here (symmetric-cluster is false)"}, own
	case placement.ExclusiveElsewhere:
		return obstacle{text: t.restricted(id, n)}, own
	case placement.NoCapacity:
		return obstacle{text: t.room(id, n)}, own
	case placement.TicketStandby:
		return obstacle{text: why.Text, kind: missingTicket}, own
	case placement.TicketMissing:
		return obstacle{text: "ticket " + why.ID + " is not granted", kind: missingTicket}, own
	case placement.FailedOnce, placement.FailedTooOften:
		return obstacle{text: t.exhausted(id, n, why), kind: pastFailure}, own
	case placement.FailurePolicy:
		return obstacle{text: name + ": " + why.Text + t.lastFailure(id, n), kind: pastFailure}, own
	}
	return obstacle{text: name + ": " + why.Text}, own
}

// restricted describes an exclusive location. If a template has written it, the text names the service instead.
func (t *teller) restricted(id status.ResID, n status.NodeID) string {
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

// isSiteGroup says whether a template has made a group.
func (t *teller) isSiteGroup(id string) bool {
	v, _ := t.services().Of(id)
	return v.Site != catalog.Site{} && v.Site.Group() == id
}

// services reads the services when they are first needed.
func (t *teller) services() catalog.Index {
	if t.index == nil {
		t.index = new(catalog.NewIndex(t.result.Status))
	}
	return *t.index
}

// describeFailCount describes how a resource's failures keep it off a node.
func (t *teller) exhausted(id status.ResID, n status.NodeID, why placement.Reason) string {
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
func (t *teller) forbidden(name, location string) string {
	for _, c := range t.result.Status.Config.Constraints {
		l, ok := c.(*model.Location)
		switch {
		case !ok || l.ID != location:
		case model.ByHand(l.Source):
			return fmt.Sprintf("%s is kept off this node by a manual move or ban (%s)", l.Resource, l.ID)
		case l.Resource != "":
			name = l.Resource
		}
	}
	return "location " + location + " forbids " + name
}

// findColocation finds the colocation with the ID source, and the resource at its other end. A constraint with sets
// expands to many; of negative ones, it prefers the one whose other resource is on node n.
func (t *teller) bond(id status.ResID, n status.NodeID, source string) (found *placement.Bond, other status.ResID) {
	s := t.result.Status
	up := []status.ResID{id}
	for p := s.Resources[id].Parent; p != status.NoRes; p = s.Resources[p].Parent {
		up = append(up, p)
	}
	best := 0
	for i := range t.result.Placement.Bonds {
		b := &t.result.Placement.Bonds[i]
		rank, far := 0, b.Primary
		switch {
		case b.ID != source:
		case slices.Contains(up, b.Dependent):
			rank = 2
		case slices.Contains(up, b.Primary):
			rank, far = 1, b.Dependent
		}
		if rank > 0 && b.Score < 0 && slices.ContainsFunc(primitives(s, []status.ResID{far}), func(p status.ResID) bool { return t.result.Placement.Node[p] == n }) {
			rank = 3
		}
		if rank > best {
			found, other, best = b, far, rank
		}
	}
	return found, other
}

// followColocation returns the blocker of the resource at the other end of a colocation, and its rank.
func (t *teller) follow(id status.ResID, n status.NodeID, b *placement.Bond, other status.ResID) (obstacle, int) {
	if t.result.Status.IsDisabled(id) || t.name(id) == t.name(other) { // reported elsewhere, or another instance's cause
		return obstacle{}, nothing
	}
	tie := "colocation " + b.ID
	if group, isMirror := strings.CutSuffix(b.ID, "-on-disk"); isMirror && t.isSiteGroup(group) {
		tie = "the mirrored disk"
	}
	if b.Implied {
		tie = b.ID
		if up := t.result.Status.Resources[id].Parent; up != status.NoRes && t.result.Status.Resources[up].Kind == model.Group {
			tie = "group " + t.name(up)
		}
	}
	if b.Score < 0 {
		return obstacle{text: fmt.Sprintf("%s keeps %s apart from %s", tie, t.name(id), t.name(other))}, own
	}
	for _, part := range t.parts(other, b.Implied) {
		if o, ok := t.obstacle(part, n); ok {
			if len(o.ties) == 0 || o.ties[0] != tie {
				o.ties = append([]string{tie}, o.ties...)
			}
			return o, tied
		}
	}
	text, known := t.elsewhere(other, n, b.PrimaryRole)
	if b.Implied && !known {
		return obstacle{}, nothing
	}
	return obstacle{text: text, of: other, ties: []string{tie}, promoted: b.PrimaryRole == status.RolePromoted}, tied
}

// describeElsewhere says where a resource goes instead of node n. known is false if it runs nowhere for no known reason.
func (t *teller) elsewhere(id status.ResID, n status.NodeID, role status.Role) (text string, known bool) {
	s := t.result.Status
	var at []string
	for _, p := range primitives(s, []status.ResID{id}) {
		here := t.result.Placement.Node[p]
		if held := t.restraints(p); held != nil && (here == n || here == status.NoNode) {
			return strings.TrimSuffix(held[0], "."), true
		}
		if here != status.NoNode && (role != status.RolePromoted || t.result.Placement.Role[p] == role) && !slices.Contains(at, s.Nodes[here].Name) {
			at = append(at, s.Nodes[here].Name)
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
func (t *teller) parts(id status.ResID, inGroup bool) []status.ResID {
	s := t.result.Status
	if up := s.Resources[id].Parent; inGroup && up != status.NoRes {
		id = up
	}
	return primitives(s, []status.ResID{id})
}

// blockersByNode returns sentences on what keeps a resource off each node, optionally only for some kinds of blockers.
func (t *teller) everywhere(id status.ResID, only ...obstacleKind) []string {
	s := t.result.Status
	var all remarks
	for _, n := range s.NodesByName {
		node := &s.Nodes[n]
		if node.Kind == status.Ping {
			continue
		}
		if o, ok := t.obstacle(id, n); ok && (only == nil || slices.Contains(only, o.kind)) {
			all.add(node.Name, t.told(id, o))
		}
	}
	return all.sentences()
}

// describeBlocker returns a blocker's text, and adds the ties unless the resource with the cause is part of the subject.
func (t *teller) told(id status.ResID, o obstacle) string {
	if len(o.ties) == 0 || slices.Contains(t.subject, o.of) {
		return o.text
	}
	name := t.name(t.unit(id))
	ties := slices.DeleteFunc(slices.Clone(o.ties), func(tie string) bool { return tie == "group "+name })
	partner := t.name(o.of)
	if o.promoted {
		partner = "the promoted instance of " + partner
	}
	return fmt.Sprintf("%s, and %s must run with %s (%s)", o.text, name, partner, strings.Join(ties, ", "))
}

// displayUnit returns a resource's group if the whole group is part of the subject, and otherwise the resource.
func (t *teller) unit(id status.ResID) status.ResID {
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

// remark is a text that applies to some nodes.
type remark struct {
	text  string
	nodes []string
}

// remarks collects texts about nodes, and merges the nodes that have the same text.
type remarks []remark

func (r *remarks) add(node, text string) {
	if i := slices.IndexFunc(*r, func(x remark) bool { return x.text == text }); i >= 0 {
		(*r)[i].nodes = append((*r)[i].nodes, node)
		return
	}
	*r = append(*r, remark{text, []string{node}})
}

func (r remarks) sentences() (out []string) {
	for _, x := range r {
		out = append(out, plaintext.Some(x.nodes, namesShown)+": "+x.text)
	}
	return out
}

// name returns a resource's name for display. The instances of an anonymous clone have no number in it.
func (t *teller) name(id status.ResID) string {
	r := &t.result.Status.Resources[id]
	if r.Instance != "" && !r.Unique {
		return r.BaseID
	}
	return r.ID
}

// lastFailure describes a resource's last failure on a node, such as ": monitor timed out", or returns "".
func (t *teller) lastFailure(id status.ResID, n status.NodeID) string {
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

// lacking returns a utilization attribute of which a resource needs more than a node has free. name is "" if the
// resource alone would fit.
func (t *teller) lacking(id status.ResID, n status.NodeID) (name string, need, free int) {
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

func (t *teller) room(id status.ResID, n status.NodeID) string {
	if name, need, free := t.lacking(id, n); name != "" {
		return fmt.Sprintf("%s needs %s=%d, but the node has only %d free", t.name(id), name, need, free)
	}
	return "there is no room for " + t.name(id) + " and the resources that must run with it"
}

// namesShown is how many names a sentence lists.
const namesShown = 4
