package scheduler_test

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
	"systole/integration/scheduler/world"
)

// A witness only votes: it would refuse every order, so nothing is asked of it, and nobody waits for its answer.
func TestWitnessIsAskedNothing(t *testing.T) {
	root, err := cib.Parse([]byte(`<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1"><configuration>
		<crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
		<nodes><node id="1" uname="a"/><node id="2" uname="w"><instance_attributes id="w"><nvpair id="w1" name="standby" value="true"/>
			<nvpair id="w2" name="witness" value="true"/><nvpair id="w3" name="resource-discovery-enabled" value="false"/></instance_attributes></node></nodes>
		<resources><primitive id="r" class="ocf" provider="systole" type="Dummy"/></resources><constraints/></configuration>
		<status><node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"/>
			<node_state id="2" uname="w" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	started := false
	for _, s := range scheduler.Schedule(root, time.Unix(1, 0), scheduler.Options{}).Graph.Synapses {
		started = started || s.Action.Task == "start"
		if s.Action.Node == "w" {
			t.Errorf("asked: %s", s.Action.Key)
		}
	}
	if !started {
		t.Error("r is not started")
	}
}

func TestLostWitnessIsUncleanOnlyIfItMayRunSomething(t *testing.T) {
	const (
		cluster = "node a\nprimitive r ocf:pacemaker:Dummy\n@node a\n@node w lost\n"
		witness = "node w attributes standby=true witness=true resource-discovery-enabled=false\n" + cluster
		started = witness + "@op w r start 0\n"
	)
	for text, unclean := range map[string]bool{
		witness:                                      false,
		witness + "@op w r monitor 7\n":              false,
		started + "@op w r stop 0\n":                 false,
		started:                                      true,
		started + "@op w r stop 1\n":                 true,
		started + "@op w r monitor=10000 7\n":        true,
		witness + "@op w r start 193 pending\n":      true,
		witness + "@op a r migrate_to 0 to=w\n":      true,
		"node w attributes witness=true\n" + cluster: true,
	} {
		w, _ := status.Unpack(parseWorld(t, text), world.Now).Node("w")
		if w.Unclean != unclean || w.Online {
			t.Errorf("unclean = %v, online = %v:\n%s", w.Unclean, w.Online, text)
		}
	}
}
