# promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - { series: 'waxwing_link_up{instance="a",peer="b"}', values: "1 0x40" }
      - { series: 'waxwing_link_up{instance="a",peer="c"}', values: "1x40" }
      - { series: 'waxwing_gaps_total{instance="a",reason="link"}', values: "0+60x40" }
      - { series: 'waxwing_gaps_total{instance="a",reason="slow_subscriber"}', values: "5x40" }
      - { series: 'waxwing_slow_sessions{instance="a"}', values: "2x40" }
      - { series: 'waxwing_slow_sessions{instance="b"}', values: "2 0 2 0x38" }
      - { series: 'waxwing_probe_seconds_bucket{instance="a",peer="b",le="0.1"}', values: "0x40" }
      - { series: 'waxwing_probe_seconds_bucket{instance="a",peer="b",le="0.5"}', values: "0+10x40" }
      - { series: 'waxwing_probe_seconds_bucket{instance="a",peer="b",le="+Inf"}', values: "0+10x40" }
      - { series: 'waxwing_link_rtt_seconds{instance="a",peer="b"}', values: "0.001 0.2x40" }
      # The peer c is 300 ms away, and some of its probes need a retransmission.
      - { series: 'waxwing_link_rtt_seconds{instance="a",peer="c"}', values: "0.3x40" }
      - { series: 'waxwing_probe_seconds_bucket{instance="a",peer="c",le="0.25"}', values: "0x40" }
      - { series: 'waxwing_probe_seconds_bucket{instance="a",peer="c",le="0.5"}', values: "0+9x40" }
      - { series: 'waxwing_probe_seconds_bucket{instance="a",peer="c",le="1"}', values: "0+10x40" }
      - { series: 'waxwing_probe_seconds_bucket{instance="a",peer="c",le="+Inf"}', values: "0+10x40" }
      - { series: 'waxwing_members{instance="a",state="ready"}', values: "3x40" }
      - { series: 'waxwing_members{instance="b",state="ready"}', values: "2x40" }
      - { series: 'waxwing_certificate_expiry_timestamp_seconds{instance="a",front="grpc"}', values: "864000x300" }
      - { series: 'waxwing_certificate_expiry_timestamp_seconds{instance="b",front="grpc"}', values: "8640000x300" }
      - { series: 'waxwing_insecure{instance="a"}', values: "1x40" }
      - { series: 'waxwing_insecure{instance="b"}', values: "0x40" }
      - { series: 'waxwing_presences_orphaned{instance="a"}', values: "0+50x40" }
      - { series: 'waxwing_presences_orphaned{instance="b"}', values: "500x40" }
      - { series: 'waxwing_history_uncopied{instance="a"}', values: "1x40" }
      - { series: 'waxwing_history_uncopied{instance="b"}', values: "1 0x40" }
      - { series: 'waxwing_handler_leaves_waiting{instance="a"}', values: "7x40" }
      - { series: 'waxwing_handler_leaves_waiting{instance="b"}', values: "7x25 0x15" }
      - { series: 'waxwing_handler_calls_total{instance="a",kind="live_render",reason="answered"}', values: "0+90x40" }
      - { series: 'waxwing_handler_calls_total{instance="a",kind="live_event",reason="status"}', values: "0+10x40" }
      - { series: 'waxwing_handler_calls_total{instance="b",kind="live_render",reason="answered"}', values: "0+90x40" }
      - { series: 'waxwing_handler_calls_total{instance="b",kind="join",reason="status"}', values: "0+10x40" }
      - { series: 'waxwing_build_info{job="waxwing",instance="a"}', values: "1x40" }
      - { series: 'waxwing_build_info{job="waxwing",instance="b"}', values: "1x40" }
      - { series: 'process_open_fds{job="waxwing",instance="a"}', values: "850x40" }
      - { series: 'process_max_fds{job="waxwing",instance="a"}', values: "1000x40" }
      - { series: 'process_open_fds{job="waxwing",instance="b"}', values: "790x40" }
      - { series: 'process_max_fds{job="waxwing",instance="b"}', values: "1000x40" }
      - { series: 'process_open_fds{job="other",instance="a"}', values: "1000x40" }
      - { series: 'process_max_fds{job="other",instance="a"}', values: "1000x40" }
    alert_rule_test:
      - eval_time: 15m
        alertname: WaxwingOpenFilesHigh
        exp_alerts:
          - exp_labels: { severity: warning, job: waxwing, instance: a }
            exp_annotations:
              summary: "a uses 85% of its open files"
              description: "At 90 % it refuses new clients. Raise the limit: LimitNOFILE in systemd, ulimits in Docker Compose. Or add a node."
      - eval_time: 15m
        alertname: WaxwingLiveCallsFailing
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "10% of the calls for live pages of a fail"
              description: "Pages show old HTML, and their events fail. Run waxwing handler on this node to see the failure."
      - eval_time: 15m
        alertname: WaxwingLinkDown
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, peer: b }
            exp_annotations:
              summary: "a has no link with b"
              description: "Longer than limits.link_window (30 s): messages between the two nodes are lost, and subscribers receive gaps. Run waxwing status on both nodes."
      - eval_time: 15m
        alertname: WaxwingGapsRising
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, reason: link }
            exp_annotations:
              summary: "a reports lost messages to subscribers (link)"
              description: "2 gaps per second. slow_subscriber: a client is too slow. link, member_lost: check links and members."
      - eval_time: 15m
        alertname: WaxwingSlowSessions
        exp_alerts:
          - exp_labels: { severity: info, instance: a }
            exp_annotations:
              summary: "2 mailboxes of a are more than half full"
              description: "Their sessions will receive gaps, or end after limits.mailbox_stall. Run waxwing sessions list --slow."
      - eval_time: 15m
        alertname: WaxwingProbeSlow
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, peer: b }
            exp_annotations:
              summary: "messages from a through b take 496ms at the 99th percentile"
              description: "One of the nodes or the network between them is overloaded."
      - eval_time: 15m
        alertname: WaxwingMembersDisagree
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "nodes disagree about the number of ready members"
              description: "There is a partition, or other nodes can't reach a node. Run waxwing members on each node."
      - eval_time: 15m
        alertname: WaxwingInsecure
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "a accepts clients without TLS or without keys"
              description: "The node was started with --insecure, --allow-plaintext or --allow-anonymous."
      - eval_time: 15m
        alertname: WaxwingHistoryNotCopied
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "no other node has the messages that a keeps"
              description: "They are lost if this node is killed. Run waxwing status on it: its links to the others fail."
      - eval_time: 15m
        alertname: WaxwingHandlerLeavesWaiting
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "a handler has not confirmed that 7 clients of a have left"
              description: "Your application considers these clients present. Run waxwing handler on this node to see the failure. The node repeats the calls for 24 hours."
      - eval_time: 15m
        alertname: WaxwingOrphansRising
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "a has 1.667 more presences of dead nodes per second"
              description: "Nodes fail faster than their clients connect to others. Run waxwing members."
      - eval_time: 2h
        alertname: WaxwingCertificateNearItsEnd
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, front: grpc }
            exp_annotations:
              summary: "the certificate of a (grpc) expires in 9d 22h 0m 0s"
              description: "Run waxwing certs node NAME --replace, and copy both files to the node. The node reloads them by itself. For the authority, see docs/tls.md."
  - name: single node with a short restart, beside other jobs
    interval: 1m
    input_series:
      - { series: 'up{job="chat",instance="a"}', values: "1x9 0 1x20" }
      - { series: 'waxwing_build_info{job="chat",instance="a"}', values: "1x9 stale 1x20" }
      - { series: 'waxwing_control_quorum{job="chat",instance="a"}', values: "1x10 0 1x20" }
      - { series: 'waxwing_database_failing{job="chat",instance="a"}', values: "0x10 1 0x20" }
      - { series: 'waxwing_history_uncopied{job="chat",instance="a"}', values: "1x30" }
      - { series: 'waxwing_members{job="chat",instance="a",state="ready"}', values: "1x30" }
      - { series: 'waxwing_members{job="shop",instance="a",state="ready"}', values: "3x30" }
      - { series: 'up{job="other",instance="a"}', values: "0x30" }
      - { series: 'waxwing_disk_free_bytes{job="chat",instance="a"}', values: "5e10x30" }
      - { series: 'waxwing_disk_size_bytes{job="chat",instance="a"}', values: "1e12x30" }
      - { series: 'waxwing_queue_oldest_ready_seconds{job="chat",instance="a",queue="mail"}', values: "90x30" }
      - { series: 'waxwing_memory_shed_total{job="chat",instance="a",action="closed"}', values: "4x30" }
      - { series: 'waxwing_memory_shed_total{job="chat",instance="a",action="refused"}', values: "0x9 50x20" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples: []
  - name: dead node
    interval: 1m
    input_series:
      - { series: 'up{job="chat",instance="a"}', values: "1 0x30" }
      - { series: 'waxwing_build_info{job="chat",instance="a"}', values: "1 stale" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaxwingNodeDown",severity="critical"}', value: 1 }
  - name: node that has never answered
    interval: 1m
    input_series:
      - { series: 'up{job="waxwing",instance="a"}', values: "0x30" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaxwingNodeDown",severity="critical"}', value: 1 }
  - name: all targets removed
    interval: 1m
    input_series:
      - { series: 'up{job="chat",instance="a"}', values: "1 stale" }
      - { series: 'waxwing_build_info{job="chat",instance="a"}', values: "1 stale" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaxwingNoNodes",severity="critical"}', value: 1 }
  - name: lost quorum
    interval: 1m
    input_series:
      - { series: 'waxwing_control_quorum{job="chat",instance="a"}', values: "1 0x30" }
      - { series: 'waxwing_problems{job="chat",instance="a",code="members_missing",severity="warning"}', values: "0 1x30" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaxwingNoQuorum",severity="critical"}', value: 1 }
          - { labels: '{alertname="WaxwingMembersMissing",severity="critical"}', value: 1 }
  - name: hung disk, and a replaced member without a disk
    interval: 1m
    input_series:
      - { series: 'waxwing_problems{job="chat",instance="a",code="control_lagging",severity="warning"}', values: "0 1x30" }
      - { series: 'waxwing_problems{job="chat",instance="a",code="member_down",severity="warning"}', values: "0x31" }
      - { series: 'waxwing_link_up{job="chat",instance="a",peer="extra"}', values: "1 0x30" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaxwingControlLagging",severity="critical"}', value: 1 }
  - name: dead database
    interval: 1m
    input_series:
      - { series: 'waxwing_database_failing{job="chat",instance="a"}', values: "0 1x30" }
      - { series: 'waxwing_problems{job="chat",instance="a",code="database_failing",severity="error"}', values: "0 1x30" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaxwingDatabaseDown",severity="critical"}', value: 1 }
  - name: low disk
    interval: 1m
    input_series:
      - { series: 'waxwing_disk_free_bytes{job="chat",instance="a"}', values: "1e9x30" }
      - { series: 'waxwing_disk_size_bytes{job="chat",instance="a"}', values: "2e10x30" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaxwingDiskLow",severity="warning"}', value: 1 }
  - name: full disk
    interval: 1m
    input_series:
      - { series: 'waxwing_disk_free_bytes{job="chat",instance="a"}', values: "0x30" }
      - { series: 'waxwing_disk_size_bytes{job="chat",instance="a"}', values: "2e10x30" }
      - { series: 'waxwing_problems{job="chat",instance="a",code="history_not_stored",severity="warning"}', values: "0 1x30" }
      - { series: 'waxwing_problems{job="chat",instance="a",code="control_stopped",severity="error"}', values: "0 1x30" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaxwingDiskLow",severity="warning"}', value: 1 }
          - { labels: '{alertname="WaxwingDiskFull",severity="critical"}', value: 1 }
          - { labels: '{alertname="WaxwingHistoryNotStored",severity="critical"}', value: 1 }
          - { labels: '{alertname="WaxwingNodeFailing",severity="critical"}', value: 1 }
  - name: jobs and messages that wait
    interval: 1m
    input_series:
      - { series: 'waxwing_queue_oldest_ready_seconds{job="chat",instance="a",queue="mail"}', values: "0+60x30" }
      - { series: 'waxwing_problems{job="chat",instance="a",code="queue_unserved",severity="warning"}', values: "0 1x30" }
      - { series: 'waxwing_problems{job="chat",instance="a",code="jobs_failed",severity="warning"}', values: "0 1x30" }
      - { series: 'waxwing_problems{job="chat",instance="a",code="outbox_late",severity="warning"}', values: "0 1x30" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaxwingJobsWaiting",severity="warning"}', value: 1 }
          - { labels: '{alertname="WaxwingQueueUnserved",severity="critical"}', value: 1 }
          - { labels: '{alertname="WaxwingJobsFailed",severity="warning"}', value: 1 }
          - { labels: '{alertname="WaxwingOutboxLate",severity="critical"}', value: 1 }
  - name: short memory
    interval: 1m
    input_series:
      - { series: 'waxwing_memory_shed_total{job="chat",instance="a",action="closed"}', values: "0x9 3x20" }
      - { series: 'waxwing_memory_shed_total{job="chat",instance="a",action="refused"}', values: "0+5x30" }
    promql_expr_test:
      - expr: group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaxwingMemoryShort",severity="warning"}', value: 1 }
          - { labels: '{alertname="WaxwingMemoryFull",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'waxwing_problems{instance="a",code="member_slow",severity="warning"}', values: "1x130" }
      - { series: 'waxwing_problems{instance="a",code="pauses",severity="warning"}', values: "1x5 0x125" }
      - { series: 'waxwing_problems{instance="a",code="disk_hung",severity="warning"}', values: "1x130" }
      - { series: 'waxwing_problems{instance="a",code="versions_differ",severity="info"}', values: "1x130" }
    promql_expr_test:
      - expr: 'count by (alertname, code) (ALERTS{alertstate="firing"})'
        eval_time: 125m
        exp_samples:
          - { labels: '{alertname="WaxwingNodeWarning",code="member_slow"}', value: 1 }
          - { labels: '{alertname="WaxwingDiskHung",code="disk_hung"}', value: 1 }
          - { labels: '{alertname="WaxwingChangeUnfinished",code="versions_differ"}', value: 1 }
