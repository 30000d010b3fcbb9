package analyze

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/pair"
)

// This file keeps the survivor of a pair that cannot fence to what two-node-takeover allows.

// lacksProof says whether a scenario leaves one machine of a pair, which must leave something to a person.
func (s *Study) lacksProof(sc Scenario) bool {
	return s.pair != nil && s.pair.Takeover != pair.Everything && len(s.nodes) == 2 && len(sc.Lost) == 1 &&
		(!s.pair.Fencing || slices.Contains(s.options.Unfenceable, sc.Lost[0]))
}

// withinReach bans from the survivor what it neither has nor may take. The scheduler then finds what depends on that.
func (s *Study) withinReach(root *cib.Element, lost string) *cib.Element {
	v, survivor := effective.Read(root, s.now), without(s.nodes, []string{lost})[0]
	var bans []*cib.Element
	for _, name := range s.present.names {
		r, configured := v.Resource(name)
		if !configured || r.Kind == model.Primitive && s.pair.Takeover.Covers(v, r) {
			continue
		}
		ban := cib.New("rsc_location", "id", "without-proof-"+name, "rsc", name, "node", survivor, "score", "-INFINITY")
		if _, cloned := v.Cloned(r); cloned {
			ban = ban.With("rsc", r.Outermost().ID)
		}
		switch at := s.present.at[name]; {
		case !slices.Contains(at.nodes, survivor):
			bans = append(bans, ban)
		case len(at.promoted) > 0 && !slices.Contains(at.promoted, survivor):
			bans = append(bans, ban.With("role", "Promoted"))
		}
	}
	conf := root.Child("configuration")
	banned := conf.Append(cib.New("constraints").WithChildren(bans...))
	if old := conf.Child("constraints"); old != nil {
		banned = conf.ReplaceChild(slices.Index(conf.Children(), old), old.WithChildren(slices.Concat(old.Children(), bans)...))
	}
	return root.ReplaceChild(slices.Index(root.Children(), conf), banned)
}
