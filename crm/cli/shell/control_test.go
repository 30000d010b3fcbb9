package shell

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// What agents and users have written cannot steer a terminal. Reports are harmless in a file too, and have no forged lines.
func TestNoControlCharacters(t *testing.T) {
	const evil = "full&#13;&#x9b;2K&#x202e;&#10;forged"
	file := filepath.Join(t.TempDir(), "cib.xml")
	doc := `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1"><configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="a"><instance_attributes id="n"><nvpair id="n1" name="site" value="EVIL"/></instance_attributes></node></nodes>
<resources><primitive id="www" class="lsb" type="www" description="EVIL"/></resources><constraints/></configuration>
<status><node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources><lrm_resource id="www" class="lsb" type="www">
<lrm_rsc_op id="www_last_0" operation_key="www_start_0" operation="start" call-id="2" rc-code="1" op-status="0" interval="0" transition-key="1:1:0:x" transition-magic="0:1;1:1:0:x" exit-reason="EVIL"/>
</lrm_resource></lrm_resources></lrm></node_state></status></cib>`
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(doc, "EVIL", evil)), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, report := range map[string]bool{"status": true, "status full": true, "explain www": true, "node show": true, "configure show": false, "node attribute a show site": false} {
		sh, out, errs := newShell(t, file)
		sh.IO.Terminal = !report
		err := typed(t.Context(), sh, line)
		if got := out.String() + errs.String(); err != nil || !strings.Contains(got, "full") || strings.ContainsAny(got, "\r\u009b\u202e") || report && strings.Contains(got, "\nforged") {
			t.Errorf("crm %s: %v\n%q", line, err, got)
		}
	}
}
