# Tries the alerts that hearsay ships: `promtool test rules` on this file.
rule_files: [../../../../examples/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'hearsay_members{job="web",instance="a",status="alive"}', values: '3x10' }
      - { series: 'hearsay_members{job="web",instance="a",status="dead"}', values: '0x10' }
      - { series: 'hearsay_members{job="web",instance="b",status="alive"}', values: '3 3 3 2x7' }
      - { series: 'hearsay_members{job="web",instance="b",status="dead"}', values: '0 0 0 1x7' }
      - { series: 'hearsay_health_score{job="web",instance="a"}', values: '0x10' }
      - { series: 'hearsay_health_score{job="web",instance="b"}', values: '0 0 0 4x7' }
      - { series: 'hearsay_members_checksum{job="web",instance="a"}', values: '4294967295x10' }
      - { series: 'hearsay_members_checksum{job="web",instance="b"}', values: '4294967295x2 7x7' }
      - { series: 'hearsay_service_up{job="web",instance="a",service_name="mail"}', values: '1 1 0x8' }
      - { series: 'hearsay_service_up{job="web",instance="b",service_name="mail"}', values: '1 1 1 0x7' }
      - { series: 'hearsay_service_up{job="web",instance="a",service_name="db"}', values: '1x10' }
      - { series: 'hearsay_service_up{job="web",instance="b",service_name="db"}', values: '1 1 1 0x7' }
    alert_rule_test:
      - { eval_time: 3m, alertname: HearsayServiceDown }
      - eval_time: 5m
        alertname: HearsayServiceDown
        exp_alerts:
          - exp_labels: { severity: critical, job: web, service_name: mail }
            exp_annotations:
              summary: mail has no passing instance in web.
              description: '`hearsay services NAME` says why. If its members were taken away on purpose: `hearsay prune`.'
      - { eval_time: 2m, alertname: HearsayMembersDisagree }
      - { eval_time: 2m, alertname: HearsayMembersFailed }
      - eval_time: 6m
        alertname: HearsayMembersDisagree
        exp_alerts:
          - exp_labels: { severity: critical, job: web }
            exp_annotations:
              summary: Members of web do not see the same cluster. There are 2 different views.
              description: The network may be split, or a member is cut off. Compare hearsay_members between the instances.
      - eval_time: 6m
        alertname: HearsayMembersFailed
        exp_alerts:
          - exp_labels: { severity: warning, job: web }
            exp_annotations:
              summary: 'Members of web that have failed: 1.'
              description: '`hearsay members` names them. Members that were taken away on purpose: `hearsay prune`.'
      - { eval_time: 6m, alertname: HearsayMemberUnwell }
      - eval_time: 9m
        alertname: HearsayMemberUnwell
        exp_alerts:
          - exp_labels: { severity: warning, job: web, instance: b }
            exp_annotations:
              summary: b has been unhealthy for five minutes (health score 4).
              description: Its process is paused now and then, or its packets are lost. Check its CPU and memory.
  - interval: 1m
    input_series:
      - { series: 'hearsay_shards_unavailable{job="agents",name="report"}', values: '0 0 1x3' }
      - { series: 'hearsay_shard_state_lost{job="agents",name="report"}', values: '0 0 1x3' }
      - { series: 'hearsay_shards_expected{job="web",instance="a",name="carts"}', values: '256x5' }
      - { series: 'hearsay_shards_open{job="web",instance="a",name="carts"}', values: '156x5' }
      - { series: 'hearsay_shards_open{job="web",instance="b",name="carts"}', values: '100 100 0x3' }
      - { series: 'hearsay_shard_events_total{job="web",name="carts",event="state_lost"}', values: '0 0 7x3' }
    alert_rule_test:
      - { eval_time: 1m, alertname: HearsayShardsUnavailable }
      - eval_time: 5m
        alertname: HearsayShardsUnavailable
        exp_alerts:
          - exp_labels: { severity: critical, job: agents, name: report }
            exp_annotations:
              summary: 'Shards of report without an owner: 1.'
              description: '`hearsay shards NAME` shows the hosts. They may lack their quorum, or their `gain` fails.'
          - exp_labels: { severity: critical, job: web, name: carts }
            exp_annotations:
              summary: 'Shards of carts without an owner: 100.'
              description: '`hearsay shards NAME` shows the hosts. They may lack their quorum, or their `gain` fails.'
      - { eval_time: 1m, alertname: HearsayShardStateLost }
      - eval_time: 4m
        alertname: HearsayShardStateLost
        exp_alerts:
          - exp_labels: { severity: warning, job: agents, name: report }
            exp_annotations:
              summary: 'A host of report has discarded state.'
              description: 'Its warning HEARSAY_SHARD_LOST says why.'
          - exp_labels: { severity: warning, job: web, name: carts }
            exp_annotations:
              summary: 'A host of carts has discarded state.'
              description: 'Its warning HEARSAY_SHARD_LOST says why.'
  - interval: 1m
    input_series:
      - { series: 'hearsay_shard_hosts_without_store{job="agents",name="carts"}', values: '0 0 2x5' }
      - { series: 'hearsay_shard_store_failing{job="web",instance="a",name="carts"}', values: '0 0 1x5' }
      - { series: 'hearsay_shard_calls_total{job="web",name="carts"}', values: '0+100x7' }
      - { series: 'hearsay_shard_call_errors_total{job="web",name="carts",code="ERR_STORE_FAILED"}', values: '0+30x7' }
      - { series: 'hearsay_shard_calls_total{job="web",name="lots"}', values: '0+100x7' }
      - { series: 'hearsay_shard_call_errors_total{job="web",name="lots",code="ERR_CALL_REFUSED"}', values: '0+90x7' }
      - { series: 'hearsay_alarm_problem{job="web",name="lots"}', values: '1 0 1 1 1 0' }
    alert_rule_test:
      - { eval_time: 2m, alertname: HearsayAlarmsFailing }
      - eval_time: 4m
        alertname: HearsayAlarmsFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: web, name: lots }
            exp_annotations:
              summary: Alarms of lots fail or are overdue.
              description: '`hearsay shards NAME` shows the key and the error, or the delay.'
      - { eval_time: 1m, alertname: HearsayActorStoreFailing }
      - eval_time: 4m
        alertname: HearsayActorStoreFailing
        exp_alerts:
          - exp_labels: { severity: critical, job: agents, name: carts }
            exp_annotations:
              summary: 'Hosts of carts that cannot use their store: 2.'
              description: '`hearsay shards NAME` shows the error of the store.'
          - exp_labels: { severity: critical, job: web, name: carts }
            exp_annotations:
              summary: 'Hosts of carts that cannot use their store: 1.'
              description: '`hearsay shards NAME` shows the error of the store.'
      - eval_time: 6m
        alertname: HearsayShardCallsFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: web, name: carts }
            exp_annotations:
              summary: More than 5 % of the calls of carts fail.
              description: hearsay_shard_call_errors_total has their codes.
  # One of three programs crashes, and no agent remembers it.
  - interval: 15s
    input_series:
      - { series: 'hearsay_members{job="web",instance="a",status="alive"}', values: '3x4 2x40' }
      - { series: 'hearsay_members{job="web",instance="a",status="dead"}', values: '0x4 1 1 0x38' }
    alert_rule_test:
      - eval_time: 3m
        alertname: HearsayMembersFailed
        exp_alerts:
          - exp_labels: { severity: warning, job: web }
            exp_annotations:
              summary: 'Members of web that have failed: 1.'
              description: '`hearsay members` names them. Members that were taken away on purpose: `hearsay prune`.'
      - { eval_time: 8m, alertname: HearsayMembersFailed }
  # A map grows by a tenth of its limit each minute, and the disk of an agent fills up.
  - interval: 1m
    input_series:
      - { series: 'hearsay_map_limit_ratio{job="web",instance="a",map="carts",limit="records"}', values: '0.65 0.75 0.85 0.95 1 1 0.5' }
      - { series: 'hearsay_map_limit_ratio{job="web",instance="a",map="carts",limit="totalBytes"}', values: '0.1x6' }
      - { series: 'hearsay_unsaved_files{job="web",instance="a"}', values: '0 1 0 2 2 2 0' }
    alert_rule_test:
      - { eval_time: 2m, alertname: HearsayMapNearLimit }
      - eval_time: 4m
        alertname: HearsayMapNearLimit
        exp_alerts:
          - exp_labels: { severity: warning, job: web, map: carts, limit: records }
            exp_annotations:
              summary: The map carts uses 100% of its limit records.
              description: At the limit, new keys fail with ERR_MAP_LIMIT. Delete values, or raise the limit on all members.
      - { eval_time: 6m, alertname: HearsayMapNearLimit }
      - { eval_time: 2m, alertname: HearsayFilesUnsaved }
      - eval_time: 4m
        alertname: HearsayFilesUnsaved
        exp_alerts:
          - exp_labels: { severity: critical, job: web, instance: a }
            exp_annotations:
              summary: a cannot save its state, and a restart would lose it.
              description: Its /healthz names the files and the errors.
  # The invoices back up at one sender and recover. The mails have no worker, and 1 % of the invoices fail.
  - interval: 1m
    input_series:
      - { series: 'hearsay_jobs_oldest_waiting_seconds{job="web",instance="a",name="invoices"}', values: '0 30 90 150 210 0 0' }
      - { series: 'hearsay_jobs_oldest_waiting_seconds{job="web",instance="b",name="invoices"}', values: '0x6' }
      - { series: 'hearsay_jobs_oldest_waiting_seconds{job="web",instance="a",name="mails"}', values: '9x6' }
      - { series: 'hearsay_jobs_finished_total{job="web",instance="a",name="invoices"}', values: '0+99x6' }
      - { series: 'hearsay_jobs_failed_total{job="web",instance="a",name="invoices"}', values: '0+1x6' }
      - { series: 'hearsay_jobs_finished_total{job="web",instance="a",name="mails"}', values: '0x6' }
      - { series: 'hearsay_jobs_failed_total{job="web",instance="a",name="mails"}', values: '0+10x6' }
      - { series: 'hearsay_jobs_finished_total{job="web",instance="a",name="idle"}', values: '5x6' }
      - { series: 'hearsay_jobs_failed_total{job="web",instance="a",name="idle"}', values: '5x6' }
    alert_rule_test:
      - { eval_time: 3m, alertname: HearsayJobsWaiting }
      - eval_time: 4m
        alertname: HearsayJobsWaiting
        exp_alerts:
          - exp_labels: { severity: warning, job: web, name: invoices }
            exp_annotations:
              summary: A job of invoices has waited for 3m 30s.
              description: '`hearsay jobs NAME` shows the slots. Add workers, or look for handlers that hang.'
      - { eval_time: 5m, alertname: HearsayJobsWaiting }
      - eval_time: 5m
        alertname: HearsayJobsFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: web, name: mails }
            exp_annotations:
              summary: More than 5 % of the jobs of mails fail.
              description: Their handlers throw, their callers abort them, or `hearsay jobs NAME` shows no slots.
