package cib

import (
	"strings"
	"testing"
)

// ancient is a document in the vocabulary of Heartbeat 2, and upgraded what it is today.
const ancient = `<cib admin_epoch="0" epoch="1" num_updates="1" have_quorum="true">
 <configuration>
  <crm_config><cluster_property_set id="opts"><attributes>
   <nvpair id="o1" name="symmetric_cluster" value="true"/>
   <nvpair id="o2" name="default_resource_stickiness" value="100"/>
   <nvpair id="o3" name="short_resource_names" value="true"/>
  </attributes></cluster_property_set></crm_config>
  <nodes><node id="n1" uname="a" type="normal"><instance_attributes id="ni"><attributes><nvpair id="ni1" name="standby" value="off"/></attributes></instance_attributes></node></nodes>
  <resources>
   <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr" is_managed="default" multiple_active="block">
    <operations><op id="ipm" name="monitor" interval="5s" on_fail="stop" prereq="nothing"/><op id="ips" name="start" prereq="quorum"/></operations>
    <instance_attributes id="ipa"><attributes><nvpair id="ipa1" name="ip" value="10.0.0.1"/><nvpair id="ipa2" name="target_role" value="started"/></attributes></instance_attributes>
   </primitive>
   <master_slave id="ms" notify="true"><instance_attributes id="msa"><attributes><nvpair id="msa1" name="clone_max" value="2"/></attributes></instance_attributes>
    <primitive id="d" class="ocf" provider="heartbeat" type="drbd"/></master_slave>
   <unknown id="u"/>
  </resources>
  <constraints>
   <rsc_colocation id="c" from="ip" to="ms" to_role="master" score="INFINITY"/>
   <rsc_order id="o" from="ip" action="start" to="ms" to_action="promote"/>
   <rsc_order id="ob" from="ms" type="before" to="ip"/>
   <rsc_location id="l" rsc="ip"><rule id="r" score="100" boolean_op="or"><expression id="e" attribute="#uname" operation="eq" value="a"/></rule></rsc_location>
  </constraints>
 </configuration>
 <status/>
</cib>`

const upgraded = `<cib admin_epoch="0" epoch="1" num_updates="1" validate-with="pacemaker-3.9" have-quorum="true" crm_feature_set="3.16.1">
 <configuration>
  <crm_config><cluster_property_set id="opts"><nvpair id="o1" name="symmetric-cluster" value="true"/><nvpair id="opts-stonith-enabled" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
  <nodes><node id="n1" uname="a" type="member"><instance_attributes id="ni"><nvpair id="ni1" name="standby" value="off"/></instance_attributes></node></nodes>
  <resources>
   <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr">
    <meta_attributes id="ip-meta_attributes"><nvpair id="ip-meta_attributes-multiple-active" name="multiple-active" value="block"/>
     <nvpair id="ip-meta_attributes-target-role" name="target-role" value="Started"/><nvpair id="ip-meta_attributes-requires" name="requires" value="quorum"/></meta_attributes>
    <operations><op id="ipm" name="monitor" interval="5s" on-fail="stop"/><op id="ips" name="start" interval="0"/></operations>
    <instance_attributes id="ipa"><nvpair id="ipa1" name="ip" value="10.0.0.1"/></instance_attributes>
   </primitive>
   <clone id="ms"><meta_attributes id="ms-meta_attributes"><nvpair id="ms-meta_attributes-notify" name="notify" value="true"/>
     <nvpair id="ms-meta_attributes-clone-max" name="clone-max" value="2"/><nvpair id="ms-meta_attributes-promotable" name="promotable" value="true"/></meta_attributes>
    <primitive id="d" class="ocf" provider="heartbeat" type="drbd"/></clone>
   <unknown id="u"/>
  </resources>
  <constraints>
   <rsc_colocation id="c" score="INFINITY" rsc="ip" with-rsc="ms" with-rsc-role="Master"/>
   <rsc_order id="o" first="ms" then="ip" first-action="promote" then-action="start"/>
   <rsc_order id="ob" first="ms" then="ip"/>
   <rsc_location id="l" rsc="ip"><rule id="r" score="100" boolean-op="or"><expression id="e" attribute="#uname" operation="eq" value="a"/></rule></rsc_location>
  </constraints>
  <rsc_defaults><meta_attributes id="rsc_defaults-options"><nvpair id="o2" name="resource-stickiness" value="100"/></meta_attributes></rsc_defaults>
 </configuration>
 <status/>
</cib>`

func TestUpgradeAncient(t *testing.T) {
	got, notes, err := Upgrade(mustParse(t, ancient))
	if err != nil || len(notes.Changed) == 0 || len(notes.Lost) > 0 {
		t.Fatalf("%v, notes %v", err, notes)
	}
	if want := mustParse(t, upgraded); !Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for _, p := range Errors(Validate(got)) {
		if p.Msg != "<unknown> is not allowed in <resources>" {
			t.Errorf("upgraded and not valid: %s", p)
		}
	}
}

// A change "upgrade" in the log of a running cluster gives what it gave when it was made.
func TestLoggedUpgrade(t *testing.T) {
	got, err := Op{Kind: OpUpgrade}.apply(mustParse(t, ancient))
	want := strings.NewReplacer(` have-quorum="true" crm_feature_set="3.16.1"`, ` have_quorum="true"`, `"Started"`, `"started"`,
		`<nvpair id="opts-stonith-enabled" name="stonith-enabled" value="false"/>`, "").Replace(upgraded)
	if err != nil || !Equal(got, mustParse(t, want)) {
		t.Errorf("%v\n%s\nwant\n%s", err, got, want)
	}
}

// An upgrade keeps the meaning of an older document, or lists what is lost.
func TestUpgradeKeepsTheMeaning(t *testing.T) {
	const first, second = "", ` validate-with="pacemaker-1.2"`
	sets := func(pairs string) string {
		return `<crm_config><cluster_property_set id="s"><attributes>` + pairs + `</attributes></cluster_property_set></crm_config>`
	}
	p := func(attrs, inside string) string {
		return `<resources><primitive id="p" class="ocf" provider="heartbeat" type="Dummy"` + attrs + `>` + inside + `</primitive></resources>`
	}
	for _, c := range []struct {
		name, schema, conf string
		want               []string // in the document; with - in front: not in it
		lost               string
	}{
		{"options among the meta-attributes", first, p("", `<meta_attributes id="m"><attributes><nvpair id="a" name="target_role" value="stopped"/><nvpair id="b" name="is_managed" value="default"/></attributes></meta_attributes>`),
			[]string{`name="target-role" value="Stopped"`, `-managed`}, ""},
		{"options among the parameters, under a rule", first, p("", `<instance_attributes id="i" score="5"><rule id="r" score="0"><expression id="e" attribute="#uname" operation="eq" value="n"/></rule><attributes>
			<nvpair id="a" name="allow_migrate" value="true"/><nvpair id="b" name="priority" value="7"/></attributes></instance_attributes>`),
			[]string{`<meta_attributes id="i-meta" score="5"><rule id="r-1" score="0"><expression id="e-1" attribute="#uname" operation="eq" value="n"/></rule><nvpair id="a" name="allow-migrate" value="true"/></meta_attributes>`,
				`<nvpair id="b" name="priority" value="7"/></instance_attributes>`}, ""},
		{"failure stickiness", first, sets(`<nvpair id="a" name="default_resource_stickiness" value="100"/><nvpair id="b" name="default_resource_failure_stickiness" value="-30"/>`) + p(` resource_failure_stickiness="-INFINITY"`, ""),
			[]string{`<nvpair id="a" name="resource-stickiness" value="100"/><nvpair id="b" name="migration-threshold" value="4"/>`, `name="migration-threshold" value="1"`, `-failure-stickiness`}, ""},
		{"stickiness that no failure uses up", first, sets(`<nvpair id="b" name="default_resource_failure_stickiness" value="-30"/>`) + p(` resource_stickiness="INFINITY"`, ""),
			[]string{`name="migration-threshold" value="INFINITY"`}, ""},
		{"other names", first, sets(`<nvpair id="a" name="transition_idle_timeout" value="90s"/><nvpair id="b" name="stonith_enabled" value="true"/>`), []string{`name="cluster-delay" value="90s"`, `name="stonith-enabled" value="true"`, `-value="false"`}, ""},
		{"no fencing unless asked for", first, sets(""), []string{`name="stonith-enabled" value="false"`}, ""},
		{"ids that are not valid, or used twice", first, `<resources><primitive id="10.0.0.1" class="lsb" type="x" provider="heartbeat"><operations><op id="1" name="monitor" interval="5"/></operations></primitive>
			<primitive id="q" class="ocf" type="y"><operations><op id="1" name="monitor" interval="5"/></operations></primitive></resources><constraints><rsc_location id="w:l" rsc="10.0.0.1"><rule id="w:r" score="infinity"><expression attribute="#uname" operation="eq" value="n"/></rule></rsc_location></constraints>`,
			[]string{`<primitive id="_10.0.0.1" class="lsb" type="x">`, `<op id="_1" `, `<op id="_1-1" `, `class="ocf" type="y" provider="heartbeat"`, `rsc="_10.0.0.1"><rule id="w.r" score="INFINITY"><expression attribute="#uname" operation="eq" value="n" id="w.r-expression"/>`}, ""},
		{"two rules, of which one is enough", first, p("", `<instance_attributes id="i"><rule id="r" score="0"/><rule id="s" score="0"/><attributes><nvpair id="a" name="x" value="1"/></attributes></instance_attributes>`),
			[]string{`<rule id="i-rule" boolean-op="or" score="0"><rule id="r" score="0"/><rule id="s" score="0"/></rule>`}, ""},
		{"an attribute without a counterpart", first, p(` on_stopfail="block"`, ""), []string{`-stopfail`}, `on_stopfail="block" in <primitive id="p"> has no equivalent`},
		{"defaults under a rule, and what counted before them", second, `<crm_config><cluster_property_set id="cib-bootstrap-options"><nvpair id="a" name="default-resource-stickiness" value="1"/></cluster_property_set>
			<cluster_property_set id="night" score="7"><rule id="r" score="0"/><nvpair id="b" name="default-resource-stickiness" value="2"/><nvpair id="c" name="batch-limit" value="3"/></cluster_property_set></crm_config>`,
			[]string{`<rsc_defaults><meta_attributes id="rsc_defaults-options" score="INFINITY"><nvpair id="a" name="resource-stickiness" value="1"/></meta_attributes><meta_attributes id="night-meta" score="7"><rule id="r-1" score="0"/><nvpair id="b" `,
				`<rule id="r" score="0"/><nvpair id="c" name="batch-limit" value="3"/>`}, ""},
		{"later names of options", second, `<crm_config><cluster_property_set id="s"><nvpair id="a" name="crmd-transition-delay" value="2s"/><nvpair id="b" name="notification-agent" value="/x"/></cluster_property_set></crm_config>`,
			[]string{`name="transition-delay" value="2s"`}, `notification-agent="/x" has no equivalent: configure an alert (crm configure alert)`},
		{"fence parameters", second, `<resources><primitive id="f" class="stonith" type="fence_x"><instance_attributes id="i"><nvpair id="a" name="pcmk_arg_map" value="port:uuid"/><nvpair id="b" name="pcmk_off_cmd" value="cut"/></instance_attributes></primitive></resources>`,
			[]string{`name="pcmk_host_argument" value="uuid"`, `name="pcmk_off_action" value="cut"`}, ""},
		{"settings among the parameters of an operation", second, p("", `<operations><op id="o" name="monitor" interval="5"><meta_attributes id="m"><nvpair id="a" name="timeout" value="1"/></meta_attributes><instance_attributes id="i">
			<nvpair id="b" name="timeout" value="2"/><nvpair id="c" name="enabled" value="false"/><nvpair id="d" name="OCF_CHECK_LEVEL" value="10"/></instance_attributes></op></operations>`),
			[]string{`value="1"/><nvpair id="c" name="enabled" value="false"/></meta_attributes><instance_attributes id="i"><nvpair id="d"`}, ""},
		{"the same under a rule", second, p("", `<operations><op id="o" name="stop" interval="0"><instance_attributes id="i"><rule id="r" score="0"/><nvpair id="a" name="on-fail" value="block"/></instance_attributes></op></operations>`),
			[]string{`<meta_attributes id="i-meta"><rule id="r-1" score="0"/><nvpair id="a" name="on-fail"`, `-instance_attributes`}, ""},
		{"what a start requires counts first", second, p("", `<operations><op id="x" name="stop" interval="0" requires="unfencing"/><op id="y" name="promote" interval="0" requires="fencing"/>
			<op id="z" name="start" interval="0"><instance_attributes id="i"><nvpair id="a" name="requires" value="nothing"/></instance_attributes></op></operations>`),
			[]string{`</operations><meta_attributes id="p-meta_attributes"><nvpair id="a" name="requires" value="nothing"/>`, `-fencing`}, ""},
		{"what a promotion requires", second, p("", `<operations><op id="y" name="promote" interval="0" requires="fencing"/></operations>`), []string{`name="requires" value="fencing"`}, ""},
		{"what all operations require", second, `<op_defaults><meta_attributes id="m"><nvpair id="a" name="requires" value="nothing"/></meta_attributes></op_defaults>`,
			[]string{`-requires`}, "the attribute \"requires\" is no longer supported in op_defaults; set it in rsc_defaults instead"},
		{"infinite failure stickiness", second, `<crm_config><cluster_property_set id="s"><nvpair id="b" name="default-resource-failure-stickiness" value="-INFINITY"/></cluster_property_set></crm_config>` +
			p("", `<meta_attributes id="m"><nvpair id="a" name="resource-failure-stickiness" value="-INFINITY"/></meta_attributes>`),
			[]string{`id="a" name="migration-threshold" value="1"`, `id="b" name="migration-threshold" value="1"`}, ""},
		{"in a container", second, p("", `<meta_attributes id="m"><nvpair id="a" name="target-role" value="Started"/><nvpair id="b" name="isolation-wrapper" value="docker-wrapper"/></meta_attributes>`),
			[]string{`<nvpair id="a" name="target-role" value="Stopped"/></meta_attributes>`},
			`Systole does not support the isolation setting of <primitive id="p">, so the resource was given target-role=Stopped. Run the container with an agent such as ocf:heartbeat:docker`},
		{"in no container", second, p("", `<meta_attributes id="m"><nvpair id="b" name="isolation" value="false"/></meta_attributes>`), []string{`-Stopped`}, ""},
		{"a script of Heartbeat", second, `<resources><primitive id="w" class="heartbeat" type="httpd"/></resources>`, []string{`class="lsb"`}, ``},
		{"one with arguments", second, `<resources><primitive id="w" class="heartbeat" type="own"><instance_attributes id="i"><nvpair id="n" name="1" value="x"/></instance_attributes></primitive></resources>`, nil, `"w" passes arguments to the script own in /etc/ha.d/resource.d, which does not run here: crm import cib translates the common scripts`},
		{"a fence plugin", second, `<resources><primitive id="f" class="stonith" type="external/ipmi"/></resources>`, nil, `fence device "f" uses the plugin external/ipmi, which does not run here: crm import cib translates the common plugins`},
	} {
		got, notes, err := Upgrade(mustParse(t, `<cib`+c.schema+`><configuration>`+c.conf+`</configuration><status/></cib>`))
		if err != nil || strings.Join(notes.Lost, "; ") != c.lost {
			t.Errorf("%s: %v, lost %q", c.name, err, notes.Lost)
		}
		text := string(got.AppendCompact(nil))
		for _, want := range c.want {
			want, not := strings.CutPrefix(want, "-")
			if strings.Contains(text, want) == not {
				t.Errorf("%s: %q (unwanted: %t) in\n%s", c.name, want, not, got)
			}
		}
	}
}

// The history that Heartbeat wrote shows what runs.
func TestUpgradeHistory(t *testing.T) {
	got, _, err := Upgrade(mustParse(t, `<cib><configuration><resources><primitive id="a:b" class="lsb" type="x"/></resources></configuration><status><node_state><lrm><lrm_resources><lrm_resource id="a:b:0">
		<lrm_rsc_op id="x" operation="monitor" interval="0" rc_code="7" op_status="0" transition_key="4:uuid"/></lrm_resource></lrm_resources></lrm></node_state></status></cib>`))
	want := `<lrm_resource id="a.b:0"><lrm_rsc_op id="x" operation="monitor" interval="0" rc-code="7" op-status="0" transition-key="4:0:7:uuid" transition-magic="0:7;4:0:7:uuid"/>`
	if text := string(got.AppendCompact(nil)); err != nil || !strings.Contains(text, want) {
		t.Errorf("%v %s", err, text)
	}
}

func TestUpgradeACL(t *testing.T) {
	old := inSection(t, "configuration", `<acls><acl_role id="monitor"><read id="m1" xpath="/cib"/></acl_role>
		<acl_user id="u1"><role_ref id="monitor"/></acl_user><acl_user id="u2"><write id="w1" ref="p"/><deny id="w2" tag="acls"/></acl_user></acls>`).With("validate-with", "pacemaker-1.2")
	want := inSection(t, "configuration", `<acls><acl_role id="monitor"><acl_permission id="m1" kind="read" xpath="/cib"/></acl_role>
		<acl_target id="u1"><role id="monitor"/></acl_target>
		<acl_role id="acl_role-u2"><acl_permission id="w1" kind="write" reference="p"/><acl_permission id="w2" kind="deny" object-type="acls"/></acl_role>
		<acl_target id="u2"><role id="acl_role-u2"/></acl_target></acls>`)
	got, _, err := Upgrade(old)
	if err != nil || !Equal(got, want) {
		t.Errorf("%v\ngot\n%s\nwant\n%s", err, got, want)
	}
	if errs := Errors(Validate(got)); len(errs) > 0 {
		t.Errorf("not valid: %v", errs)
	}
}

func TestUpgradeKeepsWhatIsCurrent(t *testing.T) {
	root := inSection(t, "resources", "")
	if got, notes, err := Upgrade(root); got != root || len(notes.Changed) > 0 || err != nil {
		t.Errorf("%v %v", notes, err)
	}
	if _, _, err := Upgrade(root.With("validate-with", "novel")); err == nil {
		t.Error("an unknown schema was upgraded")
	}
	if _, _, err := Upgrade(New("diff")); err == nil {
		t.Error("a <diff> was upgraded")
	}
}

// FuzzUpgrade: any document upgrades without panic, once, and nothing is invented twice.
func FuzzUpgrade(f *testing.F) {
	for _, seed := range []string{
		ancient,
		`<cib><configuration><crm_config><nvpair id="n" name="default_resource_stickiness" value="1"/></crm_config><resources><master_slave id="m" clone_max="2"><primitive id="p" class="ocf"><instance_attributes id="i"><attributes><nvpair id="t" name="target_role" value="started"/></attributes></instance_attributes></primitive></master_slave></resources></configuration></cib>`,
		`<cib validate-with="pacemaker-1.2"><configuration><acls><acl_user id="u"><read id="r" tag="op"/></acl_user></acls><resources><primitive id="p"><operations><op id="o" name="start" requires="quorum"/></operations></primitive></resources></configuration></cib>`,
		`<cib validate-with="transitional-0.6"><configuration><constraints><rsc_order id="o" from="a" to="b" action="promote" type="before"/><rsc_colocation id="c" from="a" to="b"/></constraints></configuration></cib>`,
		`<cib validate-with="pacemaker-3.9"><configuration><resources><master id="m"/></resources></configuration></cib>`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, doc []byte) {
		root, err := Parse(doc)
		if err != nil {
			return
		}
		before := root.String()
		upgraded, _, err := Upgrade(root)
		if err != nil {
			return
		}
		if root.String() != before {
			t.Fatalf("%s changed its input", doc)
		}
		if again, notes, err := Upgrade(upgraded); err != nil || again != upgraded {
			t.Fatalf("%s upgraded twice: %v %v\n%s\n%s", doc, notes, err, upgraded, again)
		}
		Validate(upgraded)
	})
}
