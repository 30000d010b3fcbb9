<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" crm_feature_set="3.16.1">
  <configuration>
    <crm_config>
      <cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="true"/></cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"><utilization id="nu"><nvpair id="nu1" name="cpu" value="4"/></utilization></node>
      <node id="2" uname="n2"/>
    </nodes>
    <resources>
      <primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="vi"><nvpair id="vi1" name="ip" value="192.0.2.1"/></instance_attributes>
        <operations><op id="vip-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="vm" class="ocf" provider="heartbeat" type="Xen">
        <meta_attributes id="vmm"><nvpair id="vmm1" name="allow-migrate" value="true"/></meta_attributes>
        <utilization id="vmu"><nvpair id="vmu1" name="cpu" value="2"/></utilization>
      </primitive>
      <primitive id="fence" class="stonith" type="fence_xvm"/>
      <clone id="web"><primitive id="nginx" class="systemd" type="nginx"/></clone>
    </resources>
    <constraints>
      <rsc_location id="home" rsc="vip" node="n1" score="10"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="2" uname="n2" in_ccm="false" crmd="offline" join="down" expected="member"/>
  </status>
</cib>
