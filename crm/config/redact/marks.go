package redact

import (
	"context"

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
