# Tests of the alert rules, for "promtool test rules". Two clusters share the server, and both have a node named a.
rule_files: [../alerts.yml]
evaluation_interval: 15s
tests:
  - name: a resource that runs nowhere fires for as long as that lasts, in its own cluster
    interval: 1m
    input_series:
      - {series: 'systole_info{instance="s1", cluster="shop", node="a"}', values: 1x200}
      - {series: 'systole_info{instance="s2", cluster="shop", node="b"}', values: 1x200}
      - {series: 'systole_info{instance="w1", cluster="wiki", node="a"}', values: 1x200}
      - {series: 'systole_problem{instance="s1", id="down:www", kind="down", severity="critical", handling="needs-person"}', values: 1x180 stale}
      - {series: 'systole_problem{instance="s2", id="down:www", kind="down", severity="critical", handling="needs-person"}', values: 1x180 stale}
      - {series: 'systole_problem_info{instance="s1", id="down:www", summary="www runs nowhere", details="Fix it."}', values: 1x180 stale}
      - {series: 'systole_problem{instance="w1", id="down:www", kind="down", severity="critical", handling="recovering"}', values: 1x1 stale}
      - {series: 'systole_problem_info{instance="w1", id="down:www", summary="another www", details="Wait."}', values: 1x1 stale}
      - {series: 'ha_cluster_pacemaker_fail_count{instance="s1", node="a", resource="www"}', values: 0 Inf Inf Inf 0x20}
    alert_rule_test:
      - alertname: ClusterProblem
        eval_time: 1m
        exp_alerts: &down
          - exp_labels: {cluster: shop, id: "down:www", kind: down, severity: critical}
            exp_annotations: {summary: www runs nowhere, remedy: Fix it.}
      - {alertname: ClusterProblem, eval_time: 179m, exp_alerts: *down}
      - {alertname: ClusterProblem, eval_time: 182m}
      - {alertname: ClusterRecoveryIsSlow, eval_time: 3m}
      - {alertname: ClusterResourceKeepsFailing, eval_time: 6m}

  - name: a healthy cluster hides nothing of another one
    interval: 1m
    input_series:
      - {series: 'systole_info{instance="s1", cluster="shop", node="b"}', values: 1x300}
      - {series: 'systole_info{instance="w1", cluster="wiki", node="a"}', values: 1x300}
      - {series: 'ha_cluster_pacemaker_nodes{instance="s1", node="a", status="online"}', values: 0x300}
      - {series: 'ha_cluster_pacemaker_nodes{instance="w1", node="a", status="online"}', values: 1x300}
      - {series: 'ha_cluster_pacemaker_stonith_enabled{instance="s1"}', values: 0x300}
      - {series: 'ha_cluster_pacemaker_stonith_enabled{instance="w1"}', values: 1x300}
      - {series: 'ha_cluster_corosync_quorate{instance="s1"}', values: 0x300}
      - {series: 'ha_cluster_corosync_quorate{instance="w1"}', values: 1x300}
      - {series: 'ha_cluster_pacemaker_fail_count{instance="w1", node="a", resource="db"}', values: 0+1x10 0x290}
      - {series: 'systole_problem{instance="w1", id="moved:db", kind="moved", severity="warning", handling="deliberate"}', values: 1x300}
      - {series: 'systole_problem_info{instance="w1", id="moved:db", summary="The move of db has not been cleared", details="Clear it."}', values: 1x300}
    alert_rule_test:
      - alertname: ClusterNodeLost
        eval_time: 2m
        exp_alerts:
          - exp_labels: {cluster: shop, node: a, severity: warning}
            exp_annotations: {summary: "Node a is offline, so the cluster has less redundancy", remedy: crm history events --node a shows what happened.}
      - alertname: ClusterWithoutFencing
        eval_time: 61m
        exp_alerts:
          - exp_labels: {cluster: shop, severity: warning}
            exp_annotations: {summary: "Fencing is off: a node that hangs can delay a recovery or damage shared data"}
      - alertname: ClusterWithoutQuorum
        eval_time: 1m
        exp_alerts:
          - exp_labels: {cluster: shop, severity: critical}
            exp_annotations: {summary: "Cluster shop has no quorum: nothing is started or moved", remedy: Bring back a majority of the voters. crm cluster status lists them.}
      - alertname: ClusterResourceKeepsFailing
        eval_time: 9m
        exp_alerts:
          - exp_labels: {cluster: wiki, node: a, resource: db, severity: warning}
            exp_annotations: {summary: Resource db keeps failing on a, remedy: crm history events --resource db shows the failures.}
      - {alertname: ClusterResourceKeepsFailing, eval_time: 12m}
      - {alertname: ClusterChangeForgotten, eval_time: 3h}
      - alertname: ClusterChangeForgotten
        eval_time: 5h
        exp_alerts:
          - exp_labels: {cluster: wiki, id: "moved:db", kind: moved, severity: warning}
            exp_annotations: {summary: The move of db has not been cleared, remedy: Clear it.}

  - name: two failures that have healed page nobody, whatever the fail count was before
    interval: 1m
    input_series:
      - {series: 'systole_info{instance="s1", cluster="shop", node="a"}', values: 1x120}
      - {series: 'ha_cluster_pacemaker_fail_count{instance="s1", node="a", resource="www"}', values: _x30 5x30 6x10 7x40}
    alert_rule_test:
      - {alertname: ClusterResourceKeepsFailing, eval_time: 80m}
