package status

import (
	"systole/crm/config/cib"
	"systole/crm/config/redact"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file finds out which parameters of an agent are private, so that output can mask their values. An agent marks
// them in its metadata, and the operation history records their names.

// RecordedMarks returns a function that lists an agent's private parameters. It takes them from the operation history
// in a CIB, because an agent may be installed only on other nodes. For an agent without history it calls ask, which may
// be nil. The function is not safe for concurrent use.
func RecordedMarks(root *cib.Element, ask redact.Marks) redact.Marks {
	var known map[resources.AgentID][]string // read when it is first needed
	return func(agent resources.AgentID) []string {
		if known == nil {
			known = privateParamsIn(root)
		}
		names, ok := known[agent]
		if !ok && ask != nil {
			names = ask(agent)
			known[agent] = names
		}
		return names
	}
}

func privateParamsIn(root *cib.Element) map[resources.AgentID][]string {
	known := map[resources.AgentID][]string{}
	for r := range command.RecordsIn(root) {
		for h := range r.Histories() {
			agent := h.Agent()
			for op := range h.Operations() {
				if names, ok := op.SecureParams(); ok && len(known[agent]) == 0 {
					known[agent] = transition.Marked(names)
				}
			}
		}
	}
	return known
}
