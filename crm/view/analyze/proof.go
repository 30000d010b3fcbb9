package analyze

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/control/forecast"
	"systole/crm/planning/status"
)

// This file handles node losses after which the survivors have no proof that the node is off, for example because no fence device
// can reach it. They must then not take over its resources. The scheduler would assume a successful fencing, so
// crm/control/forecast predicts these scenarios instead.

func (s *Study) readForecast(st *status.Status) (*forecast.Cluster, error) {
	o := s.options
	return forecast.Read(forecast.Facts{Status: st, Devices: o.Devices, Voters: o.Voters, Auxiliaries: o.Auxiliaries})
}

// findBlockers records, for each node, what would block a failover after its loss.
func (s *Study) findBlockers(st *status.Status) {
	pairRulesOff := s.cluster.Pair() != nil && s.options.KeepQuorum // two nodes, but the user assumes other quorum rules
	if pairRulesOff || len(s.nodes) < 2 {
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

// lacksProof reports whether the survivors of a scenario get no proof that the lost nodes are off. Planning such a scenario is
// slow, so, except in a two-node cluster, the result is always false for scenarios that are not listed in the report.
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
	running := s.current.at
	if s.quorum(sc) { // without quorum nothing is rescheduled, so the survivors keep what they run
		root, err := s.inject(s.root, Scenario{Failed: sc.Failed, On: sc.On})
		if err != nil {
			return nil, err
		}
		c, err := s.readForecast(status.Unpack(root, s.now))
		if err != nil {
			return nil, err
		}
		running = active(c.Without(sc.Lost...))
	}
	assignments := make([]assignment, len(s.current.names))
	for i, name := range s.current.names {
		p, ok := running[name]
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

// active returns, by configured ID, where each primitive is running and promoted.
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

// faults returns the distinct reasons for a blocked failover, except those that are by design, such as a manual confirmation.
func (s *Study) faults() (causes []forecast.Cause) {
	for _, node := range s.nodes {
		cause := s.blockers[node]
		if cause.Reason.Verdict() == forecast.Blocked && !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}
	return causes
}
