package api

import (
	"context"
	"reflect"
	"strings"

	"systole/agents/ipvs/control"
	"systole/crm/acl"
	"systole/crm/command"
)

// NodeDirectors are the IPVS directors on one node.
type NodeDirectors struct {
	Node string `json:"node"`
	// Error is why the node has not answered: it is down, or runs an older release.
	Error     string           `json:"error,omitempty"`
	Directors []control.Status `json:"directors"`
	// Silent are directors whose processes do not answer.
	Silent []SilentDirector `json:"silent,omitempty"`
}

// SilentDirector is a director whose process does not answer.
type SilentDirector struct {
	Resource string `json:"resource"`
	Why      string `json:"why"`
}

// Directors asks all nodes for their IPVS directors. The daemon's own node comes first.
func (c *Client) Directors(ctx context.Context) ([]NodeDirectors, error) {
	return get[[]NodeDirectors](ctx, c, PathDirectors)
}

// Directors returns only the directors whose state the user may read in the CIB.
func (l aclBackend) Directors(ctx context.Context) ([]NodeDirectors, error) {
	return withACL(ctx, l, nil, func() ([]NodeDirectors, error) { return l.Backend.Directors(ctx) }, func(s *acl.Sight, all []NodeDirectors) ([]NodeDirectors, error) {
		reported := map[string]map[subject]bool{} // by node
		for r := range command.RecordsIn(s.Shown()) {
			reported[r.Name] = subjects(r.Element())
		}
		out := make([]NodeDirectors, 0, len(all))
		for _, n := range all {
			visible := reported[n.Node]
			if !visible[subject{"node", n.Node}] {
				continue
			}
			shown := NodeDirectors{Node: n.Node, Error: n.Error, Directors: []control.Status{}}
			for _, d := range n.Directors {
				if seesDirector(visible, d.Resource) {
					shown.Directors = append(shown.Directors, d)
				}
			}
			for _, d := range n.Silent {
				if seesDirector(visible, d.Resource) {
					shown.Silent = append(shown.Silent, d)
				}
			}
			out = append(out, shown)
		}
		hideNames(s, reflect.ValueOf(out))
		return out, nil
	})
}

// seesDirector reports whether the user may see a director, which is named after its resource or a clone instance ("id:0").
func seesDirector(visible map[subject]bool, name string) bool {
	id, _, _ := strings.Cut(name, ":")
	return visible[subject{"resource", name}] || visible[subject{"resource", id}]
}

// hideNames redacts, in place, every string in an answer, so that it names nothing that the user may not see.
func hideNames(s *acl.Sight, v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if v.CanSet() {
			v.SetString(s.Blot(v.String()))
		}
	case reflect.Slice:
		for i := range v.Len() {
			hideNames(s, v.Index(i))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			hideNames(s, field)
		}
	}
}
