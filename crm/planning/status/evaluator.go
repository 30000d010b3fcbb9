package status

import (
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/rules"
)

// Evaluator answers questions about a [Status] whose answers depend on rules: parameters on a node, the effective meta
// attributes of an operation. It notes when an answer may change; an Evaluator belongs to one goroutine.
type Evaluator struct {
	*effective.View
	// BundleHost finds the node on which the container behind a bundle's connection is or will be; nil while nothing is placed.
	BundleHost func(ResID) (string, bool)
	// Memory caches results from an earlier run; may be nil.
	Memory *Memory

	s       *Status
	history map[NodeID]map[string]*cib.Element // lrm_resource entries by name on each node; nil until asked for
	fails   map[NodeID]map[string][]failure    // on each node, by resource; nil until asked for
}

func (s *Status) Evaluator() *Evaluator {
	return &Evaluator{View: effective.Of(s.Config, s.Now), s: s,
		history: map[NodeID]map[string]*cib.Element{}, fails: map[NodeID]map[string][]failure{}}
}

// History returns the lrm_resource entry of a resource name in a node's history, nil without one.
func (ev *Evaluator) History(n NodeID, name string) *cib.Element {
	if ev.history[n] == nil {
		byName := map[string]*cib.Element{}
		for e := range ev.s.Nodes[n].State.Path("lrm", "lrm_resources").Each("lrm_resource") {
			byName[e.ID()] = e
		}
		ev.history[n] = byName
	}
	return ev.history[n][name]
}

// RuleHolds evaluates a location rule for a resource on a node. The submatches are the groups of a resource pattern.
func (ev *Evaluator) RuleHolds(rule *cib.Element, r ResID, n NodeID, submatches []string) bool {
	var cached *cachedRule
	if ev.Memory != nil && submatches == nil {
		cached = ev.Memory.ruleCache(rule)
		if cached.known[n] {
			return cached.holds[n]
		}
	}
	own := false // set if the rule reads the resource's own attributes; the answer then cannot be cached for others
	facts := ev.Facts(ev.on(n))
	facts.Submatches = submatches
	facts.Meta = func(name string) (string, bool) { own = true; return effective.Lookup(ev.s.Resources[r].Meta)(name) }
	facts.Param = func(name string) (string, bool) { own = true; return effective.Lookup(ev.Params(r, n))(name) }
	answer := rules.Eval(rule, facts)
	if cached != nil {
		cached.known[n], cached.holds[n] = !own && answer.Next.IsZero(), answer.Holds()
	}
	return ev.Holds(answer)
}

// on returns the attributes of a node, nil for NoNode.
func (ev *Evaluator) on(n NodeID) effective.Attributes {
	if n == NoNode {
		return nil
	}
	return ev.s.Nodes[n].Attributes
}

// Params returns the instance attributes of a resource and its ancestors on a node (NoNode: as without any node).
func (ev *Evaluator) Params(r ResID, node NodeID) map[string]string {
	var within []*model.Resource
	for p := ev.s.Resources[r].Parent; p != NoRes; p = ev.s.Resources[p].Parent {
		within = append(within, ev.s.Resources[p].Config)
	}
	return ev.View.Params(effective.Resource{Resource: ev.s.Resources[r].Config, Within: within}, ev.on(node))
}
