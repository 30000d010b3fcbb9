package status

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/consensus/command"
)

// This file derives each cluster node's state (online, pending, unclean) from its node_state entry and attributes.

// condition is a value in the decision tables nodeRules and migrationRules. The zero value, anyValue, matches everything.
type condition uint8

const (
	anyValue condition = iota
	never
	no
	yes
	joined
	joining
	refused
	unknown
)

func (w condition) fits(actual condition) bool { return w == anyValue || w == actual }

// nodeRule is one row of the table that derives a cluster node's state from its node_state entry, if fencing is enabled.
type nodeRule struct {
	member, controller, expected, join condition // the conditions; see presence
	online, pending, unclean           bool      // the resulting state
	why                                string
}

// nodeRules are tried from the top, and the first match wins. Some row always matches.
var nodeRules = []nodeRule{
	{member: never, unclean: true, why: peerUnseen},
	{member: no, join: refused, unclean: true, why: peerRefused},
	{member: yes, join: refused, online: true, unclean: true, why: peerRefused},
	{member: no, controller: no, expected: no},
	{member: no, controller: yes, expected: no, pending: true},
	{member: yes, expected: no, online: true, pending: true},
	{member: no, expected: yes, unclean: true, why: peerLost},
	{member: yes, controller: no, expected: yes, online: true, unclean: true, why: peerSilent},
	{member: yes, controller: yes, expected: yes, join: joined, online: true},
	{member: yes, controller: yes, expected: yes, join: joining, online: true, pending: true},
	{member: yes, controller: yes, expected: yes, join: unknown, online: true, unclean: true, why: peerUnknown},
}

const banned = int32(score.MinusInfinity)

var joinWords = map[string]condition{"member": joined, "pending": joining, "down": joining, "banned": refused}

// presence is what a node_state entry says: whether the node is a cluster member (never: it was never seen), whether its
// controller is online, whether it is expected to be up, and how far it has come in joining the DC.
type presence struct {
	member, controller, expected, join condition
	since                              time.Time // when it became a member; zero if unknown
}

func readPresence(e *cib.Element) presence {
	p := model.ReadPresence(e)
	seen := presence{member: never, since: p.Since, controller: yesNo(p.Online),
		expected: yesNo(p.Expected), join: cmp.Or(joinWords[e.Get("join")], unknown)}
	if p.MemberKnown {
		seen.member = yesNo(p.Member)
	}
	return seen
}

func (row *nodeRule) fits(seen presence) bool {
	return row.member.fits(seen.member) && row.controller.fits(seen.controller) && row.expected.fits(seen.expected) && row.join.fits(seen.join)
}

// membership derives the state of each cluster node. That of remote nodes is derived later, from their connections.
func (m *builder) membership() {
	for e := range m.Source.Child("status").Each("node_state") {
		if n := m.stateOf(e); n != nil && n.State == nil {
			n.State = e
		}
	}
	for i := range m.Nodes {
		n := &m.Nodes[i]
		m.attributes(n)
		switch {
		case n.IsRemote():
		case n.State == nil:
			n.Unseen, n.Unclean = true, n.Kind != Ping && m.Options.StartupFencing && !m.idleWitness(n)
			n.Standby, n.Maintenance = false, false // these modes do not apply to a node that was never seen
		case n.Kind == Member:
			m.deriveState(n, readPresence(n.State))
		}
	}
}

// stateOf returns the node of a node_state entry, or nil. It matches by id, ignoring case, and then by name.
func (m *builder) stateOf(e *cib.Element) *Node {
	if n, ok := m.names.nodeIDs[strings.ToLower(e.ID())]; ok {
		return &m.Nodes[n]
	}
	if n, ok := m.names.nodes[e.Get("uname")]; ok {
		return &m.Nodes[n]
	}
	return nil
}

// deriveState decides whether a cluster node is online, pending, shutting down or unclean.
func (m *builder) deriveState(n *Node, seen presence) {
	shutdownAt := n.Attributes["shutdown"]
	n.Shutdown = shutdownAt != "" && shutdownAt != "0"
	n.Expected = seen.expected == yes && !n.Shutdown
	switch {
	case seen.controller == no && m.idleWitness(n): // it is simply offline
	case cib.True(n.State.Get("unproven")):
		n.Unproven = true
		if by, err := strconv.ParseInt(n.State.Get("proof-by"), 10, 64); err == nil && by > 0 {
			n.ProofBy = time.Unix(by, 0).In(m.Now.Location())
		}
		m.fence(n, "node was lost, and there is no proof that it has stopped")
	case !m.Options.Fencing:
		n.Online = seen.member == yes && seen.controller == yes && seen.join == joined
		if seen.member == yes && seen.controller == no && n.Expected {
			m.fence(n, "its daemon exited without leaving the cluster")
		}
	case trueOrTime(n.Attributes["terminate"]):
		n.Online = seen.member == yes
		if seen.member == yes || seen.controller == yes || seen.join != joining {
			m.fence(n, fencingAsked)
		}
	case n.Shutdown:
		n.Online = seen.controller == yes
	default:
		m.applyNodeRules(n, seen)
	}
	n.Standby = n.Standby || n.Pending
	if m.Options.NoQuorum == NoQuorumFence && !m.Quorum && n.usable() {
		m.fence(n, quorumLost)
	}
	if !n.Online || n.Shutdown {
		n.Score = banned
	}
}

// idleWitness reports whether n is a witness (a node that only votes) on which nothing runs. It needs no fencing when it is lost.
func (m *builder) idleWitness(n *Node) bool {
	return n.DiscoveryOff && command.IsIdleWitness(m.Source, n.Name)
}

func (m *builder) applyNodeRules(n *Node, seen presence) {
	row := nodeRules[slices.IndexFunc(nodeRules, func(row nodeRule) bool { return row.fits(seen) })]
	n.Online, n.Pending = row.online, row.pending
	if row.unclean {
		m.fence(n, row.why)
	} else if row.pending && seen.controller == no {
		m.checkPendingTimeout(n, seen)
	}
}

// checkPendingTimeout fences a node whose controller has not joined within node-pending-timeout of its becoming a member.
func (m *builder) checkPendingTimeout(n *Node, seen presence) {
	limit := WholeSeconds(m.Options.Span("node-pending-timeout"))
	if limit == 0 || seen.since.IsZero() {
		return
	}
	end := seen.since.Add(limit)
	if m.Now.Before(end) {
		m.ev.Recheck(end)
		return
	}
	n.Pending = false
	m.fence(n, peerLate)
}

// fence marks a node as unclean and requests its fencing. Its resources are not recovered until it has been fenced.
func (m *builder) fence(n *Node, why string) {
	m.want(Want{Kind: WantFence, Res: NoRes, Node: n.Index, Reason: why})
	n.Unclean, n.UncleanReason = true, cmp.Or(n.UncleanReason, why)
}

// attributes reads a node's attributes, and sets the flags that follow from them, such as Standby and Maintenance.
func (m *builder) attributes(n *Node) {
	n.IsDC = n.ID != "" && n.ID == m.Source.Get("dc-uuid")
	if n.IsDC {
		m.DC = n.Index
	}
	m.describeNode(n, n.State)
	attrs := n.Attributes
	n.Standby = cib.True(attrs["standby"])
	n.Maintenance = effective.InMaintenance(attrs)
	n.RemoteWasFenced = n.IsRemote() && n.State != nil && trueOrTime(n.State.Get("node_fenced"))
	n.Feature = attrs["#feature-set"]
	if enabled, set := cib.ParseBool(attrs["resource-discovery-enabled"]); set && !enabled {
		n.DiscoveryOff = n.Kind == Guest || n.Kind == Remote && m.Options.Fencing || cib.True(attrs["witness"])
	}
}

// describeNode reads a node's attributes and capacity from the configuration and from its entry in the status, which may be nil.
func (m *builder) describeNode(n *Node, state *cib.Element) {
	kind := cmp.Or(map[NodeKind]string{Remote: "remote", Guest: "container"}[n.Kind], "cluster")
	attrs, amount := m.ev.Describe(effective.Node{ID: n.ID, Name: n.Name, Kind: kind, State: state}, m.Options.All["cluster-name"])
	n.Attributes, n.Utilization = attrs, amounts(amount)
}

// trueOrTime reports whether text is a true boolean or a positive Unix time.
func trueOrTime(text string) bool {
	seconds, _ := strconv.ParseInt(text, 10, 64)
	return seconds > 0 || cib.True(text)
}
