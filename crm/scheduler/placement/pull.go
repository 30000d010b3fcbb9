package placement

import (
	"math"
	"slices"
	"strings"

	"systole/crm/model"
	"systole/crm/status"
)

// pull is how the wishes of one resource bear on another that a bond ties to it.
type pull struct {
	*run
	at status.ResID // what is pulled at
	// soft is the pull at a clone's own table: it makes nodes less attractive, but forbids none.
	soft bool
	// back is the pull of what a resource depends on, instead of what depends on it. It places nothing, but says who goes first.
	back bool
	// loud pulls are not left out, even if they would leave no place.
	loud bool
	// nodes are those that are not banned yet. No pull changes anything for others, so the tables of a pull have a place for these only.
	nodes []status.NodeID
	// closed are the nodes whose score a soft pull would have made negative: it is at most 1, and later pulls leave it alone.
	closed []bool
	// next is room for what a table becomes, if the present pull counts.
	next table
}

// on lets a partner's wishes bear on a table, and through the partner those of its own partners.
//
// In a circle, its own wishes come back to a resource as they were before.
func (k pull) on(t table, b *Bond) {
	open := make(table, 0, len(t))
	k.nodes = make([]status.NodeID, 0, len(t))
	for n, points := range t {
		if points > banned {
			k.nodes, open = append(k.nodes, status.NodeID(n)), append(open, points)
		}
	}
	k.closed, k.next = make([]bool, len(open)), make(table, len(open))
	k.from(open, k.at, b, 1, make([]status.ResID, 0, 16))
	for i, n := range k.nodes {
		t[n] = open[i]
	}
}

// from adds the wishes at the far end of a bond. The factor is the product of the scores on the way, as parts of INFINITY. A pull
// that would leave no place is left out, with all that comes through it.
func (k pull) from(t table, near status.ResID, b *Bond, factor float32, way []status.ResID) {
	far, behind := b.Dependent, k.pulling
	if k.back {
		far, behind = b.Primary, k.obeyed
	}
	d := k.speaker(far)
	if slices.Contains(way, d) || !k.back && !k.sways(near, b) {
		return
	}
	if factor *= b.factor(); factor == 0 {
		return // so far away that nothing arrives
	}
	if k.asked[d] {
		k.options.Others.Unsure()
	}
	next := k.wishesOf(d, near, b, factor)
	left := false // whether a place is left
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
		left = left || points >= 0 && !k.closed[i] && k.usable[k.nodes[i]]
		next[i] = points
	}
	if left || k.loud && factor == b.factor() {
		k.explain(t, next, b)
		copy(t, next)
		for _, b := range behind[d] {
			k.from(t, d, b, factor, append(way, d))
		}
	}
}

// wishesOf are the points that a partner gives each node for what it pulls at. With a negative colocation, a node that the partner
// cannot use does not become attractive. There is one exception: a partner that accepts a single node pushes the other off it,
// unless that has the higher stickiness, or the partner is blocked and could not go there.
func (k pull) wishesOf(d, near status.ResID, b *Bond, factor float32) table {
	points := k.view(d, b)
	if factor == 1 {
		return points
	}
	lonely := factor < 0 && b.Influence && onlyPlace(k.tables[d]) && !k.blocked(d)
	for i, want := range points {
		if factor < 0 && want < 0 && !(lonely && k.s.Resources[near].Stickiness < -want) {
			want = 0
		}
		points[i] = share(factor, want)
	}
	return points
}

// sways tells whether a dependent has a say about where its primary goes. Without influence it has one only while nothing runs; a
// bundle's connection, while its container does not run well.
func (p *run) sways(near status.ResID, b *Bond) bool {
	r := &p.s.Resources[near]
	if r.ReplicaContainer && b.Implied && p.s.Resources[b.Dependent].RemoteConnection {
		return r.Failed || len(r.Active) != 1
	}
	return b.Influence || !r.IsActive()
}

// view is how much the dependent likes each node for its primary: as much as the best usable node that matches it.
func (k pull) view(d status.ResID, b *Bond) table {
	t, out := k.tables[d], k.next
	up := k.s.Resources[d].Parent // a member other than the first adds what its group wishes
	adds := !b.Implied && b.Dependent == d && up != status.NoRes && k.speaker(up) != d && k.s.Resources[up].Kind == model.Group
	own := func(n status.NodeID) int32 {
		switch {
		case t[n] == absent || !k.usable[n]:
			return banned
		case adds && k.tables[up][n] != absent:
			return sum(t[n], k.tables[up][n])
		}
		return t[n]
	}
	for i, n := range k.nodes {
		out[i] = own(n)
		for o := 0; b.Attribute != "" && o < len(t); o++ {
			if k.matches(b, status.NodeID(o), n) {
				out[i] = max(out[i], own(status.NodeID(o)))
			}
		}
	}
	return out
}

// onlyPlace tells whether a dependent accepts exactly one node, usable or not.
func onlyPlace(t table) bool {
	accepts := func(points int32) bool { return points >= 0 }
	first := slices.IndexFunc(t, accepts)
	return first >= 0 && !slices.ContainsFunc(t[first+1:], accepts)
}

// share is a part of a score: rounded, but never to nothing. Of the smallest parts the field keeps the sign of the factor only.
func share(factor float32, points int32) int32 {
	part := float64(factor * float32(points))
	switch v := int32(part + math.Copysign(0.5, part)); {
	case v != 0 || points == 0:
		return v
	case factor < 0:
		return -1
	}
	return 1
}

// matches tells whether two nodes are the same for a bond. NoNode is like a node without the attribute.
func (p *run) matches(b *Bond, a, n status.NodeID) bool {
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
	x, has := value(a)
	y, both := value(n)
	return has == both && strings.EqualFold(x, y)
}

// explain notes what a pull did.
func (k pull) explain(before, after table, b *Bond) {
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
