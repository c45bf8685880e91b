//! The table of all metrics.
//!
//! Units are seconds and bytes. Names of counters end in `_total`. The labels are front, peer,
//! reason, kind, limit, task, direction, state, version, action, code, severity, queue and tenant.
//! A client can't create label values, except for a bounded number of queues and namespaces.

mod exporter;
mod process;
#[cfg(test)]
mod tests;

pub use exporter::Exporter;
pub use process::ProcessUsage;

pub mod names {
    pub const BUILD_INFO: &str = "waxwing_build_info";
    pub const PROBLEMS: &str = "waxwing_problems";
    pub const MEMBERS: &str = "waxwing_members";
    pub const SESSIONS: &str = "waxwing_sessions";
    pub const SESSIONS_CLOSED: &str = "waxwing_sessions_closed_total";
    pub const TOPICS: &str = "waxwing_topics";
    pub const SUBSCRIPTIONS: &str = "waxwing_subscriptions";
    pub const MESSAGES_PUBLISHED: &str = "waxwing_messages_published_total";
    pub const MESSAGES_DELIVERED: &str = "waxwing_messages_delivered_total";
    pub const MESSAGES_FORWARDED: &str = "waxwing_messages_forwarded_total";
    pub const MESSAGES_DROPPED: &str = "waxwing_messages_dropped_total";
    pub const NAMESPACE_MESSAGES: &str = "waxwing_namespace_messages_total";
    pub const NAMESPACE_BYTES: &str = "waxwing_namespace_bytes_total";
    pub const NAMESPACE_CONNECTED: &str = "waxwing_namespace_connection_seconds_total";
    pub const GAPS: &str = "waxwing_gaps_total";
    pub const MAILBOX_BYTES: &str = "waxwing_mailbox_bytes";
    pub const SLOW_SESSIONS: &str = "waxwing_slow_sessions";
    pub const REQUESTS: &str = "waxwing_requests_total";
    pub const GROUP_MEMBERS: &str = "waxwing_group_members";
    pub const GROUP_WAITING: &str = "waxwing_group_waiting_messages";
    pub const GROUP_OLDEST: &str = "waxwing_group_oldest_waiting_seconds";
    pub const MEMORY_LIMIT: &str = "waxwing_memory_limit_bytes";
    pub const MEMORY_SHED: &str = "waxwing_memory_shed_total";
    pub const DISK_FREE: &str = "waxwing_disk_free_bytes";
    pub const DISK_SIZE: &str = "waxwing_disk_size_bytes";
    pub const HISTORY_BYTES: &str = "waxwing_history_bytes";
    pub const HISTORY_MEMORY: &str = "waxwing_history_memory_bytes";
    pub const HISTORY_OLDEST: &str = "waxwing_history_oldest_seconds";
    pub const HISTORY_UNCOPIED: &str = "waxwing_history_uncopied";
    pub const HISTORY_RECOVERED: &str = "waxwing_history_recovered_total";
    pub const HISTORY_NOT_RECOVERED: &str = "waxwing_history_not_recovered_total";
    pub const HISTORY_CAUGHT_UP: &str = "waxwing_history_caught_up_total";
    pub const SUBSCRIBE_CONFIRM: &str = "waxwing_subscribe_confirm_seconds";
    pub const SUBSCRIBE_UNCONFIRMED: &str = "waxwing_subscribe_unconfirmed_total";
    pub const PROBE: &str = "waxwing_probe_seconds";
    pub const LINK_UP: &str = "waxwing_link_up";
    pub const LINK_RTT: &str = "waxwing_link_rtt_seconds";
    pub const LINK_UNACKED_BYTES: &str = "waxwing_link_unacked_bytes";
    pub const LINK_RETRANSMITTED: &str = "waxwing_link_retransmitted_total";
    pub const LINK_RESUMES: &str = "waxwing_link_resumes_total";
    pub const LINK_WINDOW_EVICTIONS: &str = "waxwing_link_window_evictions_total";
    pub const LINK_RECONNECTS: &str = "waxwing_link_reconnects_total";
    pub const LINK_SEQUENCE_GAPS: &str = "waxwing_link_jumps_total";
    pub const LINK_STALE: &str = "waxwing_link_stale_total";
    pub const LINK_SUPERSEDED: &str = "waxwing_link_superseded_total";
    pub const LINK_REFUSED: &str = "waxwing_link_refused_total";
    pub const LINK_BYTES: &str = "waxwing_link_bytes_total";
    pub const INTEREST_SNAPSHOTS: &str = "waxwing_interest_snapshots_total";
    pub const PRESENCES: &str = "waxwing_presences";
    pub const PRESENCES_ORPHANED: &str = "waxwing_presences_orphaned";
    pub const PRESENCE_CHANGES: &str = "waxwing_presence_changes_total";
    pub const PRESENCE_PROPAGATION: &str = "waxwing_presence_propagation_seconds";
    pub const PRESENCE_REPAIRS: &str = "waxwing_presence_repairs_total";
    pub const PRESENCE_REFUSED: &str = "waxwing_presence_refused_total";
    pub const HANDLER_CALLS: &str = "waxwing_handler_calls_total";
    pub const HANDLER_SECONDS: &str = "waxwing_handler_seconds";
    pub const HANDLER_CALL_SECONDS: &str = "waxwing_handler_call_seconds";
    pub const HANDLER_WAITING: &str = "waxwing_handler_waiting";
    pub const HANDLER_LEAVES: &str = "waxwing_handler_leaves_waiting";
    pub const JOBS: &str = "waxwing_jobs_total";
    pub const OUTBOX_MESSAGES: &str = "waxwing_outbox_messages_total";
    pub const TABLE_CHANGES: &str = "waxwing_table_changes_total";
    pub const CHANGE_GAPS: &str = "waxwing_change_gaps_total";
    pub const DATABASE_FAILING: &str = "waxwing_database_failing";
    pub const DISPATCHER: &str = "waxwing_dispatcher";
    pub const OUTBOX_ROWS: &str = "waxwing_outbox_rows";
    pub const OUTBOX_OLDEST: &str = "waxwing_outbox_oldest_seconds";
    pub const JOBS_STORED: &str = "waxwing_jobs_stored";
    pub const JOBS_OLDEST: &str = "waxwing_jobs_oldest_ready_seconds";
    pub const QUEUE_JOBS: &str = "waxwing_queue_jobs_total";
    pub const QUEUE_STORED: &str = "waxwing_queue_jobs_stored";
    pub const QUEUE_OLDEST: &str = "waxwing_queue_oldest_ready_seconds";
    pub const LIVE_PARTS: &str = "waxwing_live_parts";
    pub const LIVE_GROUPS: &str = "waxwing_live_groups";
    pub const LIVE_HTML_BYTES: &str = "waxwing_live_html_bytes";
    pub const CONTROL_QUORUM: &str = "waxwing_control_quorum";
    pub const CONTROL_APPLIED: &str = "waxwing_control_applied_index";
    pub const GOSSIP_REJECTED: &str = "waxwing_gossip_rejected_total";
    pub const LIMIT_REJECTIONS: &str = "waxwing_limit_rejections_total";
    pub const GUARD_DISCONNECTS: &str = "waxwing_guard_disconnects_total";
    pub const AUTH_FAILURES: &str = "waxwing_auth_failures_total";
    pub const TASKS: &str = "waxwing_tasks";
    pub const TASK_RESTARTS: &str = "waxwing_task_restarts_total";
    pub const TASK_DELAY: &str = "waxwing_task_delay_seconds";
    pub const LOG_DROPPED: &str = "waxwing_log_lines_dropped_total";
    pub const INSECURE: &str = "waxwing_insecure";
    pub const CERTIFICATE_EXPIRY: &str = "waxwing_certificate_expiry_timestamp_seconds";
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Counter,
    Gauge,
    Histogram,
}

impl Kind {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
        }
    }
}

/// A metric in [`TABLE`].
#[derive(Debug, Clone, Copy)]
pub struct Metric {
    pub name: &'static str,
    pub kind: Kind,
    pub labels: &'static [&'static str],
    pub help: &'static str,
}

const fn row(
    name: &'static str,
    kind: Kind,
    labels: &'static [&'static str],
    help: &'static str,
) -> Metric {
    Metric { name, kind, labels, help }
}

pub const TABLE: &[Metric] = {
    use Kind::{Counter, Gauge, Histogram};
    use names as n;
    &[
        row(n::BUILD_INFO, Gauge, &["version"], "Always 1; the label is the version of this node."),
        row(
            n::PROBLEMS,
            Gauge,
            &["code", "severity"],
            "Problems that `waxwing status` reports for this node.",
        ),
        row(n::MEMBERS, Gauge, &["state"], "Members of the cluster by state, including this node."),
        row(n::SESSIONS, Gauge, &["front"], "Sessions with a connected client."),
        row(
            n::SESSIONS_CLOSED,
            Counter,
            &["front", "reason"],
            "Attachments that ended: one connection of a session each.",
        ),
        row(n::TOPICS, Gauge, &[], "Topics with subscribers on this node."),
        row(
            n::SUBSCRIPTIONS,
            Gauge,
            &["kind"],
            "Subscriptions on this node to topics and to patterns.",
        ),
        row(
            n::MESSAGES_PUBLISHED,
            Counter,
            &["front"],
            "Messages that clients published on this node.",
        ),
        row(
            n::MESSAGES_DELIVERED,
            Counter,
            &["front"],
            "Messages queued for subscribers on this node.",
        ),
        row(
            n::MESSAGES_FORWARDED,
            Counter,
            &["peer"],
            "Messages sent to a peer, including probes.",
        ),
        row(
            n::MESSAGES_DROPPED,
            Counter,
            &["reason"],
            "Messages not delivered. Each is part of a gap.",
        ),
        row(
            n::NAMESPACE_MESSAGES,
            Counter,
            &["tenant", "direction"],
            "Messages of a namespace, published or delivered. Namespaces after the first 100 share the label `(other)`.",
        ),
        row(
            n::NAMESPACE_BYTES,
            Counter,
            &["tenant", "direction"],
            "Bytes of the payloads, events and headers of a namespace's messages, published or delivered.",
        ),
        row(
            n::NAMESPACE_CONNECTED,
            Counter,
            &["tenant"],
            "Seconds that the clients of a namespace were connected, including open connections.",
        ),
        row(n::GAPS, Counter, &["reason"], "Gaps reported to subscribers."),
        row(n::MAILBOX_BYTES, Gauge, &[], "Bytes queued for all subscribers."),
        row(n::SLOW_SESSIONS, Gauge, &[], "Sessions whose queue is over half full."),
        row(
            n::REQUESTS,
            Counter,
            &["result"],
            "Requests of this node's clients to services. The result is sent or no_responders.",
        ),
        row(n::GROUP_MEMBERS, Gauge, &[], "Members of groups."),
        row(n::GROUP_WAITING, Gauge, &[], "Messages that wait for a member of their group."),
        row(
            n::GROUP_OLDEST,
            Gauge,
            &[],
            "Age of the oldest message that waits for a member, in the 1,000 oldest queues.",
        ),
        row(n::MEMORY_LIMIT, Gauge, &[], "Memory that this node may use. 0 if it has no limit."),
        row(
            n::MEMORY_SHED,
            Counter,
            &["action"],
            "Slow clients closed (closed) and new clients refused (refused) because memory was short.",
        ),
        row(n::DISK_FREE, Gauge, &[], "Free space on the disk of the data directory."),
        row(n::DISK_SIZE, Gauge, &[], "Size of the disk of the data directory."),
        row(
            n::HISTORY_BYTES,
            Gauge,
            &["kind"],
            "Bytes of messages kept for topics with history: published on this node (own), and copies.",
        ),
        row(
            n::HISTORY_MEMORY,
            Gauge,
            &[],
            "Estimated memory of history: messages, indexes, keys, and topics whose messages are gone.",
        ),
        row(
            n::HISTORY_OLDEST,
            Gauge,
            &[],
            "Age of the oldest message that was published on this node and is kept, in seconds.",
        ),
        row(
            n::HISTORY_UNCOPIED,
            Gauge,
            &[],
            "1 if no other node has all messages that this node keeps for topics with history.",
        ),
        row(
            n::HISTORY_RECOVERED,
            Counter,
            &[],
            "Clients that returned to a topic and received all messages that they had missed.",
        ),
        row(
            n::HISTORY_NOT_RECOVERED,
            Counter,
            &["reason"],
            "Clients that returned to a topic and may have missed messages.",
        ),
        row(
            n::HISTORY_CAUGHT_UP,
            Counter,
            &[],
            "Times that a connected subscriber received missed messages instead of a gap.",
        ),
        row(
            n::SUBSCRIBE_CONFIRM,
            Histogram,
            &[],
            "Seconds that a subscribe waited for the confirmations of all live members.",
        ),
        row(
            n::SUBSCRIBE_UNCONFIRMED,
            Counter,
            &[],
            "Subscribes answered before every live member confirmed them.",
        ),
        row(
            n::PROBE,
            Histogram,
            &["peer"],
            "Seconds from publishing a probe to a peer until the peer confirmed it. A late probe has the value of `limits.confirm`.",
        ),
        row(n::LINK_UP, Gauge, &["peer"], "1 if the links to and from the peer are both up."),
        row(n::LINK_RTT, Gauge, &["peer"], "Round-trip time of the last ping, in seconds."),
        row(n::LINK_UNACKED_BYTES, Gauge, &["peer"], "Bytes sent and not yet acknowledged."),
        row(
            n::LINK_RETRANSMITTED,
            Counter,
            &["peer"],
            "Batches sent again because a link broke before the peer acknowledged them.",
        ),
        row(
            n::LINK_RESUMES,
            Counter,
            &["kind"],
            "Links to peers that came up, by what the previous link left: nothing, unacknowledged, lost, or new.",
        ),
        row(
            n::LINK_WINDOW_EVICTIONS,
            Counter,
            &["peer", "reason"],
            "Batches dropped before the peer acknowledged them: too old (age), or the peer has reported them lost to its subscribers (lost).",
        ),
        row(n::LINK_RECONNECTS, Counter, &["peer"], "Times that a link was restored."),
        row(
            n::LINK_SEQUENCE_GAPS,
            Counter,
            &["peer"],
            "Times that the sequence numbers of a peer's frames skipped, which indicates a bug, or that processing them was interrupted.",
        ),
        row(
            n::LINK_STALE,
            Counter,
            &["peer"],
            "Frames dropped because they came over an older link after a newer one had started.",
        ),
        row(
            n::LINK_SUPERSEDED,
            Counter,
            &["peer"],
            "Links from the peer that were still open when a newer one started. The peer sends their unread frames again.",
        ),
        row(
            n::LINK_REFUSED,
            Counter,
            &["reason"],
            "Link handshakes refused by this node or by the peer.",
        ),
        row(n::LINK_BYTES, Counter, &["peer", "direction"], "Bytes sent and received over links."),
        row(
            n::INTEREST_SNAPSHOTS,
            Counter,
            &["reason"],
            "Full sets of subscribed topics sent to peers. One for each new link is normal.",
        ),
        row(
            n::PRESENCES,
            Gauge,
            &[],
            "Presences visible on this node, including those of other nodes.",
        ),
        row(n::PRESENCES_ORPHANED, Gauge, &[], "Visible presences whose node is down."),
        row(
            n::PRESENCE_CHANGES,
            Counter,
            &["kind"],
            "Joins, leaves and updates of presences seen on this node.",
        ),
        row(
            n::PRESENCE_PROPAGATION,
            Histogram,
            &[],
            "Seconds from a presence change on this node until a peer acknowledged it. Sampled. A change for a peer without a watcher waits up to 200 ms.",
        ),
        row(
            n::PRESENCE_REPAIRS,
            Counter,
            &["kind"],
            "Missing presence changes that this node requested and received, as an interval or as the full state.",
        ),
        row(
            n::PRESENCE_REFUSED,
            Counter,
            &["reason"],
            "Presence messages of peers that this node refused.",
        ),
        row(
            n::HANDLER_CALLS,
            Counter,
            &["kind", "reason"],
            "Calls to handlers. Live pages have the kinds live_render, live_event and live_url. The reason is answered, or why there was no answer.",
        ),
        row(n::HANDLER_SECONDS, Histogram, &[], "Seconds until a handler answered a request."),
        row(
            n::HANDLER_CALL_SECONDS,
            Histogram,
            &["kind"],
            "Seconds until a handler answered a call, such as a live_render. Calls in one request have the same time.",
        ),
        row(n::HANDLER_WAITING, Gauge, &[], "Calls that handlers have not answered."),
        row(
            n::HANDLER_LEAVES,
            Gauge,
            &[],
            "Clients that have left, and whose handler has not confirmed the `leave`. The node repeats it.",
        ),
        row(
            n::JOBS,
            Counter,
            &["reason"],
            "Calls for jobs that have ended on this node: done, failed, later, error or handler_down.",
        ),
        row(
            n::OUTBOX_MESSAGES,
            Counter,
            &["reason"],
            "Messages of the outbox that this node has published, or has dropped because they are over a limit.",
        ),
        row(n::TABLE_CHANGES, Counter, &[], "Changed rows sent to `postgres_changes` channels."),
        row(
            n::CHANGE_GAPS,
            Counter,
            &["reason"],
            "`postgres_changes` channels that had to join again, because they could miss a change.",
        ),
        row(n::DATABASE_FAILING, Gauge, &[], "1 if this node has a database and can't use it."),
        row(n::DISPATCHER, Gauge, &[], "1 if this node runs the jobs and publishes the outbox."),
        row(
            n::OUTBOX_ROWS,
            Gauge,
            &[],
            "Rows in the outbox, up to 10,000. 0 except on the dispatcher.",
        ),
        row(
            n::OUTBOX_OLDEST,
            Gauge,
            &[],
            "Age of the oldest row in the outbox, in seconds. 0 except on the dispatcher.",
        ),
        row(
            n::JOBS_STORED,
            Gauge,
            &["state"],
            "Jobs that are scheduled, ready, running or failed, up to 10,000 for each queue. 0 except on the dispatcher.",
        ),
        row(
            n::JOBS_OLDEST,
            Gauge,
            &[],
            "Longest wait of a ready job in a queue that is not paused, in seconds. 0 except on the dispatcher.",
        ),
        row(
            n::QUEUE_JOBS,
            Counter,
            &["queue", "reason"],
            "As `waxwing_jobs_total`, for the queues of one name in all namespaces. Names after the first 100 share the label `(other)`.",
        ),
        row(
            n::QUEUE_STORED,
            Gauge,
            &["queue", "state"],
            "As `waxwing_jobs_stored`, for the queues of one name.",
        ),
        row(
            n::QUEUE_OLDEST,
            Gauge,
            &["queue"],
            "As `waxwing_jobs_oldest_ready_seconds`, for the queues of one name.",
        ),
        row(n::LIVE_PARTS, Gauge, &[], "Parts of live pages that are joined on this node."),
        row(n::LIVE_GROUPS, Gauge, &[], "Groups of parts. The parts of a group share each render."),
        row(
            n::LIVE_HTML_BYTES,
            Gauge,
            &[],
            "Bytes of the parts' last HTML, which this node keeps to compute deltas.",
        ),
        row(
            n::GOSSIP_REJECTED,
            Counter,
            &["reason"],
            "Gossip datagrams dropped without an answer.",
        ),
        row(
            n::CONTROL_QUORUM,
            Gauge,
            &[],
            "1 if namespaces, keys and leases can be changed, as far as this node knows.",
        ),
        row(
            n::CONTROL_APPLIED,
            Gauge,
            &[],
            "Index of the last Raft log entry that this node applied.",
        ),
        row(n::LIMIT_REJECTIONS, Counter, &["limit"], "Requests refused because of a limit."),
        row(
            n::GUARD_DISCONNECTS,
            Counter,
            &["port", "guard"],
            "Connections that the node ended because they broke a rule of HTTP or HTTP/2.",
        ),
        row(n::AUTH_FAILURES, Counter, &["front", "reason"], "Rejected credentials."),
        row(n::TASKS, Gauge, &[], "Running tasks of the node, including those that serve clients."),
        row(n::TASK_RESTARTS, Counter, &["task"], "Tasks restarted after they ended."),
        row(
            n::TASK_DELAY,
            Histogram,
            &[],
            "How late the node's tasks run. Each sample is the longest delay since the previous sample.",
        ),
        row(n::LOG_DROPPED, Counter, &[], "Log lines dropped because stderr was not read in time."),
        row(n::INSECURE, Gauge, &[], "1 if clients can connect without TLS or without a key."),
        row(
            n::CERTIFICATE_EXPIRY,
            Gauge,
            &["front"],
            "Expiry of the certificate that a port presents, in seconds since 1970. The front `authority` is the authority in `tls.peer_ca` or `tls.client_ca`.",
        ),
    ]
};
