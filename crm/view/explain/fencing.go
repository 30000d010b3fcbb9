package explain

import (
	"cmp"
	"slices"

	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// Fencing is a node that must be fenced, or confirmed to be off, before the resource can proceed.
type Fencing struct {
	Node string `json:"node"`
	// Command is the command that confirms that the node is off. It is safe to run only after an administrator has checked
	// the machine. It is empty while "crm health" does not offer it, as for a node that still responds.
	Command string `json:"command"`
}

// fencings returns the nodes whose fencing the resource in question is waiting for.
func (t *reporter) fencings() (out []Fencing) {
	for _, n := range t.awaitedNodes(t.subject...) {
		out = append(out, Fencing{Node: n.Name, Command: "stonith_admin --confirm " + n.Name})
	}
	return out
}

// fencingCauses returns one sentence for each node whose fencing a resource is waiting for.
func (t *reporter) fencingCauses(id status.ResID) (causes []string) {
	s := t.result.Status
	for _, n := range t.awaitedNodes(id) {
		if s.Options.Fencing {
			causes = append(causes, "waiting for the fencing of "+n.Name+" ("+cmp.Or(n.UncleanReason, "it is unclean")+")")
		} else {
			causes = append(causes, "fencing is disabled, so the cluster is waiting for proof that nothing runs on "+n.Name+" any more")
		}
	}
	return causes
}

// awaitedNodes returns the unclean nodes (lost, and not known to be off) that hold up these resources: a resource may still run
// there, or one of its actions waits for the node's fencing. Guest nodes are left out: they are fenced by stopping their
// container.
func (t *reporter) awaitedNodes(ids ...status.ResID) (nodes []*status.Node) {
	s, actions := t.result.Status, t.result.Plan.Actions
	unclean := func(n *status.Node) bool { return (n.Unclean || n.Unproven) && n.Kind != status.Guest }
	if !slices.ContainsFunc(s.NodesByName, func(n status.NodeID) bool { return unclean(&s.Nodes[n]) }) {
		return nil
	}
	fencedFirst, seen := map[status.NodeID]bool{}, make([]bool, len(actions))
	var visitPrerequisites func(i int)
	visitPrerequisites = func(i int) {
		if a := &actions[i]; !seen[i] && !a.Optional {
			seen[i] = true
			if a.Task == transition.TaskFence {
				fencedFirst[a.Node] = true
			}
			for _, first := range a.Before {
				visitPrerequisites(int(first) - 1) // action IDs count from 1
			}
		}
	}
	for i := range actions {
		if slices.Contains(ids, actions[i].Resource) {
			visitPrerequisites(i)
		}
	}
	for _, n := range s.NodesByName {
		runsThere := slices.ContainsFunc(ids, func(id status.ResID) bool { return s.Resources[id].ActiveOn(n) })
		if unclean(&s.Nodes[n]) && (fencedFirst[n] || runsThere) {
			nodes = append(nodes, &s.Nodes[n])
		}
	}
	return nodes
}
