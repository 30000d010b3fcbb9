package verify

import (
	"systole/crm/cib"
	"systole/crm/score"
)

// contradictoryColocations finds resources that have to be together, by colocations or a group, and must not be. One of them never runs, or they change
// places for ever. What goes with a clone or a bundle may be with another of its instances, so that says nothing.
func (c *checker) contradictoryColocations() {
	parent := map[string]string{} // one of those that a resource has to be with; the last has none
	find := func(id string) string {
		for parent[id] != "" {
			id = parent[id]
		}
		return id
	}
	union := func(a, b string) {
		if a, b = find(a), find(b); a != b {
			parent[a] = b
		}
	}
	for _, e := range c.order {
		if e.Name() == "group" {
			for _, m := range children(e) {
				if cib.IsResource(m.Name()) {
					union(m.ID(), e.ID())
				}
			}
		}
	}
	var antiColocations []*cib.Element
	for e := range c.conf.Child("constraints").Each("rsc_colocation") {
		primary := c.rsc[e.Get("with-rsc")]
		if c.rsc[e.Get("rsc")] == nil || primary == nil || e.Get("node-attribute") != "" || e.Get("rsc-role") != "" || e.Get("with-rsc-role") != "" {
			continue
		}
		switch points := score.ParseOr(e.Get("score"), 0); {
		case points <= score.MinusInfinity:
			antiColocations = append(antiColocations, e)
		case points >= score.Infinity && (primary.Name() == "primitive" || primary.Name() == "group"):
			union(e.Get("rsc"), e.Get("with-rsc"))
		}
	}
	for _, e := range antiColocations {
		if a, b := e.Get("rsc"), e.Get("with-rsc"); a != b && find(a) == find(b) {
			c.add(cib.Warning, e.ID(), "%s must not run with %s, but other colocations or a group keep them together, so "+
				"either one resource will never run or both will keep swapping nodes; delete one of the conflicting constraints", a, b)
		}
	}
}
