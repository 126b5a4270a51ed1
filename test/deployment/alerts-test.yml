# For `promtool test rules`. The cluster "nuthatch-bad" has every problem from the tenth minute on. The cluster
# "nuthatch-good" comes close to each of them, and must cause no alert.
rule_files: [../../examples/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: nuthatch_cluster_shards_without_primary{job="nuthatch-bad", instance="a"}
        values: 0x9 1x50
      - series: nuthatch_cluster_shards_without_primary{job="nuthatch-good", instance="a"}
        values: 0x9 1 0x49
      - series: nuthatch_node_writable{job="nuthatch-bad", instance="a"}
        values: 1x9 0x50
      - series: nuthatch_node_writable{job="nuthatch-good", instance="a"}
        values: 1x9 0 1x49
      - series: nuthatch_cluster_voters{job="nuthatch-bad", instance="a"}
        values: 3x60
      - series: nuthatch_cluster_voters{job="nuthatch-good", instance="a"}
        values: 3x60
      - series: nuthatch_cluster_reachable_voters{job="nuthatch-bad", instance="a"}
        values: 3x9 1x50
      - series: nuthatch_cluster_reachable_voters{job="nuthatch-good", instance="a"}
        values: 3x9 2x50
      - series: nuthatch_cluster_missing_replicas{job="nuthatch-bad", instance="a"}
        values: 0x9 1x50
      - series: nuthatch_cluster_missing_replicas{job="nuthatch-good", instance="a"}
        values: 0x9 1 0x49
      - series: up{job="nuthatch-bad", instance="a"}
        values: 1x9 0x50
      - series: up{job="nuthatch-good", instance="b"}
        values: 1x60
      - series: nuthatch_node_ready{job="nuthatch-good", instance="b"}
        values: 1x60
      - series: up{job="nuthatch-good", instance="a"}
        values: 1x9 0 1x49
      - series: nuthatch_node_ready{job="nuthatch-bad", instance="a"}
        values: 1x9 0x50
      - series: nuthatch_node_ready{job="nuthatch-good", instance="a"}
        values: 1x9 0x8 1x41
      - series: nuthatch_node_promotions_total{job="nuthatch-bad", instance="a"}
        values: 0x9 0+1x50
      - series: nuthatch_node_promotions_total{job="nuthatch-good", instance="a"}
        values: 0x9 1x9 2x40
      - series: nuthatch_node_replication_lag_seconds{job="nuthatch-bad", instance="a"}
        values: 0.1x9 0.8x50
      - series: nuthatch_node_replication_lag_seconds{job="nuthatch-good", instance="a"}
        values: 0.1x9 0.9 0.1x49
      - series: nuthatch_cluster_slots_to_move{job="nuthatch-bad", instance="a"}
        values: 0x9 4096x50
      - series: nuthatch_cluster_slots_to_move{job="nuthatch-good", instance="a"}
        values: 0x9 4096-64x50
      - series: nuthatch_node_busy_seconds_total{job="nuthatch-bad", instance="a"}
        values: 0x9 0+57x50
      - series: nuthatch_node_busy_seconds_total{job="nuthatch-good", instance="a"}
        values: 0+48x60
      - series: nuthatch_node_clients{job="nuthatch-bad", instance="a"}
        values: 0x9 95x50
      - series: nuthatch_node_clients{job="nuthatch-good", instance="a"}
        values: 85x60
      - series: nuthatch_node_client_limit{job="nuthatch-bad", instance="a"}
        values: 100x60
      - series: nuthatch_node_client_limit{job="nuthatch-good", instance="a"}
        values: 100x60
      - series: nuthatch_node_certificate_expiry_timestamp_seconds{job="nuthatch-bad", instance="a"}
        values: 1210200x60
      - series: nuthatch_node_certificate_expiry_timestamp_seconds{job="nuthatch-good", instance="a"}
        values: 2592000x60
      - series: nuthatch_node_access_denials_total{job="nuthatch-bad", instance="a"}
        values: 0x9 0+1x50
      - series: nuthatch_node_access_denials_total{job="nuthatch-good", instance="a"}
        values: 0x9 20x50
      # This node is cut off, and considers all others dead.
      - series: nuthatch_cluster_shards_without_primary{job="nuthatch-good", instance="b"}
        values: 3x60
      - series: nuthatch_cluster_missing_replicas{job="nuthatch-good", instance="b"}
        values: 3x60
      - series: nuthatch_cluster_reachable_voters{job="nuthatch-good", instance="b"}
        values: 1x60
      - series: up{job="another", instance="a"}
        values: 0x60
    promql_expr_test:
      - expr: ALERTS
        eval_time: 9m
        exp_samples: []
      - expr: max_over_time(ALERTS{alertstate="firing", job!="nuthatch-bad"}[1h])
        eval_time: 55m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - { labels: '{alertname="NuthatchDown"}', value: 1 }
          - { labels: '{alertname="NuthatchShardWithoutPrimary"}', value: 1 }
          - { labels: '{alertname="NuthatchPrimaryRefusesWrites"}', value: 1 }
          - { labels: '{alertname="NuthatchNoVoterMajority"}', value: 1 }
          - { labels: '{alertname="NuthatchReplicaMissing"}', value: 1 }
          - { labels: '{alertname="NuthatchNodeDown"}', value: 1 }
          - { labels: '{alertname="NuthatchNodeNotReady"}', value: 1 }
          - { labels: '{alertname="NuthatchFrequentFailovers"}', value: 1 }
          - { labels: '{alertname="NuthatchReplicaLagging"}', value: 1 }
          - { labels: '{alertname="NuthatchSlotMoveStalled"}', value: 1 }
          - { labels: '{alertname="NuthatchNodeSaturated"}', value: 1 }
          - { labels: '{alertname="NuthatchClientLimitNear"}', value: 1 }
          - { labels: '{alertname="NuthatchCertificateExpiring"}', value: 1 }
          - { labels: '{alertname="NuthatchAccessDenied"}', value: 1 }
    alert_rule_test:
      - alertname: NuthatchReplicaMissing
        eval_time: 11m
        exp_alerts:
          - exp_labels: { job: nuthatch-bad, severity: warning }
            exp_annotations:
              summary: "Replicas of nuthatch-bad that are missing or not in sync: 1."
              description: Another failure could lose the keys of a shard. Restart the missing node or add a spare, and do not stop other nodes meanwhile.
  # The nodes of one cluster are running but never become ready, and those of another do not answer.
  - interval: 1m
    input_series:
      - series: up{job="nuthatch-unready", instance="a"}
        values: 1x5
      - series: nuthatch_node_ready{job="nuthatch-unready", instance="a"}
        values: 0x5
      - series: up{job="nuthatch-stopped", instance="a"}
        values: 0x5
    promql_expr_test:
      - expr: count(ALERTS{alertname="NuthatchDown", alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: "{}", value: 2 }]
      - expr: count(ALERTS{alertname="NuthatchNotScraped", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: "{}", value: 2 }]
  # None of these is a fault: the new primary of a resize, exactly three promotions, one stall of a replica, and failed
  # logins during 7 minutes. The interval is odd because samples are never taken exactly at the ends of a range.
  - interval: 17s
    input_series:
      - series: up{job="nuthatch", instance="a"}
        values: 1x250
      - series: nuthatch_cluster_slots_to_move{job="nuthatch", instance="a"}
        values: 0x160 4096x90
      - series: nuthatch_cluster_slots_to_move{job="nuthatch", instance="new"}
        values: _x161 4096x90
      - series: nuthatch_node_promotions_total{job="nuthatch", instance="a"}
        values: 0x160 1x4 2x4 3x80
      - series: nuthatch_node_replication_lag_seconds{job="nuthatch", instance="a"}
        values: 0x100 12x3 0x146
      - series: nuthatch_node_access_denials_total{job="nuthatch", instance="a"}
        values: 0x100 1+1x25 26x124
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertstate="firing"}[2h])
        eval_time: 70m
        exp_samples: []
  # All pods of one cluster vanish while another is healthy, and a node of that one gets a new address with each restart.
  - interval: 1m
    input_series:
      - series: up{job="nuthatch-live", instance="a"}
        values: 1x3 stale
      - series: up{job="nuthatch-staging", instance="a"}
        values: 1x15
      - series: nuthatch_node_id{job="nuthatch-staging", instance="b", node_id="n-1"}
        values: _x1 1 stale
      - series: nuthatch_node_id{job="nuthatch-staging", instance="c", node_id="n-1"}
        values: _x3 1 stale
      - series: nuthatch_node_id{job="nuthatch-staging", instance="d", node_id="n-1"}
        values: _x5 1 stale
      - series: nuthatch_node_id{job="nuthatch-staging", instance="e", node_id="n-1"}
        values: _x7 1 stale
      - series: nuthatch_node_id{job="nuthatch-staging", instance="f", node_id="n-1"}
        values: _x9 1 stale
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="NuthatchNotScraped", job="nuthatch-live"}', value: 1 }
          - { labels: '{alertname="NuthatchNodeRestarting", job="nuthatch-staging"}', value: 1 }
  # An upgrade is left unfinished.
  - interval: 1m
    input_series:
      - series: up{job="nuthatch", instance="a"}
        values: 1x370
      - series: nuthatch_node_info{job="nuthatch", instance="a", version="0.1.0"}
        values: 1x370
      - series: nuthatch_node_info{job="nuthatch", instance="b", version="0.2.0"}
        values: 1x370
      - series: nuthatch_node_refused_writes_total{job="nuthatch", instance="a", reason="out_of_memory"}
        values: 0x370
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 365m
        exp_samples:
          - { labels: '{alertname="NuthatchVersionsDiffer"}', value: 1 }
