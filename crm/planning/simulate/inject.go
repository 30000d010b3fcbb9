package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/resources"
)

// ChangeKind is a kind of event that can be injected.
type ChangeKind uint8

// The kinds, in the order in which crm_simulate applies them.
const (
	Quorum ChangeKind = iota
	Watchdog
	NodeUp
	NodeDown
	NodeFail
	TicketGrant
	TicketRevoke
	TicketStandby
	TicketActivate
	Operation
)

// Change is one event to inject. Value is the node, the ticket, the boolean of Quorum and Watchdog, or an [OpSpec] as text.
type Change struct {
	Kind  ChangeKind
	Value string
}

// Note describes one effect of an injection, as text and as crm_simulate's XML output.
type Note struct {
	Text string
	XML  *cib.Element
}

// Inject returns the CIB as it would be after the events. Its errors name the bad node, ticket or operation, and carry an
// exit status.
func Inject(root *cib.Element, changes []Change, at time.Time) (*cib.Element, []Note, error) {
	w := newMutableCIB(root, at)
	var notes []Note
	for _, c := range changes {
		more, err := w.inject(c)
		notes = append(notes, more...)
		if err != nil {
			return nil, notes, err
		}
	}
	return w.finish(), notes, nil
}

func (w *mutableCIB) inject(c Change) ([]Note, error) {
	switch c.Kind {
	case Quorum:
		w.root = w.root.With("have-quorum", c.Value)
		return []Note{{"Setting quorum: " + c.Value, modifyCluster("quorum", c.Value)}}, nil
	case Watchdog:
		w.setProperty("have-watchdog", c.Value)
		return []Note{{"Setting watchdog: " + c.Value, modifyCluster("watchdog", c.Value)}}, nil
	case NodeUp, NodeDown, NodeFail:
		return w.changeNode(c)
	case TicketGrant, TicketRevoke, TicketStandby, TicketActivate:
		return w.changeTicket(c), nil
	}
	return w.injectOperation(c.Value)
}

func modifyCluster(name, value string) *cib.Element { return cib.New("cluster_info", name, value) }

// setProperty sets a cluster option in the first property set.
func (w *mutableCIB) setProperty(name, value string) {
	conf := cmp.Or(w.root.Child("configuration"), cib.New("configuration"))
	section := cmp.Or(conf.Child("crm_config"), cib.New("crm_config"))
	set := cmp.Or(section.Child("cluster_property_set"), cib.New("cluster_property_set", "id", "cib-bootstrap-options"))
	pairs := slices.Clone(set.Children())
	found := false
	for i, p := range pairs {
		if p.Get("name") == name {
			pairs[i], found = p.With("value", value), true
		}
	}
	if !found {
		pairs = append(pairs, cib.New("nvpair", "id", set.ID()+"-"+name, "name", name, "value", value))
	}
	w.root = withChild(w.root, withChild(conf, withChild(section, set.WithChildren(pairs...))))
}

func (w *mutableCIB) changeNode(c Change) ([]Note, error) {
	note := map[ChangeKind]struct{ text, action string }{
		NodeUp:   {"Bringing node " + c.Value + " online", "Online"},
		NodeDown: {"Taking node " + c.Value + " offline", "Offline"},
		NodeFail: {"Failing node " + c.Value, "Failing"},
	}[c.Kind]
	s := w.node(c.Value, "")
	if s == nil {
		return nil, exit.Errorf(exit.NoSuch, "node %s is neither configured nor in the status section; specify an existing node", c.Value)
	}
	switch c.Kind {
	case NodeUp:
		s.set("in_ccm", "true", "crmd", "online", "join", "member", "expected", "member")
	case NodeDown:
		s.forget()
		s.set("in_ccm", "false", "crmd", "offline", "join", "down", "expected", "down")
	case NodeFail:
		s.set("in_ccm", "false", "crmd", "online", "join", "member", "expected", "member")
	}
	s.set("crm-debug-origin", origin)
	return []Note{{note.text, cib.New("modify_node", "action", note.action, "node", c.Value)}}, nil
}

func (w *mutableCIB) changeTicket(c Change) []Note {
	edit := map[ChangeKind]struct{ text, action, attr, value string }{
		TicketGrant:    {"Granting ticket " + c.Value, "Granting", "granted", "true"},
		TicketRevoke:   {"Revoking ticket " + c.Value, "Revoking", "granted", "false"},
		TicketStandby:  {"Making ticket " + c.Value + " standby", "Standby", "standby", "true"},
		TicketActivate: {"Activating ticket " + c.Value, "Activating", "standby", "false"},
	}[c.Kind]
	tickets := cib.New("tickets")
	at := -1
	for i, e := range w.rest {
		if e.Name() == "tickets" {
			tickets, at = e, i
		}
	}
	states := slices.Clone(tickets.Children())
	found := false
	for i, t := range states {
		if t.ID() == c.Value {
			states[i], found = t.With(edit.attr, edit.value), true
		}
	}
	if !found {
		states = append(states, cib.New("ticket_state", "id", c.Value, edit.attr, edit.value))
	}
	tickets = tickets.WithChildren(states...)
	if at < 0 {
		w.rest = append(w.rest, tickets)
	} else {
		w.rest[at] = tickets
	}
	return []Note{{edit.text, cib.New("modify_ticket", "action", edit.action, "ticket", c.Value)}}
}

func (w *mutableCIB) injectOperation(text string) ([]Note, error) {
	notes := []Note{{"Injecting " + text + " into the configuration", cib.New("inject_spec", "spec", text)}}
	spec, err := ParseOpSpec(text)
	if err != nil {
		return nil, exit.Errorf(exit.Usage, "%v", err)
	}
	s := w.node(spec.Node, "")
	if s == nil {
		return nil, exit.Errorf(exit.NoSuch, "operation %q: node %s is not known; specify an existing node", text, spec.Node)
	}
	v := effective.Read(w.root, w.now)
	rsc, ok := v.Resource(baseName(spec.Resource))
	if !ok || rsc.Kind != model.Primitive || rsc.ID != baseName(spec.Resource) {
		return nil, exit.Errorf(exit.NoSuch, "operation %q: no primitive %s is configured", text, spec.Resource)
	}
	name := spec.Resource
	if _, known := s.index[name]; !known {
		if clone, cloned := v.Cloned(rsc); s.known(rsc.ID) || cloned && !clone.Unique { // the instances share one name in the history
			name = rsc.ID
		}
	}
	emptyEntry := cib.New("lrm_resource", "id", name, "class", rsc.Class)
	if rsc.Provider != "" {
		emptyEntry = emptyEntry.With("provider", rsc.Provider)
	}
	notes = append(notes, w.countFailure(s, name, spec.Task, spec.Interval, spec.RC)...)
	w.record(s, outcome{
		resource: emptyEntry.With("type", rsc.Type),
		task:     spec.Task,
		interval: spec.Interval,
		rc:       spec.RC,
		reason:   "Simulated action result",
	})
	return notes, nil
}

func (s *nodeState) known(id string) bool { _, ok := s.index[id]; return ok }

// baseName strips a clone instance's number.
func baseName(id string) string {
	if i := strings.LastIndexByte(id, ':'); i > 0 {
		if _, err := strconv.Atoi(id[i+1:]); err == nil {
			return id[:i]
		}
	}
	return id
}

// countFailure raises a fail count, as the cluster does after an unexpected result. "Not running" counts only for a recurring
// operation.
func (w *mutableCIB) countFailure(s *nodeState, rsc, task string, interval time.Duration, rc resources.Code) []Note {
	if rc == resources.OK || rc == resources.NotRunning && interval == 0 {
		return nil
	}
	suffix := rsc + "#" + task + "_" + strconv.FormatInt(interval.Milliseconds(), 10)
	s.attribute("fail-count-"+suffix, func(old string) string {
		return score.ParseOr(old, 0).Add(1).String()
	})
	s.attribute("last-failure-"+suffix, func(string) string { return w.seconds() })
	note := func(name, value string) Note {
		return Note{
			Text: fmt.Sprintf("Injecting attribute %s=%s into /node_state '%s'", name, value, s.element.ID()),
			XML:  cib.New("inject_attr", "name", name, "value", value, "node_path", "/node_state", "cib_node", s.element.ID()),
		}
	}
	return []Note{note("fail-count-"+suffix, "value++"), note("last-failure-"+suffix, w.seconds())}
}
