package analyze

import (
	"slices"

	"systole/crm/control/forecast"
	"systole/crm/model"
	"systole/crm/status"
)

// This file handles losses after which the cluster has no proof that the node is off, for example because no fence
// device can reach it. The scheduler alone would assume a successful fencing, so crm/control/forecast predicts these.

func (s *Study) readForecast(st *status.Status) (*forecast.Cluster, error) {
	o := s.options
	return forecast.Read(forecast.Facts{Status: st, Devices: o.Devices, Voters: o.Voters, Auxiliaries: o.Auxiliaries})
}

// findBlockers records, for each node, what would block a failover after its loss.
func (s *Study) findBlockers(st *status.Status) {
	otherRules := s.cluster.Pair() != nil && s.options.KeepQuorum
	if otherRules || len(s.nodes) < 2 {
		return
	}
	s.ignoresQuorum = st.Options.NoQuorum == status.NoQuorumIgnore
	s.blockers = map[string]forecast.Cause{}
	for _, node := range s.nodes {
		if cause := s.cluster.Blocker(node); cause.Reason != "" {
			s.blockers[node] = cause
		}
	}
	s.waits = slices.DeleteFunc(s.waits, func(w Wait) bool { return s.pair == nil && s.isBlocked(w.Node) })
}

func (s *Study) isBlocked(node string) bool { return s.blockers[node].Reason != "" }

// lacksProof reports whether the survivors of a scenario get no proof that the lost nodes are off. Such a scenario is
// slow to plan, so, except in a pair, the many scenarios that only serve to find unprotected resources return false.
func (s *Study) lacksProof(sc Scenario) bool {
	reported := sc.Failed == "" && len(sc.Lost) <= s.options.Depth
	switch {
	case len(sc.Lost) == 0, s.pair == nil && !reported:
		return false
	case !s.quorum(sc): // without quorum nothing runs, even if no-quorum-policy is ignore, because there is no DC
		return s.ignoresQuorum
	}
	return slices.ContainsFunc(sc.Lost, s.isBlocked)
}

// planWithoutProof returns where the resources run after a scenario for which lacksProof is true.
func (s *Study) planWithoutProof(sc Scenario) ([]assignment, error) {
	at := s.current.at
	if s.quorum(sc) {
		root, err := s.inject(s.root, Scenario{Failed: sc.Failed, On: sc.On})
		if err != nil {
			return nil, err
		}
		c, err := s.readForecast(status.Unpack(root, s.now))
		if err != nil {
			return nil, err
		}
		at = active(c.Without(sc.Lost...))
	}
	assignments := make([]assignment, len(s.current.names))
	for i, name := range s.current.names {
		p, ok := at[name]
		if !ok { // a bundle stays as it is, because its containers never start without proof
			p = s.current.at[name]
		}
		assignments[i] = assignment{i, places{nodes: survivors(p.nodes, sc.Lost), promoted: survivors(p.promoted, sc.Lost)}}
	}
	return assignments, nil
}

func survivors(nodes, lost []string) []string {
	return slices.Compact(slices.SortedFunc(slices.Values(without(nodes, lost)), status.CompareNames))
}

// active returns the places of all primitives.
func active(s *status.Status) map[string]places {
	at := map[string]places{}
	for i := range s.Resources {
		r := &s.Resources[i]
		if r.Kind != model.Primitive {
			continue
		}
		p := at[r.BaseID]
		for _, n := range r.Active {
			p.nodes = append(p.nodes, s.NameOf(n))
			if r.Role == status.RolePromoted {
				p.promoted = append(p.promoted, s.NameOf(n))
			}
		}
		at[r.BaseID] = p
	}
	return at
}

// faults returns the distinct blockers that an owner would not expect.
func (s *Study) faults() (causes []forecast.Cause) {
	for _, node := range s.nodes {
		cause := s.blockers[node]
		if cause.Reason.Verdict() == forecast.Blocked && !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}
	return causes
}
