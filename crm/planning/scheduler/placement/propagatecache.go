package placement

import (
	"slices"
	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file is an optimization of propagate.go for clones. All instances of a clone have the same dependents, whose scores do
// not change while the instances are placed. So each bond's contribution is summed up once, and reused whenever that gives
// the same result as [propagation.apply]. With thousands of dependents, this halves the time of a placement.

// contribution is the sum of the scores that reach each node through one bond. The slices are indexed by NodeID.
type contribution struct {
	points   table  // the sum of the finite scores
	bound    int32  // an upper bound on the magnitude of any partial sum
	banned   []bool // some score is -INFINITY
	required []bool // some score is INFINITY
	negative []bool // some score is negative
}

// applyDependent adds the preferences of the dependent of b to t, the table of primitive i. It uses the cache if it can.
func (p *run) applyDependent(i status.ResID, t table, b *Bond) {
	uncached := propagation{run: p, at: i}
	if p.contributions == nil || p.options.Notes || b.Implied || b.Score < 0 || p.s.Resources[b.Primary].Kind != model.Clone {
		uncached.apply(t, b)
		return
	}
	if !p.influences(i, b) {
		return
	}
	cached := p.contributions[b]
	if cached == nil {
		n := len(t)
		cached = &contribution{points: make(table, n), banned: make([]bool, n), required: make([]bool, n), negative: make([]bool, n)}
		all := propagation{run: p, at: i, next: make(table, n)}
		for n := range t {
			all.nodes = append(all.nodes, status.NodeID(n))
		}
		all.gather(cached, i, b, 1, nil)
		p.contributions[b] = cached
	}
	if !cached.exact(p, t) {
		uncached.apply(t, b)
		return
	}
	for n := range t {
		switch {
		case t[n] == absent || t[n] == banned:
		case cached.banned[n]:
			t[n] = banned
		case cached.required[n] || t[n] == infinity:
			t[n] = infinity
		default:
			t[n] += cached.points[n]
		}
	}
}

// exact reports whether adding the sum to t equals adding its terms one by one. That holds if no partial sum reaches
// INFINITY, and some node remains allowed throughout, so that no term would be skipped.
func (cached *contribution) exact(p *run, t table) bool {
	anyAllowed := false
	for n, v := range t {
		if v != absent && v != banned && v != infinity && max(v, -v) > infinity-cached.bound-1 {
			return false
		}
		anyAllowed = anyAllowed || p.allows(t, status.NodeID(n)) && !cached.negative[n]
	}
	return anyAllowed
}

// gather follows the same bonds as [propagation.walk], but sums up the scores in cached instead of changing a table.
func (k propagation) gather(cached *contribution, near status.ResID, b *Bond, factor float32, path []status.ResID) {
	d := k.firstMember(b.Dependent)
	factor *= b.factor()
	if factor == 0 || slices.Contains(path, d) || !k.influences(near, b) {
		return
	}
	largest := int32(0)
	for n, v := range k.weightedScores(d, near, b, factor) {
		switch {
		case v <= banned:
			cached.banned[n], cached.negative[n] = true, true
		case v >= infinity:
			cached.required[n] = true
		default:
			cached.points[n] += v
			cached.negative[n] = cached.negative[n] || v < 0
			largest = max(largest, v, -v)
		}
	}
	cached.bound = min(cached.bound+largest, infinity)
	for _, b := range k.asPrimary[d] {
		k.gather(cached, d, b, factor, append(path, d))
	}
}
