# Prometheus alert rules. They assume that the scrape job is named raftkv. docs/reference/metrics.md explains the metrics.
groups:
  - name: raftkv
    rules:
      - alert: RaftkvNodeDown
        expr: up{job="raftkv"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not responding, so the cluster can tolerate one failure less"

      - alert: RaftkvNodeFailed
        expr: raftkv_failed == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} is running but has failed and stopped serving; /health gives the reason"

      - alert: RaftkvStoreHealing
        expr: raftkv_store_healing == 1 or increase(raftkv_store_healed_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} found damage in its store, which is repaired from a snapshot; check its disk"

      - alert: RaftkvNoLeader
        expr: raftkv_raft_has_leader == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} has no leader, so it cannot serve writes or linearizable reads"

      - alert: RaftkvReplicasDiffer
        expr: raftkv_hash_differs == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} reports that replicas differ; see docs/troubleshoot.md"

      - alert: RaftkvClockOff
        expr: raftkv_clock_alarm == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} reports a wrong clock; raftkv status names the member"

      - alert: RaftkvExpiryHeld
        expr: raftkv_expiry_held == 1
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "expiry and trimming on {{ $labels.node }} have been suspended since a restore; run raftkv admin resume-expiry"

      - alert: RaftkvHistoryUnlimited
        expr: raftkv_history_alarm == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "history has no limit and is most of the store of {{ $labels.node }}; run raftkv admin history 1h"

      - alert: RaftkvCertificateExpires
        expr: raftkv_certificate_expiry_timestamp_seconds - time() < 7 * 24 * 3600
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "the {{ $labels.address }} certificate of {{ $labels.node }}, or its CA, expires within a week"

      - alert: RaftkvElections
        expr: increase(raftkv_elections_stood_total[15m]) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} keeps starting elections; look for a slow disk, a slow network or a busy CPU"

      - alert: RaftkvFollowerBehind
        expr: raftkv_follower_lag_entries > 1000 and deriv(raftkv_follower_lag_entries[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.follower }} is {{ $value }} entries behind, and the gap is growing"

      - alert: RaftkvSlowDisk
        expr: histogram_quantile(0.99, rate(raftkv_wal_sync_seconds_bucket[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the p99 of log syncs on {{ $labels.node }} is {{ $value }} s"

      - alert: RaftkvBusyEventLoop
        expr: nodejs_eventloop_lag_p99_seconds{job="raftkv"} > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the event loop of {{ $labels.node }} lags by {{ $value }} s, which can trigger elections"

      - alert: RaftkvWritesWait
        expr: raftkv_append_waiting > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} writes are queued on {{ $labels.node }}; clients are about to get OVERLOADED"

      - alert: RaftkvErrors
        expr: sum by (node, code) (rate(raftkv_client_refusals_total{code=~"OUTCOME_UNKNOWN|NO_SPACE|UNAVAILABLE|OVERLOADED"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "clients of {{ $labels.node }} are getting {{ $labels.code }}"

      - alert: RaftkvEtcdErrors
        expr: sum by (node, code) (rate(raftkv_etcd_calls_total{code=~"unavailable|resourceExhausted|internal|dataLoss"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd clients of {{ $labels.node }} are getting {{ $labels.code }}"

      # Watches, locks and campaigns routinely reach their deadlines, so only key-value requests count.
      - alert: RaftkvEtcdDeadlines
        expr: sum by (node) (rate(raftkv_etcd_calls_total{code="deadlineExceeded",method=~"etcdserverpb.KV/.*"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "requests from etcd clients of {{ $labels.node }} are exceeding their deadlines"

      - alert: RaftkvDiskFills
        expr: predict_linear(raftkv_disk_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "at the current rate, the disk of {{ $labels.node }}{{ with $labels.folder }} for the folder {{ . }}{{ end }} will be full within a day"

      - alert: RaftkvDiskFull
        expr: raftkv_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} is refusing writes because its disk is full"

      - alert: RaftkvWorkOverdue
        expr: avg_over_time(raftkv_overdue{work!="backup"}[10m]) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.work }} does not keep up on {{ $labels.node }}"

      - alert: RaftkvBackupBehind
        expr: raftkv_backup_lag_seconds > 120
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} reports that the backup lacks the writes of the last {{ $value | humanizeDuration }}"

      - alert: RaftkvBackupAtRisk
        expr: raftkv_backup_findings > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} finds that the backup has stopped, changed, lost moments or goes unverified; raftkv status gives the reason"

      - alert: RaftkvBackupFailing
        expr: raftkv_backup_failing == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} cannot use the backup's location; raftkv status gives the reason"

      # A service reports the gauges of its queues with queueMetrics. All its copies report the same, hence the max.
      - alert: RaftkvQueueHasDeadJobs
        expr: max by (prefix, queue) (raftkv_queue_jobs{state="dead"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the queue {{ $labels.prefix }}{{ $labels.queue }} has {{ $value }} dead jobs or items; raftkv queue jobs gives their errors"

      - alert: RaftkvQueueBehind
        expr: max by (prefix, queue) (raftkv_queue_oldest_waiting_seconds unless raftkv_queue_paused == 1) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a job or item of the queue {{ $labels.prefix }}{{ $labels.queue }} has waited for {{ $value | humanizeDuration }}"

      # The holder is no label of the alert, because a change of the largest holder would start the minute anew.
      # It is "#1" unless Prometheus scrapes as root, or the cluster has no users.
      - alert: RaftkvLimitNearlyReached
        expr: raftkv_limit_used_ratio >= 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.node }} has used {{ $value | humanizePercentage }} of its limit on {{ $labels.kind }}
            {{- range printf "topk(1, raftkv_held{instance=%q,kind=%q} > 0)" $labels.instance $labels.kind | query -}}
            , and the largest holder is {{ .Labels.holder }}
            {{- end }}; cap it with raftkv quota set user, and see raftkv health for how to free them
