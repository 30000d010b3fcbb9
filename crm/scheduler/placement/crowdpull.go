package placement

import (
	"slices"
	"systole/crm/model"
	"systole/crm/status"
)

// This file is an optimization of pull.go for clones. All instances of a clone have the same dependents, whose scores do
// not change while the instances are placed. So each bond's contribution is summed up once, and reused whenever that gives
// the same result as [propagation.apply]. With thousands of dependents, this halves the time of a placement.

// contribution is the sum of the scores that reach each node through one bond. The slices are indexed by NodeID.
type gathered struct {
	points table  // the sum of the finite scores
	size   int32  // an upper bound on the magnitude of any partial sum
	banned []bool // some score is -INFINITY
	sure   []bool // some score is INFINITY
	never  []bool // some score is negative
}

// applyDependent adds the preferences of the dependent of b to t, the table of primitive i. It uses the cache if it can.
func (p *run) pullOnce(i status.ResID, t table, b *Bond) {
	careful := pull{run: p, at: i}
	if p.gathered == nil || p.options.Notes || b.Implied || b.Score < 0 || p.s.Resources[b.Primary].Kind != model.Clone {
		careful.on(t, b)
		return
	}
	if !p.sways(i, b) {
		return
	}
	g := p.gathered[b]
	if g == nil {
		n := len(t)
		g = &gathered{points: make(table, n), banned: make([]bool, n), sure: make([]bool, n), never: make([]bool, n)}
		all := pull{run: p, at: i, next: make(table, n)}
		for n := range t {
			all.nodes = append(all.nodes, status.NodeID(n))
		}
		all.gather(g, i, b, 1, nil)
		p.gathered[b] = g
	}
	if !g.fits(p, t) {
		careful.on(t, b)
		return
	}
	for n := range t {
		switch {
		case t[n] == absent || t[n] == banned:
		case g.banned[n]:
			t[n] = banned
		case g.sure[n] || t[n] == infinity:
			t[n] = infinity
		default:
			t[n] += g.points[n]
		}
	}
}

// exact reports whether adding the sum to t equals adding its terms one by one. That holds if no partial sum reaches
// INFINITY, and some node remains allowed throughout, so that no term would be skipped.
func (g *gathered) fits(p *run, t table) bool {
	place := false
	for n, v := range t {
		if v != absent && v != banned && v != infinity && max(v, -v) > infinity-g.size-1 {
			return false
		}
		place = place || p.open(t, status.NodeID(n)) && !g.never[n]
	}
	return place
}

// gather follows the same bonds as [propagation.walk], but sums up the scores in g instead of changing a table.
func (k pull) gather(g *gathered, near status.ResID, b *Bond, factor float32, way []status.ResID) {
	d := k.speaker(b.Dependent)
	if factor *= b.factor(); factor == 0 || slices.Contains(way, d) || !k.sways(near, b) {
		return
	}
	largest := int32(0)
	for n, v := range k.wishesOf(d, near, b, factor) {
		switch {
		case v <= banned:
			g.banned[n], g.never[n] = true, true
		case v >= infinity:
			g.sure[n] = true
		default:
			g.points[n] += v
			g.never[n] = g.never[n] || v < 0
			largest = max(largest, v, -v)
		}
	}
	g.size = min(g.size+largest, infinity)
	for _, b := range k.pulling[d] {
		k.gather(g, d, b, factor, append(way, d))
	}
}
