package apiserver

import (
	"context"
	"iter"
	"slices"
	"sync"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/service/acl"
)

// This file shows users only the events about things that the access lists (ACLs) let them read.

// Events implements Backend. It returns only the events that the user may see.
func (l aclBackend) Events(ctx context.Context, q api.EventQuery) ([]api.HistoryEvent, error) {
	all := q
	all.Last = 0 // the limit counts only events that the user may see
	return withACL(ctx, l, nil, func() ([]api.HistoryEvent, error) {
		if l.access.limits(api.PeerFrom(ctx)) {
			return l.Backend.Events(ctx, all)
		}
		return l.Backend.Events(ctx, q)
	}, func(s *acl.Sight, out []api.HistoryEvent) ([]api.HistoryEvent, error) {
		out, err := visibleEvents(s, l.access.CIB(), q, out)
		return q.Newest(out), err
	})
}

// FollowEvents implements Backend. It skips the events that the user may not see.
func (l aclBackend) FollowEvents(ctx context.Context, q api.EventQuery) iter.Seq2[api.HistoryEvent, error] {
	return func(yield func(api.HistoryEvent, error) bool) {
		for e, err := range l.Backend.FollowEvents(ctx, q) {
			s, refused := l.userView(ctx) // checked each time, because roles may change meanwhile
			visible := []api.HistoryEvent{e}
			switch {
			case refused != nil:
				visible, err = make([]api.HistoryEvent, 1), refused // one empty event carries the error
			case s != nil && err != nil:
				err = redactError(s, err)
			case s != nil:
				visible, err = visibleEvents(s, l.access.CIB(), q, visible)
			}
			for _, e := range visible {
				if !yield(e, err) || err != nil {
					return
				}
			}
		}
	}
}

// visibleEvents returns the events that name nothing hidden from the user, with hidden values redacted. An event may name a
// node or resource that no longer exists, so the access lists are applied to a CIB to which those were added again.
func visibleEvents(s *acl.Sight, c *cib.CIB, q api.EventQuery, events []api.HistoryEvent) ([]api.HistoryEvent, error) {
	shown, err := s.Of(withSubjects(c, events))
	if err != nil {
		return nil, denied(err)
	}
	configured, reported := subjects(shown.Child("configuration")), subjects(shown.Child("status"))
	readsConfig, unreadable := s.ReadsAllButSecrets("configuration"), sync.OnceValue(func() map[string]bool { return hiddenResources(s) })
	out := make([]api.HistoryEvent, 0, len(events))
	for _, e := range events {
		hidden := func(kind string) func(string) bool {
			return func(name string) bool {
				key := subject{kind, name}
				if kind == "attribute" {
					return !reported[key]
				}
				revealsStatus := e.Kind != api.EventChange
				return !configured[key] || revealsStatus && !reported[key]
			}
		}
		hasHiddenNode := slices.ContainsFunc(e.Nodes, hidden("node"))
		hasHiddenResource := slices.ContainsFunc(e.Resources, hidden("resource"))
		hasHiddenObject := !readsConfig && slices.ContainsFunc(e.Objects, func(id string) bool { return !configured[subject{"object", id}] })
		hasHiddenAttribute := e.Attribute != "" && hidden("attribute")(e.Attribute)
		if hasHiddenNode || hasHiddenResource || hasHiddenObject || hasHiddenAttribute {
			continue
		}
		if q.Resource != "" && e.Affected != nil && !configured[subject{"object", q.Resource}] {
			continue // it would show where a hidden resource ran
		}
		e.Affected = slices.DeleteFunc(slices.Clone(e.Affected), hidden("resource"))
		e.Text, e.User = s.Blot(e.Text), s.Blot(e.User)
		if e.Problem != nil {
			e.Problem = new(redactProblem(s, unreadable(), *e.Problem))
			e.Text = e.Problem.String()
		}
		out = append(out, e)
	}
	return out, nil
}

// subject identifies something that an event names. kind is "node", "resource", "attribute" or "object".
type subject struct{ kind, name string }

// subjects returns what the user can read in a section. An element of which only the id is visible does not count.
func subjects(section *cib.Element) map[subject]bool {
	out := map[subject]bool{}
	for e := range cib.All(section) {
		if len(e.AttrList()) < 2 && e.Name() != "lrm_resource" {
			continue // only the id is visible
		}
		switch e.Name() {
		case "node", "node_state":
			out[subject{"node", e.Get("uname")}] = true
		case "primitive", "lrm_resource":
			if e.Get("type") != "" {
				out[subject{"resource", e.ID()}] = true
			}
		case "nvpair":
			out[subject{"attribute", e.Get("name")}] = true
		}
		out[subject{"object", e.ID()}] = true
	}
	return out
}

// withSubjects returns a copy of the CIB with a placeholder for each node, resource and attribute that the events name but
// the CIB lacks, so that an access list can select it by name.
func withSubjects(c *cib.CIB, events []api.HistoryEvent) *cib.Element {
	configured, reported := subjects(c.Configuration()), subjects(c.Status())
	var nodes, resources, states, histories []*cib.Element
	var attributes []api.Attr
	for _, e := range events {
		for _, name := range e.Nodes {
			if n := (subject{"node", name}); !configured[n] {
				nodes, configured[n] = append(nodes, cib.New("node", "id", name, "uname", name)), true
			}
			if n := (subject{"node", name}); !reported[n] {
				states, reported[n] = append(states, cib.New("node_state", "id", name, "uname", name)), true
			}
			if a := (subject{"attribute", e.Attribute}); e.Attribute != "" && !reported[a] {
				attributes, reported[a] = append(attributes, api.Attr{Node: name, Name: e.Attribute, Value: "gone"}), true
			}
		}
		for _, id := range slices.Concat(e.Resources, e.Affected) {
			if r := (subject{"resource", id}); !configured[r] {
				resources, configured[r] = append(resources, cib.New("primitive", "id", id, "class", "ocf", "type", "gone")), true
			}
			if r := (subject{"resource", id}); !reported[r] {
				histories, reported[r] = append(histories, cib.New("lrm_resource", "id", id, "class", "ocf", "type", "gone")), true
			}
		}
	}
	if histories != nil {
		states = append(states, cib.New("node_state", "id", "gone", "uname", "gone").Append(
			cib.New("lrm", "id", "gone").Append(cib.New("lrm_resources").Append(histories...))))
	}
	root := appended(c.Root(), []string{"configuration", "nodes"}, nodes)
	root = appended(root, []string{"configuration", "resources"}, resources)
	root = appended(root, []string{"status"}, states)
	with, err := cib.FromRoot(root)
	if err != nil || attributes == nil {
		return root
	}
	return withAttrs(with, attributes).Root()
}

// appended returns a copy of e with more children in the element at the path.
func appended(e *cib.Element, path []string, more []*cib.Element) *cib.Element {
	if len(path) == 0 {
		return e.Append(more...)
	}
	i := e.IndexFunc(func(c *cib.Element) bool { return c.Name() == path[0] })
	if i < 0 || len(more) == 0 {
		return e
	}
	return e.ReplaceChild(i, appended(e.Children()[i], path[1:], more))
}
