package drbd

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"systole/resources"
)

// This file tells the cluster about this node's disk, and learns about the peer's, through transient node attributes.

// readAttributes returns those of all nodes. Without an answer from the cluster there are none.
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

// peerFacts is what the other nodes say of their disks.
type peerFacts struct {
	score      int // the highest
	unverified bool
	equal      time.Time
}

func (m mirror) peer() (p peerFacts) {
	for node, has := range m.attributes() {
		if node == m.op.Node {
			continue
		}
		p.score = max(p.score, m.scoreOf(node))
		p.unverified = p.unverified || has[resources.MirrorUnverified.Attribute(m.name)] != ""
		if equal, _ := time.Parse(time.RFC3339, has[resources.MirrorEqual.Attribute(m.name)]); equal.After(p.equal) {
			p.equal = equal
		}
	}
	return p
}

// publish brings this node's attributes in line with its record.
func (m mirror) publish(ctx context.Context, s State) {
	r := m.record
	untrusted, apart, apartDelay := "", "", time.Duration(0)
	if r.Trust != trusted {
		untrusted = "true"
	}
	if s.Promoted() {
		apartDelay = scoreDelay
	} else if s.intact() && !s.besideCurrentPeer() {
		apart = timeText(r.Apart)
	}
	m.setFact(ctx, resources.MirrorUnverified, untrusted, 0)
	m.setFact(ctx, resources.MirrorApart, apart, apartDelay)
	m.setFact(ctx, resources.MirrorEqual, timeText(r.Equal), 0)
	if apart == "" {
		m.setFact(ctx, resources.MirrorLossAccepted, "", apartDelay)
	}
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

func timeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}
