package status

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/score"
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
	member, controller, expected, join condition // the conditions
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

// presence is the membership information in a node_state entry.
type presence struct {
	member, controller, expected, join condition
	since                              time.Time // when it became a member; zero if unknown
}

func readPresence(e *cib.Element) presence {
	p := model.ReadPresence(e)
	t := presence{member: never, since: p.Since, controller: yesNo(p.Online),
		expected: yesNo(p.Expected), join: cmp.Or(joinWords[e.Get("join")], unknown)}
	if p.MemberKnown {
		t.member = yesNo(p.Member)
	}
	return t
}

func (row *nodeRule) fits(t presence) bool {
	return row.member.fits(t.member) && row.controller.fits(t.controller) && row.expected.fits(t.expected) && row.join.fits(t.join)
}

// membership reads which cluster nodes can be used. Remote ones follow when their connections are known.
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
			n.Standby, n.Maintenance = false, false // these are modes of a node that the cluster has seen
		case n.Kind == Member:
			m.deriveState(n, readPresence(n.State))
		}
	}
}

// stateOf returns the node that an entry speaks of: by id first, whose letters may be of either case, then by name.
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
func (m *builder) deriveState(n *Node, t presence) {
	asked := n.Attributes["shutdown"]
	n.Shutdown = asked != "" && asked != "0"
	n.Expected = t.expected == yes && !n.Shutdown
	switch {
	case t.controller == no && m.idleWitness(n): // it is simply offline
	case cib.True(n.State.Get("unproven")):
		n.Unproven = true
		if by, err := strconv.ParseInt(n.State.Get("proof-by"), 10, 64); err == nil && by > 0 {
			n.ProofBy = time.Unix(by, 0).In(m.Now.Location())
		}
		m.fence(n, "node was lost, and there is no proof that it has stopped")
	case !m.Options.Fencing:
		n.Online = t.member == yes && t.controller == yes && t.join == joined
		if t.member == yes && t.controller == no && n.Expected {
			m.fence(n, "its daemon exited without leaving the cluster")
		}
	case trueOrTime(n.Attributes["terminate"]):
		n.Online = t.member == yes
		if t.member == yes || t.controller == yes || t.join != joining {
			m.fence(n, fencingAsked)
		}
	case n.Shutdown:
		n.Online = t.controller == yes
	default:
		m.applyNodeRules(n, t)
	}
	n.Standby = n.Standby || n.Pending
	if m.Options.NoQuorum == NoQuorumFence && !m.Quorum && n.usable() {
		m.fence(n, quorumLost)
	}
	if !n.Online || n.Shutdown {
		n.Score = banned
	}
}

// idleWitness reports whether a node needs no fencing when it is lost.
func (m *builder) idleWitness(n *Node) bool {
	return n.DiscoveryOff && command.IsIdleWitness(m.Source, n.Name)
}

func (m *builder) applyNodeRules(n *Node, t presence) {
	row := nodeRules[slices.IndexFunc(nodeRules, func(row nodeRule) bool { return row.fits(t) })]
	n.Online, n.Pending = row.online, row.pending
	if row.unclean {
		m.fence(n, row.why)
	} else if row.pending && t.controller == no {
		m.checkPendingTimeout(n, t)
	}
}

// checkPendingTimeout fences a node whose controller has not joined within node-pending-timeout of its becoming a member.
func (m *builder) checkPendingTimeout(n *Node, t presence) {
	limit := WholeSeconds(m.Options.Span("node-pending-timeout"))
	if limit == 0 || t.since.IsZero() {
		return
	}
	end := t.since.Add(limit)
	if m.Now.Before(end) {
		m.ev.Recheck(end)
		return
	}
	n.Pending = false
	m.fence(n, peerLate)
}

// fence makes a node unclean: nothing that it may run is taken over before it was fenced.
func (m *builder) fence(n *Node, why string) {
	m.want(Want{Kind: WantFence, Res: NoRes, Node: n.Index, Reason: why})
	n.Unclean, n.UncleanReason = true, cmp.Or(n.UncleanReason, why)
}

// attributes reads those of a node, and what they say about its state.
func (m *builder) attributes(n *Node) {
	n.IsDC = n.ID != "" && n.ID == m.Source.Get("dc-uuid")
	if n.IsDC {
		m.DC = n.Index
	}
	m.describeNode(n, n.State)
	own := n.Attributes
	n.Standby = cib.True(own["standby"])
	n.Maintenance = effective.InMaintenance(own)
	n.RemoteWasFenced = n.IsRemote() && n.State != nil && trueOrTime(n.State.Get("node_fenced"))
	n.Feature = own["#feature-set"]
	if off, set := cib.ParseBool(own["resource-discovery-enabled"]); set && !off {
		n.DiscoveryOff = n.Kind == Guest || n.Kind == Remote && m.Options.Fencing || cib.True(own["witness"])
	}
}

// describeNode reads a node's attributes and capacity from the configuration and from its entry in the status, which may be nil.
func (m *builder) describeNode(n *Node, state *cib.Element) {
	kind := cmp.Or(map[NodeKind]string{Remote: "remote", Guest: "container"}[n.Kind], "cluster")
	own, amount := m.ev.Describe(effective.Node{ID: n.ID, Name: n.Name, Kind: kind, State: state}, m.Options.All["cluster-name"])
	n.Attributes, n.Utilization = own, amounts(amount)
}

// trueOrTime reports whether text is a true boolean or a positive Unix time.
func trueOrTime(text string) bool {
	seconds, _ := strconv.ParseInt(text, 10, 64)
	return seconds > 0 || cib.True(text)
}
