// Package graphtest reads transition graphs from their XML, for tests.
package graphtest

import (
	"cmp"
	"fmt"
	"strconv"

	"systole/crm/config/cib"
	"systole/crm/planning/transition"
)

// ParseXML reads a transition graph. The result lacks what only the DOT drawing needs, because the XML does not carry
// it. Errors name the synapse (an action with its inputs) that they are about.
func ParseXML(src []byte) (*transition.Graph, error) {
	root, err := cib.Parse(src)
	if err != nil {
		return nil, fmt.Errorf("cannot read the transition graph: %w", err)
	}
	return FromElement(root)
}

// FromElement reads a transition graph from its parsed XML.
func FromElement(root *cib.Element) (*transition.Graph, error) {
	if root == nil || root.Name() != "transition_graph" {
		return nil, fmt.Errorf("transition graph: the root element is not transition_graph")
	}
	g := &transition.Graph{Options: transition.Options{
		ClusterDelay:       root.Get("cluster-delay"),
		FencingTimeout:     cmp.Or(root.Get("fencing-timeout"), root.Get("stonith-timeout")),
		FailedStopOffset:   root.Get("failed-stop-offset"),
		FailedStartOffset:  root.Get("failed-start-offset"),
		MigrationLimitText: root.Get("migration-limit"),
	}}
	var numberErr error // for the first attribute that is not a number
	number := func(e *cib.Element, name string, ifAbsent int64) int64 {
		text, found := e.Lookup(name)
		if !found {
			return ifAbsent
		}
		n, parseErr := strconv.ParseInt(text, 10, 64)
		if parseErr != nil && numberErr == nil {
			numberErr = fmt.Errorf("transition graph: line %d: %s=%q of %s is not a number",
				e.Line(), name, text, e.Name())
		}
		return n
	}
	g.BatchLimit = int(number(root, "batch-limit", 0))
	g.TransitionID = int(number(root, "transition_id", 0))
	g.MigrationLimit = int(number(root, "migration-limit", -1))
	g.RecheckBy = number(root, "recheck-by", 0)
	for syn := range root.Each("synapse") {
		set := syn.Child("action_set")
		if set == nil || len(set.Children()) != 1 {
			return nil, fmt.Errorf("transition graph: line %d: synapse %s must hold exactly one action", syn.Line(), syn.ID())
		}
		a, parseErr := actionFrom(set.Children()[0])
		if parseErr != nil {
			return nil, parseErr
		}
		a.ID = transition.ActionID(number(set.Children()[0], "id", 0))
		s := transition.Synapse{Action: a, Priority: int(number(syn, "priority", 0))}
		for trigger := range syn.Child("inputs").Each("trigger") {
			for _, ref := range trigger.Children() {
				s.Inputs = append(s.Inputs, transition.ActionID(number(ref, "id", 0)))
			}
		}
		g.Synapses = append(g.Synapses, s)
	}
	if numberErr != nil {
		return nil, numberErr
	}
	return g, nil
}

func actionFrom(e *cib.Element) (*transition.Action, error) {
	a := &transition.Action{
		Task:         e.Get("operation"),
		Key:          e.Get("operation_key"),
		InternalKey:  e.Get("internal_operation_key"),
		Node:         e.Get("on_node"),
		NodeID:       e.Get("on_node_uuid"),
		Router:       e.Get("router_node"),
		ShutdownLock: e.Get("shutdown-lock"),
	}
	for _, k := range []transition.Kind{transition.KindResource, transition.KindPseudo, transition.KindCluster} {
		if k.String() == e.Name() {
			a.Kind = k
		}
	}
	if a.Kind == 0 {
		return nil, fmt.Errorf("transition graph: line %d: %s is not an action (rsc_op, pseudo_event or crm_event)", e.Line(), e.Name())
	}
	if p := e.Child("primitive"); p != nil {
		a.Resource = &transition.Resource{ID: p.ID(), LongID: p.Get("long-id"), Class: p.Get("class"), Provider: p.Get("provider"), Type: p.Get("type")}
	}
	if at := e.Child("attributes"); at != nil {
		a.Attributes = at.AttrList()
		for p := range at.Each("param") {
			a.Attributes = append(a.Attributes, cib.Attr{Name: p.Get("name"), Value: p.Get("value")})
		}
		transition.SortAttributes(a.Attributes)
	}
	for n := range e.Child("downed").Each("node") {
		a.Downed = append(a.Downed, n.ID())
	}
	return a, nil
}
