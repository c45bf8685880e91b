# Alert rules for Prometheus. Check: promtool check rules alerts.yml && promtool test rules alerts.test.yml
# Wake someone for the severity critical. Give each cluster its own scrape job.
groups:
  - name: waxwing
    rules:
      - alert: WaxwingNodeDown
        expr: up{job="waxwing"} == 0 or (up == 0 and on (job, instance) last_over_time(waxwing_build_info[1d]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          description: "Check that the node runs, and look at the end of its log. If it runs, check the key and the certificate of the scrape job."
      # Service discovery removes a dead target, which then has no series `up`.
      - alert: WaxwingNoNodes
        expr: group by (job) (last_over_time(waxwing_build_info[1d])) unless on (job) up
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "the scrape job {{ $labels.job }} has lost all its nodes"
          description: "Start the nodes. If you have removed the cluster, this alert ends after a day."
      - alert: WaxwingMembersMissing
        expr: max by (job) (waxwing_problems{code="members_missing"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "the cluster has fewer live nodes than cluster.expect"
          description: "Run waxwing members, and start the missing nodes."
      - alert: WaxwingMemberLost
        expr: max by (job) (waxwing_problems{code="member_lost"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a former member of the cluster does not answer"
          description: "Run waxwing status for its name. Start it, or run waxwing leave NAME."
      # A node with a failing disk has a quorum for a moment whenever it reopens its store.
      - alert: WaxwingNoQuorum
        expr: min_over_time(waxwing_control_quorum[1m]) == 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} can't change keys, rules or leases"
          description: "Run waxwing control status, and start the missing voters. If all run, check their disks and their network."
      - alert: WaxwingControlLagging
        expr: waxwing_problems{code="control_lagging"} > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reports a node that may lack keys, rules and removals"
          description: "That node may accept revoked keys. Run waxwing status for its name, and check its disk and its network."
      - alert: WaxwingDatabaseDown
        expr: waxwing_database_failing == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} can't use the database"
          description: "Jobs, events of states and the outbox wait unless another node can. Run waxwing status for the reason."
      - alert: WaxwingDiskFull
        expr: waxwing_disk_free_bytes < 100e6 and waxwing_disk_free_bytes / waxwing_disk_size_bytes < 0.1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize }}B left for its data directory"
          description: "A node with a full disk can't store keys, rules, leases or history. Free some space. The node needs no restart."
      - alert: WaxwingDiskLow
        expr: waxwing_disk_free_bytes < 5e9 and waxwing_disk_free_bytes / waxwing_disk_size_bytes < 0.1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize }}B left for its data directory"
          description: "Free some space, or enlarge the disk."
      - alert: WaxwingDiskHung
        expr: waxwing_problems{code="disk_hung"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "a disk of {{ $labels.instance }} hangs"
          description: "Messages and presence continue. Run waxwing status for the file, and check its volume."
      - alert: WaxwingHistoryNotStored
        expr: waxwing_problems{code="history_not_stored"} > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} can't store the history of topics"
          description: "Messages are delivered, and a restart loses them. Run waxwing status for the reason."
      - alert: WaxwingNodeFailing
        expr: waxwing_problems{severity="error",code!="database_failing"} > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}"
          description: "Run waxwing status on this node for the reason and the next step."
      # The excluded warnings have alerts of their own.
      - alert: WaxwingNodeWarning
        expr: waxwing_problems{severity="warning",code!~"certificate_expiring|control_lagging|control_no_quorum|disk_full|disk_hung|history_not_stored|insecure|jobs_failed|link_down|member_lost|members_missing|memory_short|outbox_late|queue_unserved|slow_sessions"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}"
          description: "Run waxwing status on this node for the reason and the next step."
      - alert: WaxwingChangeUnfinished
        expr: waxwing_problems{severity="info"} > 0
        for: 2h
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} has reported {{ $labels.code }} for two hours"
          description: "An upgrade, a drain or a new link does not end. Run waxwing status on this node."
      - alert: WaxwingQueueUnserved
        expr: max by (job) (waxwing_problems{code="queue_unserved"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "jobs wait, and no worker or handler takes them"
          description: "Run waxwing status for the queue, and start its worker or its handler."
      - alert: WaxwingJobsWaiting
        expr: max by (job, queue) (waxwing_queue_oldest_ready_seconds) > 600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a job of the queue {{ $labels.queue }} has waited for {{ $value | humanizeDuration }}"
          description: "Run waxwing queue list. Add workers, or raise the concurrency or the rate of the queue."
      - alert: WaxwingJobsFailed
        expr: max by (job) (waxwing_problems{code="jobs_failed"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "10 or more jobs have failed, and get no further attempt"
          description: "Run waxwing job errors, correct the cause, and retry or delete the jobs."
      - alert: WaxwingOutboxLate
        expr: max by (job) (waxwing_problems{code="outbox_late"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "messages wait in the outbox of the database"
          description: "Run waxwing status for the dispatcher, and look at the end of its log."
      - alert: WaxwingMemoryShort
        expr: increase(waxwing_memory_shed_total{action="closed"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} closes slow clients because its memory is short"
          description: "Run waxwing sessions list --slow. Give the node more memory, or add a node."
      - alert: WaxwingMemoryFull
        expr: rate(waxwing_memory_shed_total{action="refused"}[3m]) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses new clients because its memory is short"
          description: "Give the node more memory, or add a node."
      # A node reports no problem for a dead member without a disk while cluster.expect is met.
      - alert: WaxwingLinkDown
        expr: waxwing_link_up == 0 unless on (job, instance) sum by (job, instance) (waxwing_problems{code=~"member_down|link_.*"}) == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no link with {{ $labels.peer }}"
          description: "Longer than limits.link_window (30 s): messages between the two nodes are lost, and subscribers receive gaps. Run waxwing status on both nodes."
      - alert: WaxwingGapsRising
        expr: sum by (instance, reason) (rate(waxwing_gaps_total[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports lost messages to subscribers ({{ $labels.reason }})"
          description: "{{ $value | humanize }} gaps per second. slow_subscriber: a client is too slow. link, member_lost: check links and members."
      - alert: WaxwingSlowSessions
        expr: waxwing_slow_sessions > 0
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "{{ $value }} mailboxes of {{ $labels.instance }} are more than half full"
          description: "Their sessions will receive gaps, or end after limits.mailbox_stall. Run waxwing sessions list --slow."
      # The limit grows with the distance, as the time limits of the nodes do.
      - alert: WaxwingProbeSlow
        expr: histogram_quantile(0.99, sum by (instance, peer, le) (rate(waxwing_probe_seconds_bucket[5m]))) > on (instance, peer) max by (instance, peer) (0.25 + 4 * min_over_time(waxwing_link_rtt_seconds[1h]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "messages from {{ $labels.instance }} through {{ $labels.peer }} take {{ $value | humanizeDuration }} at the 99th percentile"
          description: "One of the nodes or the network between them is overloaded."
      - alert: WaxwingMembersDisagree
        expr: max by (job) (waxwing_members{state="ready"}) != min by (job) (waxwing_members{state="ready"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "nodes disagree about the number of ready members"
          description: "There is a partition, or other nodes can't reach a node. Run waxwing members on each node."
      - alert: WaxwingCertificateNearItsEnd
        expr: waxwing_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "the certificate of {{ $labels.instance }} ({{ $labels.front }}) expires in {{ $value | humanizeDuration }}"
          description: "Run waxwing certs node NAME --replace, and copy both files to the node. The node reloads them by itself. For the authority, see docs/tls.md."
      - alert: WaxwingOpenFilesHigh
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) waxwing_build_info
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its open files"
          description: "At 90 % it refuses new clients. Raise the limit: LimitNOFILE in systemd, ulimits in Docker Compose. Or add a node."
      - alert: WaxwingInsecure
        expr: waxwing_insecure == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} accepts clients without TLS or without keys"
          description: "The node was started with --insecure, --allow-plaintext or --allow-anonymous."
      - alert: WaxwingHistoryNotCopied
        expr: waxwing_history_uncopied == 1 and on (job, instance) waxwing_members{state="ready"} > 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "no other node has the messages that {{ $labels.instance }} keeps"
          description: "They are lost if this node is killed. Run waxwing status on it: its links to the others fail."
      - alert: WaxwingHandlerLeavesWaiting
        expr: waxwing_handler_leaves_waiting > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a handler has not confirmed that {{ $value }} clients of {{ $labels.instance }} have left"
          description: "Your application considers these clients present. Run waxwing handler on this node to see the failure. The node repeats the calls for 24 hours."
      - alert: WaxwingLiveCallsFailing
        expr: sum by (instance) (rate(waxwing_handler_calls_total{kind=~"live_.*",reason!="answered"}[5m])) / sum by (instance) (rate(waxwing_handler_calls_total{kind=~"live_.*"}[5m])) > 0.05
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls for live pages of {{ $labels.instance }} fail"
          description: "Pages show old HTML, and their events fail. Run waxwing handler on this node to see the failure."
      - alert: WaxwingOrphansRising
        expr: deriv(waxwing_presences_orphaned[5m]) > 0 and waxwing_presences_orphaned > 100
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize }} more presences of dead nodes per second"
          description: "Nodes fail faster than their clients connect to others. Run waxwing members."
