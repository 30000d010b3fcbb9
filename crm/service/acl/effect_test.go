package acl

import (
	"strings"
	"testing"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/redact"
)

// shop has the place holder ROLE for the permissions of alice.
const shop = `<cib epoch="9" validate-with="pacemaker-3.9"><configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o-a" name="enable-acl" value="true"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="a"><instance_attributes id="n1"><nvpair id="n1-z" name="zone" value="north"/></instance_attributes></node><node id="2" uname="b"/><node id="3" uname="c"/></nodes>
<resources><group id="site"><primitive id="vip" class="ocf" provider="p" type="IP"/></group>
 <primitive id="db" class="ocf" provider="p" type="DB"><instance_attributes id="dbp"><nvpair id="dbp-p" name="pin" value="4711"/></instance_attributes></primitive></resources>
<constraints><rsc_ticket id="tk" rsc="db" ticket="east" loss-policy="fence"/></constraints>
<alerts>
 <alert id="people" path="mail"><instance_attributes id="ms"><nvpair id="ms-s" name="server" value="mx"/><nvpair id="ms-p" name="password" value="lrm://"/></instance_attributes><recipient id="m1" value="ops@example.org"/></alert>
 <alert id="noc" path="snmp"><instance_attributes id="ns"><nvpair id="ns-o" name="oid" value="1.3"/></instance_attributes><recipient id="s1" value="/etc/motd"/></alert>
 <alert id="chat" path="webhook"><recipient id="w1" value="https://example.org/T0K3N"/></alert>
 <alert id="diary" path="file"><recipient id="f1" value="/var/log/diary"/></alert>
 <alert id="script" path="/usr/bin/tell"><instance_attributes id-ref="ns"/><select><select_nodes/></select></alert>
</alerts>
<acls><acl_target id="alice"><role id="r"/></acl_target><acl_role id="r">ROLE</acl_role></acls></configuration>
<status><node_state id="1" uname="a" crmd="online"><transient_attributes id="1"><instance_attributes id="status-1"><nvpair id="t1" name="fail-count-vip#start_0" value="1"/></instance_attributes></transient_attributes>
 <lrm id="1"><lrm_resources><lrm_resource id="vip" type="IP"/><lrm_resource id="db" class="ocf" provider="p" type="DB"><lrm_rsc_op id="db0" rc-code="0" op-secure-params=" pin "/></lrm_resource></lrm_resources></lrm></node_state>
 <node_state id="2" uname="b" crmd="offline" expected="down"><transient_attributes id="2"><instance_attributes id="status-2"><nvpair id="t2" name="shutdown" value="5"/></instance_attributes></transient_attributes></node_state>
 <tickets><ticket_state id="east" granted="true"/></tickets></status></cib>`

// role makes permissions of pairs of a kind and an XPath.
func role(words ...string) (xml string) {
	for i := 0; i < len(words); i += 2 {
		xml += cib.New("acl_permission", "id", "p"+strings.Repeat("i", i), "kind", words[i], "xpath", words[i+1]).String()
	}
	return xml
}

func shopFor(t *testing.T, permissions string) *Sight {
	t.Helper()
	c, err := cib.ParseCIB([]byte(strings.Replace(shop, "ROLE", permissions, 1)))
	if err != nil {
		t.Fatal(err)
	}
	s, err := Look(c, User{Name: "alice"}, time.Now(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Each change is made where the role may write. It is refused if it is an order, unless the role may write everything.
func TestRightsGoByEffect(t *testing.T) {
	operator := role("read", "/cib", "write", "/cib/status", "write", "//constraints", "write", "//nodes/node/instance_attributes/nvpair[@name='standby']")
	nodes := role("read", "/cib", "write", "//nodes", "write", "/cib/status")
	tuner := role("read", "/cib", "write", "//crm_config")
	pager := role("read", "/cib", "write", "//alerts")
	discreet := role("read", "/cib", "write", "//alerts", "deny", redact.XPath)
	attribute := func(name string) string { return `<nvpair id="new" name="` + name + `" value="true"/>` }
	const transient, permanent, newAlert = `<nvpair id="t1"`, `<nvpair id="n1-z"`, `<alert id="people"`
	for _, tt := range []struct {
		what, role, old, new string
		allowed              bool
	}{
		{"an attribute", operator, transient, attribute("pingd") + transient, true},
		{"health", operator, transient, attribute("#health-disk") + transient, true},
		{"terminate", operator, transient, attribute("terminate") + transient, false},
		{"terminate by id-ref", operator, transient, `<nvpair id-ref="o-a" name="terminate"/>` + transient, false},
		{"terminate for ever", nodes, permanent, attribute("terminate") + permanent, false},
		{"another attribute for ever", nodes, permanent, attribute("rack") + permanent, true},
		{"shutdown", operator, transient, attribute("shutdown") + transient, false},
		{"a shutdown taken back", operator, `name="shutdown" value="5"`, `name="shutdown" value="0"`, false},
		{"unfenced", operator, transient, attribute("#node-unfenced") + transient, false},
		{"standby until the reboot", operator, transient, attribute("standby") + transient, true},
		{"maintenance until the reboot", operator, transient, attribute("maintenance") + transient, false},
		{"the same with the right to nodes", nodes, transient, attribute("maintenance") + transient, true},
		{"a node made unclean", operator, `expected="down"`, `expected="member"`, false},
		{"an unseen node confirmed", operator, "<tickets>", `<node_state id="3" uname="c" in_ccm="false" crmd="offline" expected="down"/><tickets>`, false},
		{"a result made up", operator, `rc-code="0"`, `rc-code="1"`, false},
		{"a history forgotten", operator, `<lrm_resource id="vip" type="IP"/>`, "", true},
		{"a move", operator, "<rsc_ticket", `<rsc_location id="l" rsc="db" node="a" score="1"/><rsc_ticket`, true},
		{"fencing by a ticket", operator, "<rsc_ticket", `<rsc_ticket id="x" rsc="vip" ticket="west" loss-policy="fence"/><rsc_ticket`, false},
		{"the loss of such a ticket", operator, `granted="true"`, `granted="false"`, false},

		{"a property", tuner, `<nvpair id="o-a"`, attribute("maintenance-mode") + `<nvpair id="o-a"`, true},
		{"a site's values", tuner, "</crm_config>", `<cluster_property_set id="systole-template-vip">` +
			attribute("vip.claim") + "</cluster_property_set></crm_config>", false},

		{"a new mail", pager, newAlert, `<alert id="x" path="mail"><recipient id="x1" value="me@example.org"/></alert>` + newAlert, true},
		{"one more reader of mail", pager, `<recipient id="m1"`, `<recipient id="m2" value="me@example.org"/><recipient id="m1"`, true},
		{"another server for the password", pager, `value="mx"`, `value="mine"`, false},
		{"a new file", pager, newAlert, `<alert id="x" path="file"><recipient id="x1" value="/root/x"/></alert>` + newAlert, false},
		{"a new program", pager, newAlert, `<alert id="x" path="/tmp/mine"/>` + newAlert, false},
		{"another file", pager, "/var/log/diary", "/root/x", false},
		{"a host becomes a file", pager, `path="snmp"`, `path="file"`, false},
		{"a program's environment, by id-ref", pager, `name="oid"`, `name="LD_PRELOAD"`, false},
		{"other events for a program", pager, "select_nodes", "select_fencing", true},
		{"a file no more", pager, `path="file"`, `path="snmp"`, true},
		{"a hidden URL becomes an address", discreet, `path="webhook"`, `path="mail"`, false},
		{"a hidden parameter is sent", discreet, `<recipient id="m1"`, `<instance_attributes id-ref="dbp"/><recipient id="m1"`, false},
	} {
		for permissions, allowed := range map[string]bool{tt.role: tt.allowed, role("write", "/cib"): true} {
			s := shopFor(t, permissions)
			next, err := cib.Parse([]byte(strings.Replace(s.Shown().String(), tt.old, tt.new, 1)))
			if err != nil || cib.Equal(next, s.Shown()) {
				t.Fatalf("%s is no change: %v", tt.what, err)
			}
			after, err := s.Change(next)
			if (err == nil) != allowed || err != nil && exit.Of(err) != exit.InsufficientPriv {
				t.Errorf("%s: %v, want allowed: %t", tt.what, err, allowed)
			}
			if err := s.MayWrite(after); err != nil {
				t.Errorf("%s is not where the role may write: %v", tt.what, err)
			}
		}
	}
}

func TestDenySecrets(t *testing.T) {
	s := shopFor(t, role("write", "/cib", "deny", redact.XPath))
	text := s.Shown().String()
	if strings.Contains(text, "4711") || strings.Contains(text, "T0K3N") || !strings.Contains(text, "lrm://") || !strings.Contains(text, "ops@example.org") {
		t.Errorf("shown:\n%s", text)
	}
	if message := s.Blot("wrong pin 4711"); message != "wrong pin (hidden)" {
		t.Errorf("a message is shown as %q", message)
	}
	earlier, err := cib.Parse([]byte(strings.Replace(s.Whole().String(), `"north"`, `"room-4711"`, 1)))
	if err == nil {
		earlier, err = s.Of(earlier)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Change(earlier); err == nil || !strings.Contains(err.Error(), redact.Blotted) {
		t.Errorf("a rollback to a value that is partly hidden: %v", err)
	}
}

func TestMembersOfADeniedGroupAreNotInTheStatus(t *testing.T) {
	text := shopFor(t, role("read", "/cib")+`<acl_permission id="d" kind="deny" reference="site"/>`).Shown().String()
	if strings.Contains(text, "vip") || !strings.Contains(text, `<lrm_resource id="db"`) {
		t.Errorf("shown:\n%s", text)
	}
}
