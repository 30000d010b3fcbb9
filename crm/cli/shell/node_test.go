package shell

import (
	"testing"
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

// A value that a node has from an id-ref is overridden, and stays as it is for the node that owns it.
func TestNodeSwitchOverridesAnIDRef(t *testing.T) {
	for _, sets := range []string{
		`<instance_attributes id-ref="shared"/>`,
		`<instance_attributes id="nodes-1"><nvpair id="own" name="standby" value="on"/></instance_attributes><instance_attributes id-ref="shared"/>`,
		`<instance_attributes id="nodes-1" score="5"><nvpair id-ref="pair"/></instance_attributes>`,
	} {
		root, err := cib.Parse([]byte(`<cib validate-with="pacemaker-3.9"><configuration><nodes><node id="1" uname="a">` + sets + `</node><node id="2" uname="b">` +
			`<instance_attributes id="shared" score="9"><nvpair id="pair" name="standby" value="on"/></instance_attributes></node></nodes></configuration></cib>`))
		if err != nil {
			t.Fatal(err)
		}
		v := effective.Read(change.SetNodeAttribute(root, change.Node(root, "a"), "standby", "off", time.Time{}), time.Time{})
		if a, b := v.Node("a")["standby"], v.Node("b")["standby"]; a != "off" || b != "on" {
			t.Errorf("%s: standby is %s on a and %s on b, want off and on", sets, a, b)
		}
	}
}
