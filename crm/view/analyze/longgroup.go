package analyze

import (
	"slices"
	"strconv"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// This file shortens long groups to save scheduler time. A group's members run on one node, and when one stops, all later ones
// stop too. So if m5 of m1…m9 fails, it is enough to schedule m1 (which stands for m1 to m4), m5, and m9 (for m6 to m9). The
// receivers here are parts: independent sets of resources, which are scheduled separately.

// longGroup describes a group that can be abridged.
type longGroup struct {
	stickiness int64 // of each member
	typical    []int // by member, the first member whose failure has the same effect
}

// minLongGroup is the least number of members for which abridging pays.
const minLongGroup = 4

// findLongGroup returns nil unless the part is a single healthy group whose members are all configured and placed alike.
func (x *part) findLongGroup(s *status.Status) *longGroup {
	group := &s.Resources[x.tops[0]]
	isLong := group.Kind == model.Group && len(x.tops) == 1 && len(x.names) >= minLongGroup && len(group.Children) == len(x.names)
	isPlain := len(x.tags) == 0 && group.Meta["collocated"] == "" && group.Meta["ordered"] == ""
	hasFailed := slices.ContainsFunc(x.attributes, func(own []*cib.Element) bool { return len(own) > 0 })
	isTied := slices.ContainsFunc(x.constraints, func(c *cib.Element) bool { return !isPerResource(c) || !refersOnlyTo(c, group.ID) })
	hasNodeScores := slices.ContainsFunc(s.Nodes, func(n status.Node) bool { return n.ConfigScore != 0 })
	if !isLong || !isPlain || hasFailed || isTied || hasNodeScores {
		return nil
	}
	first := &s.Resources[group.Children[0]]
	for _, m := range group.Children {
		r := &s.Resources[m]
		runsWell := r.Managed && !r.Failed && !r.Blocked && len(r.Active) == 1 && r.NextRole == status.RoleUnknown
		if !runsWell || traitsOf(r) != traitsOf(first) || !slices.Equal(r.Active, first.Active) || !slices.Equal(r.Known, first.Known) {
			return nil
		}
	}
	return &longGroup{int64(max(first.Stickiness, 0)), x.typical()}
}

// traits are the scheduling properties that all members of a long group must share.
type traits struct {
	critical, migrates, needsQuorum, needsFencing, needsUnfencing, isDevice bool
	stickiness                                                              int32
}

func traitsOf(r *status.Resource) traits {
	return traits{r.Critical, r.AllowMigrate, r.NeedsQuorum, r.NeedsFencing, r.NeedsUnfencing, r.FenceDevice, r.Stickiness}
}

// refersOnlyTo reports whether a constraint names no other resource than id.
func refersOnlyTo(c *cib.Element, id string) bool {
	if name, found := c.Lookup("rsc"); found && name != id || c.Name() == "resource_ref" && c.ID() != id {
		return false
	}
	return !slices.ContainsFunc(c.Children(), func(e *cib.Element) bool { return !refersOnlyTo(e, id) })
}

// typical returns, for each member, the index of the first member with the same configuration and history, whose failure thus has
// the same effect. The first and the last member match only themselves.
func (x *part) typical() []int {
	signatures, indexByID := make([]signature, 0, len(x.names)), map[string]int{}
	for _, m := range x.resources[0].Children() {
		if cib.IsResource(m.Name()) {
			indexByID[m.ID()] = len(signatures)
			sig := signature{names: map[string]int{m.ID(): 0}}
			sig.element(m)
			signatures = append(signatures, sig)
		}
	}
	for n, histories := range x.histories {
		for _, h := range histories {
			sig := &signatures[indexByID[h.ID()]]
			sig.buf = strconv.AppendInt(sig.buf, int64(n), 10)
			sig.history(h)
		}
	}
	seen, out := interner{}, make([]int, len(signatures))
	for i, sig := range signatures {
		out[i] = i
		if i > 0 && i < len(signatures)-1 {
			out[i] = seen.idFor(string(sig.buf), i)
		}
	}
	return out
}

// abridged returns a copy of a long group with only its first, failed (-1 for none) and last members. The last member gets the
// stickiness of the omitted ones too, so that the group's total stays the same. Any other part is returned unchanged.
func (x *part) abridged(failed int) *part {
	if x.long == nil {
		return x
	}
	abridged, last := *x, len(x.names)-1
	abridged.names, abridged.histories = nil, make([][]*cib.Element, len(x.histories))
	keep := slices.Compact([]int{0, max(failed, 0), last})
	kept := map[string]bool{}
	var children []*cib.Element
	member := -1
	for _, c := range x.resources[0].Children() {
		if cib.IsResource(c.Name()) {
			member++
			if !slices.Contains(keep, member) {
				continue
			}
			if member == last {
				c = withStickiness(c, x.long.stickiness*int64(len(x.names)-len(keep)+1))
			}
			abridged.names, kept[c.ID()] = append(abridged.names, x.names[member]), true
		}
		children = append(children, c)
	}
	abridged.resources = []*cib.Element{x.resources[0].WithChildren(children...)}
	for n, all := range x.histories {
		for _, h := range all {
			if kept[h.ID()] {
				abridged.histories[n] = append(abridged.histories[n], h)
			}
		}
	}
	return &abridged
}

func withStickiness(r *cib.Element, stickiness int64) *cib.Element {
	set := cib.New("meta_attributes", "id", "of-all", "score", "INFINITY").Append(cib.New("nvpair", "id", "of-all-stickiness",
		"name", "resource-stickiness", "value", strconv.FormatInt(min(stickiness, int64(score.Infinity)), 10)))
	return r.WithChildren(append([]*cib.Element{set}, r.Children()...)...)
}

// rangeEnds returns, for each member of the abridged group, the exclusive end of the range of members that it represents.
func (x *part) rangeEnds(failed int) []int {
	switch last := len(x.names) - 1; {
	case failed <= 0:
		return []int{1, last + 1}
	case failed == last:
		return []int{last, last + 1}
	default:
		return []int{failed, failed + 1, last + 1}
	}
}
