package apiserver

import (
	"context"
	"fmt"
	"iter"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"systole/crm/api"
)

// chronicle is a Backend with events.
type chronicle struct {
	Backend
	asked  api.EventQuery
	events []api.HistoryEvent
}

func (c *chronicle) Events(_ context.Context, q api.EventQuery) ([]api.HistoryEvent, error) {
	c.asked = q
	return c.events, nil
}

func (c *chronicle) FollowEvents(_ context.Context, q api.EventQuery) iter.Seq2[api.HistoryEvent, error] {
	return func(yield func(api.HistoryEvent, error) bool) {
		c.asked = q
		for _, e := range c.events {
			if !yield(e, nil) {
				return
			}
		}
	}
}

func TestEventsOverTheSocket(t *testing.T) {
	b := &chronicle{}
	c := serve(t, b, everybody())
	if got, err := c.Events(t.Context(), api.EventQuery{}); err != nil || got == nil || b.asked != (api.EventQuery{}) {
		t.Errorf("no events: %v, %v, asked %+v", got, err, b.asked)
	}
	at := time.Date(2026, 3, 9, 4, 5, 6, 789, time.UTC)
	b.events = []api.HistoryEvent{{ID: "7.0", Time: at, Kind: api.EventNode, Warning: true, Text: "Node é is lost", Nodes: []string{"é"}}, {ID: "9.1", Time: at}}
	q := api.EventQuery{Since: at, Until: at.Add(time.Hour), Node: "é", Resource: "r&s", After: "6.2", Last: 3}
	got, err := c.Events(t.Context(), q)
	if err != nil || !reflect.DeepEqual(got, b.events) || b.asked != q {
		t.Errorf("got %+v, %v, asked %+v", got, err, b.asked)
	}
	var followed []api.HistoryEvent
	for e, err := range c.FollowEvents(t.Context(), q) {
		if err != nil {
			break // the answer is over
		}
		followed = append(followed, e)
	}
	if !reflect.DeepEqual(followed, b.events) || b.asked != q {
		t.Errorf("followed %+v, asked %+v", followed, b.asked)
	}
	for _, wrong := range []string{"since=yesterday", "until=3", "last=0", "last=x", "after=x"} {
		var none []api.HistoryEvent
		if err := c.Do(t.Context(), "GET", api.PathEvents+"?"+wrong, nil, &none); err == nil || !strings.Contains(err.Error(), wrong[:strings.Index(wrong, "=")]) {
			t.Errorf("%s: %v", wrong, err)
		}
	}
}

// A user who may not see one resource sees the events of the others, and of deleted ones.
func TestEventsOfARole(t *testing.T) {
	c := listed(t, `<acl_permission id="p1" kind="read" xpath="/cib"/><acl_permission id="p2" kind="deny" xpath="//*[@id='rsc-bbb' or @id='rsc-old' or @uname='node-bbb']"/>`)
	for _, tt := range []struct {
		event api.HistoryEvent
		seen  bool
	}{
		{api.HistoryEvent{Nodes: []string{"node-aaa"}, Resources: []string{"rsc-aaa"}}, true},
		{api.HistoryEvent{Nodes: []string{"node-aaa"}, Resources: []string{"rsc-gone"}}, true},
		{api.HistoryEvent{Nodes: []string{"node-gone"}}, true},
		{api.HistoryEvent{Nodes: []string{"node-aaa"}, Resources: []string{"rsc-aaa", "rsc-bbb"}}, false},
		{api.HistoryEvent{Nodes: []string{"node-aaa"}, Resources: []string{"rsc-old"}}, false},
		{api.HistoryEvent{Nodes: []string{"node-bbb"}}, false},
		{api.HistoryEvent{Kind: api.EventChange, Resources: []string{"rsc-old"}}, false},
		{api.HistoryEvent{Kind: api.EventChange, Objects: []string{"loc-aaa"}}, true},
		{api.HistoryEvent{Kind: api.EventChange, Objects: []string{"loc-gone"}}, false}, // nobody can say what it was
	} {
		tt.event.ID = "1.0"
		s, err := aclBackend{access: Access{CIB: nil}}.viewOf(api.WithPeer(t.Context(), alice), c)
		if err != nil {
			t.Fatal(err)
		}
		got, err := visibleEvents(s, c, api.EventQuery{}, []api.HistoryEvent{tt.event})
		if err != nil || len(got) == 1 != tt.seen {
			t.Errorf("%+v: %v, %v", tt.event, got, err)
		}
	}
	// The loss of a node is shown, but not that a hidden resource ran there.
	s, _ := aclBackend{}.viewOf(api.WithPeer(t.Context(), alice), c)
	lost := []api.HistoryEvent{{Kind: api.EventNode, Nodes: []string{"node-aaa"}, Affected: []string{"rsc-aaa", "rsc-bbb"}}}
	if got, _ := visibleEvents(s, c, api.EventQuery{Resource: "rsc-aaa"}, lost); len(got) != 1 || !reflect.DeepEqual(got[0].Affected, []string{"rsc-aaa"}) {
		t.Errorf("the loss is shown as %+v", got)
	}
	if got, _ := visibleEvents(s, c, api.EventQuery{Resource: "rsc-bbb"}, lost); len(got) != 0 {
		t.Errorf("the loss is found under a hidden resource: %+v", got)
	}
}

func FuzzEventQuery(f *testing.F) {
	f.Add("1.0", "a", "b", 3)
	f.Fuzz(func(t *testing.T, after, node, resource string, last int) {
		_ = fmt.Sprint(api.CompareEvents(after, node))
		if api.CompareEvents(after, after) != 0 {
			t.Errorf("%q differs from itself", after)
		}
		c := &chronicle{}
		if err := serve(t, c, everybody()).Do(t.Context(), "GET", api.PathEvents+"?"+url.Values{"after": {after}, "node": {node}, "last": {fmt.Sprint(last)}}.Encode(), nil, nil); err == nil && c.asked.Node != node && node == strings.ToValidUTF8(node, "") {
			t.Errorf("asked for %q, got %q", node, c.asked.Node)
		}
	})
}
