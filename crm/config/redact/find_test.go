package redact_test

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/redact"
	"systole/crm/planning/status"
	"systole/resources"
)

const document = `<cib><configuration>
<nodes><node id="1" uname="a"><instance_attributes id="n"><nvpair id="n1" name="API_Token" value="S-node"/></instance_attributes></node></nodes>
<resources>
 <template id="t" class="ocf" provider="p" type="Recorded"><instance_attributes id="ts"><nvpair id="t1" name="pin" value="S-template"/></instance_attributes></template>
 <primitive id="a" template="t"><instance_attributes id="as"><nvpair id="a1" name="pin" value="S-own"/><nvpair id="a2" name="password" value="lrm://"/></instance_attributes></primitive>
 <group id="g"><instance_attributes id="gs"><nvpair id="g1" name="licence" value="S-group"/></instance_attributes>
  <primitive id="b" class="ocf" provider="p" type="New"><instance_attributes id-ref="shared"/><instance_attributes id="bs"><nvpair id="b1" name="pin" value="open"/></instance_attributes></primitive></group>
 <primitive id="c" class="ocf" provider="p" type="Unmarked">
  <instance_attributes id="shared"><nvpair id="c1" name="licence" value="S-set"/></instance_attributes>
  <instance_attributes id="cs"><nvpair id="c2" name="user" value="mysql"/><nvpair id="c3" name="word" value="S-renamed"/><nvpair id-ref="c3" name="passwd"/></instance_attributes></primitive>
</resources>
<alerts>
 <alert id="chat" path="webhook"><recipient id="r1" value="S-url"><instance_attributes id="rs"><nvpair id="h" name="authorization" value="S-header"/></instance_attributes></recipient></alert>
 <alert id="noc" path="snmp"><instance_attributes id="ns"><nvpair id="k" name="community" value="S-community"/></instance_attributes><recipient id="r2" value="192.0.2.9"/></alert>
</alerts></configuration>
<status><node_state id="1" uname="a"><lrm id="1"><lrm_resources>
 <lrm_resource id="a" class="ocf" provider="p" type="Recorded"><lrm_rsc_op id="a0" op-digest="1" op-secure-params=" pin "/></lrm_resource>
 <lrm_resource id="c" class="ocf" provider="p" type="Unmarked"><lrm_rsc_op id="c0" op-digest="1" op-secure-params=" user passwd "/></lrm_resource>
</lrm_resources></lrm></node_state></status></cib>`

func TestFind(t *testing.T) {
	root, err := cib.Parse([]byte(document))
	if err != nil {
		t.Fatal(err)
	}
	var asked []string
	secrets := redact.Find(root, status.RecordedMarks(root, func(agent resources.AgentID) []string {
		asked = append(asked, agent.Type)
		return []string{"licence"}
	}))
	want := strings.Fields("S-community S-group S-header S-node S-own S-renamed S-set S-template S-url")
	if got := secrets.Values(); !slices.Equal(got, want) {
		t.Errorf("secrets %v, want %v", got, want)
	}
	if !slices.Equal(asked, []string{"New"}) {
		t.Errorf("asked for the metadata of %v, want only the agent that has not run", asked)
	}
	if text := secrets.Mask(root).String(); strings.Contains(text, "S-") || strings.Count(text, redact.Masked) != len(want) {
		t.Errorf("masked:\n%s", text)
	}
	older, err := cib.Select(root, redact.XPath)
	if err != nil || !slices.Contains(older, cib.FindID(root, "r1")) || !slices.Contains(older, cib.FindID(root, "h")) {
		t.Errorf("an older release hides %v, %v", older, err)
	}
}
