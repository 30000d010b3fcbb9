package scheduler_test

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
)

// Nobody may touch an unmanaged resource. If its agent is changed in the configuration, its history has to stay too: without it the
// resource would be taken for stopped while it runs.
func TestUnmanagedKeepsItsHistory(t *testing.T) {
	root, err := cib.Parse([]byte(`<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1"><configuration>
		<crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
		<nodes><node id="1" uname="n1"/></nodes><resources><primitive id="a" class="ocf" provider="systole" type="mysql">
			<meta_attributes id="m"><nvpair id="m1" name="is-managed" value="false"/></meta_attributes></primitive></resources><constraints/></configuration>
		<status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
			<lrm_resource id="a" class="systemd" type="mariadb"><lrm_rsc_op id="a_last_0" operation="start" interval="0" call-id="5"
				rc-code="0" op-status="0" transition-key="1:1:0:x"/></lrm_resource></lrm_resources></lrm></node_state></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	r := scheduler.Schedule(root, time.Unix(1, 0), scheduler.Options{})
	if a, _ := r.Status.Resource("a"); !a.IsActive() {
		t.Error("a is taken for stopped")
	}
	for _, s := range r.Graph.Synapses {
		if s.Action.Task == "stop" || s.Action.Task == "delete" {
			t.Errorf("planned: %s", s.Action.Key)
		}
	}
}
