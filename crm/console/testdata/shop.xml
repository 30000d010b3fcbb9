<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="11" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" cib-last-written="Wed Dec 23 16:03:38 2026" update-origin="vm" update-client="crm configure" update-user="root">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair name="no-quorum-policy" value="stop" id="cib-bootstrap-options-no-quorum-policy"/>
        <nvpair name="stonith-enabled" value="true" id="cib-bootstrap-options-stonith-enabled"/>
        <nvpair name="accept-unfenced-data" value="2026-12-23" id="cib-bootstrap-options-accept-unfenced-data"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="director-a">
        <instance_attributes id="nodes-1">
          <nvpair id="nodes-1-part" name="part" value="director"/>
        </instance_attributes>
      </node>
      <node id="2" uname="director-b">
        <instance_attributes id="nodes-2">
          <nvpair id="nodes-2-part" name="part" value="director"/>
        </instance_attributes>
      </node>
      <node id="3" uname="web-1">
        <instance_attributes id="nodes-3">
          <nvpair id="nodes-3-part" name="part" value="web"/>
        </instance_attributes>
      </node>
      <node id="4" uname="web-2">
        <instance_attributes id="nodes-4">
          <nvpair id="nodes-4-part" name="part" value="web"/>
        </instance_attributes>
      </node>
      <node id="5" uname="store-a">
        <instance_attributes id="nodes-5">
          <nvpair id="nodes-5-part" name="part" value="store"/>
        </instance_attributes>
      </node>
      <node id="6" uname="store-b">
        <instance_attributes id="nodes-6">
          <nvpair id="nodes-6-part" name="part" value="store"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <clone id="directors">
        <meta_attributes id="directors-meta_attributes">
          <nvpair name="promotable" value="true" id="directors-meta_attributes-promotable"/>
          <nvpair name="promoted-max" value="1" id="directors-meta_attributes-promoted-max"/>
          <nvpair name="clone-max" value="2" id="directors-meta_attributes-clone-max"/>
          <nvpair name="interleave" value="true" id="directors-meta_attributes-interleave"/>
        </meta_attributes>
        <primitive id="lvs" class="ocf" provider="systole" type="ipvs">
          <!--# The directors: the site's address, and the table that sends each connection to a-->
          <!--# web server that answers. The standby follows the connections (sync_id), so that-->
          <!--# they survive the change of directors.-->
          <instance_attributes id="lvs-instance_attributes">
            <nvpair name="services" value="virtual tcp 10.77.0.100:80 scheduler=wlc forward=dr; check http path=/nginx-health interval=1s timeout=1s; real 10.77.0.13:80 node=web-1; real 10.77.0.14:80 node=web-2" id="lvs-instance_attributes-services"/>
            <nvpair name="sync_id" value="1" id="lvs-instance_attributes-sync_id"/>
            <nvpair name="sync_interface" value="eth0" id="lvs-instance_attributes-sync_interface"/>
          </instance_attributes>
          <operations>
            <op name="start" timeout="60s" interval="0" id="lvs-start-0"/>
            <op name="stop" timeout="60s" interval="0" id="lvs-stop-0"/>
            <op name="promote" timeout="60s" interval="0" id="lvs-promote-0"/>
            <op name="demote" timeout="60s" interval="0" id="lvs-demote-0"/>
            <op name="monitor" interval="5s" timeout="20s" role="Promoted" id="lvs-monitor-5s"/>
            <op name="monitor" interval="6s" timeout="20s" role="Unpromoted" id="lvs-monitor-6s"/>
          </operations>
        </primitive>
      </clone>
      <primitive id="vip" class="ocf" provider="systole" type="IPaddr2">
        <instance_attributes id="vip-instance_attributes">
          <nvpair name="ip" value="10.77.0.100" id="vip-instance_attributes-ip"/>
          <nvpair name="cidr_netmask" value="32" id="vip-instance_attributes-cidr_netmask"/>
          <nvpair name="nic" value="eth0" id="vip-instance_attributes-nic"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="5s" timeout="20s" id="vip-monitor-5s"/>
        </operations>
      </primitive>
      <clone id="webs">
        <meta_attributes id="webs-meta_attributes">
          <nvpair name="interleave" value="true" id="webs-meta_attributes-interleave"/>
        </meta_attributes>
        <group id="web">
          <primitive id="uploads" class="ocf" provider="systole" type="Filesystem">
            <!--# The web servers: pictures from the storage pair, PHP, the site, which is seen to work-->
            <!--# before anybody else sees it, and two nginx: one opens the pictures and may have to-->
            <!--# wait for the storage pair, the other is the site's and never waits. Last comes the-->
            <!--# address, so that connections arrive when everything else is ready, and leave first.-->
            <!--# lrm:// is a secret: README.md, step 4.-->
            <instance_attributes id="uploads-instance_attributes">
              <nvpair name="device" value="10.77.0.101:/srv/site/uploads" id="uploads-instance_attributes-device"/>
              <nvpair name="directory" value="/srv/wordpress/wp-content/uploads" id="uploads-instance_attributes-directory"/>
              <nvpair name="fstype" value="nfs4" id="uploads-instance_attributes-fstype"/>
              <nvpair name="options" value="vers=4.2,hard,timeo=20,retrans=2" id="uploads-instance_attributes-options"/>
            </instance_attributes>
            <operations>
              <op name="start" timeout="120s" interval="0" id="uploads-start-0"/>
              <op name="stop" timeout="60s" interval="0" id="uploads-stop-0"/>
              <op name="monitor" interval="20s" timeout="60s" id="uploads-monitor-20s"/>
            </operations>
          </primitive>
          <primitive id="php" class="ocf" provider="systole" type="php-fpm">
            <instance_attributes id="php-instance_attributes">
              <nvpair name="config" value="/etc/systole/site/php-fpm.conf" id="php-instance_attributes-config"/>
            </instance_attributes>
            <operations>
              <op name="start" timeout="60s" interval="0" id="php-start-0"/>
              <op name="stop" timeout="60s" interval="0" id="php-stop-0"/>
              <op name="monitor" interval="5s" timeout="60s" id="php-monitor-5s"/>
            </operations>
          </primitive>
          <primitive id="wordpress" class="ocf" provider="systole" type="wordpress">
            <instance_attributes id="wordpress-instance_attributes">
              <nvpair name="docroot" value="/srv/wordpress" id="wordpress-instance_attributes-docroot"/>
              <nvpair name="url" value="http://10.77.0.100" id="wordpress-instance_attributes-url"/>
              <nvpair name="fpm" value="/run/php-site.sock" id="wordpress-instance_attributes-fpm"/>
              <nvpair name="user" value="www-data" id="wordpress-instance_attributes-user"/>
              <nvpair name="group" value="www-data" id="wordpress-instance_attributes-group"/>
              <nvpair name="db_host" value="10.77.0.101" id="wordpress-instance_attributes-db_host"/>
              <nvpair name="db_password" value="lrm://" id="wordpress-instance_attributes-db_password"/>
              <nvpair name="install" value="true" id="wordpress-instance_attributes-install"/>
              <nvpair name="title" value="A site that stays" id="wordpress-instance_attributes-title"/>
              <nvpair name="admin_user" value="editor" id="wordpress-instance_attributes-admin_user"/>
              <nvpair name="admin_email" value="editor@example.org" id="wordpress-instance_attributes-admin_email"/>
              <nvpair name="admin_password" value="lrm://" id="wordpress-instance_attributes-admin_password"/>
            </instance_attributes>
            <operations>
              <op name="start" timeout="180s" interval="0" id="wordpress-start-0"/>
              <op name="stop" timeout="60s" interval="0" id="wordpress-stop-0"/>
              <op name="monitor" interval="20s" timeout="120s" id="wordpress-monitor-20s"/>
            </operations>
          </primitive>
          <primitive id="pictures" class="ocf" provider="systole" type="nginx">
            <instance_attributes id="pictures-instance_attributes">
              <nvpair name="configfile" value="/etc/systole/site/pictures.conf" id="pictures-instance_attributes-configfile"/>
            </instance_attributes>
            <operations>
              <op name="start" timeout="60s" interval="0" id="pictures-start-0"/>
              <op name="stop" timeout="60s" interval="0" id="pictures-stop-0"/>
              <op name="monitor" interval="10s" timeout="60s" id="pictures-monitor-10s"/>
            </operations>
          </primitive>
          <primitive id="nginx" class="ocf" provider="systole" type="nginx">
            <instance_attributes id="nginx-instance_attributes">
              <nvpair name="configfile" value="/etc/systole/site/nginx.conf" id="nginx-instance_attributes-configfile"/>
            </instance_attributes>
            <operations>
              <op name="start" timeout="60s" interval="0" id="nginx-start-0"/>
              <op name="stop" timeout="60s" interval="0" id="nginx-stop-0"/>
              <op name="monitor" interval="5s" timeout="60s" id="nginx-monitor-5s"/>
            </operations>
          </primitive>
          <primitive id="real" class="ocf" provider="systole" type="realserver">
            <instance_attributes id="real-instance_attributes">
              <nvpair name="vip" value="10.77.0.100" id="real-instance_attributes-vip"/>
              <nvpair name="mode" value="dr" id="real-instance_attributes-mode"/>
              <nvpair name="drain_timeout" value="10s" id="real-instance_attributes-drain_timeout"/>
            </instance_attributes>
            <operations>
              <op name="start" timeout="60s" interval="0" id="real-start-0"/>
              <op name="stop" timeout="60s" interval="0" id="real-stop-0"/>
              <op name="monitor" interval="10s" timeout="60s" id="real-monitor-10s"/>
            </operations>
          </primitive>
        </group>
      </clone>
      <clone id="disks">
        <meta_attributes id="disks-meta_attributes">
          <nvpair name="promotable" value="true" id="disks-meta_attributes-promotable"/>
          <nvpair name="notify" value="true" id="disks-meta_attributes-notify"/>
          <nvpair name="clone-max" value="2" id="disks-meta_attributes-clone-max"/>
        </meta_attributes>
        <primitive id="disk" class="ocf" provider="linbit" type="drbd">
          <!--# The storage pair: a mirrored disk, and on its promoted side the files, the-->
          <!--# database and the address under which the web servers know both.-->
          <instance_attributes id="disk-instance_attributes">
            <nvpair name="drbd_resource" value="site" id="disk-instance_attributes-drbd_resource"/>
          </instance_attributes>
          <operations>
            <op name="start" timeout="240s" interval="0" id="disk-start-0"/>
            <op name="promote" timeout="90s" interval="0" id="disk-promote-0"/>
            <op name="demote" timeout="90s" interval="0" id="disk-demote-0"/>
            <op name="stop" timeout="100s" interval="0" id="disk-stop-0"/>
            <op name="monitor" interval="29s" timeout="60s" role="Promoted" id="disk-monitor-29s"/>
            <op name="monitor" interval="31s" timeout="60s" role="Unpromoted" id="disk-monitor-31s"/>
          </operations>
        </primitive>
      </clone>
      <group id="store">
        <primitive id="data" class="ocf" provider="systole" type="Filesystem">
          <instance_attributes id="data-instance_attributes">
            <nvpair name="device" value="/dev/drbd0" id="data-instance_attributes-device"/>
            <nvpair name="directory" value="/srv/site" id="data-instance_attributes-directory"/>
            <nvpair name="fstype" value="ext4" id="data-instance_attributes-fstype"/>
            <nvpair name="options" value="noatime" id="data-instance_attributes-options"/>
          </instance_attributes>
          <operations>
            <op name="start" timeout="60s" interval="0" id="data-start-0"/>
            <op name="stop" timeout="60s" interval="0" id="data-stop-0"/>
            <op name="monitor" interval="10s" timeout="60s" id="data-monitor-10s"/>
          </operations>
        </primitive>
        <primitive id="db" class="ocf" provider="systole" type="mysql">
          <instance_attributes id="db-instance_attributes">
            <nvpair name="binary" value="/usr/sbin/mariadbd" id="db-instance_attributes-binary"/>
            <nvpair name="config" value="/etc/systole/site/my.cnf" id="db-instance_attributes-config"/>
            <nvpair name="datadir" value="/srv/site/mysql" id="db-instance_attributes-datadir"/>
            <nvpair name="pid" value="/run/mysqld/site.pid" id="db-instance_attributes-pid"/>
            <nvpair name="socket" value="/run/mysqld/site.sock" id="db-instance_attributes-socket"/>
          </instance_attributes>
          <operations>
            <op name="start" timeout="120s" interval="0" id="db-start-0"/>
            <op name="stop" timeout="120s" interval="0" id="db-stop-0"/>
            <op name="monitor" interval="5s" timeout="60s" id="db-monitor-5s"/>
          </operations>
        </primitive>
        <primitive id="nfs" class="ocf" provider="systole" type="nfsserver">
          <instance_attributes id="nfs-instance_attributes">
            <nvpair name="nfs_shared_infodir" value="/srv/site/nfs" id="nfs-instance_attributes-nfs_shared_infodir"/>
            <nvpair name="nfs_ip" value="10.77.0.101" id="nfs-instance_attributes-nfs_ip"/>
            <nvpair name="nfsv4_gracetime" value="10" id="nfs-instance_attributes-nfsv4_gracetime"/>
            <nvpair name="nfsv4_leasetime" value="10" id="nfs-instance_attributes-nfsv4_leasetime"/>
          </instance_attributes>
          <operations>
            <op name="start" timeout="60s" interval="0" id="nfs-start-0"/>
            <op name="stop" timeout="60s" interval="0" id="nfs-stop-0"/>
            <op name="monitor" interval="10s" timeout="60s" id="nfs-monitor-10s"/>
          </operations>
        </primitive>
        <primitive id="export" class="ocf" provider="systole" type="exportfs">
          <instance_attributes id="export-instance_attributes">
            <nvpair name="directory" value="/srv/site/uploads" id="export-instance_attributes-directory"/>
            <nvpair name="clientspec" value="10.77.0.0/24" id="export-instance_attributes-clientspec"/>
            <nvpair name="options" value="rw,no_root_squash,no_subtree_check" id="export-instance_attributes-options"/>
            <nvpair name="fsid" value="77" id="export-instance_attributes-fsid"/>
          </instance_attributes>
          <operations>
            <op name="start" timeout="60s" interval="0" id="export-start-0"/>
            <op name="stop" timeout="120s" interval="0" id="export-stop-0"/>
            <op name="monitor" interval="10s" timeout="60s" id="export-monitor-10s"/>
          </operations>
        </primitive>
        <primitive id="store-ip" class="ocf" provider="systole" type="IPaddr2">
          <instance_attributes id="store-ip-instance_attributes">
            <nvpair name="ip" value="10.77.0.101" id="store-ip-instance_attributes-ip"/>
            <nvpair name="cidr_netmask" value="24" id="store-ip-instance_attributes-cidr_netmask"/>
            <nvpair name="nic" value="eth0" id="store-ip-instance_attributes-nic"/>
          </instance_attributes>
          <operations>
            <op name="monitor" interval="5s" timeout="20s" id="store-ip-monitor-5s"/>
          </operations>
        </primitive>
      </group>
      <template id="ipmi" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-instance_attributes">
          <nvpair name="username" value="cluster" id="ipmi-instance_attributes-username"/>
          <nvpair name="lanplus" value="1" id="ipmi-instance_attributes-lanplus"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="60s" id="ipmi-monitor-60s"/>
        </operations>
      </template>
      <primitive id="fence-director-a" template="ipmi">
        <instance_attributes id="fence-director-a-instance_attributes">
          <nvpair name="pcmk_host_list" value="director-a" id="fence-director-a-instance_attributes-pcmk_host_list"/>
          <nvpair name="ip" value="10.77.9.11" id="fence-director-a-instance_attributes-ip"/>
          <nvpair name="passwd_script" value="/etc/systole/ipmi-director-a" id="fence-director-a-instance_attributes-passwd_script"/>
        </instance_attributes>
      </primitive>
      <primitive id="fence-director-b" template="ipmi">
        <instance_attributes id="fence-director-b-instance_attributes">
          <nvpair name="pcmk_host_list" value="director-b" id="fence-director-b-instance_attributes-pcmk_host_list"/>
          <nvpair name="ip" value="10.77.9.12" id="fence-director-b-instance_attributes-ip"/>
          <nvpair name="passwd_script" value="/etc/systole/ipmi-director-b" id="fence-director-b-instance_attributes-passwd_script"/>
        </instance_attributes>
      </primitive>
      <primitive id="fence-web-1" template="ipmi">
        <instance_attributes id="fence-web-1-instance_attributes">
          <nvpair name="pcmk_host_list" value="web-1" id="fence-web-1-instance_attributes-pcmk_host_list"/>
          <nvpair name="ip" value="10.77.9.13" id="fence-web-1-instance_attributes-ip"/>
          <nvpair name="passwd_script" value="/etc/systole/ipmi-web-1" id="fence-web-1-instance_attributes-passwd_script"/>
        </instance_attributes>
      </primitive>
      <primitive id="fence-web-2" template="ipmi">
        <instance_attributes id="fence-web-2-instance_attributes">
          <nvpair name="pcmk_host_list" value="web-2" id="fence-web-2-instance_attributes-pcmk_host_list"/>
          <nvpair name="ip" value="10.77.9.14" id="fence-web-2-instance_attributes-ip"/>
          <nvpair name="passwd_script" value="/etc/systole/ipmi-web-2" id="fence-web-2-instance_attributes-passwd_script"/>
        </instance_attributes>
      </primitive>
      <primitive id="fence-store-a" template="ipmi">
        <instance_attributes id="fence-store-a-instance_attributes">
          <nvpair name="pcmk_host_list" value="store-a" id="fence-store-a-instance_attributes-pcmk_host_list"/>
          <nvpair name="ip" value="10.77.9.15" id="fence-store-a-instance_attributes-ip"/>
          <nvpair name="passwd_script" value="/etc/systole/ipmi-store-a" id="fence-store-a-instance_attributes-passwd_script"/>
          <nvpair name="pcmk_delay_base" value="2s" id="fence-store-a-instance_attributes-pcmk_delay_base"/>
        </instance_attributes>
      </primitive>
      <primitive id="fence-store-b" template="ipmi">
        <instance_attributes id="fence-store-b-instance_attributes">
          <nvpair name="pcmk_host_list" value="store-b" id="fence-store-b-instance_attributes-pcmk_host_list"/>
          <nvpair name="ip" value="10.77.9.16" id="fence-store-b-instance_attributes-ip"/>
          <nvpair name="passwd_script" value="/etc/systole/ipmi-store-b" id="fence-store-b-instance_attributes-passwd_script"/>
        </instance_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_colocation id="vip-with-director" score="INFINITY" rsc="vip" with-rsc="directors" with-rsc-role="Promoted"/>
      <rsc_order id="director-before-vip" kind="Mandatory" first="directors" first-action="promote" then="vip" then-action="start"/>
      <rsc_colocation id="store-on-disk" score="INFINITY" rsc="store" with-rsc="disks" with-rsc-role="Promoted"/>
      <rsc_order id="disk-before-store" kind="Mandatory" first="disks" first-action="promote" then="store" then-action="start"/>
      <rsc_order id="store-before-webs" kind="Mandatory" symmetrical="false" first="store" first-action="start" then="webs" then-action="start">
        <!--# At a cold start the web servers come second. They need not be stopped because the-->
        <!--# storage moves later: they wait for it, and nginx shows what it remembers.-->
      </rsc_order>
      <rsc_location id="directors-place" rsc="directors" resource-discovery="exclusive">
        <!--# Everything at its place; elsewhere it is not even looked for.-->
        <rule score="0" id="directors-place-rule">
          <expression operation="eq" attribute="part" value="director" id="directors-place-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="vip-place" rsc="vip" resource-discovery="exclusive">
        <rule score="0" id="vip-place-rule">
          <expression operation="eq" attribute="part" value="director" id="vip-place-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="webs-place" rsc="webs" resource-discovery="exclusive">
        <rule score="0" id="webs-place-rule">
          <expression operation="eq" attribute="part" value="web" id="webs-place-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="disks-place" rsc="disks" resource-discovery="exclusive">
        <rule score="0" id="disks-place-rule">
          <expression operation="eq" attribute="part" value="store" id="disks-place-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="store-place" rsc="store" resource-discovery="exclusive">
        <rule score="0" id="store-place-rule">
          <expression operation="eq" attribute="part" value="store" id="store-place-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="fence-director-a-place" rsc="fence-director-a" score="-INFINITY" node="director-a"/>
      <rsc_location id="fence-director-b-place" rsc="fence-director-b" score="-INFINITY" node="director-b"/>
      <rsc_location id="fence-web-1-place" rsc="fence-web-1" score="-INFINITY" node="web-1"/>
      <rsc_location id="fence-web-2-place" rsc="fence-web-2" score="-INFINITY" node="web-2"/>
      <rsc_location id="fence-store-a-place" rsc="fence-store-a" score="-INFINITY" node="store-a"/>
      <rsc_location id="fence-store-b-place" rsc="fence-store-b" score="-INFINITY" node="store-b"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc-options">
        <nvpair name="resource-stickiness" value="100" id="rsc-options-resource-stickiness"/>
        <nvpair name="migration-threshold" value="3" id="rsc-options-migration-threshold"/>
        <nvpair name="failure-timeout" value="2min" id="rsc-options-failure-timeout"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="director-a" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-master-lvs" name="master-lvs" value="100"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="lvs" class="ocf" provider="systole" type="ipvs">
            <lrm_rsc_op id="lvs_last_0" operation_key="lvs_promote_0" operation="promote" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="782c47e6dc8f0dee155fe7d9d6637b8a"/>
            <lrm_rsc_op id="lvs_monitor_5000" operation_key="lvs_monitor_5000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="4:-1:8:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:8;4:-1:8:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="4" rc-code="8" op-status="0" interval="5000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="2944f0effac74c4cb77777b6156a5299"/>
          </lrm_resource>
          <lrm_resource id="vip" class="ocf" provider="systole" type="IPaddr2">
            <lrm_rsc_op id="vip_last_0" operation_key="vip_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="3b7dc96c6b346d68dee3ff8c145dc406"/>
            <lrm_rsc_op id="vip_monitor_5000" operation_key="vip_monitor_5000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="3" rc-code="0" op-status="0" interval="5000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="5ab7f89998f16d69a07dad0b123b2534"/>
          </lrm_resource>
          <lrm_resource id="fence-director-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-a_last_0" operation_key="fence-director-a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f16bfea8ce38aadca3925ea05a0eda89"/>
          </lrm_resource>
          <lrm_resource id="fence-director-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-b_last_0" operation_key="fence-director-b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="e89b88cb2a2e11c57d0d25b5b38ce72e"/>
          </lrm_resource>
          <lrm_resource id="fence-web-1" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-1_last_0" operation_key="fence-web-1_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f4fa96f2f6098bb9040c21e70b8b1479"/>
            <lrm_rsc_op id="fence-web-1_monitor_60000" operation_key="fence-web-1_monitor_60000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="29e269b216d8d3b252988ed7095a8837"/>
          </lrm_resource>
          <lrm_resource id="fence-web-2" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-2_last_0" operation_key="fence-web-2_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="361682ac67e6c391ceaad7f70a27d30e"/>
          </lrm_resource>
          <lrm_resource id="fence-store-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-a_last_0" operation_key="fence-store-a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="077ae2801b5490e2db2ec6ea3416ef9b"/>
          </lrm_resource>
          <lrm_resource id="fence-store-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-b_last_0" operation_key="fence-store-b_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="d03dde3031a60f7df3daad264c9daf19"/>
            <lrm_rsc_op id="fence-store-b_monitor_60000" operation_key="fence-store-b_monitor_60000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-a" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="3f2a7d677f52bff0c99ba2e8e39585aa"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="director-b" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="status-2-master-lvs" name="master-lvs" value="50"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="lvs" class="ocf" provider="systole" type="ipvs">
            <lrm_rsc_op id="lvs_last_0" operation_key="lvs_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="782c47e6dc8f0dee155fe7d9d6637b8a"/>
            <lrm_rsc_op id="lvs_monitor_6000" operation_key="lvs_monitor_6000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="3" rc-code="0" op-status="0" interval="6000" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="2944f0effac74c4cb77777b6156a5299"/>
          </lrm_resource>
          <lrm_resource id="vip" class="ocf" provider="systole" type="IPaddr2">
            <lrm_rsc_op id="vip_last_0" operation_key="vip_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="3b7dc96c6b346d68dee3ff8c145dc406"/>
          </lrm_resource>
          <lrm_resource id="fence-director-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-a_last_0" operation_key="fence-director-a_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f16bfea8ce38aadca3925ea05a0eda89"/>
            <lrm_rsc_op id="fence-director-a_monitor_60000" operation_key="fence-director-a_monitor_60000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="fd639d6dcde174113392a7c80c3e3b84"/>
          </lrm_resource>
          <lrm_resource id="fence-director-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-b_last_0" operation_key="fence-director-b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="e89b88cb2a2e11c57d0d25b5b38ce72e"/>
          </lrm_resource>
          <lrm_resource id="fence-web-1" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-1_last_0" operation_key="fence-web-1_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f4fa96f2f6098bb9040c21e70b8b1479"/>
          </lrm_resource>
          <lrm_resource id="fence-web-2" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-2_last_0" operation_key="fence-web-2_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="361682ac67e6c391ceaad7f70a27d30e"/>
            <lrm_rsc_op id="fence-web-2_monitor_60000" operation_key="fence-web-2_monitor_60000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="8ff82345f52632b04972c1795360bfea"/>
          </lrm_resource>
          <lrm_resource id="fence-store-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-a_last_0" operation_key="fence-store-a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="077ae2801b5490e2db2ec6ea3416ef9b"/>
          </lrm_resource>
          <lrm_resource id="fence-store-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-b_last_0" operation_key="fence-store-b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="director-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="d03dde3031a60f7df3daad264c9daf19"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="web-1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="uploads" class="ocf" provider="systole" type="Filesystem">
            <lrm_rsc_op id="uploads_last_0" operation_key="uploads_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="05363afbf61e521ee888632ffb509d7d"/>
            <lrm_rsc_op id="uploads_monitor_20000" operation_key="uploads_monitor_20000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="3" rc-code="0" op-status="0" interval="20000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="5a8ec393e56b14c328e26bc025c52512"/>
          </lrm_resource>
          <lrm_resource id="php" class="ocf" provider="systole" type="php-fpm">
            <lrm_rsc_op id="php_last_0" operation_key="php_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="986da6f61d9ada397809cf83ef829bf9"/>
            <lrm_rsc_op id="php_monitor_5000" operation_key="php_monitor_5000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="3" rc-code="0" op-status="0" interval="5000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="de9deccd2013fe2f2a2b2f718d0f39d9"/>
          </lrm_resource>
          <lrm_resource id="wordpress" class="ocf" provider="systole" type="wordpress">
            <lrm_rsc_op id="wordpress_last_0" operation_key="wordpress_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="3dfe83f6f235a66c6499e4be4dcab56b"/>
            <lrm_rsc_op id="wordpress_monitor_20000" operation_key="wordpress_monitor_20000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="3" rc-code="0" op-status="0" interval="20000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="3a74e4103aec19d64a135af55b439ae3"/>
          </lrm_resource>
          <lrm_resource id="pictures" class="ocf" provider="systole" type="nginx">
            <lrm_rsc_op id="pictures_last_0" operation_key="pictures_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="bfd4550d71dd9d7c94f1356c425ce0c2"/>
            <lrm_rsc_op id="pictures_monitor_10000" operation_key="pictures_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="636b4e86bd774c48939d7c733d4b82b6"/>
          </lrm_resource>
          <lrm_resource id="nginx" class="ocf" provider="systole" type="nginx">
            <lrm_rsc_op id="nginx_last_0" operation_key="nginx_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f437cfa9af2554b5b6902b1a5b345b50"/>
            <lrm_rsc_op id="nginx_monitor_5000" operation_key="nginx_monitor_5000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="3" rc-code="0" op-status="0" interval="5000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="c10e6932d1f92c03779267b096d06f3a"/>
          </lrm_resource>
          <lrm_resource id="real" class="ocf" provider="systole" type="realserver">
            <lrm_rsc_op id="real_last_0" operation_key="real_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="715611aa6ad87c574d4527c361fe4223"/>
            <lrm_rsc_op id="real_monitor_10000" operation_key="real_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="96e82e91e11897290069e7d6bc80ec4c"/>
          </lrm_resource>
          <lrm_resource id="fence-director-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-a_last_0" operation_key="fence-director-a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f16bfea8ce38aadca3925ea05a0eda89"/>
          </lrm_resource>
          <lrm_resource id="fence-director-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-b_last_0" operation_key="fence-director-b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="e89b88cb2a2e11c57d0d25b5b38ce72e"/>
          </lrm_resource>
          <lrm_resource id="fence-web-1" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-1_last_0" operation_key="fence-web-1_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f4fa96f2f6098bb9040c21e70b8b1479"/>
          </lrm_resource>
          <lrm_resource id="fence-web-2" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-2_last_0" operation_key="fence-web-2_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="361682ac67e6c391ceaad7f70a27d30e"/>
          </lrm_resource>
          <lrm_resource id="fence-store-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-a_last_0" operation_key="fence-store-a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="077ae2801b5490e2db2ec6ea3416ef9b"/>
          </lrm_resource>
          <lrm_resource id="fence-store-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-b_last_0" operation_key="fence-store-b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-1" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="d03dde3031a60f7df3daad264c9daf19"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="4" uname="web-2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="4">
        <lrm_resources>
          <lrm_resource id="uploads" class="ocf" provider="systole" type="Filesystem">
            <lrm_rsc_op id="uploads_last_0" operation_key="uploads_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="05363afbf61e521ee888632ffb509d7d"/>
            <lrm_rsc_op id="uploads_monitor_20000" operation_key="uploads_monitor_20000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="3" rc-code="0" op-status="0" interval="20000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="5a8ec393e56b14c328e26bc025c52512"/>
          </lrm_resource>
          <lrm_resource id="php" class="ocf" provider="systole" type="php-fpm">
            <lrm_rsc_op id="php_last_0" operation_key="php_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="986da6f61d9ada397809cf83ef829bf9"/>
            <lrm_rsc_op id="php_monitor_5000" operation_key="php_monitor_5000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="3" rc-code="0" op-status="0" interval="5000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="de9deccd2013fe2f2a2b2f718d0f39d9"/>
          </lrm_resource>
          <lrm_resource id="wordpress" class="ocf" provider="systole" type="wordpress">
            <lrm_rsc_op id="wordpress_last_0" operation_key="wordpress_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="3dfe83f6f235a66c6499e4be4dcab56b"/>
            <lrm_rsc_op id="wordpress_monitor_20000" operation_key="wordpress_monitor_20000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="3" rc-code="0" op-status="0" interval="20000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="3a74e4103aec19d64a135af55b439ae3"/>
          </lrm_resource>
          <lrm_resource id="pictures" class="ocf" provider="systole" type="nginx">
            <lrm_rsc_op id="pictures_last_0" operation_key="pictures_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="bfd4550d71dd9d7c94f1356c425ce0c2"/>
            <lrm_rsc_op id="pictures_monitor_10000" operation_key="pictures_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="636b4e86bd774c48939d7c733d4b82b6"/>
          </lrm_resource>
          <lrm_resource id="nginx" class="ocf" provider="systole" type="nginx">
            <lrm_rsc_op id="nginx_last_0" operation_key="nginx_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f437cfa9af2554b5b6902b1a5b345b50"/>
            <lrm_rsc_op id="nginx_monitor_5000" operation_key="nginx_monitor_5000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="3" rc-code="0" op-status="0" interval="5000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="c10e6932d1f92c03779267b096d06f3a"/>
          </lrm_resource>
          <lrm_resource id="real" class="ocf" provider="systole" type="realserver">
            <lrm_rsc_op id="real_last_0" operation_key="real_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="715611aa6ad87c574d4527c361fe4223"/>
            <lrm_rsc_op id="real_monitor_10000" operation_key="real_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="96e82e91e11897290069e7d6bc80ec4c"/>
          </lrm_resource>
          <lrm_resource id="fence-director-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-a_last_0" operation_key="fence-director-a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f16bfea8ce38aadca3925ea05a0eda89"/>
          </lrm_resource>
          <lrm_resource id="fence-director-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-b_last_0" operation_key="fence-director-b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="e89b88cb2a2e11c57d0d25b5b38ce72e"/>
          </lrm_resource>
          <lrm_resource id="fence-web-1" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-1_last_0" operation_key="fence-web-1_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f4fa96f2f6098bb9040c21e70b8b1479"/>
          </lrm_resource>
          <lrm_resource id="fence-web-2" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-2_last_0" operation_key="fence-web-2_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="361682ac67e6c391ceaad7f70a27d30e"/>
          </lrm_resource>
          <lrm_resource id="fence-store-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-a_last_0" operation_key="fence-store-a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="077ae2801b5490e2db2ec6ea3416ef9b"/>
          </lrm_resource>
          <lrm_resource id="fence-store-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-b_last_0" operation_key="fence-store-b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="web-2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="d03dde3031a60f7df3daad264c9daf19"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="5" uname="store-a" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="5">
        <instance_attributes id="status-5">
          <nvpair id="status-5-master-disk" name="master-disk" value="10000"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="5">
        <lrm_resources>
          <lrm_resource id="disk" class="ocf" provider="linbit" type="drbd">
            <lrm_rsc_op id="disk_last_0" operation_key="disk_promote_0" operation="promote" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="5:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;5:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="660cda44720e3c3b8a72af04100f7c7f"/>
            <lrm_rsc_op id="disk_post_notify_running_0" operation_key="disk_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="660cda44720e3c3b8a72af04100f7c7f"/>
            <lrm_rsc_op id="disk_pre_notify_promote_0" operation_key="disk_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="4:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;4:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="660cda44720e3c3b8a72af04100f7c7f"/>
            <lrm_rsc_op id="disk_post_notify_promoted_0" operation_key="disk_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="6:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;6:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="6" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="660cda44720e3c3b8a72af04100f7c7f"/>
            <lrm_rsc_op id="disk_monitor_29000" operation_key="disk_monitor_29000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="7:-1:8:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:8;7:-1:8:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="7" rc-code="8" op-status="0" interval="29000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="556a7ac13969a593b80df25f7a35ef4e"/>
          </lrm_resource>
          <lrm_resource id="data" class="ocf" provider="systole" type="Filesystem">
            <lrm_rsc_op id="data_last_0" operation_key="data_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="d9fb48cc492ce648daa8646eb35c409b"/>
            <lrm_rsc_op id="data_monitor_10000" operation_key="data_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="79266124c436134add4b4a2269a8678c"/>
          </lrm_resource>
          <lrm_resource id="db" class="ocf" provider="systole" type="mysql">
            <lrm_rsc_op id="db_last_0" operation_key="db_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="7a4a4befeea0c88ecff320ae49999dd4"/>
            <lrm_rsc_op id="db_monitor_5000" operation_key="db_monitor_5000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="3" rc-code="0" op-status="0" interval="5000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="0e8d038afcb9b21abbd77f4defa1320b"/>
          </lrm_resource>
          <lrm_resource id="nfs" class="ocf" provider="systole" type="nfsserver">
            <lrm_rsc_op id="nfs_last_0" operation_key="nfs_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="e521414e3504b13c61d02afe752a5bbf"/>
            <lrm_rsc_op id="nfs_monitor_10000" operation_key="nfs_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="6acd912c7b74208c0a0dbcc584a4ff57"/>
          </lrm_resource>
          <lrm_resource id="export" class="ocf" provider="systole" type="exportfs">
            <lrm_rsc_op id="export_last_0" operation_key="export_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f78372d0aa5a635c9d362577545e1ca5"/>
            <lrm_rsc_op id="export_monitor_10000" operation_key="export_monitor_10000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="3" rc-code="0" op-status="0" interval="10000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="c6eca28955c97b1df162bff6fdfb3783"/>
          </lrm_resource>
          <lrm_resource id="store-ip" class="ocf" provider="systole" type="IPaddr2">
            <lrm_rsc_op id="store-ip_last_0" operation_key="store-ip_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="a52f2eb87ad9aa35fdeba99c98febeb7"/>
            <lrm_rsc_op id="store-ip_monitor_5000" operation_key="store-ip_monitor_5000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="3" rc-code="0" op-status="0" interval="5000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="7470c5c68076c05628b40232f5862779"/>
          </lrm_resource>
          <lrm_resource id="fence-director-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-a_last_0" operation_key="fence-director-a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f16bfea8ce38aadca3925ea05a0eda89"/>
          </lrm_resource>
          <lrm_resource id="fence-director-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-b_last_0" operation_key="fence-director-b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="e89b88cb2a2e11c57d0d25b5b38ce72e"/>
          </lrm_resource>
          <lrm_resource id="fence-web-1" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-1_last_0" operation_key="fence-web-1_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f4fa96f2f6098bb9040c21e70b8b1479"/>
          </lrm_resource>
          <lrm_resource id="fence-web-2" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-2_last_0" operation_key="fence-web-2_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="361682ac67e6c391ceaad7f70a27d30e"/>
          </lrm_resource>
          <lrm_resource id="fence-store-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-a_last_0" operation_key="fence-store-a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="077ae2801b5490e2db2ec6ea3416ef9b"/>
          </lrm_resource>
          <lrm_resource id="fence-store-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-b_last_0" operation_key="fence-store-b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-a" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="d03dde3031a60f7df3daad264c9daf19"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="6" uname="store-b" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="6">
        <instance_attributes id="status-6">
          <nvpair id="status-6-master-disk" name="master-disk" value="1000"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="6">
        <lrm_resources>
          <lrm_resource id="disk" class="ocf" provider="linbit" type="drbd">
            <lrm_rsc_op id="disk_last_0" operation_key="disk_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="660cda44720e3c3b8a72af04100f7c7f"/>
            <lrm_rsc_op id="disk_post_notify_running_0" operation_key="disk_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="3" rc-code="0" op-status="0" interval="0" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="660cda44720e3c3b8a72af04100f7c7f"/>
            <lrm_rsc_op id="disk_monitor_31000" operation_key="disk_monitor_31000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="4:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;4:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="4" rc-code="0" op-status="0" interval="31000" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="556a7ac13969a593b80df25f7a35ef4e"/>
            <lrm_rsc_op id="disk_pre_notify_promote_0" operation_key="disk_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="5:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;5:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="660cda44720e3c3b8a72af04100f7c7f"/>
            <lrm_rsc_op id="disk_post_notify_promoted_0" operation_key="disk_notify_0" operation="notify" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="6:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;6:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="6" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="660cda44720e3c3b8a72af04100f7c7f"/>
          </lrm_resource>
          <lrm_resource id="data" class="ocf" provider="systole" type="Filesystem">
            <lrm_rsc_op id="data_last_0" operation_key="data_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="d9fb48cc492ce648daa8646eb35c409b"/>
          </lrm_resource>
          <lrm_resource id="db" class="ocf" provider="systole" type="mysql">
            <lrm_rsc_op id="db_last_0" operation_key="db_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="7a4a4befeea0c88ecff320ae49999dd4"/>
          </lrm_resource>
          <lrm_resource id="nfs" class="ocf" provider="systole" type="nfsserver">
            <lrm_rsc_op id="nfs_last_0" operation_key="nfs_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="e521414e3504b13c61d02afe752a5bbf"/>
          </lrm_resource>
          <lrm_resource id="export" class="ocf" provider="systole" type="exportfs">
            <lrm_rsc_op id="export_last_0" operation_key="export_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="f78372d0aa5a635c9d362577545e1ca5"/>
          </lrm_resource>
          <lrm_resource id="store-ip" class="ocf" provider="systole" type="IPaddr2">
            <lrm_rsc_op id="store-ip_last_0" operation_key="store-ip_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041815" exec-time="0" queue-time="0" op-digest="a52f2eb87ad9aa35fdeba99c98febeb7"/>
          </lrm_resource>
          <lrm_resource id="fence-director-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-a_last_0" operation_key="fence-director-a_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f16bfea8ce38aadca3925ea05a0eda89"/>
          </lrm_resource>
          <lrm_resource id="fence-director-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-director-b_last_0" operation_key="fence-director-b_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="e89b88cb2a2e11c57d0d25b5b38ce72e"/>
            <lrm_rsc_op id="fence-director-b_monitor_60000" operation_key="fence-director-b_monitor_60000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="de82cf5794e549f3bac1e2b53caa94fb"/>
          </lrm_resource>
          <lrm_resource id="fence-web-1" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-1_last_0" operation_key="fence-web-1_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="f4fa96f2f6098bb9040c21e70b8b1479"/>
          </lrm_resource>
          <lrm_resource id="fence-web-2" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-web-2_last_0" operation_key="fence-web-2_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="361682ac67e6c391ceaad7f70a27d30e"/>
          </lrm_resource>
          <lrm_resource id="fence-store-a" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-a_last_0" operation_key="fence-store-a_start_0" operation="start" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;2:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="2" rc-code="0" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="077ae2801b5490e2db2ec6ea3416ef9b"/>
            <lrm_rsc_op id="fence-store-a_monitor_60000" operation_key="fence-store-a_monitor_60000" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:0;3:-1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="3" rc-code="0" op-status="0" interval="60000" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="45b7fe432a625d99412abad4c6f550ba"/>
          </lrm_resource>
          <lrm_resource id="fence-store-b" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-store-b_last_0" operation_key="fence-store-b_monitor_0" operation="monitor" crm-debug-origin="crm_simulate" crm_feature_set="3.16.1" transition-key="1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" transition-magic="0:7;1:-1:7:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx" exit-reason="" on_node="store-b" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1798041820" exec-time="0" queue-time="0" op-digest="d03dde3031a60f7df3daad264c9daf19"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
