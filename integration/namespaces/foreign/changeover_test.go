package foreign

import "testing"

// The file is what "cibadmin --query" of Pacemaker has, without the history. The agent's own pingd would come an hour late.
func TestChangeOver(t *testing.T) {
	s := begin(t, agents+"pacemaker/ping", agents+"heartbeat/IPaddr2")
	a, b := s.Nodes[0], s.Nodes[1]
	s.write(a, "/tmp/old.xml", `<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="40" num_updates="7"><configuration>
		<crm_config><cluster_property_set id="cib-bootstrap-options">
			<nvpair id="version" name="dc-version" value="2.1.5-a3f44794f94"/><nvpair id="stack" name="cluster-infrastructure" value="corosync"/>
			<nvpair id="fencing" name="stonith-enabled" value="false"/><nvpair id="maintenance" name="maintenance-mode" value="true"/>
		</cluster_property_set></crm_config>
		<nodes><node id="1" uname="b"/><node id="2" uname="c"/><node id="3" uname="a"/></nodes>
		<resources>
			<clone id="pings"><primitive id="ping" class="ocf" provider="pacemaker" type="ping"><instance_attributes id="ping-params">
				<nvpair id="hosts" name="host_list" value="10.77.0.1"/><nvpair id="dampen" name="dampen" value="3600s"/>
			</instance_attributes></primitive></clone>
			<primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="ip-params">
				<nvpair id="address" name="ip" value="10.77.0.100"/><nvpair id="mask" name="cidr_netmask" value="24"/>
			</instance_attributes></primitive>
		</resources>
		<constraints><rsc_location id="connected" rsc="ip">
			<rule id="rule" score="-INFINITY"><expression id="unknown" attribute="pingd" operation="not_defined"/></rule>
		</rsc_location></constraints>
		<op_defaults><meta_attributes id="op-options"><nvpair id="timeout" name="timeout" value="180s"/></meta_attributes></op_defaults>
		</configuration><status><node_state id="1" uname="b" in_ccm="true" crmd="online" join="member" expected="member">
			<transient_attributes id="1"><instance_attributes id="status-1"><nvpair id="status-1-pingd" name="pingd" value="1"/></instance_attributes></transient_attributes>
		</node_state></status></cib>`)
	s.sh(b, "ip address add 10.77.0.100/24 dev eth0")
	s.sh(a, "crm -w configure load replace /tmp/old.xml; crm configure property maintenance-mode=false")
	s.flawless()
	s.await(b, "ip -brief address show eth0", "10.77.0.100")
}
