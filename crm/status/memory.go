package status

import (
	"maps"
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/effective"
	"systole/resources"
)

// Memory keeps what one run has found out for the next. Versions of the CIB share the elements that did not change, so after a small
// change most of what nodes remember is known already. The answers must be the same as without a Memory (TestPropMemory in
// crm/scheduler). It belongs to one goroutine; a nil one keeps nothing.
type Memory struct {
	configuration *cib.Element
	now           time.Time           // what is known holds from then on
	attributes    []map[string]string // of the nodes

	steady      []bool // nodes whose attributes are still the same
	last, known map[*cib.Element]*remark
	rules       map[*cib.Element]*ruling
}

// ruling is what the rule of a location constraint says of each node, if that depends on the node's attributes alone.
type ruling struct{ known, holds []bool }

// remark is what one run has found out about one lrm_resource.
type remark struct {
	entries []entry
	agrees  bool // see Agrees; false if nobody asked
}

// begin forgets what the last run did not ask for, and all if the same elements may now mean something else.
func (m *Memory) begin(root *cib.Element, now time.Time) {
	m.last, m.known = m.known, map[*cib.Element]*remark{}
	if c := root.Child("configuration"); m.configuration != c || now.Before(m.now) {
		m.configuration, m.last, m.attributes, m.rules = c, nil, nil, map[*cib.Element]*ruling{}
	}
	m.now = now
}

// end compares the nodes with those of the last run. A node's name is one of its attributes.
func (m *Memory) end(s *Status) {
	last := m.attributes
	m.attributes, m.steady = make([]map[string]string, len(s.Nodes)), make([]bool, len(s.Nodes))
	for i := range s.Nodes {
		m.attributes[i] = s.Nodes[i].Attributes
		m.steady[i] = i < len(last) && maps.Equal(last[i], m.attributes[i])
	}
	if len(last) != len(s.Nodes) {
		clear(m.rules)
	}
	for _, rule := range m.rules {
		for i, steady := range m.steady {
			rule.known[i] = rule.known[i] && steady
		}
	}
}

// ruling is what is known of a rule, for the caller to add to.
func (m *Memory) ruling(rule *cib.Element) *ruling {
	r := m.rules[rule]
	if r == nil {
		r = &ruling{make([]bool, len(m.steady)), make([]bool, len(m.steady))}
		m.rules[rule] = r
	}
	return r
}

// of is what is known of an lrm_resource; its entries at least.
func (m *Memory) of(resource *cib.Element) *remark {
	r := m.known[resource]
	if r == nil {
		r = &remark{}
		if was := m.last[resource]; was != nil {
			r.entries = was.entries
		} else {
			r.entries = remembered(resource)
		}
		m.known[resource] = r
	}
	return r
}

// remembered is the function of that name, for the caller to change.
func (ev *Evaluator) remembered(resource *cib.Element) []entry {
	if ev.Memory == nil {
		return remembered(resource)
	}
	return slices.Clone(ev.Memory.of(resource).entries)
}

// Agrees tells whether a resource runs on a node with its present parameters, and only with operations that are configured.
func (ev *Evaluator) Agrees(r ResID, n NodeID, history *cib.Element) bool {
	if ev.Memory == nil {
		return ev.agrees(r, n, remembered(history))
	}
	known := ev.Memory.of(history)
	if was := ev.Memory.last[history]; was != nil && was.agrees && ev.Memory.steady[n] && len(ev.s.Expired) == 0 {
		known.agrees = true
		return true
	}
	others := ev.RecheckBy
	ev.RecheckBy = time.Time{}
	agrees := ev.agrees(r, n, known.entries)
	known.agrees = agrees && ev.RecheckBy.IsZero() && !ev.s.Resources[r].RemoteConnection // its parameters may come from elsewhere
	ev.Recheck(others)
	return agrees
}

func (ev *Evaluator) agrees(r ResID, n NodeID, entries []entry) bool {
	return !slices.ContainsFunc(sinceStart(entries), func(e entry) bool {
		if e.recurring() && effective.FindOp(ev.s.Resources[r].Config, string(e.task), e.interval, false) == nil {
			return true
		}
		return (e.recurring() || ShowsParameters(string(e.task), e.op)) && ev.CompareDigests(r, n, e.op).Change != Unchanged
	})
}

// ShowsParameters tells whether an entry of the history has the parameters that its resource runs with. A demotion
// replaces the start there, and a restart that is interrupted after it must not be forgotten. One that a node has only
// inferred has no digest, and says nothing.
func ShowsParameters(task string, op *cib.Element) bool {
	return Establishes(task) || resources.Action(task) == resources.ActionDemote && op.Get("op-digest") != ""
}

// Establishes tells whether a resource runs with the parameters of an operation from then on.
func Establishes(task string) bool {
	switch resources.Action(task) {
	case resources.ActionStart, resources.ActionPromote, resources.ActionMigrateFrom, resources.ActionMonitor:
		return true
	}
	return false
}
