package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
)

// newestFeatureSet is the highest crm_feature_set that can be read. The contents of a newer CIB are ignored.
const newestFeatureSet = "3.20.5"

// Unpack reads a cib element at a moment. It never fails: what cannot be understood is left out and named in Problems. The
// element and the result share structure, and neither is ever modified.
func Unpack(root *cib.Element, now time.Time) *Status { return (*Memory)(nil).Unpack(root, now) }

// Unpack is like the function [Unpack], but uses and updates the cache.
func (cache *Memory) Unpack(root *cib.Element, now time.Time) *Status {
	s := &Status{Source: root, Config: &model.Config{Source: root}, Now: now, DC: NoNode, names: names{
		nodes: map[string]NodeID{}, nodeIDs: map[string]NodeID{}, resources: map[string]ResID{},
	}}
	if CompareNames(root.Get("crm_feature_set"), newestFeatureSet) > 0 {
		s.Options = readOptions(cib.New("cib"), now)
		s.Problems = append(s.Problems, "the CIB was written by a newer release (feature set "+root.Get("crm_feature_set")+"), so its contents are ignored")
		return s
	}
	s.Config = model.Decode(root)
	s.Problems = slices.Clone(s.Config.Problems)
	s.Options = readOptions(root, now)
	s.Quorum = cib.True(root.Get("have-quorum"))

	// With no-quorum-policy=suicide, a booting cluster must not fence itself: it has to have had quorum before.
	if s.Options.NoQuorum == NoQuorumFence && !s.Quorum && !(s.Options.Fencing && cib.True(root.Get("no-quorum-panic"))) {
		s.Options.NoQuorum = NoQuorumStop
	}

	m := &builder{Status: s, ev: s.Evaluator()}
	m.ev.Memory = cache
	if cache != nil {
		cache.begin(root, now)
		defer cache.end(s)
	}
	m.make()
	m.tickets()
	m.membership()
	m.histories()
	m.liftBans()
	m.multipleActive()
	m.applyShutdownLocks()
	m.count()
	s.RecheckBy = m.ev.RecheckBy
	return s
}

// tickets reads the state of this site's tickets.
func (m *builder) tickets() {
	for e := range m.Source.Path("status", "tickets").Each("ticket_state") {
		t := Ticket{ID: e.ID(), Granted: cib.True(e.Get("granted")), Standby: cib.True(e.Get("standby")),
			LastGranted: e.Get("last-granted"), Attributes: map[string]string{}}
		for _, a := range e.Attrs() {
			if a.Name != "id" {
				t.Attributes[a.Name] = a.Value
			}
		}
		m.Tickets = append(m.Tickets, t)
	}
	slices.SortStableFunc(m.Tickets, func(a, b Ticket) int { return strings.Compare(a.ID, b.ID) })
}

// count computes the totals and node priorities, and sorts Roots and NodesByName.
func (m *builder) count() {
	for i := range m.Resources {
		r := &m.Resources[i]
		if r.Kind != model.Primitive || r.Orphan && !r.IsActive() {
			continue
		}
		m.Instances++
		if r.Blocked {
			m.Blocked++
		}
		if m.IsDisabled(r.Index) {
			m.Disabled++
		}
		for _, n := range r.Active {
			m.Nodes[n].Priority += r.Priority
			if guest := m.guestOf(&m.Nodes[n]); guest != NoRes { // a resource on a guest node also counts for the guest's host
				for _, host := range m.Resources[guest].Active {
					m.Nodes[host].Priority += r.Priority
				}
			}
		}
	}
	m.Roots = slices.Clone(m.Listing)
	slices.SortStableFunc(m.Roots, func(a, b ResID) int { return cmp.Compare(m.Resources[b].Priority, m.Resources[a].Priority) })
	m.NodesByName = make([]NodeID, len(m.Nodes))
	for i := range m.Nodes {
		m.NodesByName[i] = NodeID(i)
		m.HaveRemotes = m.HaveRemotes || m.Nodes[i].IsRemote()
	}
	slices.SortStableFunc(m.NodesByName, func(a, b NodeID) int { return CompareNames(m.Nodes[a].Name, m.Nodes[b].Name) })
}
