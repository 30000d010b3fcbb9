package console

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/redact"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/crm/view/display"
	"systole/resources"
)

// This file serves the details of one resource or node, and the configuration. It reads this node's copy of the CIB,
// because users need these pages also without quorum, when "crm configure show" refuses.

// masked returns the local CIB with its secrets masked, as "crm configure show" does.
func (s *Server) masked(ctx context.Context) (*cib.Element, error) {
	c, err := s.localCIB(ctx)
	if err != nil {
		return nil, err
	}
	secretParams := status.RecordedMarks(c.Root(), func(agent resources.AgentID) []string {
		m, err := s.agents.Metadata(ctx, agent)
		if err != nil {
			return nil
		}
		return transition.NewParamRules(m).Private()
	})
	return redact.Find(c.Root(), secretParams).Mask(c.Root()), nil
}

// statements returns the selected objects of the configuration in crm syntax, or all objects without a selection.
func statements(root *cib.Element, selection ...string) ([]string, error) {
	d := clitext.NewDraft(root.Child("configuration"))
	ids, err := d.Select(selection, nil)
	if err != nil {
		return nil, err
	}
	all := []string{}
	for _, id := range ids {
		text, err := d.Show([]string{id}, nil, clitext.ShowOptions{})
		if err != nil {
			return nil, err
		}
		all = append(all, strings.TrimRight(text, "\n"))
	}
	return all, nil
}

func (s *Server) configuration(r *http.Request, _ *session) (any, error) {
	root, err := s.masked(r.Context())
	if err != nil {
		return nil, err
	}
	return statements(root)
}

// ResourceDetails is the response of GET /resource. It covers a resource and all its members.
type ResourceDetails struct {
	Description string `json:"description,omitempty"`
	// Started is the time at which the resource last entered a role (see roleChanges), by node.
	Started    map[string]time.Time `json:"started"`
	FailCounts []display.FailCount  `json:"fail_counts"`
	Failures   []display.Operation  `json:"failures"`
	// Configuration has the crm statements that define the resource and its members, and those that refer to it.
	Configuration []string `json:"configuration"`
}

func (s *Server) resource(r *http.Request, _ *session) (any, error) {
	root, err := s.masked(r.Context())
	if err != nil {
		return nil, err
	}
	id := r.FormValue("resource")
	e, _ := change.Resource(root, id)
	if e == nil {
		return nil, errors.New("there is no resource " + id + " any more")
	}
	selection, ids := []string{"related:" + e.ID()}, map[string]bool{}
	for member := range cib.All(e) {
		if member == e || member.Name() == "primitive" || member.Name() == "group" {
			selection, ids[member.ID()] = append(selection, member.ID()), true
		}
	}
	view := display.View{Status: status.Unpack(root, time.Now())}
	board := view.Board()
	out := ResourceDetails{
		Description: e.Get("description"), Started: map[string]time.Time{},
		FailCounts: slices.DeleteFunc(board.FailCounts, func(f display.FailCount) bool { return !ids[primitiveOf(f.Resource)] }),
		Failures:   slices.DeleteFunc(board.Failures, func(f display.Operation) bool { return !ids[primitiveOf(f.Resource)] }),
	}
	for _, op := range view.Operations() {
		if ids[primitiveOf(op.Resource)] && slices.Contains(roleChanges, resources.Action(op.Operation)) && op.Time.After(out.Started[op.Node]) {
			out.Started[op.Node] = op.Time
		}
	}
	out.Configuration, err = statements(root, selection...)
	return out, err
}

// roleChanges are the operations with which a resource enters a role on a node.
var roleChanges = []resources.Action{resources.ActionStart, resources.ActionPromote, resources.ActionDemote, resources.ActionMigrateFrom}

// NodeDetails is the response of GET /node. Member is nil for a node without a daemon.
type NodeDetails struct {
	Kind       string            `json:"kind"`
	Member     *api.NodeStatus   `json:"member,omitempty"`
	Attributes map[string]string `json:"attributes"`
	Fencings   []api.FenceEvent  `json:"fencings"`
	// FencingsUnknown is why the history of fencing could not be read.
	FencingsUnknown string `json:"fencings_unknown,omitempty"`
}

func (s *Server) node(r *http.Request, _ *session) (any, error) {
	ctx, name := r.Context(), r.FormValue("node")
	root, err := s.masked(ctx)
	if err != nil {
		return nil, err
	}
	view := display.View{Status: status.Unpack(root, time.Now())}
	nodes := view.Board().Nodes
	i := slices.IndexFunc(nodes, func(n display.NodeState) bool { return n.Name == name })
	if i < 0 {
		return nil, errors.New("there is no node " + name + " any more")
	}
	out := NodeDetails{Kind: nodes[i].Kind, Attributes: nodes[i].Attributes}
	if out.Fencings, err = s.Daemon.FenceHistory(ctx, name); err != nil {
		out.FencingsUnknown = err.Error()
	}
	st, err := s.Daemon.Status(ctx)
	if i := slices.IndexFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == name }); i >= 0 {
		out.Member = &st.Nodes[i]
	}
	return out, err
}
