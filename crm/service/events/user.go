package events

import (
	"strings"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/service/alerts"
)

// addWithUser calls [builder.addStatusEvent], and names the user in the new events if a user has caused the change.
func (s *builder) addWithUser(e command.Entry, a alerts.Event, before *cib.CIB) {
	firstNew := len(s.out)
	s.addStatusEvent(a)
	user, suffix := "", ""
	switch {
	case a.Kind == alerts.Fencing:
		user = fencedFor(command.RecordOf(before, a.Node), command.RecordOf(s.cib, a.Node))
		suffix = " (" + user + ")"
	case !requestedByUser(e): // there is no user to name
	case a.Kind == alerts.Attribute && len(s.out) == firstNew && byHand(e, a):
		// addStatusEvent omits internal attributes, but a user's change to one is worth an event.
		s.add(api.HistoryEvent{Kind: api.EventAttribute, Nodes: []string{a.Node}, Attribute: a.Attribute}, "%s", a.Text())
		fallthrough
	case a.Kind == alerts.Attribute, a.Task == "asyncmon": // asyncmon is a failure that a user has declared
		user, suffix = e.User, ", by "+requester(e)
	}
	for i := firstNew; i < len(s.out) && user != ""; i++ {
		s.out[i].User = user
		s.out[i].Text += suffix
	}
}

// byHand reports whether an internal attribute was changed by a user, and not by an agent, which runs as root.
func byHand(e command.Entry, a alerts.Event) bool {
	return e.User != "root" && (e.Kind == command.KindAttrs || e.Kind == command.KindCIB) && a.Attribute != command.AttrTerminateBy
}

// fencedFor returns the user who had a node fenced, or confirmed that it is off, given its record before and after; "" if nobody did.
func fencedFor(was, is command.NodeRecord) string {
	if by := strings.Split(is.Fenced.By, " "); len(by) == 3 && by[1] != "systoled" { // By is "ACTION CLIENT ORIGIN"
		return by[1]
	}
	if cib.True(was.Attribute("terminate")) {
		return was.Attribute(command.AttrTerminateBy)
	}
	return ""
}
