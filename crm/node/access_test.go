package node

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os/user"
	"strings"
	"testing"
	"testing/synctest"

	"systole/crm/api"
	"systole/crm/service/apiserver"
)

// An operator works on a node that is not the DC: what the role allows is committed under
// the person's own name, and nothing else.
func TestOperatorOnAFollower(t *testing.T) {
	group, err := user.LookupGroupId("0")
	if err != nil {
		t.Skipf("the group of root has no name here: %v", err)
	}
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		c.runsOn("r1", "a")
		c.until("b is in", func() bool { return c.nodes["b"].LeaseRemaining() > 0 && c.settled() })
		b := c.nodes["b"]
		_, err := b.Node.backend().Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{
			{Op: api.OpCreate, Section: "crm_config", XML: `<cluster_property_set id="lists"><nvpair id="lists-on" name="enable-acl" value="true"/></cluster_property_set>`},
			{Op: api.OpModify, AllowCreate: true, Section: "acls", XML: `<acls><acl_target id="alice"><role id="operator"/></acl_target><acl_role id="operator">
				<acl_permission id="o1" kind="read" xpath="/cib"/><acl_permission id="o2" kind="write" xpath="//constraints"/><acl_permission id="o3" kind="write" xpath="/cib/status"/></acl_role></acls>`},
		}})
		if err != nil {
			t.Fatal(err)
		}
		c.until("the lists are everywhere", func() bool { return b.CIB().Section("acls") != nil && c.settled() })
		h := apiserver.Handler{Backend: b.Node.backend(), Log: slog.New(slog.DiscardHandler), Access: apiserver.Access{UID: 1, Group: group.Name, CIB: b.CIB, Node: "b"}}.Routes()
		as := func(who, method, path string, in, out any) string {
			body, _ := json.Marshal(in) // plain data
			w := httptest.NewRecorder()
			ctx := api.WithPeer(context.Background(), api.Peer{User: who, UID: 12345, GID: 0})
			h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(string(body))))
			if err := json.Unmarshal(w.Body.Bytes(), out); err != nil {
				t.Fatalf("%s %s: %v: %s", method, path, err, w.Body)
			}
			return w.Body.String()
		}
		var reply api.ProposeReply
		move := api.Proposal{Origin: "crm resource move", Operations: []api.CIBOperation{{Op: api.OpCreate, Section: "constraints", XML: `<rsc_location id="cli-prefer-r1" rsc="r1" node="c" score="INFINITY"/>`}}}
		if text := as("alice", http.MethodPost, api.PathCIB, move, &reply); reply.Code != 0 {
			t.Fatalf("move: %s", text)
		}
		c.runsOn("r1", "c")
		var changes []api.Change
		as("alice", http.MethodGet, api.PathHistory, nil, &changes)
		if len(changes) == 0 || changes[0].User != "alice" || changes[0].Origin != "crm resource move on b" {
			t.Errorf("the history has %+v", changes)
		}
		var done api.ResourceReply
		if text := as("alice", http.MethodPost, api.PathResource, api.ResourceRequest{Verb: api.ResourceCleanup, Resource: "r1"}, &done); len(done.Done) != 3 {
			t.Errorf("clean up: %s", text)
		}
		edit := api.Proposal{Operations: []api.CIBOperation{{Op: api.OpModify, XML: `<primitive id="r1" type="Other"/>`}}}
		if text := as("alice", http.MethodPost, api.PathCIB, edit, &reply); reply.Code != api.CodePrivilege {
			t.Errorf("another agent: %s", text)
		}
		forge := api.Proposal{Operations: []api.CIBOperation{{Op: api.OpModify, Section: "status", XML: `<lrm_rsc_op id="r1_last_0" rc-code="1"/>`}}}
		if text := as("alice", http.MethodPost, api.PathCIB, forge, &reply); reply.Code != api.CodeUnsafe {
			t.Errorf("a result that is made up: %s", text)
		}
		c.until("settled", c.settled)
		probes := c.world.count("monitor r1 a")
		forget := api.Proposal{Operations: []api.CIBOperation{{Op: api.OpDelete, XPath: "//node_state[@uname='a']//lrm_resource[@id='r1']"}}}
		if text := as("alice", http.MethodPost, api.PathCIB, forget, &reply); reply.Code != 0 {
			t.Errorf("a history that is deleted: %s", text)
		}
		c.until("r1 is probed again", func() bool { return c.world.count("monitor r1 a") > probes })
		var refusal api.Error
		if text := as("bob", http.MethodGet, api.PathStatus, nil, &refusal); refusal.Code != api.CodePrivilege || !strings.Contains(text, "no role") {
			t.Errorf("without a role: %s", text)
		}
	})
}
