# Alert rules for Nuthatch nodes. Each cluster needs a job of its own, whose name begins with "nuthatch".
#
# Many nodes report each nuthatch_cluster_* metric. A node that is cut off considers all others dead, so the rules use
# the most favorable report.
groups:
  - name: nuthatch
    rules:
      # The other critical rules need the metrics of a node that has joined its cluster.
      - alert: NuthatchDown
        expr: max by (job) (nuthatch_node_ready) == 0 or max by (job) (up{job=~"nuthatch.*"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} is running and ready."
          description: Start the nodes with their data directories. If they are running, /readyz says why they are not ready.

      - alert: NuthatchNotScraped
        expr: absent(up{job=~"nuthatch.*"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Prometheus has no Nuthatch node to scrape.
          description: All pods may be gone, or the scrape configuration does not find them.

      - alert: NuthatchShardWithoutPrimary
        expr: min by (job) (nuthatch_cluster_shards_without_primary) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Shards of {{ $labels.job }} without a primary: {{ $value }}."
          description: Their keys cannot be written. Restart the failed nodes, and run `nuthatch cluster doctor`.

      - alert: NuthatchPrimaryRefusesWrites
        expr: nuthatch_node_writable == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "The primary {{ $labels.instance }} refuses writes."
          description: It cannot reach the voters or its replicas. Check the network, and run `nuthatch cluster doctor`.

      - alert: NuthatchNoVoterMajority
        expr: 2 * max by (job) (nuthatch_cluster_reachable_voters) <= max by (job) (nuthatch_cluster_voters)
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} can reach a majority of the voters."
          description: The cluster accepts no writes and cannot fail over. Restart the voters with their data directories.

      - alert: NuthatchReplicaMissing
        expr: min by (job) (nuthatch_cluster_missing_replicas) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Replicas of {{ $labels.job }} that are missing or not in sync: {{ $value }}."
          description: Another failure could lose the keys of a shard. Restart the missing node or add a spare, and do not stop other nodes meanwhile.

      - alert: NuthatchNodeDown
        expr: up{job=~"nuthatch.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The node {{ $labels.instance }} does not answer."
          description: Check that it is running with --http-port, and read its log.

      - alert: NuthatchNodeNotReady
        expr: nuthatch_node_ready == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The node {{ $labels.instance }} is not ready."
          description: "The reason is at http://{{ $labels.instance }}/readyz/node."

      - alert: NuthatchFrequentFailovers
        expr: increase(nuthatch_node_promotions_total[30m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "The node {{ $labels.instance }} keeps taking over as primary."
          description: Machines or the network may be stalling. `nuthatch cluster ring` shows the cause of each failover.

      - alert: NuthatchReplicaLagging
        expr: avg_over_time(nuthatch_node_replication_lag_seconds[5m]) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A replica of {{ $labels.instance }} cannot keep up."
          description: Deletes wait for it. Check its CPU and its network.

      - alert: NuthatchSlotMoveStalled
        expr: min by (job) (nuthatch_cluster_slots_to_move > 0 and changes(nuthatch_cluster_slots_to_move[30m]) == 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "No slot of {{ $labels.job }} has moved for 30 minutes, although a resize is in progress."
          description: "`nuthatch cluster status` shows what the move is waiting for."

      - alert: NuthatchNodeSaturated
        expr: rate(nuthatch_node_busy_seconds_total[5m]) > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The node {{ $labels.instance }} is busy {{ $value | humanizePercentage }} of the time."
          description: Commands have to wait. Run `nuthatch hotkeys`, and add shards unless a single key is the cause.

      - alert: NuthatchClientLimitNear
        expr: nuthatch_node_clients / nuthatch_node_client_limit > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The node {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its connections."
          description: Further clients will be rejected. Look for leaked connections with CLIENT LIST, or raise --max-clients.

      - alert: NuthatchAccessDenied
        expr: rate(nuthatch_node_access_denials_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The node {{ $labels.instance }} keeps denying access ({{ $labels.reason }})."
          description: A client has a wrong password or lacks a permission. ACL LOG shows which one.

      - alert: NuthatchCertificateExpiring
        expr: nuthatch_node_certificate_expiry_timestamp_seconds - time() < 14 * 24 * 3600
        labels: { severity: warning }
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires within 14 days, or has expired."
          description: Replace the certificate and its key, and send SIGHUP to the node.
