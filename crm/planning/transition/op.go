package transition

import (
	"strconv"
	"strings"

	"systole/resources"
)

// This file turns an action into the operation that an agent carries out.

// Op returns the operation of an action on a resource; the zero value for any other action.
func (a *Action) Op() resources.Op {
	if a.Resource == nil {
		return resources.Op{}
	}
	op := resources.Op{
		Resource: a.Resource.Name(),
		Instance: a.Resource.ID,
		Agent:    resources.AgentID{Class: resources.Class(a.Resource.Class), Provider: a.Resource.Provider, Type: a.Resource.Type},
		Action:   resources.Action(a.Task),
		Interval: a.Interval(),
		Timeout:  a.Timeout(),
		Params:   map[string]string{},
		Meta:     map[string]string{},
		Node:     a.Node,
	}
	for _, at := range a.Attributes {
		if name, ok := strings.CutPrefix(at.Name, "CRM_meta_"); ok {
			op.Meta[name] = at.Value
		} else {
			op.Params[at.Name] = at.Value
		}
	}
	op.CheckLevel, _ = strconv.Atoi(op.Params["OCF_CHECK_LEVEL"])
	return op
}
