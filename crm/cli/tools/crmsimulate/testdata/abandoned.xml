<cib crm_feature_set="3.19.0" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
    <nodes><node id="1" uname="n1"/></nodes>
    <resources>
      <group id="site">
        <primitive id="ip" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="ip-m"><nvpair id="ip-m1" name="maintenance" value="true"/></meta_attributes></primitive>
        <primitive id="app" class="ocf" provider="pacemaker" type="Dummy"/>
      </group>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
      <lrm_resource id="ip" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="ip_last_0" operation="start" interval="0" call-id="2" rc-code="1" op-status="0" transition-key="1:1:0:c"/></lrm_resource>
      <lrm_resource id="app" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="app_last_0" operation="monitor" interval="0" call-id="1" rc-code="7" op-status="0" transition-key="1:1:7:c"/></lrm_resource>
    </lrm_resources></lrm></node_state>
  </status>
</cib>
