package apiserver

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"systole/crm/api"
	"systole/crm/service/lvs/directorstate"
)

// Who may read the status sees the directors in it, and nobody else does.
func TestWhoSeesDirectors(t *testing.T) {
	for role, want := range map[string][]string{
		`<acl_permission id="p" kind="read" xpath="/cib"/>`:                                                                             {"node-aaa", "rsc-aaa:0", "rsc-aaa", "node-bbb"},
		`<acl_permission id="p" kind="read" xpath="/cib/status"/>`:                                                                      {"node-aaa", "rsc-aaa:0", "rsc-aaa", "node-bbb"},
		`<acl_permission id="p" kind="read" xpath="//configuration"/>`:                                                                  nil,
		`<acl_permission id="p" kind="read" reference="rsc-aaa"/>`:                                                                      nil, // it does not say where the resource is
		`<acl_permission id="p" kind="read" xpath="/cib"/><acl_permission id="q" kind="deny" reference="rsc-aaa"/>`:                     {"node-aaa", "node-bbb"},
		`<acl_permission id="p" kind="read" xpath="/cib"/><acl_permission id="q" kind="deny" xpath="//node_state[@uname='node-aaa']"/>`: {"node-bbb"},
	} {
		c := listed(t, role)
		w := request(t.Context(), handlerFor(t, &gossip{cib: c}, c), alice, http.MethodGet, api.PathDirectors, nil)
		var all []directorstate.Node
		if err := json.Unmarshal(w.Body.Bytes(), &all); err != nil {
			t.Fatalf("%s: %d %.300s", role, w.Code, w.Body)
		}
		var got []string
		for _, n := range all {
			got = append(got, n.Node)
			for _, d := range n.Directors {
				got = append(got, d.Resource)
			}
			for _, d := range n.Silent {
				got = append(got, d.Resource)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s shows %q, not %q", role, got, want)
		}
	}
}
