package node

import (
	"slices"
	"testing"
	"time"

	"systole/crm/config/cib"
)

func TestLossWarnings(t *testing.T) {
	c, err := cib.ParseCIB([]byte(`<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/><resources/><constraints/></configuration><status>
<node_state id="1" uname="a" crmd="online" fenced="1767323045 stop of db failed there"/>
<node_state id="2" uname="b" unproven="true" proof-by="1767323065"><lrm id="2"><lrm_resources><lrm_resource id="db"><lrm_rsc_op id="db_last_0" operation="start" interval="0" rc-code="0" op-status="0"/></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="3" uname="c" unproven="true"><lrm id="3"><lrm_resources><lrm_resource id="fs"><lrm_rsc_op id="fs_last_0" operation="start" interval="0" rc-code="0" op-status="0"/></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="4" uname="d" crmd="online" fenced="1767323045 is its disk full?"/>
</status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"Node a was fenced at 2026-01-02 03:04:05 UTC: stop of db failed there. This notice disappears automatically 24 hours after the fencing.",
		"Node b is lost and was not fenced. It may still be stopping db, so the cluster cannot start those resources elsewhere until 03:04:25 UTC.",
		`Node c is lost and may still be running fs. The cluster therefore cannot start those resources elsewhere. Bring the node back, or power it off and then run "stonith_admin --confirm c".`,
		"Node d was fenced at 2026-01-02 03:04:05 UTC: is its disk full? This notice disappears automatically 24 hours after the fencing.",
	}
	if got := lossWarnings(c, time.Unix(1767323100, 0), nil); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
	if got := lossWarnings(c, time.Unix(1767323100, 0).Add(48*time.Hour), nil); len(got) != 2 {
		t.Errorf("two days later the fencing is still news: %q", got)
	}
}
