package status

import (
	"maps"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/resources"
)

// Memory is a cache that one scheduler run leaves for the next. Versions of the CIB share their unchanged elements, so it
// is keyed by element pointer. The results must be the same as without it (TestPropMemory in crm/planning/scheduler). It is not
// safe for concurrent use; a nil Memory caches nothing.
type Memory struct {
	configuration *cib.Element
	now           time.Time           // the time of the last run; cached results are not valid before it
	attributes    []map[string]string // by node: its attributes in the last run

	unchanged   []bool                          // nodes whose attributes are still the same
	last, known map[*cib.Element]*cachedHistory // by lrm_resource: the entries of the previous run, and of this one
	rules       map[*cib.Element]*cachedRule
}

// cachedRule holds, by node, the result of a location rule that depends only on node attributes.
type cachedRule struct{ known, holds []bool }

// cachedHistory is the parsed form of one lrm_resource.
type cachedHistory struct {
	entries []entry
	agrees  bool // Agrees returned true, and that answer does not depend on the time
}

// begin starts a run. It drops what the last run did not use, and everything if the configuration changed or the clock went back.
func (m *Memory) begin(root *cib.Element, now time.Time) {
	m.last, m.known = m.known, map[*cib.Element]*cachedHistory{}
	if c := root.Child("configuration"); m.configuration != c || now.Before(m.now) {
		m.configuration, m.last, m.attributes, m.rules = c, nil, nil, map[*cib.Element]*cachedRule{}
	}
	m.now = now
}

// end invalidates the cached rules for each node whose attributes have changed. A node's name is one of its attributes.
func (m *Memory) end(s *Status) {
	last := m.attributes
	m.attributes, m.unchanged = make([]map[string]string, len(s.Nodes)), make([]bool, len(s.Nodes))
	for i := range s.Nodes {
		m.attributes[i] = s.Nodes[i].Attributes
		m.unchanged[i] = i < len(last) && maps.Equal(last[i], m.attributes[i])
	}
	if len(last) != len(s.Nodes) {
		clear(m.rules)
	}
	for _, rule := range m.rules {
		for i, unchanged := range m.unchanged {
			rule.known[i] = rule.known[i] && unchanged
		}
	}
}

// ruleCache returns the cache entry of a rule, which the caller may update.
func (m *Memory) ruleCache(rule *cib.Element) *cachedRule {
	r := m.rules[rule]
	if r == nil {
		r = &cachedRule{make([]bool, len(m.unchanged)), make([]bool, len(m.unchanged))}
		m.rules[rule] = r
	}
	return r
}

// of returns the cache entry of an lrm_resource, and parses the element if necessary.
func (m *Memory) of(resource *cib.Element) *cachedHistory {
	r := m.known[resource]
	if r == nil {
		r = &cachedHistory{}
		if previous := m.last[resource]; previous != nil {
			r.entries = previous.entries
		} else {
			r.entries = stateEntries(resource)
		}
		m.known[resource] = r
	}
	return r
}

// stateEntries is the cached form of the function of the same name. The caller may modify the result.
func (ev *Evaluator) stateEntries(resource *cib.Element) []entry {
	if ev.Memory == nil {
		return stateEntries(resource)
	}
	return slices.Clone(ev.Memory.of(resource).entries)
}

// Agrees reports whether r runs on n with its configured parameters, and with no recurring operation that has been removed.
func (ev *Evaluator) Agrees(r ResID, n NodeID, history *cib.Element) bool {
	if ev.Memory == nil {
		return ev.agrees(r, n, stateEntries(history))
	}
	known := ev.Memory.of(history)
	if previous := ev.Memory.last[history]; previous != nil && previous.agrees && ev.Memory.unchanged[n] && len(ev.s.Expired) == 0 {
		known.agrees = true
		return true
	}
	savedRecheck := ev.RecheckBy // clear it for a moment, to see whether this answer depends on the time
	ev.RecheckBy = time.Time{}
	agrees := ev.agrees(r, n, known.entries)
	known.agrees = agrees && ev.RecheckBy.IsZero() && !ev.s.Resources[r].RemoteConnection // a connection's address can depend on the placement
	ev.Recheck(savedRecheck)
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

// ShowsParameters reports whether a history entry's digest shows the parameters with which the resource runs. A demote
// counts, because it overwrites the start, and a restart that is interrupted after it must not be forgotten. A demote
// without a digest was only inferred by the node, and does not count.
func ShowsParameters(task string, op *cib.Element) bool {
	return Establishes(task) || resources.Action(task) == resources.ActionDemote && op.Get("op-digest") != ""
}

// Establishes reports whether an operation sets the parameters with which the resource runs from then on.
func Establishes(task string) bool {
	switch resources.Action(task) {
	case resources.ActionStart, resources.ActionPromote, resources.ActionMigrateFrom, resources.ActionMonitor:
		return true
	}
	return false
}
