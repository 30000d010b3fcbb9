package placement_test

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// FuzzPlace: no document, however broken, stops the placement.
func FuzzPlace(f *testing.F) {
	f.Add(document(f, `property stonith-enabled=false
primitive a ocf:pacemaker:Dummy
primitive b ocf:pacemaker:Stateful
primitive w ocf:pacemaker:Dummy
clone bs b meta promotable=true
bundle bu docker image=w network control-port=3121 primitive w
location l a 10: n1
colocation c inf: a bs:Promoted
@node n1
@runs n1 b`).AppendXML(nil))
	f.Add([]byte(`<cib have-quorum="1"><configuration><nodes><node id="1" uname="n1"/></nodes><resources><group id="g"/><clone id="k"/><bundle id="b"/>` +
		`<clone id="c"><group id="e"/></clone><primitive id="a"/></resources><constraints><rsc_colocation id="x" rsc="a" with-rsc="g" score="INFINITY"/>` +
		`<rsc_colocation id="y" rsc="g" with-rsc="c" score="5"/><rsc_colocation id="z" rsc="c" with-rsc="b" score="INFINITY" rsc-role="Promoted"/></constraints>` +
		`</configuration><status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>`))
	f.Fuzz(func(t *testing.T, document []byte) {
		root, err := cib.Parse(document)
		if err != nil {
			return
		}
		s := status.Unpack(root, time.Unix(1_800_000_000, 0))
		if len(s.Resources)*len(s.Nodes) > 10_000 {
			return // a clone-max of a million is read by others
		}
		p := placement.Place(s, placement.Options{Notes: true})
		for r := range s.Resources {
			p.Explain(status.ResID(r))
		}
	})
}
