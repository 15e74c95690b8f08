# Alert rules for Prometheus. docs/operating/monitoring.md has a section for each alert, with its causes and what to do.
#
# The rules group by `network`, `group` and `instance` alone. So other labels of a scraper, such as the pod, change nothing.
groups:
  - name: mosaik
    rules:
      - alert: MosaikGroupStopped
        expr: max by (network, group) (mosaik_group_online) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.group }} takes no commands"
          description: "No member of {{ $labels.group }} in {{ $labels.network }} has a leader. Usually half of its voters or more are down: start them again. Nothing is lost."
      - alert: MosaikVoterMissing
        # A deploy restarts all voters one by one, within this time. Prometheus may not see that all are there in between.
        expr: max by (network, group) (mosaik_group_voters) - max by (network, group) (mosaik_group_voters_connected) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.group }} lacks {{ $value }} of its voters"
          description: "The group works, but the next failure may stop it. Start the missing node again, or another one in its place."
      - alert: MosaikGroupTwice
        expr: max by (network, group) (mosaik_group_rivals) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.group }} exists twice, and both take commands"
          description: "Choose one of the two. The nodes of the other one join again with the option `discard`."
      - alert: MosaikMachineHalted
        expr: max by (network, group, instance) (mosaik_group_machine_halted) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot apply the commands of {{ $labels.group }}"
          description: "Its program is probably older than what the group uses. The log of the node says which version it needs."
      - alert: MosaikDiskFull
        expr: max by (network, group, instance) (mosaik_group_storage_full) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} refuses what {{ $labels.group }} writes"
          description: "The group goes on while more than half of its voters can write. Free some space: the node then catches up by itself."
      - alert: MosaikDiskSlow
        expr: histogram_quantile(0.99, sum by (network, instance, le) (rate(mosaik_storage_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} for a sync"
          description: "Each command waits for the disks of more than half of the voters. Look for other programs that use this disk."
      - alert: MosaikLeadersChange
        # The term outlives a restart, unlike a counter. A deploy of five nodes causes five elections at most.
        expr: max by (network, group) (mosaik_group_term) - max by (network, group) (mosaik_group_term offset 15m) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.group }} had {{ $value }} elections in 15 minutes"
          description: "Something stops its leaders for a second or more: a blocked event loop, a slow disk, or a network that drops packets."
      - alert: MosaikMemberBehind
        expr: max by (network, group) (mosaik_group_commit_index) - on (network, group) group_right () max by (network, group, instance) (mosaik_group_applied_index) > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} log entries behind in {{ $labels.group }}"
          description: "The node reads old data, and cannot replace a lost voter at once. Its processor or its disk is too slow."
      - alert: MosaikCollectionsFull
        expr: max by (network, group) (mosaik_group_collections_bytes / mosaik_group_collections_max_bytes) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The collections of {{ $labels.group }} take {{ $value | humanizePercentage }} of their memory"
          description: "At 100 % the group refuses writes that add something. Delete entries, or raise `maxBytes` on all voters."
      - alert: MosaikClockOff
        expr: max by (network, instance) (mosaik_clock_offset_seconds) > 25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clocks of {{ $labels.instance }} and a neighbour differ by {{ $value | humanizeDuration }}"
          description: "Above 50 seconds the two nodes refuse each other. Set both clocks by NTP."
      - alert: MosaikTicketEnds
        # A ticket may last ten minutes or a year, so no fixed time before its end would do. The node knows when its renewal is due.
        expr: min by (network, instance) (mosaik_ticket_end_timestamp_seconds) - time() and on (network, instance) mosaik_ticket_overdue == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The ticket of {{ $labels.instance }} is not renewed, and has {{ $value | humanizeDuration }} left"
          description: "The other nodes cut this one off when its ticket has ended. Its log says why the renewal fails: mend its issuer or its files."
