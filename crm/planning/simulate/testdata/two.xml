<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" crm_feature_set="3.16.1">
  <configuration>
    <crm_config/>
    <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
    <resources>
      <primitive id="db" class="ocf" provider="heartbeat" type="mysql"/>
      <clone id="c"><primitive id="web" class="systemd" type="nginx"/></clone>
      <clone id="u"><meta_attributes id="um"><nvpair id="um1" name="globally-unique" value="true"/></meta_attributes><primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"/></clone>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1"><lrm_resources>
        <lrm_resource id="db" class="ocf" provider="heartbeat" type="mysql">
          <lrm_rsc_op id="db_last_0" operation_key="db_start_0" operation="start" call-id="4" rc-code="0" op-status="0" interval="0"/>
          <lrm_rsc_op id="db_monitor_10000" operation_key="db_monitor_10000" operation="monitor" call-id="5" rc-code="0" op-status="0" interval="10000"/>
        </lrm_resource>
        <lrm_resource id="old" class="ocf" provider="heartbeat" type="Dummy">
          <lrm_rsc_op id="old_last_0" operation_key="old_stop_0" operation="stop" call-id="9" rc-code="0" op-status="0" interval="0"/>
        </lrm_resource>
      </lrm_resources></lrm>
      <transient_attributes id="1"><instance_attributes id="status-1">
        <nvpair id="f1" name="fail-count-db#monitor_10000" value="1"/>
        <nvpair id="f2" name="last-failure-db#monitor_10000" value="1700000000"/>
        <nvpair id="f3" name="pingd" value="100"/>
      </instance_attributes></transient_attributes>
    </node_state>
  </status>
</cib>
