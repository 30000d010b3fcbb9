<cib crm_feature_set="3.19.0" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000">
  <configuration>
    <crm_config><cluster_property_set id="o"><nvpair id="o1" name="enable-startup-probes" value="false"/></cluster_property_set></crm_config>
    <nodes>
      <node id="1" uname="n1"><instance_attributes id="n1-a"><nvpair id="n1-a1" name="maintenance" value="true"/></instance_attributes></node>
      <node id="2" uname="n2"/>
    </nodes>
    <resources>
      <primitive id="fence" class="stonith" type="fence_ipmilan"/>
      <primitive id="vm" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="vm-m"><nvpair id="vm-m1" name="remote-node" value="guest"/></meta_attributes></primitive>
      <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>
      <group id="site">
        <meta_attributes id="site-m"><nvpair id="site-m1" name="container" value="box"/></meta_attributes>
        <primitive id="box" class="ocf" provider="pacemaker" type="Dummy"/>
        <primitive id="db" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="db-m"><nvpair id="db-m1" name="maintenance" value="true"/></meta_attributes></primitive>
        <primitive id="app" class="ocf" provider="pacemaker" type="Dummy"/>
      </group>
    </resources>
    <constraints>
      <rsc_location id="in-guest" rsc="web" node="guest" score="INFINITY"/>
      <rsc_location id="not-n2" rsc="web" node="n2" score="-INFINITY"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
      <lrm_resource id="vm" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="vm_last_0" operation="stop" interval="0" call-id="1" rc-code="1" op-status="0" transition-key="1:1:0:c"/></lrm_resource>
    </lrm_resources></lrm></node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="2"><lrm_resources>
      <lrm_resource id="box" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="box_last_0" operation="start" interval="0" call-id="1" rc-code="0" op-status="0" transition-key="1:1:0:c"/></lrm_resource>
      <lrm_resource id="db" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="db_last_0" operation="start" interval="0" call-id="2" rc-code="1" op-status="0" transition-key="1:1:0:c"/></lrm_resource>
    </lrm_resources></lrm></node_state>
  </status>
</cib>
