package drbd

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"systole/resources"
)

// This file tells the cluster about this node's disk, and learns about the peer's, through transient node attributes.
// [resources.MirrorFact] lists them. Each node writes only its own.
//
// An operation reads the attributes once (m.attributes), so it does not see what it has set itself.

// readAttributes returns the attributes of all nodes, by node and name.
// Without an answer from the cluster there are none.
func (m mirror) readAttributes(ctx context.Context) map[string]map[string]string {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	all, _ := m.cfg.Attributes(ctx, m.op)
	return all
}

func (m mirror) ownAttribute(name string) string { return m.attributes()[m.op.Node][name] }

// scoreOf returns the promotion score that the cluster has for a node, or 0.
func (m mirror) scoreOf(node string) int {
	score, _ := strconv.Atoi(m.attributes()[node]["master-"+cmp.Or(m.op.Instance, m.op.Resource)])
	return score
}

// peerFacts is what the other nodes have published about their disks.
type peerFacts struct {
	score        int       // the highest promotion score
	untrusted    bool      // one of the disks is unverified or rolled back; see [trust]
	rolledBack   bool      // one of the disks is rolled back
	foundEqualAt time.Time // when the latest comparison of the disks ended
}

// isTrustedAndPromotable is false if the cluster has not answered, because the peer then has no score.
func (p peerFacts) isTrustedAndPromotable() bool { return p.score > 0 && !p.untrusted }

// peerFacts returns the zero value if the cluster has not answered.
func (m mirror) peerFacts() (p peerFacts) {
	for node, attrs := range m.attributes() {
		if node == m.op.Node {
			continue
		}
		p.score = max(p.score, m.scoreOf(node))
		distrust := attrs[resources.MirrorUnverified.Attribute(m.name)]
		p.untrusted = p.untrusted || distrust != ""
		p.rolledBack = p.rolledBack || distrust == unverifiedFact[rolledBack]
		equalAt, _ := time.Parse(time.RFC3339, attrs[resources.MirrorEqual.Attribute(m.name)]) // zero if it is not set
		if equalAt.After(p.foundEqualAt) {
			p.foundEqualAt = equalAt
		}
	}
	return p
}

// atOnce is the delay of a change that the cluster must not postpone.
const atOnce time.Duration = 0

// unverifiedFact has the values of [resources.MirrorUnverified].
var unverifiedFact = map[trust]string{trusted: "", unverified: "true", rolledBack: "rolled-back"}

// publish brings this node's attributes in line with its [record]. An empty value removes an attribute.
func (m mirror) publish(ctx context.Context, s State) {
	r := m.record
	apartSince, apartDelay := m.apartFact(s), atOnce
	if s.Promoted() {
		// A change right after a promotion would make the cluster plan again, and delay the failover.
		apartDelay = scoreDelay
	}
	m.setFact(ctx, resources.MirrorUnverified, unverifiedFact[r.Trust], atOnce)
	m.setFact(ctx, resources.MirrorApart, apartSince, apartDelay)
	m.setFact(ctx, resources.MirrorEqual, timeText(r.FoundEqualAt), atOnce)
	if apartSince == "" { // an accepted loss no longer applies
		m.setFact(ctx, resources.MirrorLossAccepted, "", apartDelay)
	}
}

// apartFact returns the value of [resources.MirrorApart]. Only a standby has one, if its copy is complete and no peer
// can update it.
func (m mirror) apartFact(s State) string {
	if s.Promoted() || !s.intact() || s.seesUpToDatePeer() {
		return ""
	}
	return timeText(m.record.ApartSince)
}

// hasUnpublishedBreak reports whether the cluster has yet to learn that the disks are apart. It may have had no DC when
// the mirror broke.
func (m mirror) hasUnpublishedBreak(s State) bool {
	apartSince := m.apartFact(s)
	return apartSince != "" && apartSince != m.ownAttribute(resources.MirrorApart.Attribute(m.name))
}

// setFact sets an attribute unless it has the value already. After an error, the next monitor tries again.
func (m mirror) setFact(ctx context.Context, fact resources.MirrorFact, value string, delay time.Duration) {
	name := fact.Attribute(m.name)
	if m.ownAttribute(name) == value {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	if err := m.cfg.Attribute(ctx, m.op, name, value, delay); err != nil {
		m.cfg.Log.Warn("cannot set a node attribute", "rsc", m.op.Resource, "name", name, "err", err)
	}
}

// timeText formats a time as the value of an attribute. The zero time gives "", which removes the attribute.
func timeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}
