package node

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/control/fencing"
)

// Release 1.5.0 sends the forms with a query, and the next release may send the others (crm/service/previous/DESIGN.md).
func TestRequestsAreReadInBothForms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 0)
		a := c.nodes["a"]
		post := func(path, body string) {
			t.Helper()
			answer := httptest.NewRecorder()
			a.rpcRoutes().ServeHTTP(answer, httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)))
			if answer.Code != http.StatusOK {
				t.Errorf("%s with %s: status %d, %s", path, body, answer.Code, answer.Body)
			}
		}
		post("/rpc/done", `{}`)
		post("/rpc/ping", `{}`)

		const delayed = `"Node": "a", "Value": "1", "Dampen": 60000000000`
		post("/rpc/attribute?user=old", `{"Update": {"Name": "x", `+delayed+`}}`)
		post("/rpc/attribute", `{"Update": {"Name": "y", "User": "plain", `+delayed+`}}`)
		var users []string
		a.api.attributes.mu.Lock()
		for _, change := range a.api.attributes.table.Due(time.Now().Add(time.Minute)) {
			users = append(users, change.User)
		}
		a.api.attributes.mu.Unlock()

		var reasons []string
		c.world.login = func(call fencing.Call) error {
			reasons = append(reasons, call.Reason)
			return nil
		}
		const call = `"Action": "reboot", "Target": "z", "Timeout": 1000000000`
		post("/rpc/fence?reason=old", `{`+call+`}`)
		post("/rpc/fence", `{"Reason": "plain", `+call+`}`)
		if want := []string{"old", "plain"}; !slices.Equal(users, want) || !slices.Equal(reasons, want) {
			t.Errorf("the users are %q, and the reasons %q; want %q", users, reasons, want)
		}
	})
}
