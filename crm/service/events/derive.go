// Package events records the cluster's history as sentences, for "crm history events".
//
// [Of] derives the events of one entry of the replicated log. It is pure, so all nodes get the same events. [Recorder] calls it
// for each entry, and keeps the newest events in a [Journal].
//
// An event never contains a secret or the value of a parameter, and nothing waits for an event to be recorded.
package events

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/redact"
	"systole/crm/consensus/command"
	"systole/crm/service/alerts"
	"systole/crm/view/display"
	"systole/resources"
)

// Of returns the events of one applied log entry. It turns a panic into an event, because the panic would otherwise crash
// every node that applies the entry.
func Of(a Applied) (out []api.HistoryEvent) {
	s := builder{at: a.Entry.Time.UTC(), cib: a.After, private: a.Base > 0}
	defer func() {
		if panicked := recover(); panicked != nil {
			s.add(api.HistoryEvent{Kind: api.EventChange}, "Entry %d of the replicated log cannot be described, because of a bug in Systole: %v", a.Index, panicked)
		}
		for i := range s.out {
			switch {
			case s.out[i].ID != "": // it already has an ID from Recorder.Note
			case a.Base > 0: // the entry is private (see builder.private), so the shared log will reuse its index
				s.out[i].ID = offLogID(a.Base, s.at.UnixMicro()+int64(a.Index-a.Base), i)
			default:
				s.out[i].ID = fmt.Sprintf("%d.%d", a.Index, i)
			}
			s.out[i].Text = display.Folded(s.out[i].Text)
		}
		out = s.out
	}()
	s.read(a.Entry, a.Before, a.After)
	return nil // the deferred function sets the result
}

type builder struct {
	at  time.Time // the time of the entry
	cib *cib.CIB  // the CIB after the entry
	out []api.HistoryEvent

	// private is true if a node of a split two-node cluster has applied the entry only to its private copy of the CIB.
	private bool
}

// read adds the events that follow from the change of the CIB, and those that the entry itself carries.
func (s *builder) read(e command.Entry, before, after *cib.CIB) {
	if before != after {
		s.addDCChange(before, after)
		s.addProofs(before, after)
		for _, a := range alerts.Between(before, after, s.at) {
			s.addWithUser(e, a, before)
		}
		if before.Configuration() != after.Configuration() {
			s.addConfigChange(e, before.Configuration(), after.Configuration())
		}
	}
	reports := e.Told // the events that the proposing node has attached to the entry
	if c := e.Cleanup; c != nil && requestedByUser(e) && e.Client != CleanupStep {
		reports = append(slices.Clip(reports), Cleaned(e, []api.ResourceOnNode{{Resource: c.Resource, Node: c.Node}}))
	}
	for _, t := range reports {
		s.add(fromReport(t), "%s", t.Text)
	}
	for i, h := range s.out {
		if (h.Kind == api.EventNode || h.Kind == api.EventFencing) && len(h.Nodes) == 1 {
			s.out[i].Affected = command.RecordOf(before, h.Nodes[0]).MayRun()
		}
	}
}

func (s *builder) add(e api.HistoryEvent, format string, args ...any) {
	if e.Time.IsZero() {
		e.Time = s.at
	}
	e.Time = e.Time.UTC()
	e.Text = fmt.Sprintf(format, args...)
	s.out = append(s.out, e)
}

func (s *builder) addDCChange(before, after *cib.CIB) {
	id := after.Root().Get("dc-uuid")
	if s.private || id == "" || id == before.Root().Get("dc-uuid") {
		return
	}
	for n := range after.Section("nodes").Each("node") {
		if n.ID() == id {
			s.add(api.HistoryEvent{Kind: api.EventDC, Nodes: []string{n.Get("uname")}}, "Node %s is now the DC and coordinates the cluster", n.Get("uname"))
		}
	}
}

// addProofs adds an event for each lost node that is now proven to run nothing, unless by fencing, which has its own event.
func (s *builder) addProofs(before, after *cib.CIB) {
	for was, is := range command.ChangedRecords(before, after) {
		if !is.Exists() || !was.Unproven || is.Unproven || is.Online || was.Fenced != is.Fenced {
			continue
		}
		name := is.Name
		s.add(api.HistoryEvent{Kind: api.EventNode, Nodes: []string{name}},
			"Node %s is now considered stopped, because it has had enough time to stop all its resources. Those resources can now start elsewhere", name)
	}
}

// addStatusEvent adds the history event for a change of the status section, unless the change is routine.
func (s *builder) addStatusEvent(a alerts.Event) {
	e := api.HistoryEvent{Time: a.Time, Nodes: []string{a.Node}, Warning: a.Failed()}
	switch a.Kind {
	case alerts.Node:
		e.Kind, e.Left = api.EventNode, a.Left()
		text := a.Text()
		if by := s.awaitedProof(a.Node); e.Warning && by != "" {
			text += ": it is not responding or not working properly. " + by
		}
		s.add(e, "%s", text)
	case alerts.Fencing:
		e.Kind, e.Warning = api.EventFencing, true
		e.Automatic = a.Automatic
		s.add(e, "%s", a.Text())
	case alerts.Resource:
		e.Kind, e.Resources = api.EventResource, []string{a.Resource}
		e.Action = resources.Action(a.Task)
		code := resources.Code(a.RC)
		degraded := code != code.Plain() // the resource works, but its agent warns of something
		failed := a.Failed() && !degraded && a.Status != resources.StatusCancelled
		e.MonitorFailed = failed && a.Interval > 0
		e.ActionFailed = failed && a.Interval == 0 && e.Action != resources.ActionMonitor
		if foundRunning(a) {
			e.Warning = s.runsTwice(a)
		}
		if text := operationText(a); text != "" {
			s.add(e, "%s", text)
		}
	case alerts.Attribute:
		e.Kind, e.Attribute = api.EventAttribute, a.Attribute
		switch {
		case a.Attribute == "shutdown" && a.Desc != "deleted":
			s.add(e, "Node %s is about to leave; its resources will be moved away first", a.Node)
		case isInternalAttribute(a.Attribute):
		case redact.Named(a.Attribute) && a.Desc != "deleted":
			s.add(e, "Attribute %s of node %s was set", a.Attribute, a.Node)
		default:
			s.add(e, "%s", a.Text())
		}
	}
}

// awaitedProof returns a sentence on what must happen before a lost node's resources can start elsewhere, or "".
func (s *builder) awaitedProof(node string) string {
	switch r := command.RecordOf(s.cib, node); {
	case !r.Unproven:
		return ""
	case s.private: // a node of a split pair may take over without proof, and reports that in a separate event
		return ""
	case r.ProofBy.IsZero():
		return "Its resources cannot start elsewhere until the node returns or an administrator confirms that the node is off"
	}
	return "The cluster will give the node time to stop its resources, and will then start those resources elsewhere"
}

// isInternalAttribute reports whether an attribute is bookkeeping of the cluster or an agent, which changes too often to list.
func isInternalAttribute(attribute string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(attribute, prefix) }
	return model.IsFailureAttr(attribute) || attribute == "shutdown" || attribute == "probe_complete" ||
		slices.ContainsFunc([]string{"master-", "promotion-", "#"}, hasPrefix)
}

// successPhrases describe the operations that are worth an event when they succeed.
var successPhrases = map[resources.Action]string{
	resources.ActionStart: "started on", resources.ActionStop: "stopped on", resources.ActionPromote: "was promoted on",
	resources.ActionDemote: "was demoted on", resources.ActionMigrateTo: "is live-migrating from", resources.ActionMigrateFrom: "was live-migrated to",
}

// operationText describes the result of an operation, or returns "" if the result is routine.
func operationText(a alerts.Event) string {
	text := ""
	switch action := resources.Action(a.Task); {
	case a.Routine():
		return ""
	case !a.Failed() && successPhrases[action] != "":
		text = fmt.Sprintf("%s %s %s", a.Resource, successPhrases[action], a.Node)
	case !a.Failed():
		return ""
	case foundRunning(a):
		text = fmt.Sprintf("%s was found running on %s", a.Resource, a.Node)
	case resources.Code(a.RC).Plain() != resources.Code(a.RC):
		text = fmt.Sprintf("%s of %s warns on %s", a.Task, a.Resource, a.Node)
	default:
		text = fmt.Sprintf("%s of %s failed on %s: %s", a.Task, a.Resource, a.Node, a.Desc)
	}
	if a.Reason != "" {
		text += ": " + a.Reason
	}
	return text
}

// foundRunning reports whether a result is that of a probe which has found its resource running.
func foundRunning(a alerts.Event) bool {
	isProbe := resources.Action(a.Task) == resources.ActionMonitor && a.Interval == 0
	running := a.RC == int(resources.OK) || a.RC == int(resources.RunningPromoted)
	return isProbe && a.Status == resources.StatusDone && running
}

// runsTwice reports whether the resource that a probe has found (for a clone, its promoted role) is also active on another
// node. If not, the finding is harmless: probes also run after a cleanup, and after the nodes of a pair have reconnected.
func (s *builder) runsTwice(a alerts.Event) bool {
	for r := range command.Records(s.cib) {
		last := r.History(a.Resource).Last()
		probing := last.Exists() && last.Pending() && last.Action() == resources.ActionMonitor
		if r.Name == a.Node || !last.Exists() || last.Stopped() || probing {
			continue
		}
		promotedTwice := last.Promoted() && a.RC == int(resources.RunningPromoted)
		if promotedTwice || !s.cloned(a.Resource) {
			return true
		}
	}
	return false
}

// cloned reports whether a resource is in a clone or a bundle.
func (s *builder) cloned(resource string) bool {
	return slices.ContainsFunc(s.cib.Section("resources").Children(), func(top *cib.Element) bool {
		return top.Name() != "primitive" && top.Name() != "group" && cib.FindID(top, resource) != nil
	})
}

// requestedByUser reports whether a user, and not the cluster itself, has proposed the entry.
func requestedByUser(e command.Entry) bool { return e.User != "" && e.Client != "systoled" }

// requester formats the author of an entry, such as "alice (crm on node1)".
func requester(e command.Entry) string {
	return fmt.Sprintf("%s (%s on %s)", e.User, e.Client, e.Origin)
}
