package fencing

import (
	"slices"

	"systole/crm/control/pair"
	"systole/crm/effective"
	"systole/crm/status"
)

// PairMeans says what the two nodes of a pair could fence each other with at present, and which of them has no working device that
// cuts its power. It serves forecasts for people; no decision depends on it.
func PairMeans(st *status.Status, v *effective.View) (means pair.Means, unfenceable []string) {
	if st.LacksFencing() {
		return pair.NoDevice, nil
	}
	var nodes []string
	auxiliaries := pair.Auxiliaries(st.Source, st.Now)
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.Kind == status.Member && !slices.Contains(auxiliaries, n.Name) {
			nodes = append(nodes, n.Name)
		}
	}
	for _, node := range nodes {
		s := Read(v, node, nodes)
		usable := slices.DeleteFunc(slices.Clone(s.ByPower().Devices), func(d Device) bool { return len(d.Nodes) == 0 || !s.Topology && d.Knows(node) == No })
		switch {
		case !s.CutsPower() || len(usable) == 0:
			means, unfenceable = pair.NoProof, append(unfenceable, node)
		case !slices.ContainsFunc(usable, func(d Device) bool { return !hasFailedEverywhere(st, d.ID) && !s.misreports(d, node) }):
			means, unfenceable = max(means, pair.FailedDevice), append(unfenceable, node)
		}
	}
	return means, unfenceable
}

// hasFailedEverywhere says whether a device has failed, and works on no node.
func hasFailedEverywhere(st *status.Status, device string) bool {
	failed := slices.ContainsFunc(st.Failures, func(f status.Failure) bool { return f.Res != status.NoRes && st.Resources[f.Res].BaseID == device })
	for i := range st.Resources {
		if r := &st.Resources[i]; r.BaseID == device && r.IsActive() && !r.Failed {
			return false
		}
	}
	return failed
}
