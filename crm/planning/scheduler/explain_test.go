package scheduler_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
)

// failed is a cluster of one node where a has failed, and b is ordered after it.
func failed(t *testing.T) *cib.Element {
	op := func(rsc, task, interval, want, rc string, call int) string {
		return fmt.Sprintf(`<lrm_rsc_op id="%s_%s" operation="%s" interval="%s" call-id="%d" rc-code="%s" op-status="0" op-digest="%s" transition-magic="0:%s;1:1:%s:x"
			transition-key="1:1:%s:11111111-2222-3333-4444-555555555555"/>`, rsc, task, task, interval, call, rc, status.DigestOf(nil), rc, want, want)
	}
	root, err := cib.Parse([]byte(`<cib have-quorum="1" validate-with="pacemaker-3.9" crm_feature_set="3.19.0"><configuration>
		<crm_config><cluster_property_set id="p"><nvpair id="p-s" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
		<nodes><node id="n1" uname="n1"/></nodes>
		<resources><primitive id="a" class="ocf" provider="heartbeat" type="Dummy"/><primitive id="b" class="ocf" provider="heartbeat" type="Dummy"/></resources>
		<constraints><rsc_order id="o" first="a" then="b"/></constraints></configuration>
		<status><node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="n1"><lrm_resources>
		<lrm_resource id="a" class="ocf" provider="heartbeat" type="Dummy">` + op("a", "start", "0", "0", "0", 1) + op("a", "monitor", "10000", "0", "7", 2) + `</lrm_resource>
		<lrm_resource id="b" class="ocf" provider="heartbeat" type="Dummy">` + op("b", "start", "0", "0", "0", 3) + `</lrm_resource>
		</lrm_resources></lrm></node_state></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// TestExplainFollowsTheCauses: b stops because it starts again, and that because a does.
func TestExplainFollowsTheCauses(t *testing.T) {
	e, ok := scheduler.NewExplainer(scheduler.Schedule(failed(t), now, scheduler.Options{})).Explain("b")
	if !ok || e.Node != "n1" || !strings.HasPrefix(e.Why, "n1 has the highest score") {
		t.Fatalf("explained as %+v", e)
	}
	at := slices.IndexFunc(e.Actions, func(a scheduler.ActionExplanation) bool { return a.Task == "stop" })
	if at < 0 {
		t.Fatalf("actions %+v, want a stop", e.Actions)
	}
	if got, want := strings.Join(e.Actions[at].Because, ", "), "b start n1, a start n1"; got != want {
		t.Errorf("because of %s, want %s", got, want)
	}
	if _, ok := scheduler.NewExplainer(scheduler.Schedule(failed(t), now, scheduler.Options{})).Explain("c"); ok {
		t.Error("a resource that is not there is explained")
	}
}
