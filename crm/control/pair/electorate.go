package pair

import (
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
)

// This file tells those who describe a cluster which of its nodes are a pair. The machines themselves go by raft.

// Machines returns the two members that are left without the auxiliaries; nil if there are more or fewer.
func Machines(members, auxiliaries []string) []string {
	isAuxiliary := func(node string) bool { return slices.Contains(auxiliaries, node) }
	rest := slices.DeleteFunc(slices.Clone(members), isAuxiliary)
	if len(rest) != 2 {
		return nil
	}
	return rest
}

// MachinesIn returns the two nodes that a configuration makes a pair; nil if it makes none.
func MachinesIn(root *cib.Element, now time.Time) []string {
	doc, err := cib.FromRoot(root)
	if err != nil {
		return nil
	}
	return Machines(command.NodeNames(doc), Auxiliaries(root, now))
}
