package shell_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/service/apiserver"
)

// reloading is a cluster in which vip has no reload, and broken refuses it.
type reloading struct{ running }

func (*reloading) Resource(_ context.Context, r api.ResourceRequest) (api.ResourceReply, error) {
	return api.ResourceReply{}, map[string]error{
		"vip":    &api.Error{Code: int(exit.Unimplemented), Message: "it has no reload action"},
		"broken": &api.Error{Code: api.CodeError, Message: "syntax error"},
	}[r.Resource]
}

func TestResourceReload(t *testing.T) {
	const agent = `class="ocf" provider="systole" type="Dummy"`
	primitive := func(id string) string { return fmt.Sprintf(`<primitive id=%q %s/>`, id, agent) }
	runs := func(node string, ids ...string) string {
		text := fmt.Sprintf(`<node_state id=%q uname=%[1]q in_ccm="true" crmd="online" join="member" expected="member"><lrm id=%[1]q><lrm_resources>`, node)
		for _, id := range ids {
			text += fmt.Sprintf(`<lrm_resource id=%q %s><lrm_rsc_op id="%[1]s_last_0" operation="start" transition-key="4:1:0:a"
				call-id="5" rc-code="0" op-status="0" interval="0"/></lrm_resource>`, id, agent)
		}
		return text + `</lrm_resources></lrm></node_state>`
	}
	doc := `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>` +
		`<nodes><node id="a" uname="a"/><node id="b" uname="b"/></nodes><resources>` + primitive("off") +
		`<group id="site">` + primitive("vip") + primitive("web") + `</group>` +
		`<clone id="pool"><group id="g">` + primitive("broken") + primitive("php") + `</group></clone></resources><constraints/></configuration>` +
		`<status>` + runs("a", "vip", "web", "broken", "php") + runs("b", "broken", "php") + `</status></cib>`
	for _, c := range []struct {
		args      string
		code      exit.Code
		out, says string
	}{
		{"site", 0, "Reloaded web on a\n", ""},
		{"php", 0, "Reloaded php on a\nReloaded php on b\n", ""},
		{"php b", 0, "Reloaded php on b\n", ""},
		{"pool", 1, "", "cannot reload broken on a: syntax error"},
		{"vip", exit.Unimplemented, "", "crm resource restart vip"},
		{"off", exit.NotRunning, "", "not running"},
		{"web b", exit.NotRunning, "", "not running on b"},
		{"wep", exit.NoSuch, "", "web"},
	} {
		h := apiserver.Handler{Backend: &reloading{running{doc: doc}}, Access: apiserver.Access{UID: os.Getuid()}}
		code, out, errs := outputAgainst(t, h, "resource reload "+c.args)
		if code != int(c.code) || out != c.out || !strings.Contains(errs, c.says) {
			t.Errorf("got status %d, %q, %q; want %+v", code, out, errs, c)
		}
	}
}
