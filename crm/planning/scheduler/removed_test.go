package scheduler_test

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
)

// A virtual machine with a guest node was removed while it ran. Only the history of the connection names the machine: the connection has
// to stop, and what may run on the guest makes it a node to fence.
func TestRemovedGuest(t *testing.T) {
	const ran = `operation="start" interval="0" call-id="5" rc-code="0" op-status="0" transition-key="1:1:0:x"`
	root, err := cib.Parse([]byte(`<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1"><configuration>
		<crm_config/><nodes><node id="1" uname="n1"/></nodes><resources><primitive id="f" class="stonith" type="fence_x"/></resources><constraints/></configuration>
		<status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
			<lrm_resource id="g1" class="ocf" provider="pacemaker" type="remote" container="vm"><lrm_rsc_op id="g1_last_0" ` + ran + `/>
				<lrm_rsc_op id="g1_m" operation="monitor" interval="1000" call-id="6" rc-code="1" op-status="0" transition-key="1:1:0:x"/></lrm_resource>
			</lrm_resources></lrm></node_state>
		<node_state remote_node="true" id="g1" uname="g1" in_ccm="true"><lrm id="g1"><lrm_resources>
			<lrm_resource id="a" class="ocf" provider="systole" type="Dummy"><lrm_rsc_op id="a_last_0" ` + ran + `/></lrm_resource>
			</lrm_resources></lrm></node_state></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	will := map[string]bool{}
	for _, c := range scheduler.Schedule(root, time.Unix(1, 0), scheduler.Options{}).Plan.Changes {
		will[c.Verb+" "+c.Subject] = true
	}
	for _, want := range []string{"Stop g1", "Fence (reboot) g1"} {
		if !will[want] {
			t.Errorf("no %q in %v", want, will)
		}
	}
}

// The connection of a bundle whose service was deleted is placed first, like every connection, and its container before it. So the
// container has filled n1 when the other resource chooses.
func TestRemovedServiceOfABundle(t *testing.T) {
	const online = `in_ccm="true" crmd="online" join="member" expected="member"`
	root, err := cib.Parse([]byte(`<cib have-quorum="1"><configuration><crm_config><cluster_property_set id="o"><nvpair id="p" name="stonith-enabled" value="false"/>
		</cluster_property_set></crm_config><nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
		<resources><primitive id="a" class="ocf" provider="systole" type="Dummy"/><bundle id="b"><docker image="x"/></bundle></resources><constraints/></configuration>
		<status><node_state id="1" uname="n1" ` + online + `><lrm id="1"><lrm_resources>
			<lrm_resource id="b-0" class="ocf" provider="pacemaker" type="remote" container="b-docker-0">
				<lrm_rsc_op id="b-0_last_0" operation="stop" interval="0" call-id="5" rc-code="0" op-status="0" transition-key="1:1:0:x"/></lrm_resource>
			</lrm_resources></lrm></node_state><node_state id="2" uname="n2" ` + online + `/></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	r := scheduler.Schedule(root, time.Unix(1, 0), scheduler.Options{})
	a, _ := r.Status.Resource("a")
	if got := r.Status.NameOf(r.Placement.Node[a.Index]); got != "n2" {
		t.Errorf("a goes to %q, want n2", got)
	}
}

// An order has lost its resources. Its empty names must not stand for the primitives that have no template.
func TestOrderWithoutResourcesOrdersNothing(t *testing.T) {
	root, err := cib.Parse([]byte(`<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1"><configuration>
		<crm_config><cluster_property_set id="o"><nvpair id="o-f" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
		<nodes><node id="1" uname="n1"/></nodes>
		<resources><primitive id="a" class="ocf" provider="systole" type="Dummy"/><primitive id="banned" class="ocf" provider="systole" type="Dummy"/></resources>
		<constraints><rsc_location id="l" rsc="banned" node="n1" score="-INFINITY"/><rsc_order id="empty"/></constraints></configuration>
		<status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	changes := scheduler.Schedule(root, time.Unix(1, 0), scheduler.Options{}).Plan.Changes
	if len(changes) != 1 || changes[0].Subject != "a" || changes[0].Blocked {
		t.Errorf("the changes are %+v, want the start of a", changes)
	}
}
