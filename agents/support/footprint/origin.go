package footprint

import (
	"strings"

	"systole/agents/support/process"
	"systole/resources"
)

// Origin is the systemd unit or the resource that has started a process.
type Origin struct{ unit, resource string }

// OriginOf returns the origin of a running process.
func OriginOf(pid int) Origin {
	unit, instance := process.Origin(pid)
	resource, _, _ := strings.Cut(instance, ":")
	return Origin{unit, resource}
}

// Is reports whether the process belongs to a resource.
func (o Origin) Is(resource string, agent resources.AgentID) bool {
	isItsUnit := agent.Class != resources.ClassOCF && o.unit == strings.TrimSuffix(agent.Type, ".service")+".service"
	return isItsUnit || o.resource == resource
}
