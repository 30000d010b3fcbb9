package display

import (
	"strings"

	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// This file renders the section "Node List" of crm_mon.

// nodeState returns crm_mon's word for a node's state, such as "online" or "UNCLEAN (offline)", and its health if bad.
func (v *View) nodeState(n *status.Node) string {
	state := membership(n)
	switch v.health(n) {
	case "red":
		state += " (health is RED)"
	case "yellow":
		state += " (health is YELLOW)"
	}
	return state
}

func membership(n *status.Node) string {
	switch {
	case n.Unclean && n.Online:
		return "UNCLEAN (online)"
	case n.Unclean && n.Pending:
		return "UNCLEAN (pending)"
	case n.Unclean:
		return "UNCLEAN (offline)"
	case n.Pending:
		return "pending"
	case n.StandbyOnFail && n.Online:
		return "standby (on-fail)"
	case n.Standby && n.Online && len(n.Active) > 0:
		return "standby (with active resources)"
	case n.Standby && n.Online:
		return "standby"
	case n.Standby:
		return "OFFLINE (standby)"
	case n.Maintenance && n.Online:
		return "maintenance"
	case n.Maintenance:
		return "OFFLINE (maintenance)"
	case n.Online:
		return "online"
	}
	return "OFFLINE"
}

// health returns green, yellow or red: the worst of the node's #health attributes, whose values are these words or scores.
// Without a node-health-strategy, every node is green.
func (v *View) health(n *status.Node) string { return health(v.Status.Options.All, n) }

// Unhealthy reports whether a node's health attributes keep resources off it.
func Unhealthy(s *status.Status, n *status.Node) bool {
	o := s.Options.All
	switch colour := health(o, n); strings.ToLower(o["node-health-strategy"]) {
	case "migrate-on-red":
		return colour == "red"
	case "only-green":
		return colour != "green"
	default:
		return colour == "red" && score.ParseOr(o["node-health-red"], 0) == score.MinusInfinity
	}
}

func health(clusterOptions map[string]string, n *status.Node) string {
	if s := clusterOptions["node-health-strategy"]; s == "" || s == "none" {
		return "green"
	}
	red, yellow, green := score.ParseOr(clusterOptions["node-health-red"], score.MinusInfinity), score.ParseOr(clusterOptions["node-health-yellow"], 0), score.ParseOr(clusterOptions["node-health-green"], 0)
	worst := "green"
	for name, value := range n.Attributes {
		if !strings.HasPrefix(name, "#health") {
			continue
		}
		value = strings.ToLower(value)
		points, err := score.Parse(value)
		switch {
		case value == "red", err == nil && points <= red:
			return "red"
		case value == "yellow", err == nil && points <= yellow && yellow != green:
			worst = "yellow"
		}
	}
	return worst
}

// nodeKind is the word before the name of a node that is listed by itself.
func (v *View) nodeKind(n *status.Node) string {
	switch v.kind(n) {
	case status.Remote:
		return "RemoteNode"
	case status.Guest:
		return "GuestNode"
	}
	return "Node"
}

// nodeName returns a node's display name. With --show-detail it adds the node's ID or, for a guest node, its host.
func (v *View) nodeName(n *status.Node) string {
	if !v.Options.Detail {
		return n.Name
	}
	if v.kind(n) == status.Guest {
		return n.Name + "@" + v.guestHost(n)
	}
	if n.ID != n.Name {
		return n.Name + " (" + n.ID + ")"
	}
	return n.Name
}

// guestHost is the node that runs the guest's container, "" if none does.
func (v *View) guestHost(n *status.Node) string {
	if c := v.container(n); c != nil && len(c.Active) > 0 {
		return v.Status.Nodes[c.Active[0]].Name
	}
	return ""
}

// container is the resource a guest node lives in.
func (v *View) container(n *status.Node) *status.Resource {
	if !n.IsRemote() || n.Connection == status.NoRes {
		return nil
	}
	if c := v.Status.Resources[n.Connection].Container; c != status.NoRes {
		return &v.Status.Resources[c]
	}
	return nil
}

// kind returns the kind of a node for display. Even an unconfigured remote node is a guest if its connection has a container.
func (v *View) kind(n *status.Node) status.NodeKind {
	if v.container(n) != nil {
		return status.Guest
	}
	return n.Kind
}

// nodeList summarises the plainly online and offline nodes in lists, and gives every other node its own line.
func (v *View) nodeList() []Line {
	var lines []Line
	var online, offline, remoteOn, remoteOff, guestOn []string
	for _, id := range v.Status.NodesByName {
		n := &v.Status.Nodes[id]
		if !v.wantsNode(n) {
			continue
		}
		state := v.nodeState(n)
		plain := state == "online" || state == "OFFLINE"
		switch {
		case v.Options.Detail || !plain:
			lines = append(lines, Line{Text: v.nodeText(n), Class: nodeClass(n)})
		case n.Online && v.kind(n) == status.Remote:
			remoteOn = append(remoteOn, n.Name)
		case n.Online && v.kind(n) == status.Guest:
			guestOn = append(guestOn, n.Name)
		case n.Online:
			online = append(online, n.Name)
		case v.kind(n) == status.Remote:
			remoteOff = append(remoteOff, n.Name)
		case v.kind(n) == status.Guest: // an offline guest shows only as its container
		default:
			offline = append(offline, n.Name)
		}
	}
	for _, l := range []struct {
		title string
		names []string
	}{{"Online", online}, {"OFFLINE", offline}, {"RemoteOnline", remoteOn}, {"RemoteOFFLINE", remoteOff}, {"GuestOnline", guestOn}} {
		if len(l.names) > 0 {
			lines = append(lines, Line{Text: l.title + ": " + bracketed(l.names)})
		}
	}
	return lines
}

func nodeClass(n *status.Node) string {
	switch {
	case !n.Online || n.Unclean:
		return "offline"
	case n.Standby || n.StandbyOnFail:
		return "standby"
	case n.Maintenance:
		return "maint"
	}
	return "online"
}

// oldestFeatureSet is shown for a node that reports no feature set: nodes report it only since feature set 3.15.1.
const oldestFeatureSet = "<3.15.1"

func feature(n *status.Node) string {
	switch {
	case n.Kind != status.Member || !n.Online:
		return ""
	case n.Feature == "":
		return oldestFeatureSet
	}
	return n.Feature
}

// nodeText returns a node's own line, such as "Node a: standby".
func (v *View) nodeText(n *status.Node) string {
	text := v.nodeKind(n) + " " + v.nodeName(n) + ": " + v.nodeState(n)
	if f := feature(n); v.Options.Detail && f != "" {
		text += ", feature set " + f
	}
	return text
}

// nodesWithResources returns the node list of crm_mon -n, in which every node has its resources.
func (v *View) nodesWithResources() []Line {
	var lines []Line
	for _, id := range v.Status.NodesByName {
		n := &v.Status.Nodes[id]
		if !v.wantsNode(n) {
			continue
		}
		resources := v.onNode(n)
		if v.Options.Brief && len(resources) == 0 {
			continue
		}
		lines = append(lines, Line{
			Text:  v.nodeText(n) + ":",
			Class: nodeClass(n),
			Sub:   []Line{{Text: "Resources:", Sub: resources}},
		})
	}
	return lines
}

func (v *View) onNode(n *status.Node) []Line {
	var rs []*status.Resource
	for _, id := range n.Active {
		if r := &v.Status.Resources[id]; v.wantsResource(r) {
			rs = append(rs, r)
		}
	}
	if v.Options.Brief {
		return v.brief(rs, briefOnNode)
	}
	var lines []Line
	for _, r := range rs {
		if r.RemoteConnection && r.Internal && !v.Options.Detail {
			continue // a bundle's connection: crm_mon shows it as the guest node
		}
		lines = append(lines, v.primitiveLine(r, v.name(r), nil, false))
	}
	return lines
}

func bracketed(names []string) string { return "[ " + strings.Join(names, " ") + " ]" }
