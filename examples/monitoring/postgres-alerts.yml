# Alert rules for applications that use nuthatch/postgres. They need the metrics of nuthatch/metrics, and work with any cache server.
groups:
  - name: nuthatch-postgres
    rules:
      - alert: CacheBehindPostgres
        expr: sum by (cache, publication) (nuthatch_cache_postgres_behind) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The cache {{ $labels.cache }} is more than maxLag behind PostgreSQL."
          description: The database gets many more queries. `nuthatch postgres status` shows the cause.

      # A takeover of the log can leave a few writes unconfirmed, so they have to go on for several minutes.
      - alert: CacheWritesUnconfirmed
        expr: sum by (cache, publication) (increase(nuthatch_cache_postgres_unconfirmed_writes_total[2m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Writes keep resolving before the cache {{ $labels.cache }} has caught up."
          description: Other processes can miss such a write for up to maxLag. `nuthatch postgres status` shows the lag and the problems.

      - alert: CachePostgresProblem
        expr: max by (cache, publication) (nuthatch_cache_postgres_problems) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The cache {{ $labels.cache }} has a problem with following PostgreSQL."
          description: "`nuthatch postgres status` and the application's log have the remedy."

      # Leave this rule out if you read tables that are excluded, or that cannot be published.
      - alert: CacheTableUnpublished
        expr: sum by (cache, publication) (rate(nuthatch_cache_postgres_passed_statements_total{reason="unpublished"}[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Queries bypass the cache {{ $labels.cache }}, because they read a table that is not published."
          description: A migration has probably created or recreated the table. Run `nuthatch postgres setup` again.

      # This rule needs the option verify.
      - alert: CacheValueStale
        expr: sum by (cache, publication) (increase(nuthatch_cache_postgres_stale_values_total[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: "The cache {{ $labels.cache }} has served a stale value."
          description: The application's log names the key or the statement.
