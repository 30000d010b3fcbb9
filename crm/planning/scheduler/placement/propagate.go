package placement

import (
	"math"
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// propagation carries node scores along colocations, so that a primary is placed where its dependents can run too.
// For example, if web is colocated with ip at INFINITY and has 100 on n1, ip gets 100 on n1. At half of INFINITY it gets 50.
type propagation struct {
	*run
	at      status.ResID    // the resource that receives the scores
	soft    bool            // for a clone's own table: a node can become less attractive, but is never banned
	reverse bool            // follow bonds towards the primaries; used only to decide who is placed first
	forced  bool            // apply the direct bond even if that leaves no allowed node
	nodes   []status.NodeID // the nodes that are not banned yet; the slices below are indexed like this one
	closed  []bool          // soft only: the score would have become negative, and is now fixed at 1
	next    table           // scratch space for the table after the current step
}

// apply adds to t the scores of the resource at the other end of b, and recursively those of the resources behind it. If
// the bonds form a cycle, a resource gets its own scores back as they were before the call.
func (k propagation) apply(t table, b *Bond) {
	scores := make(table, 0, len(t))
	k.nodes = make([]status.NodeID, 0, len(t))
	for n, points := range t {
		if points > banned {
			k.nodes, scores = append(k.nodes, status.NodeID(n)), append(scores, points)
		}
	}
	k.closed, k.next = make([]bool, len(scores)), make(table, len(scores))
	k.walk(scores, k.at, b, 1, make([]status.ResID, 0, 16))
	for i, n := range k.nodes {
		t[n] = scores[i]
	}
}

// walk adds the scores of the resource at the far end of b to t, and recurses. near is the resource at this end. factor is the
// product of the bond scores so far, each as a fraction of INFINITY. If no allowed node would remain, walk adds nothing and
// stops.
func (k propagation) walk(t table, near status.ResID, b *Bond, factor float32, path []status.ResID) {
	far, nextBonds := b.Dependent, k.asPrimary
	if k.reverse {
		far, nextBonds = b.Primary, k.asDependent
	}
	d := k.firstMember(far)
	if slices.Contains(path, d) || !k.reverse && !k.influences(near, b) {
		return
	}
	factor *= b.factor()
	if factor == 0 {
		return // the product has underflowed, so nothing further can contribute
	}
	if k.chosenByOthers[d] { // the table of d lacks the bans of full nodes, which only Options.Others knows
		k.options.Others.Unsure()
	}
	next := k.weightedScores(d, near, b, factor)
	anyAllowed := false
	for i, was := range t {
		if k.closed[i] {
			next[i] = was
			continue
		}
		points := sum(was, next[i])
		if k.soft && points < 0 && was >= 0 {
			k.closed[i] = was > 0
			points = min(was, 1)
		}
		anyAllowed = anyAllowed || points >= 0 && !k.closed[i] && k.usable[k.nodes[i]]
		next[i] = points
	}
	if anyAllowed || k.forced && factor == b.factor() {
		k.explain(t, next, b)
		copy(t, next)
		for _, b := range nextBonds[d] {
			k.walk(t, d, b, factor, append(path, d))
		}
	}
}

// weightedScores returns the scores of d, multiplied by factor, for the resource near. With a negative colocation, a node
// that d cannot use does not become attractive. The exception: if d accepts only one node, it pushes near off that node,
// unless near has the higher stickiness, or d is blocked and could not go there.
func (k propagation) weightedScores(d, near status.ResID, b *Bond, factor float32) table {
	points := k.nodeScores(d, b)
	if factor == 1 {
		return points
	}
	singleNode := factor < 0 && b.Influence && acceptsOneNode(k.tables[d]) && !k.blocked(d)
	for i, preference := range points {
		if factor < 0 && preference < 0 && !(singleNode && k.s.Resources[near].Stickiness < -preference) {
			preference = 0
		}
		points[i] = scale(factor, preference)
	}
	return points
}

// influences reports whether the dependent of b affects where its primary, near, is placed. With influence=false it does
// so only while the primary is inactive. A bundle's connection does so only while its container is not running properly.
func (p *run) influences(near status.ResID, b *Bond) bool {
	r := &p.s.Resources[near]
	if r.ReplicaContainer && b.Implied && p.s.Resources[b.Dependent].RemoteConnection {
		return r.Failed || len(r.Active) != 1
	}
	return b.Influence || !r.IsActive()
}

// nodeScores returns the score of d for each node in k.nodes. With a node-attribute, it takes the best usable matching node.
func (k propagation) nodeScores(d status.ResID, b *Bond) table {
	t, out := k.tables[d], k.next
	parent := k.s.Resources[d].Parent // a member other than the first also adds its group's scores
	laterMember := parent != status.NoRes && k.firstMember(parent) != d && k.s.Resources[parent].Kind == model.Group
	addsGroupScores := !b.Implied && b.Dependent == d && laterMember
	own := func(n status.NodeID) int32 {
		switch {
		case t[n] == absent || !k.usable[n]:
			return banned
		case addsGroupScores && k.tables[parent][n] != absent:
			return sum(t[n], k.tables[parent][n])
		}
		return t[n]
	}
	for i, n := range k.nodes {
		out[i] = own(n)
		for o := 0; b.Attribute != "" && o < len(t); o++ {
			if k.nodesMatch(b, status.NodeID(o), n) {
				out[i] = max(out[i], own(status.NodeID(o)))
			}
		}
	}
	return out
}

// acceptsOneNode reports whether a dependent accepts exactly one node, usable or not.
func acceptsOneNode(t table) bool {
	accepts := func(points int32) bool { return points >= 0 }
	first := slices.IndexFunc(t, accepts)
	return first >= 0 && !slices.ContainsFunc(t[first+1:], accepts)
}

// scale multiplies points by factor and rounds, but never to 0: a tiny result is 1 with the sign of factor, as in Pacemaker.
func scale(factor float32, points int32) int32 {
	part := float64(factor * float32(points))
	switch v := int32(part + math.Copysign(0.5, part)); {
	case v != 0 || points == 0:
		return v
	case factor < 0:
		return -1
	}
	return 1
}

// nodesMatch reports whether two nodes are the same for a bond. NoNode is like a node without the attribute.
func (p *run) nodesMatch(b *Bond, a, n status.NodeID) bool {
	if b.Attribute == "" {
		return a == n
	}
	value := func(n status.NodeID) (string, bool) {
		if n == status.NoNode {
			return "", false
		}
		v, set := p.s.Nodes[n].Attributes[b.Attribute]
		return v, set
	}
	x, hasX := value(a)
	y, hasY := value(n)
	return hasX == hasY && strings.EqualFold(x, y)
}

// explain records the score changes of one step for [Placement.Explain].
func (k propagation) explain(before, after table, b *Bond) {
	if !k.options.Notes {
		return
	}
	for i, points := range after {
		if before[i] != points {
			if points > banned && points < infinity {
				points -= before[i]
			}
			k.note(k.at, k.nodes[i], points, Reason{Kind: ByDependent, ID: b.ID, Text: b.ID + " (preference of " + k.s.Resources[b.Dependent].ID + ")"})
		}
	}
}
