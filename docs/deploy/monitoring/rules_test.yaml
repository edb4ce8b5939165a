# Run with: promtool test rules rules_test.yaml
# Each check lists the firing series of one alert at one time. a, b and c are clusters, and a1 is a node of a. "1x4" is five samples of 1.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: LeaseholdUnavailable fires without a majority, and when no node responds
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", cluster="a", instance="a1"}', values: '1x20'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x4 0x4 1x9'}
      - {series: 'up{job="leasehold", cluster="b", instance="b1"}', values: '1x4 0x15'}
      - {series: 'leasehold_ready{job="leasehold", cluster="b", instance="b1"}', values: '1x4 stale'}
      - {series: 'up{job="leasehold", cluster="c", instance="c1"}', values: '1x20'}
      - {series: 'leasehold_ready{job="leasehold", cluster="c", instance="c1"}', values: '1x20'}
      - {series: 'up{job="leasehold", cluster="c", instance="c2"}', values: '1x20'}
      - {series: 'leasehold_ready{job="leasehold", cluster="c", instance="c2"}', values: '0x20'}
    promql_expr_test:
      - expr: &Unavailable sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdUnavailable"})
        eval_time: 5m
        exp_samples: []
      - expr: *Unavailable
        eval_time: 6m
        exp_samples: [{labels: '{cluster="a"}', value: 1}, {labels: '{cluster="b"}', value: 1}]
      - expr: *Unavailable
        eval_time: 11m
        exp_samples: [{labels: '{cluster="b"}', value: 1}]

  - name: LeaseholdUnavailable keeps namespaces apart
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", cluster="a", instance="a1", namespace="x"}', values: '1x5'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1", namespace="x"}', values: '0x5'}
      - {series: 'up{job="leasehold", cluster="a", instance="a1", namespace="y"}', values: '1x5'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1", namespace="y"}', values: '1x5'}
    promql_expr_test:
      - expr: *Unavailable
        eval_time: 2m
        exp_samples: [{labels: '{cluster="a", namespace="x"}', value: 1}]

  - name: LeaseholdClusterVanished fires when all pods are gone, not when they are replaced
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", cluster="a", instance="a1"}', values: '1x4 stale'}
      - {series: 'up{job="leasehold", cluster="b", instance="b1"}', values: '1x4 stale'}
      - {series: 'up{job="leasehold", cluster="b", instance="b2"}', values: '_x6 1x70'}
    promql_expr_test:
      - expr: &ClusterVanished sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdClusterVanished"})
        eval_time: 6m
        exp_samples: []
      - expr: *ClusterVanished
        eval_time: 7m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]
      - expr: *ClusterVanished
        eval_time: 70m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]

  - name: LeaseholdDifferentClusters fires until an old node has rejoined, not when all nodes change their cluster
    interval: 1m
    input_series:
      - {series: 'leasehold_cluster_info{job="leasehold", cluster="a", instance="a1", cluster_id="new"}', values: '1x15'}
      - {series: 'leasehold_cluster_info{job="leasehold", cluster="a", instance="a2", cluster_id="old"}', values: '_x5 1x4 stale'}
      - {series: 'leasehold_cluster_info{job="leasehold", cluster="a", instance="a2", cluster_id="new"}', values: '_x10 1x5'}
      - {series: 'leasehold_cluster_info{job="leasehold", cluster="b", instance="b1", cluster_id="x"}', values: '1x4 stale'}
      - {series: 'leasehold_cluster_info{job="leasehold", cluster="b", instance="b1", cluster_id="y"}', values: '_x5 1x10'}
    promql_expr_test:
      - expr: &DifferentClusters sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdDifferentClusters"})
        eval_time: 5m
        exp_samples: []
      - expr: *DifferentClusters
        eval_time: 6m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]
      - expr: *DifferentClusters
        eval_time: 11m
        exp_samples: []

  - name: LeaseholdDifferentClusters names a former host that serves and is not scraped
    interval: 1m
    input_series:
      - {series: 'leasehold_former_member_serving{job="leasehold", cluster="a", instance="a4", address="host1:7543"}', values: '_x5 1x4 stale'}
      - {series: 'leasehold_former_member_serving{job="leasehold", cluster="a", instance="a5", address="host1:7543"}', values: '_x5 1x4 stale'}
    alert_rule_test:
      - alertname: LeaseholdDifferentClusters
        eval_time: 6m
        exp_alerts:
          - exp_labels: {cluster: a, address: 'host1:7543', severity: critical}
            exp_annotations:
              summary: The nodes belong to different clusters.
              description: The nodes of cluster a report another cluster at the former member host1:7543. A Lease may have two holders.
              runbook_url: https://github.com/leasehold/leasehold/blob/main/docs/operations/alerts.md#leaseholddifferentclusters
      - alertname: LeaseholdDifferentClusters
        eval_time: 11m

  - name: LeaseholdLogConflict fires even if only one side reports it
    interval: 1m
    input_series:
      - {series: 'leasehold_log_conflicts{job="leasehold", cluster="a", instance="a1"}', values: '0x15'}
      - {series: 'leasehold_log_conflicts{job="leasehold", cluster="a", instance="a2"}', values: '0x4 1x4 0x5'}
      - {series: 'leasehold_log_conflicts{job="leasehold", cluster="b", instance="b1"}', values: '0x15'}
    promql_expr_test:
      - expr: &LogConflict sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdLogConflict"})
        eval_time: 5m
        exp_samples: []
      - expr: *LogConflict
        eval_time: 6m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]
      - expr: *LogConflict
        eval_time: 11m
        exp_samples: []

  - name: LeaseholdNotScraped fires until the job has a target
    interval: 1m
    input_series:
      - {series: 'up{cluster="a", instance="a1", job="other"}', values: '1x20'}
      - {series: 'up{job="leasehold", cluster="a", instance="a1"}', values: '_x12 1x8'}
    promql_expr_test:
      - expr: &NotScraped sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdNotScraped"})
        eval_time: 9m
        exp_samples: []
      - expr: *NotScraped
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: *NotScraped
        eval_time: 13m
        exp_samples: []

  - name: LeaseholdQuorumAtRisk counts neither a vanished voter nor a non-voter
    interval: 1m
    input_series:
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x30'}
      - {series: 'leasehold_is_voter{job="leasehold", cluster="a", instance="a1"}', values: '1x30'}
      - {series: 'leasehold_voters{job="leasehold", cluster="a", instance="a1"}', values: '3x30'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a2"}', values: '1x30'}
      - {series: 'leasehold_is_voter{job="leasehold", cluster="a", instance="a2"}', values: '1x30'}
      - {series: 'leasehold_voters{job="leasehold", cluster="a", instance="a2"}', values: '3x30'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a3"}', values: '1x4 stale'}
      - {series: 'leasehold_is_voter{job="leasehold", cluster="a", instance="a3"}', values: '1x4 stale'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a4"}', values: '1x30'}
      - {series: 'leasehold_is_voter{job="leasehold", cluster="a", instance="a4"}', values: '0x30'}
      - {series: 'leasehold_voters{job="leasehold", cluster="a", instance="a4"}', values: '3x30'}
      - {series: 'leasehold_ready{job="leasehold", cluster="b", instance="b1"}', values: '1x30'}
      - {series: 'leasehold_is_voter{job="leasehold", cluster="b", instance="b1"}', values: '1x30'}
      - {series: 'leasehold_voters{job="leasehold", cluster="b", instance="b1"}', values: '1x30'}
    promql_expr_test:
      - expr: &QuorumAtRisk sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdQuorumAtRisk"})
        eval_time: 19m
        exp_samples: []
      - expr: *QuorumAtRisk
        eval_time: 20m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]

  - name: LeaseholdQuorumAtRisk fires for three ready voters of five, not for four
    interval: 1m
    input_series:
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x30'}
      - {series: 'leasehold_is_voter{job="leasehold", cluster="a", instance="a1"}', values: '1x30'}
      - {series: 'leasehold_voters{job="leasehold", cluster="a", instance="a1"}', values: '5x30'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a2"}', values: '1x30'}
      - {series: 'leasehold_is_voter{job="leasehold", cluster="a", instance="a2"}', values: '1x30'}
      - {series: 'leasehold_voters{job="leasehold", cluster="a", instance="a2"}', values: '5x30'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a3"}', values: '1x30'}
      - {series: 'leasehold_is_voter{job="leasehold", cluster="a", instance="a3"}', values: '1x30'}
      - {series: 'leasehold_voters{job="leasehold", cluster="a", instance="a3"}', values: '5x30'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a4"}', values: '1x4 0x25'}
      - {series: 'leasehold_is_voter{job="leasehold", cluster="a", instance="a4"}', values: '1x30'}
      - {series: 'leasehold_voters{job="leasehold", cluster="a", instance="a4"}', values: '5x30'}
    promql_expr_test:
      - expr: *QuorumAtRisk
        eval_time: 19m
        exp_samples: []
      - expr: *QuorumAtRisk
        eval_time: 20m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]

  - name: LeaseholdMemberMissing fires when a pod vanishes, until it returns at another address
    interval: 1m
    input_series:
      - {series: 'leasehold_members{job="leasehold", cluster="a", instance="a1"}', values: '3x20'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x20'}
      - {series: 'up{job="leasehold", cluster="a", instance="a1"}', values: '1x20'}
      - {series: 'up{job="leasehold", cluster="a", instance="a2"}', values: '1x20'}
      - {series: 'up{job="leasehold", cluster="a", instance="a3"}', values: '1x4 stale'}
      - {series: 'up{job="leasehold", cluster="a", instance="a4"}', values: '_x12 1x8'}
      - {series: 'up{job="leasehold", cluster="b", instance="b1"}', values: '1x20'}
    promql_expr_test:
      - expr: &MemberMissing sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdMemberMissing"})
        eval_time: 9m
        exp_samples: []
      - expr: *MemberMissing
        eval_time: 10m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]
      - expr: *MemberMissing
        eval_time: 13m
        exp_samples: []

  - name: LeaseholdMemberMissing is silent after a removal that one node has missed
    interval: 1m
    input_series:
      - {series: 'leasehold_members{job="leasehold", cluster="a", instance="a1"}', values: '4x4 3x15'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x20'}
      - {series: 'leasehold_members{job="leasehold", cluster="a", instance="a2"}', values: '4x20'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a2"}', values: '0x20'}
      - {series: 'up{job="leasehold", cluster="a", instance="a1"}', values: '1x20'}
      - {series: 'up{job="leasehold", cluster="a", instance="a2"}', values: '1x20'}
      - {series: 'up{job="leasehold", cluster="a", instance="a3"}', values: '1x20'}
      - {series: 'up{job="leasehold", cluster="a", instance="a4"}', values: '1x4 stale'}
    promql_expr_test:
      - expr: *MemberMissing
        eval_time: 15m
        exp_samples: []

  - name: LeaseholdNodeDown ignores other jobs
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", cluster="a", instance="a1"}', values: '1x4 0x7 1x3'}
      - {series: 'up{job="leasehold", cluster="a", instance="a2"}', values: '1x15'}
      - {series: 'up{cluster="a", instance="a3", job="other"}', values: '0x20'}
    promql_expr_test:
      - expr: &NodeDown sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdNodeDown"})
        eval_time: 9m
        exp_samples: []
      - expr: *NodeDown
        eval_time: 10m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]
      - expr: *NodeDown
        eval_time: 14m
        exp_samples: []

  - name: LeaseholdNodeNotReady fires for the node that is cut off
    interval: 1m
    input_series:
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x4 0x7 1x3'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a2"}', values: '1x15'}
    promql_expr_test:
      - expr: &NodeNotReady sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdNodeNotReady"})
        eval_time: 9m
        exp_samples: []
      - expr: *NodeNotReady
        eval_time: 10m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]
      - expr: *NodeNotReady
        eval_time: 14m
        exp_samples: []

  - name: LeaseholdNodeRestarting ignores a single restart
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="leasehold", cluster="a", instance="a1"}', values: '0+60x4 240x40'}
      - {series: 'process_start_time_seconds{job="leasehold", cluster="a", instance="a2"}', values: '0 60x44'}
    promql_expr_test:
      - expr: &NodeRestarting sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdNodeRestarting"})
        eval_time: 4m
        exp_samples: []
      - expr: *NodeRestarting
        eval_time: 5m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]
      - expr: *NodeRestarting
        eval_time: 40m
        exp_samples: []

  - name: LeaseholdFrequentElections ignores a rolling restart and a node that joins
    interval: 1m
    input_series:
      - {series: 'leasehold_raft_term{job="leasehold", cluster="a", instance="a1"}', values: '1+1x12 13x20'}
      - {series: 'leasehold_raft_term{job="leasehold", cluster="b", instance="b1"}', values: '50+1x5 55x30'}
      - {series: 'leasehold_raft_term{job="leasehold", cluster="b", instance="b2"}', values: '0x5 55x30'}
    promql_expr_test:
      - expr: &FrequentElections sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdFrequentElections"})
        eval_time: 10m
        exp_samples: []
      - expr: *FrequentElections
        eval_time: 11m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]
      - expr: *FrequentElections
        eval_time: 30m
        exp_samples: []

  - name: LeaseholdRequestsFailing ignores conflicts and health checks
    interval: 1m
    input_series:
      - {series: 'apiserver_request_total{job="leasehold", cluster="a", instance="a1", resource="leases", code="200"}', values: '0+90x20'}
      - {series: 'apiserver_request_total{job="leasehold", cluster="a", instance="a1", resource="leases", code="504"}', values: '0+10x20'}
      - {series: 'apiserver_request_total{job="leasehold", cluster="b", instance="b1", resource="leases", code="409"}', values: '0+9000x20'}
      - {series: 'apiserver_request_total{job="leasehold", cluster="b", instance="b1", resource="leases", code="504"}', values: '0+10x20'}
      - {series: 'apiserver_request_total{job="leasehold", cluster="b", instance="b1", code="500"}', values: '0+9000x20'}
    promql_expr_test:
      - expr: &RequestsFailing sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdRequestsFailing"})
        eval_time: 5m
        exp_samples: []
      - expr: *RequestsFailing
        eval_time: 7m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]

  - name: LeaseholdEtcdRequestsFailing ignores watches that end
    interval: 1m
    input_series:
      - {series: 'leasehold_etcd_requests_total{job="leasehold", cluster="a", instance="a1", method="Txn", code="OK"}', values: '0+90x20'}
      - {series: 'leasehold_etcd_requests_total{job="leasehold", cluster="a", instance="a1", method="Txn", code="Unavailable"}', values: '0+10x20'}
      - {series: 'leasehold_etcd_requests_total{job="leasehold", cluster="b", instance="b1", method="Txn", code="OK"}', values: '0+900x20'}
      - {series: 'leasehold_etcd_requests_total{job="leasehold", cluster="b", instance="b1", method="Watch", code="Unavailable"}', values: '0+900x20'}
    promql_expr_test:
      - expr: &EtcdRequestsFailing sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdEtcdRequestsFailing"})
        eval_time: 5m
        exp_samples: []
      - expr: *EtcdRequestsFailing
        eval_time: 7m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]

  - name: LeaseholdReviewsFailing names the node, and ignores one that sends no reviews
    interval: 1m
    input_series:
      - {series: 'leasehold_authorization_reviews_total{job="leasehold", cluster="a", instance="a1", result="answered"}', values: '0+90x20'}
      - {series: 'leasehold_authorization_reviews_total{job="leasehold", cluster="a", instance="a1", result="failed"}', values: '0+10x20'}
      - {series: 'leasehold_authorization_reviews_total{job="leasehold", cluster="a", instance="a2", result="answered"}', values: '0+900x20'}
      - {series: 'leasehold_authorization_reviews_total{job="leasehold", cluster="a", instance="a2", result="failed"}', values: '0+1x20'}
      - {series: 'leasehold_authorization_reviews_total{job="leasehold", cluster="b", instance="b1", result="answered"}', values: '0x20'}
      - {series: 'leasehold_authorization_reviews_total{job="leasehold", cluster="b", instance="b1", result="failed"}', values: '0x20'}
    promql_expr_test:
      - expr: &ReviewsFailing sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdReviewsFailing"})
        eval_time: 5m
        exp_samples: []
      - expr: *ReviewsFailing
        eval_time: 7m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]

  - name: LeaseholdEtcdHandshakesFailing ignores the API port and a single failure
    interval: 1m
    input_series:
      - {series: 'leasehold_tls_handshake_failures_total{job="leasehold", cluster="a", instance="a1", port="etcd"}', values: '0+1x20'}
      - {series: 'leasehold_tls_handshake_failures_total{job="leasehold", cluster="a", instance="a2", port="etcd"}', values: '0 1x20'}
      - {series: 'leasehold_tls_handshake_failures_total{job="leasehold", cluster="a", instance="a3", port="api"}', values: '0+9x20'}
    promql_expr_test:
      - expr: &EtcdHandshakesFailing sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdEtcdHandshakesFailing"})
        eval_time: 9m
        exp_samples: []
      - expr: *EtcdHandshakesFailing
        eval_time: 12m
        exp_samples: [{labels: '{cluster="a", instance="a1", port="etcd"}', value: 1}]

  - name: LeaseholdMoveAlarm fires for an alarm, and for direct writes that a former leader saw
    interval: 1m
    input_series:
      - {series: 'leasehold_move_alarm{job="leasehold", cluster="a", instance="a1", cause="gate"}', values: '0 0 1x10'}
      - {series: 'leasehold_move_alarm{job="leasehold", cluster="b", instance="b1", cause="direct-write"}', values: '0x12'}
      - {series: 'leasehold_move_direct_writes_total{job="leasehold", cluster="b", instance="b1"}', values: '0 0 3x10'}
    promql_expr_test:
      - expr: &MoveAlarm sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdMoveAlarm"})
        eval_time: 1m
        exp_samples: []
      - expr: *MoveAlarm
        eval_time: 3m
        exp_samples: [{labels: '{cluster="a", cause="gate"}', value: 1}, {labels: '{cluster="b", cause="direct-write"}', value: 1}]
      - expr: *MoveAlarm
        eval_time: 10m
        exp_samples: [{labels: '{cluster="a", cause="gate"}', value: 1}]

  - name: LeaseholdKubeAPIServerSilent fires for a host that stays silent, and not for a restart
    interval: 30s
    input_series:
      - {series: 'leasehold_kube_apiserver_lease_age_seconds{job="leasehold", cluster="a", instance="a1", host="h1", lease="l1"}', values: '5+30x12'}
      - {series: 'leasehold_kube_apiserver_lease_age_seconds{job="leasehold", cluster="a", instance="a1", host="h2", lease="l2"}', values: '5 35 65 95 5x8'}
      - {series: 'leasehold_kube_apiserver_lease_age_seconds{job="leasehold", cluster="a", instance="a1", host="collected", lease="l3"}', values: '3600 stale'}
      - {series: 'leasehold_kube_apiserver_lease_age_seconds{job="leasehold", cluster="a", instance="a1", host="fixed", lease="l4"}', values: '3600 stale'}
      - {series: 'leasehold_kube_apiserver_lease_age_seconds{job="leasehold", cluster="a", instance="a2", host="fixed", lease="l4"}', values: '_ 5x11'}
      - {series: 'leasehold_kube_apiserver_lease_age_seconds{job="leasehold", cluster="a", instance="a1", host="retired", lease="l5"}', values: '300 stale'}
    promql_expr_test:
      - expr: &KubeAPIServerSilent sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdKubeAPIServerSilent"})
        eval_time: 1m
        exp_samples: []
      - expr: *KubeAPIServerSilent
        eval_time: 4m
        exp_samples: [{labels: '{cluster="a", host="h1"}', value: 1}, {labels: '{cluster="a", host="collected"}', value: 1}]

  - name: LeaseholdWritesSlow watches both ports and ignores lists
    interval: 1m
    input_series:
      - {series: 'apiserver_request_duration_seconds_bucket{job="leasehold", cluster="a", instance="a1", resource="leases", verb="PUT", le="0.5"}', values: '0+980x20'}
      - {series: 'apiserver_request_duration_seconds_bucket{job="leasehold", cluster="a", instance="a1", resource="leases", verb="PUT", le="1"}', values: '0+1000x20'}
      - {series: 'apiserver_request_duration_seconds_bucket{job="leasehold", cluster="a", instance="a1", resource="leases", verb="PUT", le="+Inf"}', values: '0+1000x20'}
      - {series: 'apiserver_request_duration_seconds_bucket{job="leasehold", cluster="b", instance="b1", resource="leases", verb="PUT", le="0.5"}', values: '0+995x20'}
      - {series: 'apiserver_request_duration_seconds_bucket{job="leasehold", cluster="b", instance="b1", resource="leases", verb="PUT", le="1"}', values: '0+1000x20'}
      - {series: 'apiserver_request_duration_seconds_bucket{job="leasehold", cluster="b", instance="b1", resource="leases", verb="PUT", le="+Inf"}', values: '0+1000x20'}
      - {series: 'apiserver_request_duration_seconds_bucket{job="leasehold", cluster="b", instance="b1", resource="leases", verb="LIST", le="0.5"}', values: '0+0x20'}
      - {series: 'apiserver_request_duration_seconds_bucket{job="leasehold", cluster="b", instance="b1", resource="leases", verb="LIST", le="1"}', values: '0+1000x20'}
      - {series: 'apiserver_request_duration_seconds_bucket{job="leasehold", cluster="b", instance="b1", resource="leases", verb="LIST", le="+Inf"}', values: '0+1000x20'}
      - {series: 'leasehold_etcd_request_duration_seconds_bucket{job="leasehold", cluster="c", instance="c1", method="Txn", le="0.512"}', values: '0+980x20'}
      - {series: 'leasehold_etcd_request_duration_seconds_bucket{job="leasehold", cluster="c", instance="c1", method="Txn", le="1.024"}', values: '0+1000x20'}
      - {series: 'leasehold_etcd_request_duration_seconds_bucket{job="leasehold", cluster="c", instance="c1", method="Txn", le="+Inf"}', values: '0+1000x20'}
    promql_expr_test:
      - expr: &WritesSlow sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdWritesSlow"})
        eval_time: 10m
        exp_samples: []
      - expr: *WritesSlow
        eval_time: 12m
        exp_samples: [{labels: '{cluster="a"}', value: 1}, {labels: '{cluster="c"}', value: 1}]

  - name: LeaseholdWatchesLate fires while a watch lags
    interval: 1m
    input_series:
      - {series: 'leasehold_watches_late{job="leasehold", cluster="a", instance="a1"}', values: '0x4 1x12 0x3'}
      - {series: 'leasehold_watches_late{job="leasehold", cluster="a", instance="a2"}', values: '0x20'}
    promql_expr_test:
      - expr: &WatchesLate sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdWatchesLate"})
        eval_time: 14m
        exp_samples: []
      - expr: *WatchesLate
        eval_time: 15m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]
      - expr: *WatchesLate
        eval_time: 19m
        exp_samples: []

  - name: LeaseholdConnectionsNearLimit fires before the limit is reached, and when the heap is full
    interval: 1m
    input_series:
      - {series: 'leasehold_connections{job="leasehold", cluster="a", instance="a1"}', values: '700x4 760x12 700x3'}
      - {series: 'leasehold_connections{job="leasehold", cluster="a", instance="a2"}', values: '700x20'}
      - {series: 'leasehold_connections{job="leasehold", cluster="a", instance="a3"}', values: '700x20'}
      - {series: 'leasehold_connections{job="leasehold", cluster="a", instance="a4"}', values: '700x20'}
      - {series: 'leasehold_connections_limit{job="leasehold", cluster="a", instance="a1"}', values: '1024x20'}
      - {series: 'leasehold_connections_limit{job="leasehold", cluster="a", instance="a2"}', values: '1024x20'}
      - {series: 'leasehold_connections_limit{job="leasehold", cluster="a", instance="a3"}', values: '1024x20'}
      - {series: 'leasehold_connections_limit{job="leasehold", cluster="a", instance="a4"}', values: '1024x20'}
      - {series: 'leasehold_connections_over_limit_total{job="leasehold", cluster="a", instance="a2"}', values: '0x4 1+1x15'}
      - {series: 'leasehold_connections_evicted_total{job="leasehold", cluster="a", instance="a3"}', values: '0x4 1+1x15'}
      - {series: 'leasehold_connections_over_limit_total{job="leasehold", cluster="a", instance="a4"}', values: '0x4 9x15'}
    promql_expr_test:
      - expr: &ConnectionsNearLimit sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdConnectionsNearLimit"})
        eval_time: 14m
        exp_samples: []
      - expr: *ConnectionsNearLimit
        eval_time: 15m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}, {labels: '{cluster="a", instance="a2"}', value: 1}, {labels: '{cluster="a", instance="a3"}', value: 1}]
      - expr: *ConnectionsNearLimit
        eval_time: 19m
        exp_samples: [{labels: '{cluster="a", instance="a2"}', value: 1}, {labels: '{cluster="a", instance="a3"}', value: 1}]

  - name: LeaseholdBalancerNearLimit adds up the nodes
    interval: 1m
    input_series:
      - {series: 'leasehold_proxy_connections{job="leasehold-balancer", cluster="a", instance="a1", backend="n1"}', values: '300x4 400x12 300x3'}
      - {series: 'leasehold_proxy_connections{job="leasehold-balancer", cluster="a", instance="a1", backend="n2"}', values: '300x4 400x12 300x3'}
      - {series: 'leasehold_proxy_connections_limit{job="leasehold-balancer", cluster="a", instance="a1"}', values: '1000x20'}
      - {series: 'leasehold_proxy_connections_over_limit_total{job="leasehold-balancer", cluster="a", instance="a2"}', values: '0x4 1+1x15'}
    promql_expr_test:
      - expr: &BalancerNearLimit sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdBalancerNearLimit"})
        eval_time: 14m
        exp_samples: []
      - expr: *BalancerNearLimit
        eval_time: 15m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}, {labels: '{cluster="a", instance="a2"}', value: 1}]
      - expr: *BalancerNearLimit
        eval_time: 19m
        exp_samples: [{labels: '{cluster="a", instance="a2"}', value: 1}]

  - name: LeaseholdLeaseHasNoHolder lasts through an election, and ignores handovers, jobs and a node that is cut off
    interval: 1m
    input_series:
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x6 0 1x10'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a2"}', values: '1 0x20'}
      - {series: 'leasehold_lease_has_holder{job="leasehold", cluster="a", instance="a1", lease="ns/dead", monitor="true"}', values: '1x2 0x6 1x5'}
      - {series: 'leasehold_lease_has_holder{job="leasehold", cluster="a", instance="a1", lease="ns/handover", monitor="true"}', values: '1x2 0 0 1x10'}
      - {series: 'leasehold_lease_has_holder{job="leasehold", cluster="a", instance="a1", lease="ns/backup", monitor="job"}', values: '0x20'}
      - {series: 'leasehold_lease_has_holder{job="leasehold", cluster="a", instance="a1", lease="ns/held", monitor="true"}', values: '1x20'}
      - {series: 'leasehold_lease_has_holder{job="leasehold", cluster="a", instance="a2", lease="ns/held", monitor="true"}', values: '0x20'}
      - {series: 'leasehold_lease_has_holder{job="leasehold", cluster="a", instance="a2", lease="ns/retired", monitor="true"}', values: '0x20'}
    promql_expr_test:
      - expr: &LeaseHasNoHolder sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdLeaseHasNoHolder"})
        eval_time: 4m
        exp_samples: []
      - expr: *LeaseHasNoHolder
        eval_time: 5m
        exp_samples: [{labels: '{cluster="a", lease="ns/dead"}', value: 1}]
      - expr: *LeaseHasNoHolder
        eval_time: 8m
        exp_samples: [{labels: '{cluster="a", lease="ns/dead"}', value: 1}]
      - expr: *LeaseHasNoHolder
        eval_time: 11m
        exp_samples: []

  - name: LeaseholdLeaseHasNoHolder fires and stays on while replicas hold the Lease only briefly, also if a node returns just then
    interval: 1m
    input_series:
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x30'}
      - {series: 'leasehold_lease_has_holder{job="leasehold", cluster="a", instance="a1", lease="ns/x", monitor="true"}', values: '0x5 1 0x5 1 0x5'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a2"}', values: '_x13 1x10'}
      - {series: 'leasehold_lease_has_holder{job="leasehold", cluster="a", instance="a2", lease="ns/x", monitor="true"}', values: '_x13 1 0x5'}
      - {series: 'leasehold_lease_has_holder{job="leasehold", cluster="a", instance="a3", lease="ns/x", monitor="true"}', values: '0x5 1 0x5 1 0x5'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing", alertname="LeaseholdLeaseHasNoHolder"}[15m:1m]) >= bool 15
        eval_time: 18m
        exp_samples: [{labels: '{alertname="LeaseholdLeaseHasNoHolder", alertstate="firing", cluster="a", lease="ns/x", severity="critical"}', value: 1}]

  - name: LeaseholdJobIncomplete fires for a failure, a stop or a crash
    interval: 1m
    input_series:
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x6 0 1x10'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a2"}', values: '1 0x20'}
      - {series: 'leasehold_lease_last_run_timestamp_seconds{job="leasehold", cluster="a", instance="a1", lease="ns/failed", monitor="job", result="failed"}', values: '1x20'}
      - {series: 'leasehold_lease_last_run_timestamp_seconds{job="leasehold", cluster="a", instance="a1", lease="ns/crashed", monitor="job", result="expired"}', values: '1x20'}
      - {series: 'leasehold_lease_last_run_timestamp_seconds{job="leasehold", cluster="a", instance="a1", lease="ns/stopped", monitor="job", result="stopped"}', values: '1x20'}
      - {series: 'leasehold_lease_last_run_timestamp_seconds{job="leasehold", cluster="a", instance="a1", lease="ns/good", monitor="job", result="succeeded"}', values: '1x20'}
      - {series: 'leasehold_lease_last_run_timestamp_seconds{job="leasehold", cluster="a", instance="a2", lease="ns/good", monitor="job", result="expired"}', values: '1x20'}
      - {series: 'leasehold_lease_last_run_timestamp_seconds{job="leasehold", cluster="a", instance="a1", lease="ns/service", monitor="true", result="failed"}', values: '1x20'}
    promql_expr_test:
      - expr: &JobIncomplete sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdJobIncomplete"})
        eval_time: 1m
        exp_samples: []
      - expr: *JobIncomplete
        eval_time: 4m
        exp_samples: [{labels: '{cluster="a", lease="ns/failed"}', value: 1}, {labels: '{cluster="a", lease="ns/crashed"}', value: 1}, {labels: '{cluster="a", lease="ns/stopped"}', value: 1}]

  - name: LeaseholdLeaseLabelLost fires until the Lease is labeled again
    interval: 1m
    input_series:
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x6 0 1x10'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a2"}', values: '1 0x20'}
      - {series: 'leasehold_lease_label_lost{job="leasehold", cluster="a", instance="a1", lease="ns/x", monitor="true"}', values: '1x4 stale'}
      - {series: 'leasehold_lease_label_lost{job="leasehold", cluster="a", instance="a2", lease="ns/x", monitor="true"}', values: '1x20'}
    promql_expr_test:
      - expr: &LeaseLabelLost sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdLeaseLabelLost"})
        eval_time: 1m
        exp_samples: []
      - expr: *LeaseLabelLost
        eval_time: 2m
        exp_samples: [{labels: '{cluster="a", lease="ns/x"}', value: 1}]
      - expr: *LeaseLabelLost
        eval_time: 5m
        exp_samples: []

  - name: LeaseholdTooManyMonitoredLeases fires beyond the limit
    interval: 1m
    input_series:
      - {series: 'leasehold_monitored_leases_omitted{job="leasehold", cluster="a", instance="a1"}', values: '0x4 1x10'}
    promql_expr_test:
      - expr: &TooManyMonitoredLeases sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdTooManyMonitoredLeases"})
        eval_time: 9m
        exp_samples: []
      - expr: *TooManyMonitoredLeases
        eval_time: 10m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]

  - name: LeaseholdLeaseFlapping fires once for each Lease
    interval: 1m
    input_series:
      - {series: 'leasehold_lease_recent_takeovers{job="leasehold", cluster="a", instance="a1", lease="ns/x"}', values: '4x4 5x4 stale'}
      - {series: 'leasehold_lease_recent_takeovers{job="leasehold", cluster="a", instance="a1", lease="ns/y"}', values: '4x20'}
      - {series: 'leasehold_lease_recent_takeovers{job="leasehold", cluster="a", instance="a2", lease="ns/x"}', values: '4x4 5x4 stale'}
      - {series: 'leasehold_lease_recent_takeovers{job="leasehold", cluster="a", instance="a2", lease="ns/y"}', values: '4x20'}
    promql_expr_test:
      - expr: &LeaseFlapping sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdLeaseFlapping"})
        eval_time: 5m
        exp_samples: []
      - expr: *LeaseFlapping
        eval_time: 6m
        exp_samples: [{labels: '{cluster="a", lease="ns/x"}', value: 1}]
      - expr: *LeaseFlapping
        eval_time: 10m
        exp_samples: []

  - name: LeaseholdManyLeasesExpired scales with the cluster, and ignores a node that is cut off
    interval: 1m
    input_series:
      - {series: 'leasehold_recently_expired_leases{job="leasehold", cluster="a", instance="a1"}', values: '9x4 10x4 0'}
      - {series: 'leasehold_active_leases{job="leasehold", cluster="a", instance="a1"}', values: '12x10'}
      - {series: 'leasehold_ready{job="leasehold", cluster="a", instance="a1"}', values: '1x10'}
      - {series: 'leasehold_recently_expired_leases{job="leasehold", cluster="b", instance="b1"}', values: '39x4 40x4 0'}
      - {series: 'leasehold_active_leases{job="leasehold", cluster="b", instance="b1"}', values: '200x10'}
      - {series: 'leasehold_ready{job="leasehold", cluster="b", instance="b1"}', values: '1x10'}
      - {series: 'leasehold_recently_expired_leases{job="leasehold", cluster="c", instance="c1"}', values: '99x4 100x4 0'}
      - {series: 'leasehold_active_leases{job="leasehold", cluster="c", instance="c1"}', values: '5000x10'}
      - {series: 'leasehold_ready{job="leasehold", cluster="c", instance="c1"}', values: '1x10'}
      - {series: 'leasehold_recently_expired_leases{job="leasehold", cluster="c", instance="c2"}', values: '5000x10'}
      - {series: 'leasehold_active_leases{job="leasehold", cluster="c", instance="c2"}', values: '5000x10'}
      - {series: 'leasehold_ready{job="leasehold", cluster="c", instance="c2"}', values: '0x10'}
    promql_expr_test:
      - expr: &ManyLeasesExpired sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdManyLeasesExpired"})
        eval_time: 5m
        exp_samples: []
      - expr: *ManyLeasesExpired
        eval_time: 6m
        exp_samples: [{labels: '{cluster="a"}', value: 1}, {labels: '{cluster="b"}', value: 1}, {labels: '{cluster="c"}', value: 1}]
      - expr: *ManyLeasesExpired
        eval_time: 10m
        exp_samples: []

  - name: LeaseholdCoordinatedElectionStuck fires for a single failed election
    interval: 1m
    input_series:
      - {series: 'leasehold_coordinated_elections_total{job="leasehold", cluster="a", instance="a1", decision="trouble", outcome="no_answer"}', values: '0x4 1x25'}
      - {series: 'leasehold_coordinated_elections_total{job="leasehold", cluster="b", instance="b1", decision="elected", outcome="done"}', values: '0+1x30'}
    promql_expr_test:
      - expr: &CoordinatedElectionStuck sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdCoordinatedElectionStuck"})
        eval_time: 5m
        exp_samples: []
      - expr: *CoordinatedElectionStuck
        eval_time: 6m
        exp_samples: [{labels: '{cluster="a", outcome="no_answer"}', value: 1}]
      - expr: *CoordinatedElectionStuck
        eval_time: 25m
        exp_samples: []

  - name: LeaseholdQuotaNearlyUsed uses the node with the lowest quota
    interval: 1m
    input_series:
      - {series: 'leasehold_stored_bytes{job="leasehold", cluster="a", instance="a1"}', values: '70x4 90x9 10x5'}
      - {series: 'leasehold_quota_bytes{job="leasehold", cluster="a", instance="a1"}', values: '100x20'}
      - {series: 'leasehold_stored_bytes{job="leasehold", cluster="a", instance="a2"}', values: '70x4 90x9 10x5'}
      - {series: 'leasehold_quota_bytes{job="leasehold", cluster="a", instance="a2"}', values: '1000x20'}
    promql_expr_test:
      - expr: &QuotaNearlyUsed sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdQuotaNearlyUsed"})
        eval_time: 9m
        exp_samples: []
      - expr: *QuotaNearlyUsed
        eval_time: 10m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]
      - expr: *QuotaNearlyUsed
        eval_time: 15m
        exp_samples: []

  - name: LeaseholdQuotaFull fires if the next Lease does not fit into 1 MiB, and above the quota, but not at 90%
    interval: 1m
    input_series:
      - {series: 'leasehold_stored_bytes{job="leasehold", cluster="a", instance="a1"}', values: '943718x4 1035000x4 1110000x4 500000x5'}
      - {series: 'leasehold_quota_bytes{job="leasehold", cluster="a", instance="a1"}', values: '1048576x20'}
      - {series: 'leasehold_stored_bytes{job="leasehold", cluster="a", instance="a2"}', values: '943718x4 1035000x4 1110000x4 500000x5'}
      - {series: 'leasehold_quota_bytes{job="leasehold", cluster="a", instance="a2"}', values: '2147483648x20'}
      - {series: 'leasehold_stored_bytes{job="leasehold", cluster="b", instance="b1"}', values: '1110000x20'}
      - {series: 'leasehold_quota_bytes{job="leasehold", cluster="b", instance="b1"}', values: '2147483648x20'}
    promql_expr_test:
      - expr: &QuotaFull sum without (alertname, alertstate, job) (ALERTS{alertstate="firing", alertname="LeaseholdQuotaFull"})
        eval_time: 5m
        exp_samples: []
      - expr: *QuotaFull
        eval_time: 6m
        exp_samples: [{labels: '{cluster="a", severity="critical"}', value: 1}]
      - expr: *QuotaFull
        eval_time: 14m
        exp_samples: [{labels: '{cluster="a", severity="critical"}', value: 1}]
      - expr: *QuotaFull
        eval_time: 15m
        exp_samples: []

  - name: LeaseholdDiskLow ignores a large disk with much space
    interval: 1m
    input_series:
      - {series: 'leasehold_disk_available_bytes{job="leasehold", cluster="a", instance="a1", directory="data"}', values: '160000000x4 140000000x12 160000000x3'}
      - {series: 'leasehold_disk_available_bytes{job="leasehold", cluster="a", instance="a2", directory="data"}', values: '160000000x20'}
      - {series: 'leasehold_disk_size_bytes{job="leasehold", cluster="a", instance="a1", directory="data"}', values: '1000000000x30'}
      - {series: 'leasehold_disk_size_bytes{job="leasehold", cluster="a", instance="a2", directory="data"}', values: '1000000000x30'}
      - {series: 'leasehold_disk_size_bytes{job="leasehold", cluster="b", instance="b1", directory="data"}', values: '1000000000000x30'}
      - {series: 'leasehold_disk_available_bytes{job="leasehold", cluster="b", instance="b1", directory="data"}', values: '100000000000x30'}
    promql_expr_test:
      - expr: &DiskLow sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdDiskLow"})
        eval_time: 14m
        exp_samples: []
      - expr: *DiskLow
        eval_time: 15m
        exp_samples: [{labels: '{cluster="a", instance="a1", directory="data"}', value: 1}]
      - expr: *DiskLow
        eval_time: 19m
        exp_samples: []

  - name: LeaseholdDiskAlmostFull ignores the backup disk
    interval: 1m
    input_series:
      - {series: 'leasehold_disk_available_bytes{job="leasehold", cluster="a", instance="a1", directory="data"}', values: '140000000x4 130000000x3 140000000x3'}
      - {series: 'leasehold_disk_available_bytes{job="leasehold", cluster="a", instance="a2", directory="data"}', values: '140000000x11'}
      - {series: 'leasehold_disk_available_bytes{job="leasehold", cluster="a", instance="a1", directory="backup"}', values: '0x20'}
    promql_expr_test:
      - expr: &DiskAlmostFull sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdDiskAlmostFull"})
        eval_time: 5m
        exp_samples: []
      - expr: *DiskAlmostFull
        eval_time: 6m
        exp_samples: [{labels: '{cluster="a", instance="a1", directory="data"}', value: 1}]
      - expr: *DiskAlmostFull
        eval_time: 10m
        exp_samples: []

  - name: LeaseholdDiskSlow fires for the slow node only
    interval: 1m
    input_series:
      - {series: 'leasehold_log_store_duration_seconds_bucket{job="leasehold", cluster="a", instance="a1", le="0.1"}', values: '0+980x20'}
      - {series: 'leasehold_log_store_duration_seconds_bucket{job="leasehold", cluster="a", instance="a1", le="0.25"}', values: '0+1000x20'}
      - {series: 'leasehold_log_store_duration_seconds_bucket{job="leasehold", cluster="a", instance="a1", le="+Inf"}', values: '0+1000x20'}
      - {series: 'leasehold_log_store_duration_seconds_bucket{job="leasehold", cluster="a", instance="a2", le="0.1"}', values: '0+995x20'}
      - {series: 'leasehold_log_store_duration_seconds_bucket{job="leasehold", cluster="a", instance="a2", le="0.25"}', values: '0+1000x20'}
      - {series: 'leasehold_log_store_duration_seconds_bucket{job="leasehold", cluster="a", instance="a2", le="+Inf"}', values: '0+1000x20'}
    promql_expr_test:
      - expr: &DiskSlow sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdDiskSlow"})
        eval_time: 10m
        exp_samples: []
      - expr: *DiskSlow
        eval_time: 12m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]

  - name: LeaseholdSnapshotFailing ignores a single failure
    interval: 1m
    input_series:
      - {series: 'leasehold_snapshot_failures_total{job="leasehold", cluster="a", instance="a1"}', values: '0+4x6 24x6'}
      - {series: 'leasehold_snapshot_failures_total{job="leasehold", cluster="a", instance="a2"}', values: '0 1x12'}
    promql_expr_test:
      - expr: &SnapshotFailing sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdSnapshotFailing"})
        eval_time: 3m
        exp_samples: []
      - expr: *SnapshotFailing
        eval_time: 4m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]
      - expr: *SnapshotFailing
        eval_time: 10m
        exp_samples: []

  - name: LeaseholdBackupFailing ignores a single failure
    interval: 1m
    input_series:
      - {series: 'leasehold_backup_failures_total{job="leasehold", cluster="a", instance="a1"}', values: '0+1x12 12x10'}
      - {series: 'leasehold_backup_failures_total{job="leasehold", cluster="a", instance="a2"}', values: '0 1x22'}
    promql_expr_test:
      - expr: &BackupFailing sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdBackupFailing"})
        eval_time: 10m
        exp_samples: []
      - expr: *BackupFailing
        eval_time: 11m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]
      - expr: *BackupFailing
        eval_time: 20m
        exp_samples: []

  - name: LeaseholdBackupOverdue follows the interval and allows for a restart
    interval: 1m
    input_series:
      - {series: 'leasehold_backup_last_success_timestamp_seconds{job="leasehold", cluster="a", instance="a1"}', values: '60x60'}
      - {series: 'process_start_time_seconds{job="leasehold", cluster="a", instance="a1"}', values: '0x60'}
      - {series: 'leasehold_backup_interval_seconds{job="leasehold", cluster="a", instance="a1"}', values: '600x60'}
      - {series: 'leasehold_backup_last_success_timestamp_seconds{job="leasehold", cluster="a", instance="a2"}', values: '0x60'}
      - {series: 'process_start_time_seconds{job="leasehold", cluster="a", instance="a2"}', values: '0x60'}
      - {series: 'leasehold_backup_interval_seconds{job="leasehold", cluster="a", instance="a2"}', values: '600x60'}
      - {series: 'leasehold_backup_last_success_timestamp_seconds{job="leasehold", cluster="a", instance="a3"}', values: '60x29 0x30'}
      - {series: 'process_start_time_seconds{job="leasehold", cluster="a", instance="a3"}', values: '0x29 1800x30'}
      - {series: 'leasehold_backup_interval_seconds{job="leasehold", cluster="a", instance="a3"}', values: '600x60'}
      - {series: 'leasehold_backup_last_success_timestamp_seconds{job="leasehold", cluster="b", instance="b1"}', values: '60x60'}
      - {series: 'process_start_time_seconds{job="leasehold", cluster="b", instance="b1"}', values: '0x60'}
      - {series: 'leasehold_backup_interval_seconds{job="leasehold", cluster="b", instance="b1"}', values: '86400x60'}
      - {series: 'process_start_time_seconds{job="leasehold", cluster="c", instance="c1"}', values: '0x60'}
    promql_expr_test:
      - expr: &BackupOverdue sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdBackupOverdue"})
        eval_time: 45m
        exp_samples: []
      - expr: *BackupOverdue
        eval_time: 50m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}, {labels: '{cluster="a", instance="a2"}', value: 1}]

  - name: LeaseholdAuditEventsDropped ignores old gaps
    interval: 1m
    input_series:
      - {series: 'leasehold_audit_dropped_total{job="leasehold", cluster="a", instance="a1"}', values: '0x4 3x25'}
      - {series: 'leasehold_audit_dropped_total{job="leasehold", cluster="a", instance="a2"}', values: '9x30'}
    promql_expr_test:
      - expr: &AuditEventsDropped sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdAuditEventsDropped"})
        eval_time: 5m
        exp_samples: []
      - expr: *AuditEventsDropped
        eval_time: 6m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]
      - expr: *AuditEventsDropped
        eval_time: 25m
        exp_samples: []

  - name: LeaseholdCertificateExpiring fires until the renewal
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_days_left{job="leasehold", cluster="a", instance="a1", certificate="peer"}', values: '31x4 29x62 31x3'}
      - {series: 'leasehold_certificate_days_left{job="leasehold", cluster="a", instance="a2", certificate="peer"}', values: '31x70'}
      - {series: 'leasehold_certificate_warning_days{job="leasehold", cluster="a", instance="a1", certificate="peer"}', values: '30x70'}
      - {series: 'leasehold_certificate_warning_days{job="leasehold", cluster="a", instance="a2", certificate="peer"}', values: '30x70'}
    promql_expr_test:
      - expr: &CertificateExpiring sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdCertificateExpiring"})
        eval_time: 64m
        exp_samples: []
      - expr: *CertificateExpiring
        eval_time: 65m
        exp_samples: [{labels: '{cluster="a", instance="a1", certificate="peer"}', value: 1}]
      - expr: *CertificateExpiring
        eval_time: 69m
        exp_samples: []

  - name: LeaseholdCertificateAboutToExpire fires in the last week
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_days_left{job="leasehold", cluster="a", instance="a1", certificate="peer"}', values: '8x4 6x7 8x3'}
      - {series: 'leasehold_certificate_days_left{job="leasehold", cluster="a", instance="a2", certificate="peer"}', values: '8x15'}
      - {series: 'leasehold_certificate_warning_days{job="leasehold", cluster="a", instance="a1", certificate="peer"}', values: '30x15'}
      - {series: 'leasehold_certificate_warning_days{job="leasehold", cluster="a", instance="a2", certificate="peer"}', values: '30x15'}
    promql_expr_test:
      - expr: &CertificateAboutToExpire sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdCertificateAboutToExpire"})
        eval_time: 9m
        exp_samples: []
      - expr: *CertificateAboutToExpire
        eval_time: 10m
        exp_samples: [{labels: '{cluster="a", instance="a1", certificate="peer"}', value: 1}]
      - expr: *CertificateAboutToExpire
        eval_time: 14m
        exp_samples: []

  - name: A one-hour certificate raises an alert before it expires
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_days_left{job="leasehold", cluster="a", instance="a1", certificate="peer"}', values: '0.041667-0.000694x60'}
      - {series: 'leasehold_certificate_warning_days{job="leasehold", cluster="a", instance="a1", certificate="peer"}', values: '0.010417x60'}
    promql_expr_test:
      - expr: *CertificateAboutToExpire
        eval_time: 49m
        exp_samples: []
      - expr: *CertificateAboutToExpire
        eval_time: 52m
        exp_samples: [{labels: '{cluster="a", instance="a1", certificate="peer"}', value: 1}]
      - expr: *CertificateAboutToExpire
        eval_time: 60m
        exp_samples: [{labels: '{cluster="a", instance="a1", certificate="peer"}', value: 1}]

  - name: The thresholds follow the lifetime of a three-day certificate
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_days_left{job="leasehold", cluster="a", instance="a1", certificate="peer"}', values: '0.8x69 0.2x69 0.17x9'}
      - {series: 'leasehold_certificate_warning_days{job="leasehold", cluster="a", instance="a1", certificate="peer"}', values: '0.75x149'}
    promql_expr_test:
      - expr: *CertificateExpiring
        eval_time: 69m
        exp_samples: []
      - expr: *CertificateExpiring
        eval_time: 139m
        exp_samples: [{labels: '{cluster="a", instance="a1", certificate="peer"}', value: 1}]
      - expr: *CertificateAboutToExpire
        eval_time: 139m
        exp_samples: []
      - expr: *CertificateAboutToExpire
        eval_time: 149m
        exp_samples: [{labels: '{cluster="a", instance="a1", certificate="peer"}', value: 1}]

  - name: LeaseholdClientCertificateExpiring fires once for a user until the renewal, and ignores an automatic renewal
    interval: 1m
    input_series:
      - {series: 'leasehold_client_certificate_days_left{job="leasehold", cluster="a", instance="a1", user="nightly"}', values: '_x5 29x62 stale'}
      - {series: 'leasehold_client_certificate_days_left{job="leasehold", cluster="a", instance="a2", user="nightly"}', values: '_x5 29x62 stale'}
      - {series: 'leasehold_client_certificate_days_left{job="leasehold", cluster="a", instance="a1", user="renewed"}', values: '0.3x30 stale'}
      - {series: 'leasehold_client_certificate_days_left{job="leasehold", cluster="b", instance="b1", user="expired"}', values: '_x6 -1x61 stale'}
    promql_expr_test:
      - expr: &ClientCertificateExpiring sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdClientCertificateExpiring"})
        eval_time: 64m
        exp_samples: []
      - expr: *ClientCertificateExpiring
        eval_time: 66m
        exp_samples: [{labels: '{cluster="a", user="nightly"}', value: 1}, {labels: '{cluster="b", user="expired"}', value: 1}]
      - expr: *ClientCertificateExpiring
        eval_time: 69m
        exp_samples: []

  - name: LeaseholdCertificateUnusable fires until the file is corrected
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_stale{job="leasehold", cluster="a", instance="a1", certificate="server"}', values: '0x4 1x7 0x3'}
      - {series: 'leasehold_certificate_stale{job="leasehold", cluster="a", instance="a2", certificate="server"}', values: '0x15'}
    promql_expr_test:
      - expr: &CertificateUnusable sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdCertificateUnusable"})
        eval_time: 9m
        exp_samples: []
      - expr: *CertificateUnusable
        eval_time: 10m
        exp_samples: [{labels: '{cluster="a", instance="a1", certificate="server"}', value: 1}]
      - expr: *CertificateUnusable
        eval_time: 14m
        exp_samples: []

  - name: LeaseholdConfigUnusable fires until the file is corrected
    interval: 1m
    input_series:
      - {series: 'leasehold_config_stale{job="leasehold", cluster="a", instance="a1", flag="rbac-path"}', values: '0x4 1x7 0x3'}
      - {series: 'leasehold_config_stale{job="leasehold", cluster="a", instance="a2", flag="rbac-path"}', values: '0x15'}
    promql_expr_test:
      - expr: &ConfigUnusable sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdConfigUnusable"})
        eval_time: 9m
        exp_samples: []
      - expr: *ConfigUnusable
        eval_time: 10m
        exp_samples: [{labels: '{cluster="a", instance="a1", flag="rbac-path"}', value: 1}]
      - expr: *ConfigUnusable
        eval_time: 14m
        exp_samples: []

  - name: LeaseholdConfigDiffers fires once for a cluster and ignores a rollout
    interval: 1m
    input_series:
      - {series: 'leasehold_config_differs{job="leasehold", cluster="a", instance="a1", flag="rbac-path"}', values: '2x20'}
      - {series: 'leasehold_config_differs{job="leasehold", cluster="a", instance="a2", flag="rbac-path"}', values: '1x20'}
      - {series: 'leasehold_config_differs{job="leasehold", cluster="b", instance="b1", flag="rbac-path"}', values: '1x10 0x10'}
    promql_expr_test:
      - expr: &ConfigDiffers sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdConfigDiffers"})
        eval_time: 14m
        exp_samples: []
      - expr: *ConfigDiffers
        eval_time: 15m
        exp_samples: [{labels: '{cluster="a", flag="rbac-path"}', value: 1}]

  - name: LeaseholdTokenIssuerNotReady fires until the keys are read
    interval: 1m
    input_series:
      - {series: 'leasehold_token_issuer_ready{job="leasehold", cluster="a", instance="a1", issuer="login"}', values: '1x4 0x12 1x3'}
      - {series: 'leasehold_token_issuer_ready{job="leasehold", cluster="a", instance="a2", issuer="login"}', values: '1x20'}
    promql_expr_test:
      - expr: &TokenIssuerNotReady sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdTokenIssuerNotReady"})
        eval_time: 14m
        exp_samples: []
      - expr: *TokenIssuerNotReady
        eval_time: 15m
        exp_samples: [{labels: '{cluster="a", instance="a1", issuer="login"}', value: 1}]
      - expr: *TokenIssuerNotReady
        eval_time: 19m
        exp_samples: []

  - name: LeaseholdClocksDiffer fires once for a cluster
    interval: 1m
    input_series:
      - {series: 'leasehold_clock_difference_seconds{job="leasehold", cluster="a", instance="a1"}', values: '2x20'}
      - {series: 'leasehold_clock_difference_seconds{job="leasehold", cluster="a", instance="a2"}', values: '2x20'}
      - {series: 'leasehold_clock_difference_seconds{job="leasehold", cluster="b", instance="b1"}', values: '0.9x20'}
    promql_expr_test:
      - expr: &ClocksDiffer sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdClocksDiffer"})
        eval_time: 9m
        exp_samples: []
      - expr: *ClocksDiffer
        eval_time: 10m
        exp_samples: [{labels: '{cluster="a"}', value: 1}]

  - name: LeaseholdBalancerDown fires until the load balancer responds
    interval: 1m
    input_series:
      - {series: 'up{cluster="a", instance="a1", job="leasehold-balancer"}', values: '1x4 0x4 1x3'}
      - {series: 'up{cluster="a", instance="a2", job="leasehold-balancer"}', values: '1x12'}
    promql_expr_test:
      - expr: &BalancerDown sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdBalancerDown"})
        eval_time: 6m
        exp_samples: []
      - expr: *BalancerDown
        eval_time: 7m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]
      - expr: *BalancerDown
        eval_time: 11m
        exp_samples: []

  - name: LeaseholdBalancerHasNoNode is silent while one node is left
    interval: 1m
    input_series:
      - {series: 'leasehold_proxy_backend_up{job="leasehold-balancer", cluster="a", instance="a1", backend="n1"}', values: '0x10'}
      - {series: 'leasehold_proxy_backend_up{job="leasehold-balancer", cluster="a", instance="a1", backend="n2"}', values: '1x4 0x5'}
    promql_expr_test:
      - expr: &BalancerHasNoNode sum without (alertname, alertstate, severity, job) (ALERTS{alertstate="firing", alertname="LeaseholdBalancerHasNoNode"})
        eval_time: 5m
        exp_samples: []
      - expr: *BalancerHasNoNode
        eval_time: 6m
        exp_samples: [{labels: '{cluster="a", instance="a1"}', value: 1}]
