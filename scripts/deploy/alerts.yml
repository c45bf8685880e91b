# Alert rules for Prometheus. Check: promtool check rules alerts.yml && promtool test rules alerts.test.yml
groups:
  - name: waxwing
    rules:
      - alert: WaxwingLinkDown
        expr: waxwing_link_up == 0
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
      - alert: WaxwingProbeSlow
        expr: histogram_quantile(0.99, sum by (instance, peer, le) (rate(waxwing_probe_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "messages from {{ $labels.instance }} through {{ $labels.peer }} take {{ $value | humanizeDuration }} at the 99th percentile"
          description: "One of the nodes or the network between them is overloaded."
      - alert: WaxwingMembersDisagree
        expr: max(sum by (instance) (waxwing_members{state="ready"})) != min(sum by (instance) (waxwing_members{state="ready"}))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "nodes disagree about the number of ready members"
          description: "There is a partition, or other nodes can't reach a node. Run waxwing members on each node. If a job scrapes several clusters, add the cluster's label to both sides of the expression."
      - alert: WaxwingCertificateNearItsEnd
        expr: waxwing_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "the certificate of {{ $labels.instance }} ({{ $labels.front }}) expires in {{ $value | humanizeDuration }}"
          description: "Run waxwing certs node NAME --replace, and copy both files to the node. The node reloads them by itself."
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
        expr: waxwing_history_uncopied == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "no other node has the messages that {{ $labels.instance }} keeps"
          description: "They are lost if this node is killed. Run waxwing status on it: it is alone, or its links to the others fail."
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
