// Package alerts tells people and programs what happens in a cluster, as the
// alerts section of the CIB asks for it.
//
// The decisions are functions of values: [Between] finds what happened between
// two states of the CIB, [Targets] reads who wants to know, [Call.Environment]
// makes what an alert agent is told. [Teller] follows one node's CIB and owns the
// queues; [Deliverer] runs programs, and sends mails, webhooks,
// SNMP notifications and lines of a file.
//
// Nothing waits for an alert: neither the log nor a recovery. What is told is
// what the CIB says, in its order. No secret is ever logged or part of an error.
package alerts

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/control/catalog"
	"systole/crm/control/fencing"
	"systole/crm/problem"
	"systole/crm/redact"
	"systole/crm/transition"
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
	// Server is a real server of a director, or the quorum of its service. Pacemaker has none of
	// these; its alert agents pass over kinds that they do not know.
	Server Kind = "server"
	// Link is a link between two nodes that broke or works again. The node at its near end reports it.
	Link Kind = "link"
	// Pair is a change in how the two machines of a pair stand to each other. Each reports its own.
	Pair Kind = "pair"
	// Problem is the announcement that a problem has opened, has become graver or is over. One node makes it.
	Problem Kind = "problem"
)

// local says whether only the node that reports an event knows of it.
func (k Kind) local() bool { return k == Server || k == Link || k == Pair || k == Problem }

// Event is one thing that happened.
type Event struct {
	Kind Kind
	Time time.Time
	// Node is the node that it happened to.
	Node, NodeID string
	// Desc is the outcome in a word or two: member, lost, ok, not running.
	Desc string
	// Reason is why, where that is known.
	Reason string

	// Task is the operation of a resource, or the action of a fencing; RC its exit status.
	Task string
	RC   int
	// Automatic says that nobody has asked for a fencing.
	Automatic bool

	// Title is what people call the Resource, if that is known.
	Title          string
	Resource       string
	Interval, Took time.Duration
	TargetRC       int
	Status         resources.Status

	// Attribute is a transient attribute of the node, Value what it is now.
	Attribute, Value string

	// Service is a virtual service of the director Resource, Server one of its real servers, "" for the quorum.
	Service, Server string

	// Problem is what is announced. A mail has none, but the Incidents that it is about and the Unresolved others.
	Problem               problem.Problem
	Incidents, Unresolved []incident.Incident
}

// Between is what happened from one state of the CIB to a later one, in order.
func Between(before, after *cib.CIB, now time.Time) []Event {
	var nodes, attributes []Event
	var ops []operation
	for old, state := range command.ChangedRecords(before, after) {
		if !state.Exists() {
			continue
		}
		of := Event{Time: now, Node: state.Name, NodeID: state.ID}
		nodes = append(append(nodes, membershipEvents(of, old, state)...), fencingEvents(of, old, state)...)
		attributes = append(attributes, attributeChanges(of, old, state)...)
		ops = append(ops, operations(of, old, state)...)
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

// addTitles gives the events of resources their titles.
func addTitles(events []Event, services func() catalog.Index) {
	for i, e := range events {
		if e.Kind == Resource && !e.Routine() {
			events[i].Title = services().Title(e.Resource)
		}
	}
}

// membershipEvents reports a node that takes orders now, or no longer.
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

// attributeChanges reports transient attributes that were set, changed or deleted.
func attributeChanges(of Event, old, state command.NodeRecord) (events []Event) {
	of.Kind = Attribute
	if old.SameAttributes(state) {
		return nil
	}
	was, is := transientAttributes(old), transientAttributes(state)
	for _, p := range is {
		if i := slices.IndexFunc(was, func(w cib.Attr) bool { return w.Name == p.Name }); i < 0 || was[i].Value != p.Value {
			of.Attribute, of.Value, of.Desc = p.Name, redact.Value(p.Name, p.Value), "set"
			events = append(events, of)
		}
	}
	for _, w := range was {
		if !slices.ContainsFunc(is, func(p cib.Attr) bool { return w.Name == p.Name }) {
			of.Attribute, of.Value, of.Desc = w.Name, "", "deleted"
			events = append(events, of)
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

// operation is an event with its place in the order of the node's calls.
type operation struct {
	event Event
	call  int
}

func (o operation) same(p operation) bool {
	return o.call == p.call && o.event.Node == p.event.Node && o.event.Resource == p.event.Resource &&
		o.event.Task == p.event.Task && o.event.Interval == p.event.Interval && o.event.RC == p.event.RC
}

// operations are the results that a node's history has gained.
func operations(of Event, old, state command.NodeRecord) (out []operation) {
	for was, is := range command.ChangedHistories(old, state) {
		for op := range is.Operations() {
			if op.Pending() || op.Same(was.Operation(op.ID())) {
				continue
			}
			if r := result(of, is.Resource(), op); !r.event.isProbe() || r.event.Failed() {
				out = append(out, r)
			}
		}
	}
	return out
}

// lateResultAge is how much older than its entry in the log a result must be to be told with its own time: the
// log has whole seconds, and a node that was cut off delivers what it did meanwhile.
const lateResultAge = 5 * time.Second

// result is one recorded operation as an event.
func result(of Event, rsc string, op command.Operation) operation {
	e := of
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

// OwnClient is the client of the fencings that the cluster decides on.
const OwnClient = "systoled"

// By is what the log keeps of a fencing beside its cause ([command.Fencing.By]).
func By(f fencing.Event) string { return f.Action + " " + f.Client + " " + f.Origin }

// fencingEvents reports a fencing that is recorded in the log.
func fencingEvents(e Event, old, state command.NodeRecord) []Event {
	is := state.Fenced
	if is.At.IsZero() || is == old.Fenced {
		return nil
	}
	task, by, _ := strings.Cut(is.By, " ")
	e.Kind, e.Task = Fencing, cmp.Or(task, "reboot") // a DC of an earlier release does not say
	e.Reason = is.Cause
	client, _, _ := strings.Cut(by, " ")
	e.Automatic = client == OwnClient && old.FenceRequest() == ""
	e.Desc = OneLine(fmt.Sprintf("%s of %s for %s: ok", e.Task, e.Node, strings.Replace(cmp.Or(by, "the cluster"), " ", " on ", 1)))
	return []Event{e}
}

// NotFenced is the event of a fencing that failed, which only the DC knows of.
func NotFenced(f fencing.Event, err error, now time.Time) Event {
	return Event{Kind: Fencing, Time: now, Node: f.Target, Task: f.Action, RC: 1, Reason: err.Error(),
		Desc: OneLine(fmt.Sprintf("%s of %s for %s on %s: %v", f.Action, f.Target, f.Client, f.Origin, err))}
}

// problemEvent is the event of an announcement.
func problemEvent(node string, p problem.Problem, now time.Time) Event {
	e := Event{Kind: Problem, Time: now, Node: node, Desc: OneLine(p.String()), RC: 1, Problem: p}
	if p.Over() {
		e.RC = 0
	}
	return e
}

// incidentEvent is the event of a mail about incidents; false if the update is not worth one.
func incidentEvent(node string, u incident.Update) (Event, bool) {
	incidents, rest := u.Notices()
	if incidents == nil {
		return Event{}, false
	}
	return Event{Kind: Problem, Time: u.At, Node: node, Desc: incidents[0].Headline(), Incidents: incidents, Unresolved: rest}, true
}

// Failed says that something is not as it should be.
func (e Event) Failed() bool {
	switch e.Kind {
	case Resource:
		return e.Status != resources.StatusDone || e.RC != e.TargetRC
	case Fencing, Server, Link, Pair, Problem:
		return e.RC != 0
	}
	return e.Kind == Node && e.Desc == "lost" && e.Reason == ""
}

// Routine says that only a program may want to know: a resource is watched from now on.
func (e Event) Routine() bool {
	return e.Kind == Resource && e.Task == string(resources.ActionMonitor) && !e.Failed()
}

// Left says that a node has left in good order.
func (e Event) Left() bool { return e.Kind == Node && e.Desc != "member" && !e.Failed() }

// isProbe says that somebody looked whether a resource runs. Nobody is told when it is as expected.
func (e Event) isProbe() bool { return e.Task == string(resources.ActionMonitor) && e.Interval == 0 }

// Text is the event as a sentence for people, on one line.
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

// OneLine keeps users' text from being more than text.
func OneLine(s string) string {
	return display.Folded(s)
}

// outcome is a result in words: the exit status of an operation that ended, and else why it did not.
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
