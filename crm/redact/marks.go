package redact

import (
	"context"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/transition"
	"systole/resources"
)

// Marks returns the names of the parameters that an agent's metadata marks as private.
type Marks func(resources.AgentID) []string

// Source is like [Marks], but takes a context because it may have to run the agent.
type Source func(context.Context, resources.AgentID) []string

// In binds a Source to a context. It returns nil for a nil Source.
func (s Source) In(ctx context.Context) Marks {
	if s == nil {
		return nil
	}
	return func(agent resources.AgentID) []string { return s(ctx, agent) }
}

// Recorded returns Marks that take the private parameters from the operation history in a CIB, because an agent may be installed
// only on other nodes. For an agent without history they call ask, which may be nil. They are not safe for concurrent use.
func Recorded(root *cib.Element, ask Marks) Marks {
	var known map[resources.AgentID][]string // read when it is first needed
	return func(agent resources.AgentID) []string {
		if known == nil {
			known = recorded(root)
		}
		names, ok := known[agent]
		if !ok && ask != nil {
			names = ask(agent)
			known[agent] = names
		}
		return names
	}
}

func recorded(root *cib.Element) map[resources.AgentID][]string {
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
