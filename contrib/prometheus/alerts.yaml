# Rules for Prometheus. The job of the nodes is called raftkv here; what each metric means stands in docs/reference/metrics.md.
groups:
  - name: raftkv
    rules:
      - alert: RaftkvNodeDown
        expr: up{job="raftkv"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer: the cluster is one loss nearer to standing still"

      - alert: RaftkvNodeFailed
        expr: raftkv_failed == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} has failed and serves nothing, although its process answers: /health says why"

      - alert: RaftkvStoreHealing
        expr: raftkv_store_healing == 1 or increase(raftkv_store_healed_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "the store of {{ $labels.node }} was found damaged, and is replaced by a snapshot: check its disk"

      - alert: RaftkvNoLeader
        expr: raftkv_raft_has_leader == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} knows of no leader: it takes no writes and confirms no reads"

      - alert: RaftkvReplicasDiffer
        expr: raftkv_hash_differs == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} knows of replicas that hold different things: docs/operating.md says what to do"

      - alert: RaftkvClockOff
        expr: raftkv_clock_alarm == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} finds a member's wall clock off: raftkv status names it"

      - alert: RaftkvExpiryHeld
        expr: raftkv_expiry_held == 1
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "since its restore {{ $labels.node }} lets no key expire and trims no stream"

      - alert: RaftkvClockOff
        expr: raftkv_clock_alarm == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} finds a member's wall clock off: raftkv status names it"

      - alert: RaftkvExpiryHeld
        expr: raftkv_expiry_held == 1
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "nothing expires or is trimmed since a restore: raftkv admin resume-expiry ends that"

      - alert: RaftkvCertificateExpires
        expr: raftkv_certificate_expiry_timestamp_seconds - time() < 7 * 24 * 3600
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "the {{ $labels.address }} certificate of {{ $labels.node }} expires within a week, and nobody has renewed it"

      - alert: RaftkvElections
        expr: increase(raftkv_elections_stood_total[15m]) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} stood for election again and again: slow disks, slow network, or a busy processor"

      - alert: RaftkvFollowerBehind
        expr: raftkv_follower_lag_entries > 1000 and deriv(raftkv_follower_lag_entries[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.follower }} is {{ $value }} entries behind, and more and more"

      - alert: RaftkvSlowDisk
        expr: histogram_quantile(0.99, rate(raftkv_wal_sync_seconds_bucket[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "one of a hundred syncs of the log takes {{ $value }} s on {{ $labels.node }}"

      - alert: RaftkvBusyEventLoop
        expr: nodejs_eventloop_lag_p99_seconds{job="raftkv"} > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the event loop of {{ $labels.node }} is late by {{ $value }} s: elections follow"

      - alert: RaftkvWritesWait
        expr: raftkv_append_waiting > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} writes wait for room at {{ $labels.node }}: clients are about to get OVERLOADED"

      - alert: RaftkvErrors
        expr: sum by (node, code) (rate(raftkv_client_refusals_total{code=~"OUTCOME_UNKNOWN|NO_SPACE|UNAVAILABLE|OVERLOADED"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "clients of {{ $labels.node }} get {{ $labels.code }}"

      - alert: RaftkvEtcdErrors
        expr: sum by (node, code) (rate(raftkv_etcd_calls_total{code=~"unavailable|resourceExhausted|internal|dataLoss"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd's clients of {{ $labels.node }} get {{ $labels.code }}"

      # Watches, locks and campaigns end by their deadlines all the time, so only requests about keys count.
      - alert: RaftkvEtcdDeadlines
        expr: sum by (node) (rate(raftkv_etcd_calls_total{code="deadlineExceeded",method=~"etcdserverpb.KV/.*"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd's clients of {{ $labels.node }} get no answers within their deadlines"

      - alert: RaftkvDiskFills
        expr: predict_linear(raftkv_disk_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "the disk of {{ $labels.node }} is full within a day, as it goes on"

      - alert: RaftkvDiskFull
        expr: raftkv_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} refuses writes for want of space"
