# Alert rules for Prometheus. Load them with rule_files; see docs/monitoring.md.
# "critical" needs attention now, and "warning" needs attention today.
#
# Every node reports on the whole cluster, so the rules combine the reports of all nodes. The name of the
# cluster comes from systole_info, which keeps several clusters in one Prometheus apart.
groups:
  - name: systole
    rules:
      # One alert for each problem that is being retried or needs an administrator. A recovery in progress gets time to finish.
      - alert: ClusterProblem
        expr: max by (cluster, id, kind, severity) (systole_problem{handling=~"retrying|needs-person"} * on (instance) group_left (cluster) systole_info)
        for: 15s
        annotations: &problem
          summary: >-
            {{ with printf "systole_problem_info{id=%q} * on (instance) group_left systole_info{cluster=%q}" $labels.id $labels.cluster | query }}{{ . | first | label "summary" }}{{ end }}
          remedy: >-
            {{ with printf "systole_problem_info{id=%q} * on (instance) group_left systole_info{cluster=%q}" $labels.id $labels.cluster | query }}{{ . | first | label "details" }}{{ end }}

      - alert: ClusterRecoveryIsSlow
        expr: max by (cluster, id, kind, severity) (systole_problem{handling="recovering"} * on (instance) group_left (cluster) systole_info)
        for: 2m
        annotations: *problem

      - alert: ClusterChangeForgotten
        expr: max by (cluster, id, kind, severity) (systole_problem{kind="moved"} * on (instance) group_left (cluster) systole_info)
        for: 4h
        annotations: *problem

      - alert: ClusterWithoutQuorum
        expr: max by (cluster) (ha_cluster_corosync_quorate * on (instance) group_left (cluster) systole_info) == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has no quorum: nothing is started or moved"
          remedy: "Bring back a majority of the voters. crm cluster status lists them."

      - alert: ClusterNodeLost
        expr: max by (cluster, node) (ha_cluster_pacemaker_nodes{status="online"} * on (instance) group_left (cluster) systole_info) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is offline, so the cluster has less redundancy"
          remedy: "crm history events --node {{ $labels.node }} shows what happened."

      - alert: ClusterNodeUnclean
        expr: max by (cluster, node) (ha_cluster_pacemaker_nodes{status="unclean"} * on (instance) group_left (cluster) systole_info) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node }} is not known to be off, so its resources cannot fail over"
          remedy: "Check that fencing works. If you are sure that the machine is off, run: stonith_admin --confirm {{ $labels.node }}"

      - alert: ClusterResourceFailed
        expr: max by (cluster, resource, node) (ha_cluster_pacemaker_resources{status=~"failed|blocked"} * on (instance) group_left (cluster) systole_info) == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "Resource {{ $labels.resource }} has failed on {{ $labels.node }} and does not recover by itself"
          remedy: "crm explain {{ $labels.resource }} shows why, and what to do."

      # An infinite fail count means that the cluster has stopped trying, which ClusterProblem reports.
      # The limit means three failures in an hour: increase() makes a little more than 2 out of two.
      - alert: ClusterResourceKeepsFailing
        expr: >-
          max by (cluster, resource, node) (
            (increase(ha_cluster_pacemaker_fail_count[1h]) and 2 < ha_cluster_pacemaker_fail_count < +Inf)
            * on (instance) group_left (cluster) systole_info) > 2.5
        labels: {severity: warning}
        annotations:
          summary: "Resource {{ $labels.resource }} keeps failing on {{ $labels.node }}"
          remedy: "crm history events --resource {{ $labels.resource }} shows the failures."

      - alert: ClusterWithoutFencing
        expr: max by (cluster) (ha_cluster_pacemaker_stonith_enabled * on (instance) group_left (cluster) systole_info) == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Fencing is off: a node that hangs can delay a recovery or damage shared data"

      - alert: ClusterInMaintenance
        expr: max by (cluster) (ha_cluster_pacemaker_maintenance_mode_enabled * on (instance) group_left (cluster) systole_info) == 1
        for: 4h
        labels: {severity: warning}
        annotations:
          summary: "The cluster has been in maintenance for four hours: failures are not recovered"

      - alert: RealServerDown
        expr: systole_real_server_up == 0 and on (instance, resource) systole_director_active == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Real server {{ $labels.server }} of {{ $labels.service }} fails its checks"
          remedy: "crm lvs status shows why the check failed."

      - alert: VirtualServiceWithoutQuorum
        expr: systole_virtual_service_quorum == 0 and on (instance, resource) systole_director_active == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "Virtual service {{ $labels.service }} has too few real servers"

      - alert: ClusterDiskSlow
        expr: systole_fsync_seconds > 0.05 or systole_write_stall_seconds > 0.2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk that holds /var/lib/systole on {{ $labels.instance }} is slow: the DC may lose its lease"
          remedy: "crm cluster timing shows the smallest detect-within that this machine supports."

      - alert: ClusterCertificateEnds
        expr: min by (cluster, node) (systole_certificate_end_timestamp_seconds * on (instance) group_left (cluster) systole_info) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.node }} expires within two weeks"

      - alert: ClusterDaemonDown
        expr: up{job="systole"} == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "systoled on {{ $labels.instance }} does not answer"
