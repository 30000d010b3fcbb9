package drillserver

import (
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/control/drill"
)

const onlinePair = `<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
<nodes><node id="a" uname="a"/><node id="b" uname="b"/></nodes>
<resources><primitive id="web" class="ocf" provider="systole" type="Dummy"/></resources><constraints/></configuration><status>
<node_state id="a" uname="a" in_ccm="true" crmd="online" join="member"><lrm id="a"></lrm></node_state>
<node_state id="b" uname="b" in_ccm="true" crmd="online" join="member"/></status></cib>`

func TestWhoCleansUp(t *testing.T) {
	const job = `<transient_attributes id="a"><instance_attributes id="s-a">` +
		`<nvpair id="o" name="#operation" value="{&quot;id&quot;:&quot;X&quot;}"/></instance_attributes></transient_attributes>`
	for name, row := range map[string]struct {
		old, replacement string
		want             string // the nodes that clean up
	}{
		"the job runs": {`<lrm id="a">`, job + `<lrm id="a">`, ""},
		"the job is gone, or the node is of 1.5.0": {"", "", "a"},
		"the node is offline":                      {`in_ccm="true" crmd="online"`, `in_ccm="false" crmd="offline"`, "ab"},
	} {
		doc, err := cib.ParseCIB([]byte(strings.Replace(onlinePair, row.old, row.replacement, 1)))
		if err != nil {
			t.Fatal(err)
		}
		record := drill.Record{State: drill.InProgress, Node: "a", Began: time.Now()}
		if doc, err = cib.FromRoot(drill.Pinned(record.Into(doc.Root(), nil), drill.Services{{ID: "web", Node: "b"}})); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, node := range []string{"a", "b"} {
			if isAbandoned(doc, node) {
				got += node
			}
		}
		if got != row.want {
			t.Errorf("%s: cleaned up by %q, want %q", name, got, row.want)
		}
	}
}
