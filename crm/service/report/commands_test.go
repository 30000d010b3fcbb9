package report

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/config/cib"
)

func TestWhatIsShownOfAParameter(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"start", "/usr/bin/ldapsearch -D cn=admin -w Zq7x", "/usr/bin/ldapsearch ******"},
		{"claim", "/usr/bin/curl\thttps://example.org/Zq7x", "/usr/bin/curl ******"},
		{"stop", `"/opt/my tool" Zq7x`, "******"},
		{"monitor_hook", "ipmitool -P Zq7x", "******"},
		{"check", "probe Zq7x", "******"},
		{"check", "/usr/bin/probe Zq7x", "/usr/bin/probe ******"},
		{"cmdline_options", "Zq7x", "******"},
		{"options", "-pZq7x", "******"},
		{"description", "Zq7x", "******"},
		{"check", `script:/bin/probe arg=-w arg="a \" Zq7x" rise=2`, "script:/bin/probe arg=****** arg=****** rise=2"},
		{"services", "virtual fwmark 7 quorum-up='/bin/x Zq7x;a'; real 192.0.2.1 # Zq7x\ncheck script path=/bin/y arg=Zq7x",
			`virtual fwmark 7 quorum-up="/bin/x ******"; real 192.0.2.1 # ******` + "\ncheck script path=/bin/y arg=******"},
		{"start", "/usr/bin/true", "/usr/bin/true"},
		{"check", "https:/readyz rise=2", "https:/readyz rise=2"},
		{"options", "noatime,ro", "noatime,ro"},
		{"pcmk_host_list", "a b", "a b"},
		{"weight", "-10", "-10"},
	} {
		if got := new(freeText).value(c.name, c.value, true); got != c.want {
			t.Errorf("%s=%q is shown as %q, want %q", c.name, c.value, got, c.want)
		}
	}
}

// In this CIB, all words with "Zq" must be kept out of a report.
const withCommands = `<cib><configuration><crm_config/>
<nodes><node id="1" uname="alpha" description="iLO: Zq-node"><instance_attributes id="n"><nvpair id="n1" name="db-lineage" value="replica term=2"/></instance_attributes></node></nodes>
<resources><!-- Zq-comment --><primitive id="job" class="ocf" provider="systole" type="script" description="log in with Zq-text">
<instance_attributes id="i"><nvpair id="i1" name="start" value="/bin/job monitor alpha all text -pZq-joined --pin=Zq&amp;long 'joe:Zq-quoted' Zq1"/>
<nvpair id="i2" name="stop" value="/bin/job --password=Zq-named Zq-beside"/></instance_attributes>
<meta_attributes id="m"><nvpair id="m1" name="description" value="Zq-meta"/></meta_attributes>
<operations><op id="o" name="monitor" interval="10s"/></operations></primitive>
<bundle id="box"><podman image="i" options="-e PIN=Zq-container"/></bundle></resources><constraints/>
<rsc_defaults><meta_attributes id="d"><nvpair id="shared" name="body" value='["Zq-shared"]'/></meta_attributes></rsc_defaults>
<alerts><alert id="pager" path="webhook"><instance_attributes id="a"><nvpair id="a1" name="template" value='{"routing_key":"Zq-routing","to":[{"id":"Zq-nested"}]}'/></instance_attributes>
<recipient id="r" value="https://example.org/"><instance_attributes id="ra"><nvpair id-ref="shared" name="template"/></instance_attributes></recipient></alert>
<alert id="own" path="/bin/notify"><instance_attributes id="b"><nvpair id="b1" name="headers" value="X-Route:Zq-header"/></instance_attributes></alert></alerts></configuration>
<status><node_state id="1" uname="alpha"><lrm id="1"><lrm_resources><lrm_resource id="job"><lrm_rsc_op id="h" exit-reason="refused Zq-joined, Zq-beside"/></lrm_resource></lrm_resources></lrm></node_state></status></cib>`

// echo is a node whose programs repeat their arguments.
type echo struct{ talker }

const echoed = `monitor of job on alpha called: Zq-joined, "Zq&long", Zq-quoted, Zq1, Zq-beside, Zq-former, Zq-routing, Zq-nested, Zq-header; log in with Zq-text`

func (echo) CIB(context.Context, bool) (api.CIBReply, error) {
	return api.CIBReply{XML: withCommands}, nil
}
func (echo) Events(context.Context, api.EventQuery) ([]api.HistoryEvent, error) {
	return []api.HistoryEvent{{Time: at, Text: echoed}}, nil
}
func (echo) Status(context.Context) (api.Status, error) {
	return api.Status{Warnings: []string{echoed}}, nil
}
func (echo) History(context.Context) ([]api.Change, error) {
	return []api.Change{{Comment: echoed}}, nil
}
func (echo) HistoryShow(context.Context, string) (api.CIBReply, error) {
	return api.CIBReply{XML: strings.ReplaceAll(withCommands, "Zq1", "Zq-former")}, nil
}
func (echo) Input(context.Context, string) ([]byte, error) {
	return []byte(strings.ReplaceAll(withCommands, "Zq-joined", "Zq-ancient")), nil
}

func TestNoArgumentLeavesANode(t *testing.T) {
	node := Local{Backend: echo{}, Log: func(context.Context, Span, int) ([]byte, error) { return []byte(echoed), nil }}
	var packed bytes.Buffer
	if err := node.Pack(t.Context(), span, &packed); err != nil {
		t.Fatal(err)
	}
	_, files := unpack(t, &packed)
	for name, text := range files {
		if strings.Contains(text, "Zq") {
			t.Errorf("%s has an argument or a description: %s", name, text)
		}
		if _, err := cib.Parse([]byte(text)); err != nil && strings.HasSuffix(name, ".xml") {
			t.Errorf("%s: %v", name, err)
		}
		if strings.HasSuffix(name, ".json") && !json.Valid([]byte(text)) {
			t.Errorf("%s is no JSON: %s", name, text)
		}
	}
	for _, kept := range [][2]string{
		{"systoled.log", "monitor of job on alpha called: "}, {"events.json", `"text": "monitor of job`},
		{"cib.xml", `value="/bin/job ******"`}, {"cib.xml", `name="monitor"`}, {"cib.xml", "replica term=2"},
	} {
		if !strings.Contains(files[kept[0]], kept[1]) {
			t.Errorf("%s lacks %s: %s", kept[0], kept[1], files[kept[0]])
		}
	}
}

func FuzzArguments(f *testing.F) {
	f.Add(`a "b' \`)
	f.Fuzz(func(t *testing.T, text string) {
		quoted := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + ` Zq7x"`
		for name, value := range map[string]string{"start": "/bin/x " + text + " Zq7x", "services": "virtual fwmark 1; check script arg=" + quoted} {
			if got := new(freeText).value(name, value, true); strings.Contains(got, "Zq7x") {
				t.Errorf("%q is shown as %q", value, got)
			}
		}
	})
}
