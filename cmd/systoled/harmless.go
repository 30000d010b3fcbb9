package main

import (
	"systole/agents"
	"systole/crm/control/risk"
	"systole/resources"
)

// harmless returns a function that reports whether an agent's resources can do no damage after the lease has expired, so
// that a failover need not wait for their stops. That holds for resources that may run on two nodes at once, and for
// built-in virtual IPs if the kernel guard silences them. runs maps an agent's ID to the agent that really runs
// (agents.Registry).
func harmless(guarded bool, runs func(resources.AgentID) resources.AgentID) func(resources.AgentID) bool {
	return func(id resources.AgentID) bool {
		kind := risk.Of(id)
		return kind == risk.None || kind == risk.Address && guarded && runs(id).Provider == agents.NativeProvider
	}
}
