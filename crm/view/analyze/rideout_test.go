package analyze

import (
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
)

func TestReportNamesTheRideOut(t *testing.T) {
	const site = "primitive vip IPaddr2\nprimitive db mysql\n"
	for options, want := range map[string]string{
		"":                                 "has 6s to return (ride-out). These resources fail over without waiting: vip.\n",
		"property no-quorum-policy=freeze": "has 6s to return (ride-out).\n",
		"property ride-out=20":             "has 20s to return",
		"property ride-out=0":              "",
	} {
		_, r := study(t, cluster(t, []string{"a", "b", "c"}, site+options), Options{Depth: 1})
		if !strings.Contains(r.String(), want) || want == "" && r.RideOut != nil {
			t.Errorf("%q: want %q in\n%s", options, want, r)
		}
	}
}

func TestWaitIncludesTheRideOut(t *testing.T) {
	root, err := cib.Parse([]byte(`<cib><configuration><crm_config><cluster_property_set id="o">
<nvpair id="f" name="stonith-enabled" value="false"/></cluster_property_set></crm_config></configuration><status>
<node_state id="1" uname="a" give-up="20s" node-lease="7s" ride-out="6s 0 7s" incarnation="7"><lrm><lrm_resources>
<lrm_resource id="db"><lrm_rsc_op id="db_last_0" operation="start" rc-code="0" op-status="0"/></lrm_resource>
</lrm_resources></lrm></node_state></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	if got := readWaits(root, time.Now()); len(got) != 1 || got[0].Bound != "27.33s" {
		t.Errorf("got %v, want 27.33s", got)
	}
}
