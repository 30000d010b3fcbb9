// Package alerts notifies people and programs of cluster events, as configured in the alerts section of the CIB.
//
// [Between] derives the events from two versions of the CIB, and [Targets] reads the configured recipients. Both are
// pure. [Dispatcher] follows one node's CIB and owns the queues of events, and the [Ledger] of the problems that each recipient
// has received (DESIGN.md). [Deliverer] runs alert agents and implements the
// built-in types: mail, webhook, snmp and file.
//
// Neither the replicated log nor a recovery ever waits for an alert. Events are sent in the order of the CIB's
// changes. No secret is ever logged or part of an error.
package alerts

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/config/redact"
	"systole/crm/consensus/command"
	"systole/crm/control/catalog"
	"systole/crm/control/fencing"
	"systole/crm/planning/transition"
	"systole/crm/view/display"
	"systole/crm/view/incident"
	"systole/resources"
)

// Kind is what an event is about, in the words of CRM_alert_kind.
type Kind string

// The kinds.
const (
	Node      Kind = "node"
	Fencing   Kind = "fencing"
	Resource  Kind = "resource"
	Attribute Kind = "attribute"
	// Server is a change of an IPVS real server, or of its service's quorum. Pacemaker has no such kind; its alert agents
	// ignore kinds that they do not know.
	Server Kind = "server"
	// Link is a link between two nodes that broke or works again. The node at its near end reports it.
	Link Kind = "link"
	// Pair is a change in the state of a two-node cluster. Each node reports its own state.
	Pair Kind = "pair"
	// Problem is the announcement that a problem has opened, has become graver or is over. One node makes it.
	Problem Kind = "problem"
)

// local reports whether only the node that reports an event knows of it.
func (k Kind) local() bool { return k == Server || k == Link || k == Pair || k == Problem }

// Event is one thing that happened in the cluster. Fields that do not apply to its Kind are empty.
type Event struct {
	Kind Kind
	Time time.Time
	// Node is the node that it happened to.
	Node, NodeID string
	// Desc is the outcome in a word or two: member, lost, ok, not running.
	Desc   string
	Reason string // the cause, if it is known

	// Task is the operation of a resource, or the action of a fencing; RC its exit status.
	Task      string
	RC        int
	Automatic bool // the cluster itself decided on the fencing

	Title          string // the display name of Resource, if it has one
	Resource       string
	Interval, Took time.Duration
	TargetRC       int // the exit status that the scheduler expected
	Status         resources.Status

	// Attribute is a transient attribute of the node, Value what it is now.
	Attribute, Value string

	// Service is a virtual service of the director Resource, Server one of its real servers, "" for the quorum.
	Service, Server string

	// Problem is the problem being announced. The event for a mail has Incidents (groups of related problems) instead, and
	// Unresolved lists the other incidents that are still open.
	Problem               problem.Problem
	Incidents, Unresolved []incident.Incident
}

// Between returns the events that lead from one CIB to a later one: those of nodes, then of attributes, then of operations.
func Between(before, after *cib.CIB, now time.Time) []Event {
	var nodes, attributes []Event
	var ops []operation
	for old, state := range command.ChangedRecords(before, after) {
		if !state.Exists() {
			continue
		}
		base := Event{Time: now, Node: state.Name, NodeID: state.ID}
		nodes = append(nodes, membershipEvents(base, old, state)...)
		nodes = append(nodes, fencingEvents(base, old, state)...)
		attributes = append(attributes, attributeChanges(base, old, state)...)
		ops = append(ops, operations(base, old, state)...)
	}
	slices.SortStableFunc(ops, func(a, b operation) int {
		return cmp.Or(strings.Compare(a.event.Node, b.event.Node), cmp.Compare(a.call, b.call))
	})
	events := append(nodes, attributes...)
	for i, op := range ops {
		if i == 0 || !op.same(ops[i-1]) { // a failure appears in the history twice
			events = append(events, op.event)
		}
	}
	return events
}

func addTitles(events []Event, services func() catalog.Index) {
	for i, e := range events {
		if e.Kind == Resource && !e.Routine() {
			events[i].Title = services().Title(e.Resource)
		}
	}
}

// membershipEvents returns an event if the node has come online or gone offline. e has the time and the node.
func membershipEvents(e Event, old, state command.NodeRecord) []Event {
	if old.Online == state.Online {
		return nil
	}
	e.Kind, e.Desc = Node, "member"
	if !state.Online {
		e.Desc = "lost"
		if state.Dismissed() && state.Fenced == old.Fenced {
			e.Reason = "it was asked to leave"
		}
	}
	return []Event{e}
}

// attributeChanges returns an event for each transient attribute that was set, changed or deleted. base has the time and the node.
func attributeChanges(base Event, old, state command.NodeRecord) (events []Event) {
	base.Kind = Attribute
	if old.SameAttributes(state) {
		return nil
	}
	was, is := transientAttributes(old), transientAttributes(state)
	for _, p := range is {
		if i := slices.IndexFunc(was, func(w cib.Attr) bool { return w.Name == p.Name }); i < 0 || was[i].Value != p.Value {
			base.Attribute, base.Value, base.Desc = p.Name, redact.Value(p.Name, p.Value), "set"
			events = append(events, base)
		}
	}
	for _, w := range was {
		if !slices.ContainsFunc(is, func(p cib.Attr) bool { return w.Name == p.Name }) {
			base.Attribute, base.Value, base.Desc = w.Name, "", "deleted"
			events = append(events, base)
		}
	}
	return events
}

func transientAttributes(r command.NodeRecord) (out []cib.Attr) {
	for name, value := range r.Attributes() {
		out = append(out, cib.Attr{Name: name, Value: value})
	}
	return out
}

// operation is the event of a resource operation, with the call ID that orders it among the node's operations.
type operation struct {
	event Event
	call  int
}

func (o operation) same(p operation) bool {
	return o.call == p.call && o.event.Node == p.event.Node && o.event.Resource == p.event.Resource &&
		o.event.Task == p.event.Task && o.event.Interval == p.event.Interval && o.event.RC == p.event.RC
}

// operations returns the results that are new in a node's history, except for probes that found what was expected.
func operations(base Event, old, state command.NodeRecord) (out []operation) {
	for was, is := range command.ChangedHistories(old, state) {
		for op := range is.Operations() {
			if op.Pending() || op.Same(was.Operation(op.ID())) {
				continue
			}
			if r := result(base, is.Resource(), op); !r.event.isProbe() || r.event.Failed() {
				out = append(out, r)
			}
		}
	}
	return out
}

// lateResultAge is the age from which a result keeps its own timestamp, as when a node that was cut off reports it much later.
// A younger result gets the time of the log entry, which is more precise than the history's whole seconds.
const lateResultAge = 5 * time.Second

// result converts one recorded operation to an event.
func result(base Event, rsc string, op command.Operation) operation {
	e := base
	e.Kind, e.Resource, e.Task, e.Reason = Resource, rsc, string(op.Action()), op.Reason()
	e.RC, e.Status, e.Interval, e.Took = int(op.Code()), op.Status(), op.Interval(), op.Took()
	if key, err := transition.ParseKey(op.Key()); err == nil {
		e.TargetRC = int(key.TargetRC)
	}
	if ended := op.Changed().Local(); ended.Unix() > 0 && e.Time.Sub(ended) > lateResultAge {
		e.Time = ended
	}
	e.Desc = outcome(e.Status, resources.Code(e.RC))
	return operation{e, op.Call()}
}

// OwnClient is the client name that is recorded for a fencing that the cluster itself has decided on.
const OwnClient = "systoled"

// By formats the action, client and origin of a fencing for [command.Fencing.By].
func By(f fencing.Event) string { return f.Action + " " + f.Client + " " + f.Origin }

// fencingEvents returns an event if the node's record shows a new fencing.
func fencingEvents(e Event, old, state command.NodeRecord) []Event {
	is := state.Fenced
	if is.At.IsZero() || is == old.Fenced {
		return nil
	}
	task, by, _ := strings.Cut(is.By, " ")           // By is "ACTION CLIENT ORIGIN"; see the function By
	e.Kind, e.Task = Fencing, cmp.Or(task, "reboot") // a DC of an earlier release records no action
	e.Reason = is.Cause
	client, _, _ := strings.Cut(by, " ")
	e.Automatic = client == OwnClient && old.FenceRequest() == ""
	e.Desc = OneLine(fmt.Sprintf("%s of %s for %s: ok", e.Task, e.Node, strings.Replace(cmp.Or(by, "the cluster"), " ", " on ", 1)))
	return []Event{e}
}

// NotFenced returns the event of a fencing that failed, which only the DC knows of.
func NotFenced(f fencing.Event, err error, now time.Time) Event {
	return Event{Kind: Fencing, Time: now, Node: f.Target, Task: f.Action, RC: 1, Reason: err.Error(),
		Desc: OneLine(fmt.Sprintf("%s of %s for %s on %s: %v", f.Action, f.Target, f.Client, f.Origin, err))}
}

// problemEvent returns the event that announces a problem, or its end.
func problemEvent(node string, p problem.Problem, now time.Time) Event {
	e := Event{Kind: Problem, Time: now, Node: node, Desc: OneLine(p.String()), RC: 1, Problem: p}
	if p.Over() {
		e.RC = 0
	}
	return e
}

// incidentEvent returns the event for a mail about incidents, or false if the update does not justify a mail.
func incidentEvent(node string, u incident.Update) (Event, bool) {
	incidents, rest := u.Notices()
	if incidents == nil {
		return Event{}, false
	}
	return Event{Kind: Problem, Time: u.At, Node: node, Desc: incidents[0].Headline(), Incidents: incidents, Unresolved: rest}, true
}

// Failed reports whether the event is a failure, such as a lost node or an unexpected exit status.
func (e Event) Failed() bool {
	switch e.Kind {
	case Resource:
		return e.Status != resources.StatusDone || e.RC != e.TargetRC
	case Fencing, Server, Link, Pair, Problem:
		return e.RC != 0
	}
	return e.Kind == Node && e.Desc == "lost" && e.Reason == ""
}

// Routine reports whether the event is a successful monitor. Only alert agents get those, not the built-in types.
func (e Event) Routine() bool {
	return e.Kind == Resource && e.Task == string(resources.ActionMonitor) && !e.Failed()
}

// Left reports whether the event is a node's clean shutdown.
func (e Event) Left() bool { return e.Kind == Node && e.Desc != "member" && !e.Failed() }

// isProbe reports whether the operation is a probe: a one-time check whether a resource is running.
func (e Event) isProbe() bool { return e.Task == string(resources.ActionMonitor) && e.Interval == 0 }

// Text returns the event as a sentence for people, on one line.
func (e Event) Text() string {
	text := ""
	switch e.Kind {
	case Node:
		switch {
		case e.Left():
			text = fmt.Sprintf("Node %s has left", e.Node)
		case e.Failed():
			text = fmt.Sprintf("Node %s is lost", e.Node)
		default:
			text = fmt.Sprintf("Node %s is in the cluster", e.Node)
		}
	case Fencing:
		text = fmt.Sprintf("Node %s was fenced (%s)", e.Node, e.Task)
		if e.Failed() {
			text = fmt.Sprintf("Node %s could not be fenced (%s)", e.Node, e.Task)
		}
	case Resource:
		text = fmt.Sprintf("%s of %s on %s: %s", e.Task, cmp.Or(e.Title, e.Resource), e.Node, e.Desc)
	case Attribute:
		text = fmt.Sprintf("Attribute %s of node %s is now %q", e.Attribute, e.Node, e.Value)
		if e.Desc == "deleted" {
			text = fmt.Sprintf("Attribute %s of node %s was deleted", e.Attribute, e.Node)
		}
	case Server, Link, Pair, Problem:
		text = e.Desc
	}
	if e.Reason != "" {
		text += ": " + e.Reason
	}
	return OneLine(text)
}

// OneLine folds untrusted text into one line, so that it cannot forge a header or a log entry.
func OneLine(s string) string {
	return display.Folded(s)
}

// outcome describes the exit status of an operation or, if the operation did not finish, the reason for that.
func outcome(s resources.Status, c resources.Code) string {
	if s != resources.StatusDone {
		return cmp.Or(statuses[s], "error")
	}
	return cmp.Or(codes[c], "exit status "+strconv.Itoa(int(c)))
}

var codes = map[resources.Code]string{
	resources.OK: "ok", resources.ErrGeneric: "error", resources.ErrArgs: "invalid parameter", resources.ErrUnimplemented: "unimplemented feature",
	resources.ErrPerm: "insufficient privileges", resources.ErrInstalled: "not installed", resources.ErrConfigured: "not configured",
	resources.NotRunning: "not running", resources.RunningPromoted: "promoted", resources.FailedPromoted: "promoted (failed)",
	resources.Degraded: "degraded", resources.DegradedPromoted: "promoted (degraded)",
}

var statuses = map[resources.Status]string{
	resources.StatusCancelled: "Cancelled", resources.StatusTimeout: "Timed Out", resources.StatusNotInstalled: "Not installed",
	resources.StatusNotConnected: "no connection to the agent", resources.StatusNoSecrets: "a secret is not available",
}
