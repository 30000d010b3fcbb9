package controller

import (
	"fmt"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// Entries turns a change into entries of the raft log, in the order in which they must be committed. stamp is a template for
// them, in which the caller has set the time, user, client and origin.
func Entries(ch Change, template command.Entry) []command.Entry {
	e := template
	switch ch := ch.(type) {
	case NodeState:
		return ch.Entries(template)
	case Pending:
		e.Kind = command.KindResult
		for _, o := range ch.Orders {
			e.Results = append(e.Results, pendingResult(o, template))
		}
	case Silenced:
		e.Kind = command.KindResult
		for _, r := range ch.Resources {
			e.Results = append(e.Results, command.Result{Node: ch.Node, Call: -1, Resource: r, Operation: string(resources.ActionStop),
				Key: transition.Key{UUID: NoTransition}.String(), Reason: silencedReason, LastChange: template.Time})
		}
	case CancelPending:
		e.Kind = command.KindResult
		e.Results = []command.Result{{Node: ch.Node, Call: -1, Resource: ch.Resource, Operation: ch.Operation,
			IntervalMS: ch.Interval.Milliseconds(), Key: ch.Key, Status: int(resources.StatusCancelled), RC: int(resources.CodeNone)}}
	case ForgetFailures:
		e.Kind = command.KindCleanup
		e.Cleanup = &command.Cleanup{Node: ch.Node, Resource: ch.Resource, FailedOnly: ch.Probe, FailuresOnly: !ch.Probe}
	case ForgetHistory:
		return []command.Entry{command.ForgetHistory(ch.NodeID, ch.Resource, template)}
	case Attributes:
		e.Kind, e.Attrs = command.KindAttrs, &command.Attrs{Node: ch.Node}
		for _, a := range ch.Values {
			e.Attrs.Changes = append(e.Attrs.Changes, command.AttrChange{Name: a.Name, Value: a.Value})
		}
	case NewDC:
		root := cib.New("cib", "have-quorum", "1", "dc-uuid", ch.NodeID)
		e.Kind = command.KindCIB
		e.Change = &command.Change{Ops: []command.Op{{Kind: cib.OpModify, Data: root.String()}}}
	default:
		panic(fmt.Sprintf("change %T has no entry", ch))
	}
	return []command.Entry{e}
}

// pendingResult is the "pending" record of an operation that is about to be ordered.
func pendingResult(o Order, template command.Entry) command.Result {
	r := command.ResultOf(o.Op, o.Key.String())
	r.Node, r.Call = o.Op.Node, -1
	r.Status, r.RC = int(resources.StatusPending), int(resources.CodeNone)
	r.LastChange = template.Time
	r.Extra = command.MigrationEnds(o.Op)
	return r
}
