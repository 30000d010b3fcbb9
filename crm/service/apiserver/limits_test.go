package apiserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os/user"
	"strings"
	"testing"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/control/forecast"
	"systole/crm/service/lvs/directorstate"
)

// gossip is a Backend that puts all it knows into every answer.
type gossip struct {
	Backend
	cib    *cib.CIB
	refuse bool
	asked  []string
	got    api.Proposal
}

func (g *gossip) say(what string) (string, error) {
	g.asked = append(g.asked, what)
	text := what + " " + g.cib.String()
	if g.refuse {
		return "", errors.New(text)
	}
	return text, nil
}

func (g *gossip) CIB(context.Context, bool) (api.CIBReply, error) {
	if g.refuse {
		_, err := g.say("cib")
		return api.CIBReply{}, err
	}
	return api.CIBReply{XML: g.cib.String(), Version: g.cib.Version().String()}, nil
}
func (g *gossip) Propose(_ context.Context, p api.Proposal) (api.ProposeReply, error) {
	g.got = p
	text, err := g.say("propose")
	return api.ProposeReply{Code: 1, Message: text, Output: text}, err
}
func (g *gossip) Status(context.Context) (api.Status, error) {
	text, err := g.say("status")
	out := api.Status{DC: text, Warnings: []string{text}, Faults: []string{text}, Pair: &api.PairStatus{Peer: text, Sentence: text},
		Transition: api.TransitionStatus{Trigger: text, Pending: []string{text}, Awaited: []api.Awaited{{Node: text, Resource: text}}, Waiting: []string{text}}}
	for e := range g.cib.Section("nodes").Each("node") {
		out.Nodes = append(out.Nodes, api.NodeStatus{Name: e.Get("uname"), ID: e.ID()})
	}
	return out, err
}
func (g *gossip) Settle(context.Context, time.Duration) (api.Settled, error) {
	text, err := g.say("settle")
	return api.Settled{Pending: []string{text}}, err
}
func (g *gossip) Watch(context.Context, uint64) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		text, err := g.say("watch")
		yield(api.Event{DC: text}, err)
	}
}
func (g *gossip) UpdateAttr(context.Context, api.AttrUpdate) error {
	_, err := g.say("attribute")
	return err
}
func (g *gossip) Attrs(context.Context, string, string) (out []api.Attr, err error) {
	_, err = g.say("attributes")
	for s := range g.cib.Status().Each("node_state") {
		for e := range cib.All(s) {
			if e.Name() == "nvpair" {
				out = append(out, api.Attr{Node: s.Get("uname"), Name: e.Get("name"), Value: e.Get("value")})
			}
		}
	}
	return out, err
}
func (g *gossip) Resource(context.Context, api.ResourceRequest) (api.ResourceReply, error) {
	_, err := g.say("resource")
	return api.ResourceReply{}, err
}
func (g *gossip) Force(context.Context, api.ForceRequest) (api.ForceReply, error) {
	text, err := g.say("force")
	return api.ForceReply{Output: text}, err
}
func (g *gossip) Fence(context.Context, api.FenceRequest) (api.FenceEvent, error) {
	text, err := g.say("fence")
	return api.FenceEvent{Reason: text}, err
}
func (g *gossip) ConfirmFence(context.Context, string) error { _, err := g.say("confirm"); return err }
func (g *gossip) ForgetFenceHistory(context.Context, string) error {
	_, err := g.say("forget")
	return err
}
func (g *gossip) FenceHistory(context.Context, string) (out []api.FenceEvent, err error) {
	text, err := g.say("fencings")
	for e := range g.cib.Section("nodes").Each("node") {
		out = append(out, api.FenceEvent{Target: e.Get("uname"), Reason: text, Client: text, Delegate: text, Origin: text})
	}
	return out, err
}
func (g *gossip) FenceDevices(context.Context, string) (out []api.FenceDevice, err error) {
	text, err := g.say("devices")
	for e := range g.cib.Section("resources").Each("primitive") {
		out = append(out, api.FenceDevice{Name: e.ID(), Agent: text, Targets: []string{text}})
	}
	return out, err
}
func (g *gossip) Directors(context.Context) (out []directorstate.Node, err error) {
	text, err := g.say("directors")
	for state := range g.cib.Status().Each("node_state") {
		n := directorstate.Node{Node: state.Get("uname"), Error: text}
		for e := range g.cib.Section("resources").Each("primitive") {
			n.Silent = append(n.Silent, directorstate.SilentDirector{Resource: e.ID(), Why: text})
			n.Directors = append(n.Directors, control.Status{Resource: e.ID() + ":0", Problem: text, Feed: text, Services: []director.Virtual{{Service: text, Scheduler: text, Sorry: text,
				Servers: []director.Server{{Server: text, Node: text, Forward: text, State: text, Reason: text, Drained: text}}}},
				Daemons: []control.Daemon{{Interface: text}}, Settings: []control.Setting{{Name: text, Value: text, Former: text}}, Events: []control.Event{{Text: text}}})
		}
		out = append(out, n)
	}
	return out, err
}
func (g *gossip) History(context.Context) ([]api.Change, error) {
	text, err := g.say("history")
	return []api.Change{{User: text, Origin: text, Comment: text}}, err
}
func (g *gossip) Events(context.Context, api.EventQuery) (out []api.HistoryEvent, err error) {
	text, err := g.say("events")
	for e := range cib.All(g.cib.Root()) {
		about := api.HistoryEvent{ID: "1.0", Text: text, User: text, Objects: []string{e.ID()}}
		switch e.Name() {
		case "node":
			about = api.HistoryEvent{ID: "1.1", Text: text, Nodes: []string{e.Get("uname")}}
		case "primitive":
			about = api.HistoryEvent{ID: "1.2", Text: text, Nodes: []string{"node-old"}, Resources: []string{e.ID()}}
		case "nvpair":
			about = api.HistoryEvent{ID: "1.3", Text: text, Nodes: []string{"node-old"}, Attribute: e.Get("name")}
		}
		other := about
		other.Kind = api.EventChange
		out = append(out, about, other)
	}
	return out, err
}
func (g *gossip) FollowEvents(ctx context.Context, q api.EventQuery) iter.Seq2[api.HistoryEvent, error] {
	return func(yield func(api.HistoryEvent, error) bool) {
		events, err := g.Events(ctx, q)
		for _, e := range events {
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}
func (g *gossip) HistoryShow(context.Context, string) (api.CIBReply, error) {
	_, err := g.say("version")
	return api.CIBReply{XML: g.cib.Configuration().String()}, err
}
func (g *gossip) Input(context.Context, string) ([]byte, error) {
	_, err := g.say("input")
	return []byte(g.cib.String()), err
}
func (g *gossip) Inputs(context.Context) ([]api.InputFile, error) {
	_, err := g.say("inputs")
	return nil, err
}
func (g *gossip) Problems(context.Context) ([]problem.Problem, error) {
	text, err := g.say("problems")
	return []problem.Problem{{Summary: text, Cause: text, Remedy: text, Command: text, SeenBy: text, Nodes: []string{text}}, {Subject: text, Resources: []string{text}}}, err
}
func (g *gossip) Failover(context.Context, bool) (forecast.Forecast, error) {
	text, err := g.say("failover")
	ways := []forecast.Way{{Devices: []forecast.Device{{ID: text}}}}
	return forecast.Forecast{Services: []forecast.Service{{Name: text}, {To: text}, {Cause: forecast.Cause{Subject: text}}, {Fencing: ways}}}, err
}
func (g *gossip) Timing(context.Context) (api.Timing, error) {
	_, err := g.say("timing")
	return api.Timing{}, err
}
func (g *gossip) Agents(context.Context, string, string) ([]string, error) {
	_, err := g.say("agents")
	return nil, err
}
func (g *gossip) AgentMeta(context.Context, string) ([]byte, error) {
	_, err := g.say("agent")
	return nil, err
}
func (g *gossip) TransitionGraph(context.Context) ([]byte, error) {
	text, err := g.say("graph")
	return []byte(text), err
}

// listed is a cluster with access lists, each value a word of its own.
func listed(t testing.TB, permissions string) *cib.CIB {
	t.Helper()
	c, err := cib.ParseCIB([]byte(`<cib epoch="5" num_updates="2" admin_epoch="0" validate-with="pacemaker-3.9"><configuration>
<crm_config><cluster_property_set id="opts"><nvpair id="opt-acl" name="enable-acl" value="true"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="node-aaa"><instance_attributes id="set-aaa"><nvpair id="nv-aaa" name="site-aaa" value="place-aaa"/></instance_attributes></node><node id="2" uname="node-bbb"/></nodes>
<resources>
<primitive id="rsc-aaa" class="stonith" type="type-aaa"><instance_attributes id="par-aaa"><nvpair id="nvp-aaa" name="key-aaa" value="val-aaa &amp; more"/></instance_attributes></primitive>
<primitive id="rsc-bbb" class="ocf" provider="prov-bbb" type="type-bbb"><instance_attributes id="par-bbb"><nvpair id="nvp-bbb" name="key-bbb" value="val-bbb"/></instance_attributes></primitive>
</resources><constraints><rsc_location id="loc-aaa" rsc="rsc-aaa" node="node-aaa" score="7"/></constraints>
<acls><acl_target id="alice"><role id="role"/></acl_target><acl_role id="role">` + permissions + `</acl_role></acls></configuration>
<status><node_state id="1" uname="node-aaa" crmd="online"><transient_attributes id="1"><instance_attributes id="status-1"><nvpair id="tra-aaa" name="tname-aaa" value="tval-aaa"/></instance_attributes></transient_attributes>
<lrm id="1"><lrm_resources><lrm_resource id="rsc-aaa" type="type-aaa"><lrm_rsc_op id="op-aaa" operation="start" exit-reason="login with val-bbb failed"/></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="2" uname="node-bbb"/></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// handlerFor answers with access lists in force; the group is one that the test's user is in.
func handlerFor(t testing.TB, b Backend, c *cib.CIB) http.Handler {
	t.Helper()
	group, err := user.LookupGroupId("0")
	if err != nil {
		t.Skipf("the group of root has no name here: %v", err)
	}
	nodes := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, c.Section("nodes")) })
	counts := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for e := range cib.All(c.Status()) {
			fmt.Fprintln(w, e.Get("uname"), e.ID())
		}
	})
	return Handler{Backend: b, Cluster: nodes, Metrics: counts, Log: slog.New(slog.DiscardHandler),
		Access: Access{UID: 1, Group: group.Name, CIB: func() *cib.CIB { return c }, Node: "node-aaa"}}.Routes()
}

var alice = api.Peer{User: "alice", UID: 12345, GID: 0}

func request(ctx context.Context, h http.Handler, p api.Peer, method, path string, body any) *httptest.ResponseRecorder {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body) // plain data
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(api.WithPeer(ctx, p), method, path, strings.NewReader(string(text))))
	return w
}

// everything is a request to each path, with each of its verbs.
func everything() (all []struct {
	method, path string
	body         any
}) {
	add := func(method, path string, body any) {
		all = append(all, struct {
			method, path string
			body         any
		}{method, path, body})
	}
	for _, path := range []string{api.PathCIB, api.PathCIB + "?local=true", api.PathStatus, api.PathProblems, api.PathFailover, api.PathWatch, api.PathSettle + "?timeout=1s", api.PathAttrs, api.PathAgents, api.PathAgentMeta, api.PathFenceHistory, api.PathFenceDevices, api.PathDirectors,
		api.PathTiming, api.PathHistory, api.PathEvents, api.PathEvents + "?follow=true", api.PathHistoryVersion + "?version=1", api.PathTransition, api.PathInputs, api.PathInputs + "?name=x", api.PathMetrics, api.PathCluster + "status", api.PathCluster + "validate"} {
		add(http.MethodGet, path, nil)
	}
	for _, op := range []api.CIBOperation{
		{Op: api.OpModify, XML: `<nvpair id="nvp-bbb" value="x"/>`}, {Op: api.OpDelete, XPath: "//nvpair"}, {Op: api.OpDelete, XPath: "//primitive"}, {Op: api.OpErase}, {Op: api.OpBump},
		{Op: api.OpCreate, Section: "resources", XML: `<primitive id="rsc-new" class="ocf" provider="p" type="t"/>`},
		{Op: api.OpCreate, Section: "constraints", XML: `<rsc_location id="loc-new" rsc="rsc-bbb" node="node-bbb" score="1"/>`},
		{Op: api.OpReplace, Section: "resources", XML: `<resources/>`}, {Op: api.OpReplace, XPath: "//acl_role", XML: "<x/>"}, {Op: api.OpPatch, XML: "<diff/>"}, {Op: api.OpModify, XML: "<"},
	} {
		add(http.MethodPost, api.PathCIB, api.Proposal{Operations: []api.CIBOperation{op}})
	}
	value := "1"
	add(http.MethodPost, api.PathAttrs, api.AttrUpdate{Name: "x", Value: &value})
	add(http.MethodPost, api.PathResource, api.ResourceRequest{Verb: api.ResourceCleanup})
	add(http.MethodPost, api.PathForce, api.ForceRequest{Resource: "rsc-bbb", Action: "start"})
	add(http.MethodPost, api.PathFence, api.FenceRequest{Target: "node-bbb"})
	add(http.MethodPost, api.PathFenceConfirm, api.FenceRequest{Target: "node-bbb"})
	add(http.MethodDelete, api.PathFenceHistory, nil)
	return all
}

// What a role hides must not be in any answer or error.
func TestPropNoAnswerTellsWhatIsHidden(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 1))
		permissions := ""
		for i := range 1 + r.IntN(4) {
			kind := []string{"read", "write", "deny"}[r.IntN(3)]
			about := []string{`xpath="/cib"`, `xpath="//resources"`, `xpath="//nodes"`, `xpath="/cib/status"`, `reference="rsc-aaa"`, `reference="rsc-bbb"`, `reference="1"`,
				`object-type="nvpair"`, `xpath="//instance_attributes"`, `xpath="//node[@uname='node-bbb']"`}[r.IntN(10)]
			permissions += fmt.Sprintf(`<acl_permission id="perm%d" kind="%s" %s/>`, i, kind, about)
		}
		// The lists themselves are hidden, for they name things.
		c := listed(t, permissions+`<acl_permission id="perm-x" kind="deny" xpath="//acls"/>`)
		for _, refuse := range []bool{false, true} {
			g := &gossip{cib: c, refuse: refuse}
			h := handlerFor(t, g, c)
			seen := request(t.Context(), handlerFor(t, &gossip{cib: c}, c), alice, http.MethodGet, api.PathCIB, nil).Body.String()
			var hidden []string
			for e := range cib.All(c.Root()) {
				for _, a := range e.Attrs() {
					if strings.ContainsAny(a.Value, "-&") && a.Name != "exit-reason" && a.Name != "validate-with" && !strings.Contains(seen, strings.Split(a.Value, " ")[0]) {
						hidden = append(hidden, strings.Split(a.Value, " ")[0])
					}
				}
			}
			for _, q := range everything() {
				sent, _ := json.Marshal(q.body)
				answer := request(t.Context(), h, alice, q.method, q.path, q.body).Body.String()
				for _, word := range hidden {
					if strings.Contains(answer, word) && !strings.Contains(string(sent), word) {
						t.Fatalf("seed %d, %s %s %s tells %s with the role\n%s\n%s", seed, q.method, q.path, sent, word, permissions, answer)
					}
				}
			}
		}
	}
}

// The access lists do not apply to root. Without access lists nothing is limited for members of the group either.
func TestWhomListsLimit(t *testing.T) {
	c := listed(t, `<acl_permission id="p" kind="read" reference="rsc-aaa"/>`)
	off, err := cib.ParseCIB([]byte(strings.Replace(c.String(), `value="true"`, `value="false"`, 1)))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		peer  api.Peer
		cib   *cib.CIB
		code  int
		whole bool
	}{
		{api.Peer{User: "root"}, c, http.StatusOK, true},
		{api.Peer{User: "hacluster", UID: 12346}, c, http.StatusOK, true},
		{api.Peer{UID: -1, GID: -1, Node: "node-bbb"}, c, http.StatusOK, true},
		{alice, c, http.StatusOK, false},
		{api.Peer{User: "bob", UID: 12347}, c, http.StatusForbidden, false},
		{api.Peer{User: "bob", UID: 12347}, off, http.StatusOK, true},
	} {
		w := request(t.Context(), handlerFor(t, &gossip{cib: tt.cib}, tt.cib), tt.peer, http.MethodGet, api.PathCIB, nil)
		if w.Code != tt.code || strings.Contains(w.Body.String(), "val-bbb") != tt.whole {
			t.Errorf("%+v: status %d, %s", tt.peer, w.Code, w.Body)
		}
	}
}

// A reader may only read. An operator may also move and clean up resources and set standby, and nothing more.
func TestReaderAndOperator(t *testing.T) {
	const reader = `<acl_permission id="p1" kind="read" xpath="/cib"/><acl_permission id="p2" kind="deny" xpath="//nvpair[@name='key-bbb']"/>`
	const operator = reader + `<acl_permission id="p3" kind="write" xpath="//constraints"/><acl_permission id="p4" kind="write" xpath="/cib/status"/>` +
		`<acl_permission id="p5" kind="write" xpath="//nodes/node/instance_attributes/nvpair[@name='standby']"/>`
	value := "x"
	for _, tt := range []struct {
		what             string
		method, path     string
		body             any
		reader, operator bool
	}{
		{"status", http.MethodGet, api.PathStatus, nil, true, true},
		{"cluster status", http.MethodGet, api.PathCluster + "status", nil, true, true},
		{"the check before a move", http.MethodGet, api.PathCluster + "readiness/move", nil, true, true},
		{"all standby checks", http.MethodGet, api.PathCluster + "readiness", nil, false, false},
		{"directors", http.MethodGet, api.PathDirectors, nil, true, true},
		{"metrics", http.MethodGet, api.PathMetrics, nil, true, true},
		{"move", http.MethodPost, api.PathCIB, api.Proposal{Operations: []api.CIBOperation{{Op: api.OpCreate, Section: "constraints", XML: `<rsc_location id="cli-prefer-rsc-bbb" rsc="rsc-bbb" node="node-bbb" score="INFINITY"/>`}}}, false, true},
		{"standby", http.MethodPost, api.PathCIB, api.Proposal{Operations: []api.CIBOperation{{Op: api.OpModify, Section: "nodes", XML: `<node id="2"><instance_attributes id="nodes-2"><nvpair id="nodes-2-standby" name="standby" value="on"/></instance_attributes></node>`}}}, false, true},
		{"a parameter", http.MethodPost, api.PathCIB, api.Proposal{Operations: []api.CIBOperation{{Op: api.OpModify, XML: `<nvpair id="nvp-aaa" value="x"/>`}}}, false, false},
		{"clean up", http.MethodPost, api.PathResource, api.ResourceRequest{Verb: api.ResourceCleanup, Resource: "rsc-bbb"}, false, true},
		{"refresh all", http.MethodPost, api.PathResource, api.ResourceRequest{Verb: api.ResourceRefresh}, false, true},
		{"an attribute", http.MethodPost, api.PathAttrs, api.AttrUpdate{Name: "ping", Value: &value}, false, true},
		{"fence by an attribute", http.MethodPost, api.PathAttrs, api.AttrUpdate{Name: "terminate", Value: &value}, false, false},
		{"take a shutdown back", http.MethodPost, api.PathAttrs, api.AttrUpdate{Node: "node-bbb", Name: "shutdown"}, false, false},
		{"standby until the reboot", http.MethodPost, api.PathAttrs, api.AttrUpdate{Name: "standby", Value: &value}, false, true},
		{"fence", http.MethodPost, api.PathFence, api.FenceRequest{Target: "node-bbb"}, false, false},
		{"run an agent", http.MethodPost, api.PathForce, api.ForceRequest{Resource: "rsc-bbb", Action: "start"}, false, false},
	} {
		for role, may := range map[string]bool{reader: tt.reader, operator: tt.operator} {
			c := listed(t, role)
			g := &gossip{cib: c}
			w := request(t.Context(), handlerFor(t, g, c), alice, tt.method, tt.path, tt.body)
			refused := w.Code == http.StatusForbidden || strings.Contains(w.Body.String(), `"code":4,`)
			if refused == may || tt.method == http.MethodPost && (len(g.asked) > 0) != may {
				t.Errorf("%s, operator: %t: status %d, asked %v, %.200s", tt.what, role == operator, w.Code, g.asked, w.Body)
			}
			if tt.path == api.PathCIB && may && (g.got.ExpectVersion != "0.5" || g.got.Operations[0].Op != api.OpPatch) {
				t.Errorf("%s was proposed as %+v", tt.what, g.got)
			}
		}
	}
}

// Root may ask in the name of somebody else; then the rights of that user count.
func TestAskingAsSomebodyElse(t *testing.T) {
	nobody, err := user.Lookup("nobody")
	if err != nil {
		t.Skipf("no user to ask as: %v", err)
	}
	c, err := cib.ParseCIB([]byte(strings.Replace(listed(t, `<acl_permission id="p" kind="read" reference="rsc-aaa"/>`).String(), `"alice"`, `"nobody"`, 1)))
	if err != nil {
		t.Fatal(err)
	}
	group, err := user.LookupGroupId(nobody.Gid)
	if err != nil {
		t.Skipf("the group of nobody has no name here: %v", err)
	}
	h := Handler{Backend: &gossip{cib: c}, Log: slog.New(slog.DiscardHandler), Access: Access{UID: 1, Group: group.Name, CIB: func() *cib.CIB { return c }}}.Routes()
	for _, tt := range []struct {
		peer   api.Peer
		as     string
		code   int
		hidden bool
	}{
		{api.Peer{User: "root"}, "", http.StatusOK, false},
		{api.Peer{User: "root"}, "root", http.StatusOK, false},
		{api.Peer{User: "root"}, "nobody", http.StatusOK, true},
		{api.Peer{User: "root"}, "no such user", http.StatusForbidden, true},
		{api.Peer{User: "nobody", UID: 65534}, "root", http.StatusForbidden, true},
	} {
		r := httptest.NewRequestWithContext(api.WithPeer(t.Context(), tt.peer), http.MethodGet, api.PathCIB, nil)
		if tt.as != "" {
			r.Header.Set(api.UserHeader, tt.as)
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != tt.code || strings.Contains(w.Body.String(), "val-bbb") == tt.hidden {
			t.Errorf("%s as %q: status %d, %.300s", tt.peer.User, tt.as, w.Code, w.Body)
		}
	}
}
