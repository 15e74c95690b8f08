# promtool test rules observability/mosaik.rules.test.yml
#
# `stale` ends a series, as a failed scrape does. Without it the last value would count for five more minutes.
#
# Every alert fires in a test with `interval: 1m`, which is Prometheus's default. The rules are evaluated between those scrapes too, because a
# real target is scraped at any offset from the evaluation.
rule_files: [mosaik.rules.yml]
evaluation_interval: 15s
tests:
  - name: one voter is lost, then another, and then one comes back
    interval: 15s
    input_series:
      # Ten minutes with all three, ten without c, five without b and c, then b is back. The leader is a.
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="a"}', values: "1x79 0x19 1x20" }
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="b"}', values: "1x79 stale _x18 1x20" }
      - { series: 'mosaik_group_voters{network="shop",group="orders",instance="a"}', values: "3x120" }
      - {
          series: 'mosaik_group_voters_connected{network="shop",group="orders",instance="a"}',
          values: "3x39 2x39 stale _x18 2x20",
        }
    alert_rule_test:
      - { eval_time: 9m, alertname: MosaikVoterMissing, exp_alerts: [] }
      - { eval_time: 13m, alertname: MosaikVoterMissing, exp_alerts: [] }
      - eval_time: 16m
        alertname: MosaikVoterMissing
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "orders is missing 1 of its voters"
              description: "The group is available, but another failure may stop it. Restart the missing node, or start a replacement."
      - { eval_time: 19m, alertname: MosaikGroupStopped, exp_alerts: [] }
      - eval_time: 21m
        alertname: MosaikGroupStopped
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: critical }
            exp_annotations:
              summary: "orders is not accepting commands"
              description: "No member of orders in shop has a leader. This usually means that at least half of the voters are down: restart them with their disks. If the group is in memory, keep its surviving members running, because they hold the only copies."
      - { eval_time: 27m, alertname: MosaikGroupStopped, exp_alerts: [] }

  - name: three nodes are restarted one by one, a minute each, and no alert fires
    interval: 15s
    input_series:
      # a leads until its restart, then c until its own, then b.
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="a"}', values: "1x19 stale _x3 0x1 1x90" }
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="b"}', values: "1x29 stale _x3 0x1 1x80" }
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="c"}', values: "1x39 stale _x3 0x1 1x70" }
      - { series: 'mosaik_group_voters{network="shop",group="orders",instance="a"}', values: "3x19 stale _x3 3x92" }
      - { series: 'mosaik_group_voters{network="shop",group="orders",instance="b"}', values: "3x29 stale _x3 3x82" }
      - { series: 'mosaik_group_voters{network="shop",group="orders",instance="c"}', values: "3x39 stale _x3 3x72" }
      - { series: 'mosaik_group_voters_connected{network="shop",group="orders",instance="a"}', values: "3x19 stale" }
      - {
          series: 'mosaik_group_voters_connected{network="shop",group="orders",instance="c"}',
          values: "_x20 2x5 3x3 2x5 3x3 stale",
        }
      - { series: 'mosaik_group_voters_connected{network="shop",group="orders",instance="b"}', values: "_x40 2x5 3x70" }
    alert_rule_test:
      - { eval_time: 6m, alertname: MosaikGroupStopped, exp_alerts: [] }
      - { eval_time: 6m, alertname: MosaikVoterMissing, exp_alerts: [] }
      - { eval_time: 8m, alertname: MosaikGroupStopped, exp_alerts: [] }
      - { eval_time: 8m, alertname: MosaikVoterMissing, exp_alerts: [] }
      - { eval_time: 11m, alertname: MosaikGroupStopped, exp_alerts: [] }
      - { eval_time: 11m, alertname: MosaikVoterMissing, exp_alerts: [] }
      - { eval_time: 12m, alertname: MosaikVoterMissing, exp_alerts: [] }
      - { eval_time: 16m, alertname: MosaikVoterMissing, exp_alerts: [] }

  - name: two of the three stay away after their restart, and one alert fires after 30 s
    interval: 15s
    input_series:
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="a"}', values: "1x19 0x40" }
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="b"}', values: "1x19 stale" }
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="c"}', values: "1x15 stale" }
      - { series: 'mosaik_group_voters{network="shop",group="orders",instance="a"}', values: "3x60" }
      - {
          series: 'mosaik_group_voters_connected{network="shop",group="orders",instance="a"}',
          values: "3x15 2x3 stale",
        }
    alert_rule_test:
      - { eval_time: 5m, alertname: MosaikGroupStopped, exp_alerts: [] }
      - { eval_time: 5m15s, alertname: MosaikGroupStopped, exp_alerts: [] }
      - { eval_time: 6m, alertname: MosaikVoterMissing, exp_alerts: [] }
      - eval_time: 6m
        alertname: MosaikGroupStopped
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: critical }
            exp_annotations:
              summary: "orders is not accepting commands"
              description: "No member of orders in shop has a leader. This usually means that at least half of the voters are down: restart them with their disks. If the group is in memory, keep its surviving members running, because they hold the only copies."

  - name: leaders that change all the time, unlike those that deploys move
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",group="orders",instance="a",code="leader-changing",level="advisory"}'
        values: "_x5 1x4 stale"
      - series: 'mosaik_group_term{network="shop",group="deployed",instance="a"}'
        values: "2+4x15"
    alert_rule_test:
      - { eval_time: 4m, alertname: MosaikLeadersChange, exp_alerts: [] }
      - eval_time: 9m
        alertname: MosaikLeadersChange
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "The leader of orders keeps changing"
              description: "`mosaik status` shows the failovers and their reasons. Check for a blocked event loop, a slow disk or packet loss."
      - { eval_time: 11m, alertname: MosaikLeadersChange, exp_alerts: [] }

  - name: too few voters can store in a group of one and in a group of three, which pages once, unlike one full disk of three
    interval: 15s
    input_series:
      - series: 'mosaik_group_voters{network="shop",group="solo",instance="a"}'
        values: "1x40"
      - series: 'mosaik_group_voters_storing{network="shop",group="solo",instance="a"}'
        values: "1x3 0x23 1x12"
      - series: 'mosaik_group_voters{network="shop",group="orders",instance="a"}'
        values: "3x40"
      - series: 'mosaik_group_voters_storing{network="shop",group="orders",instance="a"}'
        values: "3x3 1x2 stale"
      - series: 'mosaik_group_voters_storing{network="shop",group="orders",instance="b"}'
        values: "_x8 1x19 2x12"
      - series: 'mosaik_group_calls_failing{network="shop",group="orders",instance="a"}'
        values: "0x5 1x25 0x8"
      - series: 'mosaik_group_voters{network="shop",group="spare",instance="a"}'
        values: "3x40"
      - series: 'mosaik_group_voters_storing{network="shop",group="spare",instance="a"}'
        values: "2x40"
    alert_rule_test:
      - { eval_time: 1m45s, alertname: MosaikGroupCannotStore, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikGroupCannotStore
        exp_alerts:
          - exp_labels: { network: shop, group: solo, severity: critical }
            exp_annotations:
              summary: "solo is not accepting writes, because too few of its voters can store them"
              description: "Their disks are full or stuck, and `mosaik status` names them. Enlarge the volumes, or remove other files from them. Never delete a group's files."
          - exp_labels: { network: shop, group: orders, severity: critical }
            exp_annotations:
              summary: "orders is not accepting writes, because too few of its voters can store them"
              description: "Their disks are full or stuck, and `mosaik status` names them. Enlarge the volumes, or remove other files from them. Never delete a group's files."
      - { eval_time: 5m, alertname: MosaikCallsFailing, exp_alerts: [] }
      - { eval_time: 8m, alertname: MosaikGroupCannotStore, exp_alerts: [] }
      - { eval_time: 8m, alertname: MosaikCallsFailing, exp_alerts: [] }

  - name: with one scrape a minute, full disks page while the leadership moves, and so does a lost quorum, unlike a rolling restart
    interval: 1m
    input_series:
      - { series: 'mosaik_group_voters{network="shop",group="full",instance="a"}', values: "3x12" }
      # No scrape finds a leader in the seventh minute.
      - { series: 'mosaik_group_voters_storing{network="shop",group="full",instance="a"}', values: "3 3 1x4 stale" }
      - { series: 'mosaik_group_voters_storing{network="shop",group="full",instance="b"}', values: "_x8 1 1 3x2" }
      - { series: 'mosaik_group_online{network="shop",group="down",instance="a"}', values: "1 1 0x7 1x2" }
      - { series: 'mosaik_group_voters{network="shop",group="deployed",instance="b"}', values: "3x12" }
      - { series: 'mosaik_group_voters_storing{network="shop",group="deployed",instance="a"}', values: "3 2 stale" }
      - { series: 'mosaik_group_voters_storing{network="shop",group="deployed",instance="b"}', values: "_x3 2 3x8" }
      - { series: 'mosaik_group_online{network="shop",group="deployed",instance="a"}', values: "1 1 stale 0 1x8" }
      - { series: 'mosaik_group_online{network="shop",group="deployed",instance="b"}', values: "1 stale 1x10" }
    promql_expr_test:
      - expr: 'count(count_over_time(ALERTS{group="deployed"}[1h]))'
        eval_time: 12m
        exp_samples: []
    alert_rule_test:
      - eval_time: 3m45s
        alertname: MosaikGroupCannotStore
        exp_alerts:
          - &full
            exp_labels: { network: shop, group: full, severity: critical }
            exp_annotations:
              summary: "full is not accepting writes, because too few of its voters can store them"
              description: "Their disks are full or stuck, and `mosaik status` names them. Enlarge the volumes, or remove other files from them. Never delete a group's files."
      - { eval_time: 7m45s, alertname: MosaikGroupCannotStore, exp_alerts: [*full] }
      - { eval_time: 10m, alertname: MosaikGroupCannotStore, exp_alerts: [] }
      - eval_time: 2m45s
        alertname: MosaikGroupStopped
        exp_alerts:
          - exp_labels: { network: shop, group: down, severity: critical }
            exp_annotations:
              summary: "down is not accepting commands"
              description: "No member of down in shop has a leader. This usually means that at least half of the voters are down: restart them with their disks. If the group is in memory, keep its surviving members running, because they hold the only copies."

  - name: a node that is cut off from a group that the others reach
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",instance="a",code="group-lost",level="problem"}'
        values: "1x4"
      - { series: 'mosaik_peers{network="shop",instance="a"}', values: "1x4" }
      - { series: 'mosaik_peers{network="shop",instance="b"}', values: "2x4" }
    alert_rule_test:
      - { eval_time: 3m, alertname: MosaikGroupLost, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikNodeCutOff
        exp_alerts:
          - exp_labels: { network: shop, instance: a, severity: warning }
            exp_annotations:
              summary: "a cannot reach any member of a group"
              description: "`mosaik status` shows whether the group is running. If it is, check the network between this node and its members."

  - name: a lost group, and members that have failed or halted
    interval: 1m
    input_series:
      - { series: 'mosaik_peers{network="shop",instance="a"}', values: "1x4" }
      - series: 'mosaik_problems{network="shop",instance="a",code="group-lost",level="problem"}'
        values: "1x4 stale"
      - series: 'mosaik_problems{network="shop",group="orders",instance="a",code="ended",level="problem"}'
        values: "1x4 stale"
      - series: 'mosaik_problems{network="shop",group="sales",instance="a",code="migration-failed",level="problem"}'
        values: "1x4 stale"
      - series: 'mosaik_problems{network="shop",group="orders",instance="b",code="ended",level="problem"}'
        values: "1x4 stale"
      - series: 'mosaik_group_machine_halted{network="shop",group="orders",instance="b"}'
        values: "1x4 stale"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikGroupLost, exp_alerts: [] }
      - { eval_time: 3m, alertname: MosaikNodeCutOff, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikGroupLost
        exp_alerts:
          - exp_labels: { network: shop, severity: critical }
            exp_annotations:
              summary: "1 of the nodes in shop cannot reach any member of a group"
              description: "`mosaik status` names the group's last member. Restart it, or check the network to it."
      - eval_time: 3m
        alertname: MosaikMemberFailed
        exp_alerts:
          - exp_labels: { network: shop, group: orders, instance: a, code: ended, severity: critical }
            exp_annotations:
              summary: "a cannot use orders, and reports ended"
              description: "The node will not recover automatically. `mosaik status` and its log have the cause."
          - exp_labels: { network: shop, group: sales, instance: a, code: migration-failed, severity: critical }
            exp_annotations:
              summary: "a cannot use sales, and reports migration-failed"
              description: "The node will not recover automatically. `mosaik status` and its log have the cause."
      - { eval_time: 3m, alertname: MosaikProblem, exp_alerts: [] }

  - name: continuous backups stop, the node restarts, and later a different node serves them
    interval: 1m
    input_series:
      - series: 'mosaik_group_online{network="shop",group="orders",instance="a"}'
        values: "1x60"
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="orders",instance="a"}'
        values: "0+60x10 600x3 stale 0x44"
      - series: 'mosaik_group_backup_interval_seconds{network="shop",group="orders",instance="a"}'
        values: "60x14 stale"
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="orders",instance="b"}'
        values: "0x39 2400+60x20"
      - series: 'mosaik_group_backup_interval_seconds{network="shop",group="orders",instance="b"}'
        values: "_x40 60x20"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikBackupsMissed, exp_alerts: [] }
      - { eval_time: 17m, alertname: MosaikBackupsMissed, exp_alerts: [] }
      - { eval_time: 20m, alertname: MosaikBackupsMissed, exp_alerts: [] }
      - eval_time: 21m
        alertname: MosaikBackupsMissed
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "The continuous backup of orders has stopped"
              description: "Check that `mosaik backup --every` is running. Its log has the cause of each failure."
      - eval_time: 39m
        alertname: MosaikBackupsMissed
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "The continuous backup of orders has stopped"
              description: "Check that `mosaik backup --every` is running. Its log has the cause of each failure."
      - { eval_time: 41m, alertname: MosaikBackupsMissed, exp_alerts: [] }
      - { eval_time: 60m, alertname: MosaikBackupsMissed, exp_alerts: [] }

  - name: two services write to one series, until a different member serves a backup without a conflict
    interval: 1m
    input_series:
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="a"}', values: "1x20" }
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="orders",instance="a"}'
        values: "0+60x9 600x10"
      - series: 'mosaik_group_backup_conflict_timestamp_seconds{network="shop",group="orders",instance="a"}'
        values: "_x5 300+60x4 600x10"
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="orders",instance="b"}'
        values: "0x14 900+60x5"
    alert_rule_test:
      - { eval_time: 4m, alertname: MosaikBackupConflict, exp_alerts: [] }
      - eval_time: 12m
        alertname: MosaikBackupConflict
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "A different service writes to the backups of orders"
              description: "A restore now needs `--before`. The log of `mosaik backup` names the hosts: stop the wrong one's backups."
      - { eval_time: 16m, alertname: MosaikBackupConflict, exp_alerts: [] }

  - name: the first continuous backup never succeeds
    interval: 1m
    input_series:
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="a"}', values: "1x40" }
      - { series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="orders",instance="a"}', values: "0x40" }
      - { series: 'mosaik_group_backup_interval_seconds{network="shop",group="orders",instance="a"}', values: "60x40" }
    alert_rule_test:
      - { eval_time: 29m, alertname: MosaikBackupsMissed, exp_alerts: [] }
      - eval_time: 31m
        alertname: MosaikBackupsMissed
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "The continuous backup of orders has stopped"
              description: "Check that `mosaik backup --every` is running. Its log has the cause of each failure."

  - name: no backups are missed with a long or a very short interval, without one, or in a group that was removed
    interval: 1m
    input_series:
      - series: 'mosaik_group_online{network="shop",group="hourly",instance="a"}'
        values: "1x60"
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="hourly",instance="a"}'
        values: "60x60"
      - series: 'mosaik_group_backup_interval_seconds{network="shop",group="hourly",instance="a"}'
        values: "3600x60"
      - series: 'mosaik_group_online{network="shop",group="fast",instance="a"}'
        values: "1x60"
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="fast",instance="a"}'
        values: "0 1+60x59"
      - series: 'mosaik_group_backup_interval_seconds{network="shop",group="fast",instance="a"}'
        values: "1x60"
      - series: 'mosaik_group_online{network="shop",group="nightly",instance="a"}'
        values: "1x60"
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="nightly",instance="a"}'
        values: "60x60"
      - series: 'mosaik_group_online{network="shop",group="removed",instance="a"}'
        values: "1x5 stale"
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="removed",instance="a"}'
        values: "60x5 stale"
      - series: 'mosaik_group_backup_interval_seconds{network="shop",group="removed",instance="a"}'
        values: "60x5 stale"
    alert_rule_test:
      - { eval_time: 30m, alertname: MosaikBackupsMissed, exp_alerts: [] }
      - { eval_time: 60m, alertname: MosaikBackupsMissed, exp_alerts: [] }

  - name: all jobs of one queue fail for a while, and those of another are rejected
    interval: 1m
    input_series:
      - series: 'mosaik_queue_problem{network="shop",group="orders",instance="a",queue="mail",problem="queue-failing"}'
        values: "1x3 0x20"
      - series: 'mosaik_queue_problem{network="shop",group="orders",instance="a",queue="cards",problem="queue-failing"}'
        values: "0x24"
      - series: 'mosaik_queue_attempts_total{network="shop",group="orders",instance="a",queue="cards",result="failed"}'
        values: "0+5x24"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikQueueFailing, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikQueueFailing
        exp_alerts:
          - exp_labels: { network: shop, group: orders, queue: mail, severity: warning }
            exp_annotations:
              summary: "All jobs in queue mail of orders are failing"
              description: "`mosaik status` names the workers and the reasons. Find the error in the workers' logs, or with `mosaik jobs`."
      - { eval_time: 24m, alertname: MosaikQueueFailing, exp_alerts: [] }

  - name: problems of one node
    interval: 1m
    input_series:
      - { series: 'mosaik_storage_sync_seconds_bucket{network="shop",instance="b",le="0.1"}', values: "0+10x40" }
      - { series: 'mosaik_storage_sync_seconds_bucket{network="shop",instance="b",le="0.25"}', values: "0+100x40" }
      - { series: 'mosaik_storage_sync_seconds_bucket{network="shop",instance="b",le="+Inf"}', values: "0+100x40" }
      - { series: 'mosaik_storage_sync_seconds_bucket{network="shop",instance="a",le="0.1"}', values: "0+100x40" }
      - { series: 'mosaik_storage_sync_seconds_bucket{network="shop",instance="a",le="+Inf"}', values: "0+100x40" }
      - { series: 'mosaik_group_storage_full{network="shop",group="orders",instance="b"}', values: "0x10 1x30" }
      - { series: 'mosaik_group_voters_lagging{network="shop",group="orders",instance="a"}', values: "0x10 1x30" }
      - { series: 'mosaik_group_storage_stuck{network="shop",group="orders",instance="b"}', values: "0x10 1x30" }
      - { series: 'mosaik_group_machine_halted{network="shop",group="orders",instance="b"}', values: "0x10 1x30" }
      - { series: 'mosaik_group_rivals{network="shop",group="orders",instance="b"}', values: "0x10 1x30" }
      - { series: 'mosaik_group_commit_index{network="shop",group="orders",instance="a"}', values: "0+5000x40" }
      - { series: 'mosaik_group_applied_index{network="shop",group="orders",instance="a"}', values: "0+5000x40" }
      - {
          series: 'mosaik_group_applied_index{network="shop",group="orders",instance="b"}',
          values: "0+5000x10 50000x30",
        }
      - { series: 'mosaik_group_collections_bytes{network="shop",group="carts",instance="b"}', values: "80x10 95x30" }
      - { series: 'mosaik_group_collections_max_bytes{network="shop",group="carts",instance="b"}', values: "100x40" }
      - { series: 'mosaik_clock_offset_seconds{network="shop",instance="b"}', values: "3x10 40x30" }
    alert_rule_test:
      - { eval_time: 9m, alertname: MosaikDiskSlow, exp_alerts: [] }
      - eval_time: 30m
        alertname: MosaikDiskSlow
        exp_alerts:
          - exp_labels: { network: shop, instance: b, severity: warning }
            exp_annotations:
              summary: "Disk syncs on b take 248.3ms"
              description: "Every command waits for a disk sync on a majority of the voters. Check whether other processes are using this disk."
      - { eval_time: 10m, alertname: MosaikDiskFull, exp_alerts: [] }
      - eval_time: 12m
        alertname: MosaikDiskFull
        exp_alerts:
          - exp_labels: { network: shop, group: orders, instance: b, severity: warning }
            exp_annotations:
              summary: "b cannot write the data of orders to disk"
              description: "The group stays available while a majority of its voters can write. Free up disk space without deleting a group's files, and the node will catch up automatically."
      - { eval_time: 10m, alertname: MosaikVoterLagging, exp_alerts: [] }
      - eval_time: 12m
        alertname: MosaikVoterLagging
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "A voter of orders is not catching up"
              description: "The voter is connected but acknowledges no writes, so restarting another one may stop the group. `mosaik status` names it."
      - { eval_time: 10m, alertname: MosaikDiskStuck, exp_alerts: [] }
      - eval_time: 12m
        alertname: MosaikDiskStuck
        exp_alerts:
          - exp_labels: { network: shop, group: orders, instance: b, severity: warning }
            exp_annotations:
              summary: "The disk of b is not responding to the writes of orders"
              description: "The group stays available while a majority of its voters can write. Check the disk, and the node will catch up once it responds."
      - { eval_time: 10m, alertname: MosaikMachineHalted, exp_alerts: [] }
      - eval_time: 12m
        alertname: MosaikMachineHalted
        exp_alerts:
          - exp_labels: { network: shop, group: orders, instance: b, severity: critical }
            exp_annotations:
              summary: "b cannot apply the commands of orders"
              description: "The node probably runs an older application version than the group uses. Its log shows which version it needs."
      - { eval_time: 11m, alertname: MosaikGroupTwice, exp_alerts: [] }
      - eval_time: 13m
        alertname: MosaikGroupTwice
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: critical }
            exp_annotations:
              summary: "Split brain: two groups named orders are accepting commands"
              description: "Choose the group to keep. The other one's writes will be lost, so back it up first. Then stop all its members, run `mosaik discard` on each, and start them again."
      - { eval_time: 20m, alertname: MosaikMemberBehind, exp_alerts: [] }
      - eval_time: 30m
        alertname: MosaikMemberBehind
        exp_alerts:
          - exp_labels: { network: shop, group: orders, instance: b, severity: warning }
            exp_annotations:
              summary: "b is 100000 log entries behind in orders"
              description: "The node serves stale reads and cannot immediately replace a lost voter. Its CPU or disk is too slow."
      - { eval_time: 14m, alertname: MosaikCollectionsFull, exp_alerts: [] }
      - eval_time: 20m
        alertname: MosaikCollectionsFull
        exp_alerts:
          - exp_labels: { network: shop, group: carts, severity: warning }
            exp_annotations:
              summary: "The collections of carts use 95% of their memory limit"
              description: "At 100%, the group rejects writes that add data. Delete entries, or raise `maxBytes` on all members if they have enough memory."
      - { eval_time: 14m, alertname: MosaikClockOff, exp_alerts: [] }
      - eval_time: 20m
        alertname: MosaikClockOff
        exp_alerts:
          - exp_labels: { network: shop, instance: b, severity: warning }
            exp_annotations:
              summary: "The clocks of b and a peer differ by 40s"
              description: "Nodes reject each other if their clocks differ by more than 50 seconds. Synchronize both clocks with NTP."

  - name: one heap stays short until data is deleted, and another has a single peak
    interval: 1m
    input_series:
      - { series: 'mosaik_heap_used_bytes{network="shop",instance="a"}', values: "400x4 800x9 300x10" }
      - { series: 'mosaik_heap_limit_bytes{network="shop",instance="a"}', values: "1000x25" }
      - {
          series: 'mosaik_problems{network="shop",instance="a",code="heap-full",level="advisory"}',
          values: "_x5 1x9 stale",
        }
      - { series: 'mosaik_heap_used_bytes{network="shop",instance="b"}', values: "400x4 900x20" }
      - { series: 'mosaik_heap_limit_bytes{network="shop",instance="b"}', values: "1000x25" }
    alert_rule_test:
      - { eval_time: 5m, alertname: MosaikHeapFull, exp_alerts: [] }
      - eval_time: 7m
        alertname: MosaikHeapFull
        exp_alerts:
          - exp_labels: { network: shop, instance: a, severity: warning }
            exp_annotations:
              summary: "a uses 80% of its heap after garbage collection"
              description: "At 100% the process crashes, and so may all members with the same state. Restart one node at a time with a higher `--max-old-space-size`, then find what grows."
      - { eval_time: 16m, alertname: MosaikHeapFull, exp_alerts: [] }

  - name: one database nears maxBytes until rows are deleted, and another the end of one volume
    interval: 1m
    input_series:
      - { series: 'mosaik_database_bytes{network="shop",group="stock",instance="a"}', values: "700x9 850x30" }
      - {
          series: 'mosaik_database_used_bytes{network="shop",group="stock",instance="a"}',
          values: "700x9 850x9 300x20",
        }
      - {
          series: 'mosaik_database_used_bytes{network="shop",group="stock",instance="b"}',
          values: "700x9 850x9 300x20",
        }
      - { series: 'mosaik_database_max_bytes{network="shop",group="stock",instance="a"}', values: "1000x40" }
      - { series: 'mosaik_database_max_bytes{network="shop",group="stock",instance="b"}', values: "1000x40" }
      - { series: 'mosaik_database_space_bytes{network="shop",group="stock",instance="a"}', values: "5000x40" }
      # Other files take space from b for ten minutes.
      - { series: 'mosaik_database_used_bytes{network="shop",group="ledger",instance="a"}', values: "900x40" }
      - { series: 'mosaik_database_used_bytes{network="shop",group="ledger",instance="b"}', values: "900x40" }
      - { series: 'mosaik_database_max_bytes{network="shop",group="ledger",instance="b"}', values: "8000x40" }
      - { series: 'mosaik_database_space_bytes{network="shop",group="ledger",instance="a"}', values: "5000x40" }
      - {
          series: 'mosaik_database_space_bytes{network="shop",group="ledger",instance="b"}',
          values: "5000x9 1000x9 5000x20",
        }
    alert_rule_test:
      - { eval_time: 14m, alertname: MosaikDatabaseFull, exp_alerts: [] }
      - eval_time: 16m
        alertname: MosaikDatabaseFull
        exp_alerts:
          - exp_labels: { network: shop, group: stock, severity: warning }
            exp_annotations:
              summary: "Database stock uses 85% of its size limit"
              description: "At 100%, writes that add data fail. Delete rows, or raise `maxBytes` on all members if their volumes have space."
      - { eval_time: 21m, alertname: MosaikDatabaseFull, exp_alerts: [] }
      - { eval_time: 14m, alertname: MosaikDatabaseVolumeFull, exp_alerts: [] }
      - eval_time: 16m
        alertname: MosaikDatabaseVolumeFull
        exp_alerts:
          - exp_labels: { network: shop, group: ledger, instance: b, severity: warning }
            exp_annotations:
              summary: "Database ledger uses 90% of its disk space on b"
              description: "At 100%, this node's writes that add data fail. Enlarge its volume, or remove files outside `dataDir` from it. Delete rows only if `mosaik status` blames the database."
      - { eval_time: 21m, alertname: MosaikDatabaseVolumeFull, exp_alerts: [] }

  - name: a volume has no space left for its database
    interval: 1m
    input_series:
      - { series: 'mosaik_database_used_bytes{network="shop",group="ledger",instance="a"}', values: "900x10" }
      - { series: 'mosaik_database_space_bytes{network="shop",group="ledger",instance="a"}', values: "0x10" }
    alert_rule_test:
      - eval_time: 6m
        alertname: MosaikDatabaseVolumeFull
        exp_alerts:
          - exp_labels: { network: shop, group: ledger, instance: a, severity: warning }
            exp_annotations:
              summary: "Database ledger uses 100% of its disk space on a"
              description: "At 100%, this node's writes that add data fail. Enlarge its volume, or remove files outside `dataDir` from it. Delete rows only if `mosaik status` blames the database."

  - name: a ticket of an hour is not renewed for a while, and a short one always is
    interval: 1m
    input_series:
      - { series: 'mosaik_ticket_end_timestamp_seconds{network="shop",instance="a"}', values: "3600x49 6600x10" }
      - { series: 'mosaik_ticket_overdue{network="shop",instance="a"}', values: "0x39 1x9 0x10" }
      - { series: 'mosaik_ticket_end_timestamp_seconds{network="shop",instance="b"}', values: "120+60x60" }
      - { series: 'mosaik_ticket_overdue{network="shop",instance="b"}', values: "0x60" }
    alert_rule_test:
      - { eval_time: 40m, alertname: MosaikTicketEnds, exp_alerts: [] }
      - eval_time: 42m
        alertname: MosaikTicketEnds
        exp_alerts:
          - exp_labels: { network: shop, instance: a, severity: warning }
            exp_annotations:
              summary: "The ticket of a has not been renewed and expires in 18m 0s"
              description: "Other nodes will disconnect this node when its ticket expires. Check its log for the reason, then fix the issuer or the ticket files."
      - { eval_time: 51m, alertname: MosaikTicketEnds, exp_alerts: [] }

  - name: a healthy staging does not hide a stopped production if only `job` differs
    interval: 15s
    input_series:
      - { series: 'mosaik_group_online{job="production",network="shop",group="orders",instance="a"}', values: "0x10" }
      - { series: 'mosaik_group_online{job="staging",network="shop",group="orders",instance="a"}', values: "1x10" }
    alert_rule_test:
      - eval_time: 2m
        alertname: MosaikGroupStopped
        exp_alerts:
          - exp_labels: { job: production, network: shop, group: orders, severity: critical }
            exp_annotations:
              summary: "orders is not accepting commands"
              description: "No member of orders in shop has a leader. This usually means that at least half of the voters are down: restart them with their disks. If the group is in memory, keep its surviving members running, because they hold the only copies."

  - name: a healthy staging does not hide a stopped production if only `namespace` differs
    interval: 15s
    input_series:
      - {
          series: 'mosaik_group_online{job="shop",namespace="production",network="shop",group="orders",instance="a"}',
          values: "0x10",
        }
      - {
          series: 'mosaik_group_online{job="shop",namespace="staging",network="shop",group="orders",instance="a"}',
          values: "1x10",
        }
    alert_rule_test:
      - eval_time: 2m
        alertname: MosaikGroupStopped
        exp_alerts:
          - exp_labels: { job: shop, namespace: production, network: shop, group: orders, severity: critical }
            exp_annotations:
              summary: "orders is not accepting commands"
              description: "No member of orders in shop has a leader. This usually means that at least half of the voters are down: restart them with their disks. If the group is in memory, keep its surviving members running, because they hold the only copies."

  - name: a healthy staging does not hide a stopped production if only `cluster` differs
    interval: 15s
    input_series:
      - {
          series: 'mosaik_group_online{cluster="production",namespace="shop",job="shop",network="shop",group="orders",instance="a"}',
          values: "0x10",
        }
      - {
          series: 'mosaik_group_online{cluster="staging",namespace="shop",job="shop",network="shop",group="orders",instance="a"}',
          values: "1x10",
        }
    alert_rule_test:
      - eval_time: 2m
        alertname: MosaikGroupStopped
        exp_alerts:
          - exp_labels:
              { cluster: production, namespace: shop, job: shop, network: shop, group: orders, severity: critical }
            exp_annotations:
              summary: "orders is not accepting commands"
              description: "No member of orders in shop has a leader. This usually means that at least half of the voters are down: restart them with their disks. If the group is in memory, keep its surviving members running, because they hold the only copies."

  - name: a healthy staging does not hide a stopped production if only staging has these labels
    interval: 15s
    input_series:
      - { series: 'mosaik_group_online{network="shop",group="orders",instance="a"}', values: "0x10" }
      - {
          series: 'mosaik_group_online{cluster="staging",namespace="staging",network="shop",group="orders",instance="a"}',
          values: "1x10",
        }
    alert_rule_test:
      - eval_time: 2m
        alertname: MosaikGroupStopped
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: critical }
            exp_annotations:
              summary: "orders is not accepting commands"
              description: "No member of orders in shop has a leader. This usually means that at least half of the voters are down: restart them with their disks. If the group is in memory, keep its surviving members running, because they hold the only copies."

  - name: staging neither hides a missing voter of production nor lags behind it
    interval: 1m
    input_series:
      - {
          series: 'mosaik_group_voters{namespace="production",network="shop",group="orders",instance="a"}',
          values: "3x15",
        }
      - {
          series: 'mosaik_group_voters_connected{namespace="production",network="shop",group="orders",instance="a"}',
          values: "2x15",
        }
      - {
          series: 'mosaik_group_commit_index{namespace="production",network="shop",group="orders",instance="a"}',
          values: "900000x15",
        }
      - {
          series: 'mosaik_group_applied_index{namespace="production",network="shop",group="orders",instance="a"}',
          values: "900000x15",
        }
      - {
          series: 'mosaik_group_voters{namespace="staging",network="shop",group="orders",instance="a"}',
          values: "3x15",
        }
      - {
          series: 'mosaik_group_voters_connected{namespace="staging",network="shop",group="orders",instance="a"}',
          values: "3x15",
        }
      - {
          series: 'mosaik_group_commit_index{namespace="staging",network="shop",group="orders",instance="a"}',
          values: "7x15",
        }
      - {
          series: 'mosaik_group_applied_index{namespace="staging",network="shop",group="orders",instance="a"}',
          values: "7x15",
        }
    alert_rule_test:
      - { eval_time: 14m, alertname: MosaikMemberBehind, exp_alerts: [] }
      - eval_time: 14m
        alertname: MosaikVoterMissing
        exp_alerts:
          - exp_labels: { namespace: production, network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "orders is missing 1 of its voters"
              description: "The group is available, but another failure may stop it. Restart the missing node, or start a replacement."

  - name: waiting jobs have no worker until one starts, unlike those of a paused, a served and an empty queue
    interval: 1m
    input_series:
      - series: 'mosaik_queue_jobs{network="shop",group="orders",queue="mail",instance="a",state="waiting"}'
        values: "7x6"
      - series: 'mosaik_queue_workers{network="shop",group="orders",queue="mail",instance="a"}'
        values: "0x3 1x2"
      - series: 'mosaik_queue_paused{network="shop",group="orders",queue="mail",instance="a"}'
        values: "0x6"
      - series: 'mosaik_queue_jobs{network="shop",group="orders",queue="paused",instance="a",state="waiting"}'
        values: "7x6"
      - series: 'mosaik_queue_workers{network="shop",group="orders",queue="paused",instance="a"}'
        values: "0x6"
      - series: 'mosaik_queue_paused{network="shop",group="orders",queue="paused",instance="a"}'
        values: "1x6"
      - series: 'mosaik_queue_jobs{network="shop",group="orders",queue="served",instance="a",state="waiting"}'
        values: "7x6"
      - series: 'mosaik_queue_workers{network="shop",group="orders",queue="served",instance="a"}'
        values: "2x6"
      - series: 'mosaik_queue_paused{network="shop",group="orders",queue="served",instance="a"}'
        values: "0x6"
      - series: 'mosaik_queue_jobs{network="shop",group="orders",queue="empty",instance="a",state="waiting"}'
        values: "0x6"
      - series: 'mosaik_queue_workers{network="shop",group="orders",queue="empty",instance="a"}'
        values: "0x6"
      - series: 'mosaik_queue_paused{network="shop",group="orders",queue="empty",instance="a"}'
        values: "0x6"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikQueueHasNoWorker, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikQueueHasNoWorker
        exp_alerts:
          - exp_labels: { network: shop, group: orders, queue: mail, severity: warning }
            exp_annotations:
              summary: "Queue mail of orders has 7 waiting jobs and no worker"
              description: "The jobs are kept, but none will run. Start a process that calls `work` on this queue, or pause the queue."
      - { eval_time: 5m, alertname: MosaikQueueHasNoWorker, exp_alerts: [] }

  - name: a queue without a worker whose list has items left
    interval: 1m
    input_series:
      - series: 'mosaik_queue_jobs{network="shop",group="orders",queue="billing",instance="a",state="waiting"}'
        values: "0x6"
      - series: 'mosaik_queue_lag_items{network="shop",group="orders",queue="billing",instance="a"}'
        values: "40x6"
      - series: 'mosaik_queue_workers{network="shop",group="orders",queue="billing",instance="a"}'
        values: "0x6"
      - series: 'mosaik_queue_paused{network="shop",group="orders",queue="billing",instance="a"}'
        values: "0x6"
    alert_rule_test:
      - eval_time: 3m
        alertname: MosaikQueueHasNoWorker
        exp_alerts:
          - exp_labels: { network: shop, group: orders, queue: billing, severity: warning }
            exp_annotations:
              summary: "Queue billing of orders has 40 waiting jobs and no worker"
              description: "The jobs are kept, but none will run. Start a process that calls `work` on this queue, or pause the queue."

  - name: a stalled queue that one member reports, and a long job, which is no problem
    interval: 1m
    input_series:
      - series: 'mosaik_queue_problem{network="shop",group="orders",queue="tickets",instance="a",problem="queue-stalled"}'
        values: "1x3 0x2"
      - series: 'mosaik_queue_problem{network="shop",group="orders",queue="tickets",instance="b",problem="queue-stalled"}'
        values: "0x6"
      - series: 'mosaik_queue_problem{network="shop",group="orders",queue="videos",instance="a",problem="queue-stalled"}'
        values: "0x6"
      - series: 'mosaik_queue_stalled_seconds{network="shop",group="orders",queue="videos",instance="a"}'
        values: "3600+60x6"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikQueueStalled, exp_alerts: [] }
      - eval_time: 2m
        alertname: MosaikQueueStalled
        exp_alerts:
          - exp_labels: { network: shop, group: orders, queue: tickets, severity: warning }
            exp_annotations:
              summary: "Queue tickets of orders is stalled, although it has workers"
              description: "No job runs, or a worker waits for a lock. Run `mosaik status`, which names the worker and the lock's holder."
      - { eval_time: 5m, alertname: MosaikQueueStalled, exp_alerts: [] }

  - name: the advisory problems of queues
    interval: 1m
    input_series:
      - series: 'mosaik_queue_problem{network="shop",group="orders",queue="mail",instance="a",problem="failed-jobs"}'
        values: "1x6 0x2"
      - series: 'mosaik_queue_problem{network="shop",group="orders",queue="hooks",instance="a",problem="queue-full"}'
        values: "1x6 0x2"
      - series: 'mosaik_queue_problem{network="shop",group="orders",queue="reports",instance="a",problem="schedule-stopped"}'
        values: "1x6 0x2"
      - series: 'mosaik_queue_problem{network="shop",group="orders",queue="digests",instance="a",problem="schedule-abandoned"}'
        values: "1x6 0x2"
    alert_rule_test:
      - eval_time: 6m
        alertname: MosaikFailedJobsPileUp
        exp_alerts:
          - exp_labels: { network: shop, group: orders, queue: mail, severity: warning }
            exp_annotations:
              summary: "Failed jobs are piling up in queue mail of orders"
              description: "Once they fill the queue or the group, `add` fails. If the handler is idempotent, run `mosaik jobs retry GROUP/QUEUE --failed`. If you no longer need them, delete them, or set `keepFailedCount`."
      - { eval_time: 8m, alertname: MosaikFailedJobsPileUp, exp_alerts: [] }
      - eval_time: 6m
        alertname: MosaikQueueFull
        exp_alerts:
          - exp_labels: { network: shop, group: orders, queue: hooks, severity: warning }
            exp_annotations:
              summary: "Queue hooks of orders is at or near its memory limit"
              description: "At the limit, it takes no new jobs. Add workers, delete failed jobs that you will not retry, or raise the `maxBytes` of the queue."
      - { eval_time: 8m, alertname: MosaikQueueFull, exp_alerts: [] }
      - eval_time: 6m
        alertname: MosaikScheduleStopped
        exp_alerts:
          - exp_labels: { network: shop, group: orders, queue: reports, severity: warning }
            exp_annotations:
              summary: "A schedule in queue reports of orders has stopped"
              description: "Its `next` threw, or a clock was ahead. `mosaik status` names the schedule and the fix."
      - { eval_time: 8m, alertname: MosaikScheduleStopped, exp_alerts: [] }
      - eval_time: 6m
        alertname: MosaikScheduleAbandoned
        exp_alerts:
          - exp_labels: { network: shop, group: orders, queue: digests, severity: warning }
            exp_annotations:
              summary: "No member runs a schedule in queue digests of orders"
              description: "It adds no jobs, and `mosaik status` names it. Call `schedule` at every start. Remove the schedule only if it is obsolete."
      - { eval_time: 8m, alertname: MosaikScheduleAbandoned, exp_alerts: [] }

  - name: a changed history, a custom snapshot that varies, and a leader's task that has stopped
    interval: 1m
    input_series:
      - series: 'mosaik_group_history_changed{network="shop",group="orders",instance="a"}'
        values: "1 stale"
      - series: 'mosaik_problems{network="shop",group="books",instance="a",code="history-changed",level="advisory"}'
        values: "1x4"
      - series: 'mosaik_problems{network="shop",group="cron",instance="a",code="leader-work-stopped",level="advisory"}'
        values: "1x4"
    alert_rule_test:
      - eval_time: 0m
        alertname: MosaikHistoryChanged
        exp_alerts:
          - exp_labels: { network: shop, group: orders, instance: a, severity: critical }
            exp_annotations:
              summary: "a replayed the log of orders to a different state"
              description: "A deploy has changed what stored commands do. Roll it back now, then check the results of the commands since the deploy. The node's log names the field, and says whether the member has halted."
      - { eval_time: 3m, alertname: MosaikHistoryChanged, exp_alerts: [] }
      - { eval_time: 3m, alertname: MosaikProblem, exp_alerts: [] }
      - { eval_time: 1m, alertname: MosaikLeaderWorkStopped, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikLeaderWorkStopped
        exp_alerts:
          - exp_labels: { network: shop, group: cron, instance: a, severity: warning }
            exp_annotations:
              summary: "a no longer runs the leader's work of cron"
              description: "The callback of `whileLeader` threw. Restart the node, and pass `onError` so that it tries again."

  - name: calls that keep failing, with or without a problem that explains them, and a query that throws
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",group="orders",instance="a",code="calls-failing",level="advisory"}'
        values: "1x3 stale"
      - series: 'mosaik_group_calls_failing{network="shop",group="orders",instance="a"}'
        values: "1x3 0x2"
      - series: 'mosaik_group_calls_failing{network="shop",group="orders",instance="b"}'
        values: "1x3 0x2"
      - series: 'mosaik_group_calls_failing{network="shop",group="brief",instance="a"}'
        values: "1 1 0x4"
      - series: 'mosaik_problems{network="shop",group="prices",instance="a",code="calls-failing",level="advisory"}'
        values: "1x5"
      - series: 'mosaik_group_calls_failing{network="shop",group="prices",instance="a"}'
        values: "0x5"
      - series: 'mosaik_problems{network="shop",group="other",instance="a",code="link-dropping",level="advisory"}'
        values: "1x5"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikCallsFailing, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikCallsFailing
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: critical }
            exp_annotations:
              summary: "Calls to orders keep failing on 2 of its nodes"
              description: "`mosaik status` shows the error codes and the nodes, and so does `mosaik_group_calls_failed_total`."
      - eval_time: 3m
        alertname: MosaikCallsThrowing
        exp_alerts:
          - exp_labels: { network: shop, group: prices, severity: warning }
            exp_annotations:
              summary: "Commands or queries of prices keep throwing"
              description: "The cause is a bug or bad input. Find the error in your application's log, and throw a `Rejection` for errors that you expect."
      - { eval_time: 3m, alertname: MosaikProblem, exp_alerts: [] }
      - { eval_time: 5m, alertname: MosaikCallsFailing, exp_alerts: [] }

  - name: the leader's work fails on two nodes
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",group="orders",instance="a",code="leader-work-failing",level="advisory"}'
        values: "1x3 stale"
      - series: 'mosaik_problems{network="shop",group="orders",instance="b",code="leader-work-failing",level="advisory"}'
        values: "1x3 stale"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikLeaderWorkFailing, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikLeaderWorkFailing
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "The leader's work of orders keeps failing on 2 of its nodes"
              description: "A callback of `whileLeader` throws. `mosaik status` names the nodes, and its `onError` gets the errors."

  - name: a leader without the work that a follower waits for, unlike during a deploy that adds it
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",group="orders",instance="a",code="leader-work-waiting",level="advisory"}'
        values: "1x12"
      - series: 'mosaik_problems{network="shop",group="deployed",instance="a",code="leader-work-waiting",level="advisory"}'
        values: "1x5 stale"
    alert_rule_test:
      - { eval_time: 5m, alertname: MosaikLeaderWorkWaiting, exp_alerts: [] }
      - eval_time: 11m
        alertname: MosaikLeaderWorkWaiting
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "No node runs the leader's work of orders"
              description: "Its leader has not called `whileLeader`. Call it on every member that may lead, or give the work a dedicated group."

  - name: groups on disk that a node has not joined
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",instance="a",code="unjoined-stores",level="advisory"}'
        values: "1x12"
    alert_rule_test:
      - { eval_time: 9m, alertname: MosaikUnjoinedStores, exp_alerts: [] }
      - eval_time: 11m
        alertname: MosaikUnjoinedStores
        exp_alerts:
          - exp_labels: { network: shop, instance: a, severity: warning }
            exp_annotations:
              summary: "a has groups on disk that it has not joined"
              description: "They are neither repaired nor backed up. Join them, or discard those whose data you no longer need. `mosaik status` lists their ids."

  - name: an unused backup, and an outdated observer
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",instance="a",code="backup-unused",level="advisory"}'
        values: "1x6"
      - series: 'mosaik_problems{network="shop",group="bus",instance="a",code="version-delayed",level="advisory"}'
        values: "1x6"
      - series: 'mosaik_problems{network="shop",group="bus",instance="b",code="observer-outdated",level="advisory"}'
        values: "1x6"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikBackupUnused, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikBackupUnused
        exp_alerts:
          - exp_labels: { network: shop, instance: a, severity: warning }
            exp_annotations:
              summary: "a has not restored the backup of a group"
              description: "The node has not joined that group, so it may have started empty elsewhere. `mosaik status` names the group and the file."
      - { eval_time: 4m, alertname: MosaikObserverOutdated, exp_alerts: [] }
      - eval_time: 6m
        alertname: MosaikObserverOutdated
        exp_alerts:
          - exp_labels: { network: shop, group: bus, severity: warning }
            exp_annotations:
              summary: "An observer of bus needs an upgrade"
              description: "It gets no more changes. `mosaik status` names the observer to upgrade."
      - { eval_time: 4m, alertname: MosaikVersionDelayed, exp_alerts: [] }
      - eval_time: 6m
        alertname: MosaikVersionDelayed
        exp_alerts:
          - exp_labels: { network: shop, group: bus, severity: warning }
            exp_annotations:
              summary: "An observer has kept bus at its old version for a day"
              description: "The group keeps working. `mosaik status` names the observer to upgrade."

  - name: an outbox that fills up
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",group="orders",instance="a",code="outbox-backlog",level="advisory"}'
        values: "1x6"
      - series: 'mosaik_group_outbox_bytes{network="shop",group="orders",instance="a"}'
        values: "40+10x6"
      - series: 'mosaik_group_outbox_max_bytes{network="shop",group="orders",instance="a"}'
        values: "100x6"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikOutboxBacklog, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikOutboxBacklog
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "Messages that orders emitted are not being delivered"
              description: "`mosaik status` names the queue. Call `deliverJobs` for it, and check that it accepts jobs."
      - { eval_time: 4m, alertname: MosaikOutboxFull, exp_alerts: [] }
      - eval_time: 6m
        alertname: MosaikOutboxFull
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: critical }
            exp_annotations:
              summary: "The outbox of orders is nearly full"
              description: "At the limit, the commands that emit to its fullest queue fail. Resume the delivery, or raise `maxOutboxBytes`. As a last resort, `dropMessages` discards a queue's messages, whose jobs then never run or reach `onEnd`."

  - name: idempotency keys that fill up
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",group="orders",instance="a",code="keys-full",level="advisory"}'
        values: "1x4"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikKeysFull, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikKeysFull
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "The idempotency keys of orders are nearly full"
              description: "At the limit, calls with a new key fail. Raise `idempotency.maxBytes`."

  - name: a failing service, one without a server, and one that restarts
    interval: 1m
    input_series:
      - series: 'mosaik_service_failing{network="shop",service="quote",instance="a"}'
        values: "1x3 0x2"
      - series: 'mosaik_service_servers{network="shop",service="quote",instance="a"}'
        values: "2 2 0 2 2 2 2"
      - series: 'mosaik_service_failing{network="shop",service="tax",instance="a"}'
        values: "0x6"
      - series: 'mosaik_service_servers{network="shop",service="tax",instance="a"}'
        values: "0x3 1x2"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikServiceFailing, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikServiceFailing
        exp_alerts:
          - exp_labels: { network: shop, service: quote, severity: warning }
            exp_annotations:
              summary: "Most calls to service quote fail, on at least one node"
              description: "Its handler throws, or its calls time out. Check the logs and the load of its servers."
      - eval_time: 3m
        alertname: MosaikServiceHasNoServer
        exp_alerts:
          - exp_labels: { network: shop, service: tax, severity: warning }
            exp_annotations:
              summary: "A caller of service tax has no server"
              description: "Its calls fail with `no-server`. Start a process that calls `serve` for it, or check `require` on both sides."
      - { eval_time: 5m, alertname: MosaikServiceFailing, exp_alerts: [] }
      - { eval_time: 5m, alertname: MosaikServiceHasNoServer, exp_alerts: [] }

  - name: a stalled consumer
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",instance="a",code="consumer-stalled",level="advisory"}'
        values: "1x4"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikConsumerStalled, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikConsumerStalled
        exp_alerts:
          - exp_labels: { network: shop, instance: a, severity: warning }
            exp_annotations:
              summary: "a reports a consumer that reads nothing"
              description: "Values are lost, or the producer waits. `mosaik status` names the stream or topic, and the consumer's node."

  - name: a producer without a consumer
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",instance="a",code="no-consumer",level="advisory"}'
        values: "1x4"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikStreamHasNoConsumer, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikStreamHasNoConsumer
        exp_alerts:
          - exp_labels: { network: shop, instance: a, severity: warning }
            exp_annotations:
              summary: "A producer on a is waiting for a consumer"
              description: "It cannot send. `mosaik status` names the stream. Start a process that calls `consume` for it, or check `require` on both sides."

  - name: a ServiceMonitor scrapes one pod through two Services, and each of its failing services has one alert
    interval: 1m
    input_series:
      - series: 'mosaik_service_failing{network="shop",exported_service="quote",service="web",instance="a"}'
        values: "1x3"
      - series: 'mosaik_service_failing{network="shop",exported_service="quote",service="headless",instance="a"}'
        values: "1x3"
      - series: 'mosaik_service_failing{network="shop",exported_service="tax",service="web",instance="a"}'
        values: "1x3"
    alert_rule_test:
      - eval_time: 3m
        alertname: MosaikServiceFailing
        exp_alerts:
          - exp_labels: { network: shop, service: quote, severity: warning }
            exp_annotations:
              summary: "Most calls to service quote fail, on at least one node"
              description: "Its handler throws, or its calls time out. Check the logs and the load of its servers."
          - exp_labels: { network: shop, service: tax, severity: warning }
            exp_annotations:
              summary: "Most calls to service tax fail, on at least one node"
              description: "Its handler throws, or its calls time out. Check the logs and the load of its servers."

  - name: a backlog that fills its group
    interval: 1m
    input_series:
      - series: 'mosaik_group_collections_bytes{network="shop",group="orders",instance="a"}'
        values: "72x7"
      - series: 'mosaik_group_collections_max_bytes{network="shop",group="orders",instance="a"}'
        values: "100x7"
      - series: 'mosaik_queue_jobs{network="shop",group="orders",queue="mail",instance="a",state="failed"}'
        values: "7x7"
      - series: 'mosaik_group_collections_bytes{network="shop",group="carts",instance="a"}'
        values: "72x7"
      - series: 'mosaik_group_collections_max_bytes{network="shop",group="carts",instance="a"}'
        values: "100x7"
    alert_rule_test:
      - { eval_time: 4m, alertname: MosaikBacklogFull, exp_alerts: [] }
      - eval_time: 6m
        alertname: MosaikBacklogFull
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "The collections of orders, which has job queues, use 72% of their memory limit"
              description: "At 75%, `add` fails. Add workers, delete failed jobs that you will not retry, or raise `maxBytes` on all members if they have enough memory."

  - name: one member has no quorum while its group serves, and a stopped group does not count
    interval: 1m
    input_series:
      - series: 'mosaik_group_online{job="live",network="shop",group="orders",instance="a"}'
        values: "1x9"
      - series: 'mosaik_group_online{job="live",network="shop",group="orders",instance="b"}'
        values: "0x4 1x4"
      - series: 'mosaik_problems{job="live",network="shop",group="orders",instance="b",code="no-quorum",level="problem"}'
        values: "1x4 stale"
      - series: 'mosaik_group_online{job="staging",network="shop",group="orders",instance="c"}'
        values: "0x9"
      - series: 'mosaik_problems{job="staging",network="shop",group="orders",instance="c",code="no-quorum",level="problem"}'
        values: "1x9"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikMemberHasNoQuorum, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikMemberHasNoQuorum
        exp_alerts:
          - exp_labels: { job: live, network: shop, group: orders, instance: b, severity: warning }
            exp_annotations:
              summary: "b is cut off from orders"
              description: "The group has a leader, but calls on this node fail. Check the network between it and the voters. `mosaik status` and its log have the details."
      - { eval_time: 6m, alertname: MosaikMemberHasNoQuorum, exp_alerts: [] }

  - name: a key server is down, and an overdue renewal does not count
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",instance="a",code="ticket",level="problem"}'
        values: "1x4 stale"
      - series: 'mosaik_ticket_overdue{network="shop",instance="a"}'
        values: "0x9"
      - series: 'mosaik_problems{network="shop",instance="b",code="ticket",level="problem"}'
        values: "1x9"
      - series: 'mosaik_ticket_overdue{network="shop",instance="b"}'
        values: "0 1x8"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikTicketValidationFailing, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikTicketValidationFailing
        exp_alerts:
          - exp_labels: { network: shop, instance: a, severity: warning }
            exp_annotations:
              summary: "a cannot validate tickets"
              description: "New and restarted peers cannot join, and admitted ones stay only until their tickets expire. Restore the key server. The node's log has the reason."
      - { eval_time: 6m, alertname: MosaikTicketValidationFailing, exp_alerts: [] }

  - name: a backup counts for 26 hours, whichever member served it, and even after a restart
    interval: 1m
    input_series:
      # a serves a backup after one hour and restarts. b serves one after three hours and is removed.
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="stock",instance="a"}'
        values: "0x59 3600x29 0x1754"
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="stock",instance="b"}'
        values: "0x179 10800x29 stale"
      - series: 'mosaik_group_online{network="shop",group="stock",instance="a"}'
        values: "1x1854"
      # This group gets its first backup after 29 hours.
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="orders",instance="a"}'
        values: "0x1739 104400x114"
      - series: 'mosaik_group_online{network="shop",group="orders",instance="a"}'
        values: "1x1854"
      # These never raise it: a group in memory, and one that no longer exists.
      - series: 'mosaik_group_online{network="shop",group="cache",instance="a"}'
        values: "1x1854"
      - series: 'mosaik_group_backup_timestamp_seconds{network="shop",group="retired",instance="a"}'
        values: "0x104 stale"
      - series: 'mosaik_group_online{network="shop",group="retired",instance="a"}'
        values: "1x104 stale"
    alert_rule_test:
      - { eval_time: 25h, alertname: MosaikBackupOld, exp_alerts: [] }
      - eval_time: 28h
        alertname: MosaikBackupOld
        exp_alerts:
          - exp_labels: { network: shop, group: orders, severity: warning }
            exp_annotations:
              summary: "orders has had no complete backup for 26 hours"
              description: "Check the job that runs `mosaik backup`, or set one up."
      - eval_time: 29h30m
        alertname: MosaikBackupOld
        exp_alerts:
          - exp_labels: { network: shop, group: stock, severity: warning }
            exp_annotations:
              summary: "stock has had no complete backup for 26 hours"
              description: "Check the job that runs `mosaik backup`, or set one up."

  - name: problems without an alert of their own share one, and a note has to last longer
    interval: 1m
    input_series:
      - series: 'mosaik_problems{network="shop",group="stock",instance="a",code="file-damaged",level="problem"}'
        values: "1x4 stale"
      - series: 'mosaik_problems{network="shop",instance="b",code="duplicate-identity",level="problem"}'
        values: "1x4 stale"
      - series: 'mosaik_problems{network="shop",instance="c",code="no-bootstrap",level="note"}'
        values: "1x20"
      # These never raise it: a short note, an advisory, and a problem with its own alert.
      - series: 'mosaik_problems{network="shop",group="stock",instance="a",code="waiting",level="note"}'
        values: "1x8 stale"
      - series: 'mosaik_problems{network="shop",group="carts",instance="a",code="schedule-stopped",level="advisory"}'
        values: "1x20"
      - series: 'mosaik_problems{network="shop",group="stock",instance="a",code="voter-lost",level="problem"}'
        values: "2x20"
    alert_rule_test:
      - { eval_time: 1m, alertname: MosaikProblem, exp_alerts: [] }
      - eval_time: 3m
        alertname: MosaikProblem
        exp_alerts:
          - exp_labels: { network: shop, group: stock, instance: a, code: file-damaged, severity: warning }
            exp_annotations:
              summary: "a reports the problem file-damaged in stock"
              description: "`mosaik status` and the node's log have the details, and docs/operating/problems.md has the fix for each code."
          - exp_labels: { network: shop, instance: b, code: duplicate-identity, severity: warning }
            exp_annotations:
              summary: "b reports the problem duplicate-identity"
              description: "`mosaik status` and the node's log have the details, and docs/operating/problems.md has the fix for each code."
      - { eval_time: 11m, alertname: MosaikProblem, exp_alerts: [] }
      - eval_time: 13m
        alertname: MosaikProblem
        exp_alerts:
          - exp_labels: { network: shop, instance: c, code: no-bootstrap, severity: warning }
            exp_annotations:
              summary: "c reports the problem no-bootstrap"
              description: "`mosaik status` and the node's log have the details, and docs/operating/problems.md has the fix for each code."
