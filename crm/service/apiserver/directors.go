package apiserver

import (
	"context"
	"reflect"
	"strings"

	"systole/agents/ipvs/control"
	"systole/crm/consensus/command"
	"systole/crm/service/acl"
	"systole/crm/service/lvs/directorstate"
)

// This file applies the access lists to the state of the IPVS directors.

// Directors returns only the directors whose state the user may read in the CIB.
func (l aclBackend) Directors(ctx context.Context) ([]directorstate.Node, error) {
	return withACL(ctx, l, nil, func() ([]directorstate.Node, error) { return l.Backend.Directors(ctx) }, func(s *acl.Sight, all []directorstate.Node) ([]directorstate.Node, error) {
		reported := map[string]map[subject]bool{} // by node
		for r := range command.RecordsIn(s.Shown()) {
			reported[r.Name] = subjects(r.Element())
		}
		out := make([]directorstate.Node, 0, len(all))
		for _, n := range all {
			visible := reported[n.Node]
			if !visible[subject{"node", n.Node}] {
				continue
			}
			shown := directorstate.Node{Node: n.Node, Error: n.Error, Directors: []control.Status{}}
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
