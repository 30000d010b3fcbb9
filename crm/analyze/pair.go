package analyze

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/pair"
	"systole/crm/simulate"
	"systole/crm/status"
)

// This file plays the takeover of a pair that cannot fence, with the scope that the survivor would have.

// lacksProof says whether a scenario leaves one machine of a pair without proof that the other is off.
func (s *Study) lacksProof(sc Scenario) bool {
	oneOfTwo := s.pair != nil && len(s.nodes) == 2 && len(sc.Lost) == 1
	return oneOfTwo && (!s.pair.Fencing || slices.Contains(s.options.Unfenceable, sc.Lost[0]))
}

// withoutProof returns the seats after such a scenario.
func (s *Study) withoutProof(sc Scenario) ([]seat, error) {
	root, err := s.happen(s.root, Scenario{Failed: sc.Failed, On: sc.On})
	if err != nil {
		return nil, err
	}
	c, err := cib.FromRoot(root)
	if err != nil {
		return nil, err
	}
	scope := s.survivor(sc.Lost[0])
	c, _ = command.Apply(c, scope.Take(c, s.now))
	rounds := simulate.Settle(scope.Input(c, s.now).Root(), s.now, settleRounds)
	roles := rolesOn(status.Unpack(rounds[len(rounds)-1].CIB, s.now), scope.Self)

	v := effective.Read(root, s.now)
	seats := make([]seat, len(s.present.names))
	for i, name := range s.present.names {
		seats[i].name = i
		promoted, runs := scope.Own[name] // a bundle stays as it is, because no scope allows its containers to start
		if r, ok := v.Resource(name); ok && r.Kind == model.Primitive {
			runs = roles[name] > status.RoleStopped
			promoted = roles[name] == status.RolePromoted
		}
		if runs {
			seats[i].nodes = []string{scope.Self}
		}
		if promoted {
			seats[i].promoted = []string{scope.Self}
		}
	}
	return seats, nil
}

// survivor returns the scope of the machine that is left.
func (s *Study) survivor(lost string) pair.Scope {
	scope := pair.Scope{Self: without(s.nodes, []string{lost})[0], Peer: lost, Own: map[string]bool{}, Takes: s.pair.Takeover}
	for name, at := range s.present.at {
		if slices.Contains(at.nodes, scope.Self) {
			scope.Own[name] = slices.Contains(at.promoted, scope.Self)
		}
	}
	return scope
}

// rolesOn returns the highest role of each primitive that is active on a node.
func rolesOn(s *status.Status, node string) map[string]status.Role {
	roles := map[string]status.Role{}
	n, _ := s.Node(node)
	for _, i := range n.Active {
		r := &s.Resources[i]
		roles[r.BaseID] = max(roles[r.BaseID], r.Role)
	}
	return roles
}
