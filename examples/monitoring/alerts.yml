# Alerts for members that run `hearsay agent` or serve metricsText(). Load them with `rule_files` in prometheus.yml.
groups:
  - name: hearsay
    rules:
      # Targets are scraped at different moments, so only checksums that have stood for two minutes are compared.
      - alert: HearsayMembersDisagree
        expr: |
          count by (job) (count_values by (job) ("list",
            hearsay_members_checksum and hearsay_members_checksum offset 2m and changes(hearsay_members_checksum[2m]) == 0
          )) > 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Members of {{ $labels.job }} do not see the same cluster. There are {{ $value }} different views.
          description: The network may be split, or a member is cut off. Compare hearsay_members between the instances.

      - alert: HearsayMemberUnwell
        expr: hearsay_health_score > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has been unhealthy for five minutes (health score {{ $value }}).'
          description: Its process is paused now and then, or its packets are lost. Check its CPU and memory.

      # A program lists a failed member for only 30 s, so scrape it at least that often.
      - alert: HearsayMembersFailed
        expr: |
          max by (job) (max_over_time(hearsay_members{status="dead"}[5m]))
            > 0.01 * max by (job) (sum without (status) (hearsay_members{status=~"alive|suspect|dead"}))
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Members of {{ $labels.job }} that have failed: {{ $value }}.'
          description: '`hearsay members` names them. Members that were taken away on purpose: `hearsay prune`.'

      # Only agents have this metric. It is 0 also after the last instance has crashed.
      - alert: HearsayServiceDown
        expr: max by (job, service_name) (hearsay_service_up) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.service_name }} has no passing instance in {{ $labels.job }}.'
          description: '`hearsay services NAME` says why. If its members were taken away on purpose: `hearsay prune`.'

      - alert: HearsayMapNearLimit
        expr: max by (job, map, limit) (hearsay_map_limit_ratio) > 0.9
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The map {{ $labels.map }} uses {{ $value | humanizePercentage }} of its limit {{ $labels.limit }}.
          description: At the limit, new keys fail with ERR_MAP_LIMIT. Delete values, or raise the limit on all members.

      - alert: HearsayFilesUnsaved
        expr: hearsay_unsaved_files > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} cannot save its state, and a restart would lose it.'
          description: Its /healthz names the files and the errors.

      # The first metric of each rule comes from agents. The others come from hosts, which must share one job.
      # A shard that moves between the scrapes of two hosts is in neither's last sample, hence max_over_time.
      - alert: HearsayShardsUnavailable
        expr: |
          min by (job, name) (hearsay_shards_unavailable) > 0
            or max by (job, name) (hearsay_shards_expected) - sum by (job, name) (max_over_time(hearsay_shards_open[2m])) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Shards of {{ $labels.name }} without an owner: {{ $value }}.'
          description: '`hearsay shards NAME` shows the hosts. They may lack their quorum, or their `gain` fails.'

      - alert: HearsayShardStateLost
        expr: |
          max by (job, name) (hearsay_shard_state_lost) > 0
            or sum by (job, name) (increase(hearsay_shard_events_total{event="state_lost"}[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: A host of {{ $labels.name }} has discarded state.
          description: Its warning HEARSAY_SHARD_LOST says why.

      - alert: HearsayActorStoreFailing
        expr: |
          max by (job, name) (hearsay_shard_hosts_without_store) > 0
            or sum by (job, name) (hearsay_shard_store_failing) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Hosts of {{ $labels.name }} that cannot use their store: {{ $value }}.'
          description: '`hearsay shards NAME` shows the error of the store.'

      - alert: HearsayAlarmsFailing
        expr: max by (job, name) (hearsay_alarm_problem) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Alarms of {{ $labels.name }} fail or are overdue.
          description: '`hearsay shards NAME` shows the key and the error, or the delay.'

      # From the members that call. A call that a method has refused is an ordinary result.
      - alert: HearsayShardCallsFailing
        expr: |
          sum by (job, name) (rate(hearsay_shard_call_errors_total{code!="ERR_CALL_REFUSED"}[5m]))
            / sum by (job, name) (rate(hearsay_shard_calls_total[5m])) > 0.05
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: More than 5 % of the calls of {{ $labels.name }} fail.
          description: hearsay_shard_call_errors_total has their codes.

      # From the members that submit. Raise the limit for names whose jobs come in long batches.
      - alert: HearsayJobsWaiting
        expr: max by (job, name) (hearsay_jobs_oldest_waiting_seconds) > 60
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A job of {{ $labels.name }} has waited for {{ $value | humanizeDuration }}.
          description: '`hearsay jobs NAME` shows the slots. Add workers, or look for handlers that hang.'

      # Without any worker, jobs fail after 10 s and never wait long enough for the rule above.
      - alert: HearsayJobsFailing
        expr: |
          sum by (job, name) (rate(hearsay_jobs_failed_total[5m]))
            / sum by (job, name) (rate(hearsay_jobs_failed_total[5m]) + rate(hearsay_jobs_finished_total[5m])) > 0.05
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: More than 5 % of the jobs of {{ $labels.name }} fail.
          description: Their handlers throw, their callers abort them, or `hearsay jobs NAME` shows no slots.
