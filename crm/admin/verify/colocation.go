package verify

import (
	"systole/crm/config/cib"
	"systole/crm/config/score"
)

// contradictoryColocations warns of two resources that must be apart, but that other colocations or a group keep
// together. It merges the resources that must be together into sets (union-find), and then checks each -INFINITY
// colocation. A colocation with a clone or bundle joins nothing, because any of its instances would satisfy it.
func (c *checker) contradictoryColocations() {
	parent := map[string]string{} // the union-find forest; a root has no entry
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
		isQualified := e.Get("node-attribute") != "" || e.Get("rsc-role") != "" || e.Get("with-rsc-role") != ""
		if c.rsc[e.Get("rsc")] == nil || primary == nil || isQualified {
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
