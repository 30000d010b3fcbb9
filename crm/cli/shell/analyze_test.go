package shell

import (
	"fmt"
	"strings"
	"testing"
)

func TestAnalyzeCountsOnlyNeededDevices(t *testing.T) {
	device := func(id, hosts string) string {
		return fmt.Sprintf(`<primitive id="%s" class="stonith" type="fence_x"><instance_attributes id="%[1]s-p"><nvpair id="%[1]s-h" name="pcmk_host_list" value="%s"/></instance_attributes></primitive>`, id, hosts)
	}
	node := func(name string) string {
		return fmt.Sprintf(`<node_state id="%s" uname="%[1]s" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="%[1]s"><lrm_resources/></lrm></node_state>`, name)
	}
	// fence-a is banned from a, and fences these nodes. If it fences only b, nothing can fence a, and web is lost with a.
	for hosts, want := range map[string]int{"a": 0, "a b": 113, "b": 113, "": 113} {
		file := fileOf(t, `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1"><configuration><crm_config/>
<nodes><node id="a" uname="a"/><node id="b" uname="b"/></nodes>
<resources><primitive id="web" class="ocf" provider="systole" type="Dummy"/>`+device("fence-a", hosts)+device("fence-b", "b")+`</resources>
<constraints><rsc_location id="la" rsc="fence-a" node="a" score="-INFINITY"/><rsc_location id="lb" rsc="fence-b" node="b" score="-INFINITY"/></constraints>
</configuration><status>`+node("a")+node("b")+`</status></cib>`)
		if code, output, _ := onFile(t, file, "analyze failures"); code != want || strings.Contains(output, "No service stops") != (hosts != "b") {
			t.Errorf("a device for %q: exit %d, want %d\n%s", hosts, code, want, output)
		}
	}
}
