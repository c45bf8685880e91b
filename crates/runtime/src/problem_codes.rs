//! The table of all problem codes. `status` and `membership` report problems with these codes.

/// A kind of problem that `waxwing status` can show.
#[derive(Debug, PartialEq, Eq)]
pub struct ProblemCode {
    /// The code in `/status`. Monitoring relies on it, so it never changes.
    pub name: &'static str,
    pub severity: Severity,
    pub meaning: &'static str,
    pub first_step: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Something does not work.
    Error,
    /// Something will fail if nothing changes, or has already failed for some clients.
    Warning,
    Info,
}

impl Severity {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Info => "info",
        }
    }
}

/// Defines a constant for each code, and [`PROBLEM_CODES`] with all of them. `tests/layers.rs`
/// checks that each constant is used.
macro_rules! problem_codes {
    ($($constant:ident = $severity:ident $name:literal, $meaning:literal, $first_step:literal;)*) => {
        $(pub const $constant: &ProblemCode = &ProblemCode {
            name: $name,
            severity: Severity::$severity,
            meaning: $meaning,
            first_step: $first_step,
        };)*

        pub const PROBLEM_CODES: &[ProblemCode] = &[$(ProblemCode {
            name: $name,
            severity: Severity::$severity,
            meaning: $meaning,
            first_step: $first_step,
        }),*];
    };
}

problem_codes! {
    STOPPING = Error "stopping",
        "The node is stopping because an essential part of it failed.",
        "Look at the end of this node's log, then start the node again.";
    ISOLATED = Error "isolated",
        "Other nodes cannot reach this node, or all its links fail.",
        "Check `advertise.peer`, and from another host that TCP and UDP reach this address.";
    NAME_IN_USE = Error "name_in_use",
        "Two nodes have the same name.",
        "Give one of the two nodes another `node.name`, and start it again.";
    LINK_REFUSED = Error "link_refused",
        "This node or a peer refuses the link between them. The message has the reason.",
        "Compare the cluster name, the secret and the version of both nodes.";
    CLIENTS_REFUSED = Error "clients_refused",
        "The node refuses clients because it has too few file descriptors.",
        "Raise the limit of open files: `ulimit -Hn`, `LimitNOFILE` in systemd, or `ulimits.nofile` in Docker Compose. Then restart the node.";
    MEMORY_SHORT = Warning "memory_short",
        "The node has closed slow clients or refused new ones in the last minute, to stay within its memory.",
        "Give the node more memory, or add a node. `waxwing sessions list --slow` lists slow clients.";
    NO_KEYS = Error "no_keys",
        "Clients need a key, but neither the access file nor the cluster has one.",
        "Run `waxwing key create --admin --file access.toml`, then restart this node with `--access-file access.toml`.";
    STALE_KEYS = Error "stale_keys",
        "No Raft leader has confirmed this node's keys for 10 seconds, and `security.stale_keys` is `refuse`. It rejects new clients with keys stored in the cluster.",
        "Start the missing voters. `waxwing control status` lists them. If all run, check this node's disk and network.";
    RULES_UNKNOWN = Error "rules_unknown",
        "This node has no copy of the Raft state, so it may lack topic rules. It refuses users, and the clients of namespaces that its access file does not name. A node without access keys refuses all clients while another member requires keys.",
        "Start the missing nodes. If they are lost for good, see [A node without the rules](../operations.md#a-node-without-the-rules).";
    CERTIFICATE_EXPIRED = Error "certificate_expired",
        "The node's certificate, its authority or the certificate for browsers has expired.",
        "Run `waxwing certs node NAME --replace`, and install the new certificate. Renew the one for browsers at its authority. For your own authority, see [Replace the authority](../tls.md#replace-the-authority).";
    CONTROL_STOPPED = Error "control_stopped",
        "Raft has stopped on this node.",
        "Look at this node's log and its free disk space, then restart the node.";
    CONTROL_TWO_GROUPS = Error "control_two_groups",
        "The cluster has two Raft groups. Both have data, so they can't be merged. Only one of them grants leases.",
        "Save the data of both groups with `waxwing control backup FILE`. Then see [Merge two clusters](../operations.md#merge-two-clusters).";
    DATABASE_FAILING = Error "database_failing",
        "The node can't reach the database, or can't use it. The message has the reason. Jobs and the outbox wait unless another node can. Other messages are not affected.",
        "Check that PostgreSQL runs, and that `database.url` is right. `waxwing status` has the step for this reason.";
    NOT_READY = Warning "not_ready",
        "The node is not ready for clients yet. The message has the reason.",
        "Wait a minute. Start the nodes that are missing.";
    SETTINGS_INVALID = Warning "settings_invalid",
        "The node has read its files again, and one of them has a mistake, such as `waxwing.app.toml`. The node keeps its previous settings, rules and keys. It would not start with these files.",
        "Correct the line that the message names. The node notices a saved application's file by itself. For other files, run `waxwing reload --pid PID`.";
    ISSUER_KEYS = Warning "issuer_keys",
        "The node can't read the keys that a token issuer publishes.",
        "Check `jwks_url` in the access file, and that the node reaches this address. The node tries again every 30 seconds.";
    HANDLER_FAILING = Warning "handler_failing",
        "A handler does not answer, or its answers are invalid. Web pages receive temporary errors, and live pages don't change.",
        "Run `waxwing handler` for this node. It shows what to do about the last failure.";
    QUEUE_UNSERVED = Warning "queue_unserved",
        "Jobs or events wait in a queue that has no handler or no worker, or whose handler is down.",
        "Start the worker or the handler. In `waxwing.app.toml`, set the app's `handler`, or give the queue `pull = true` and run `waxwing database migrate`. A queue `_state:PREFIX` has the events of topics with state, and uses their handler.";
    QUEUE_FULL = Warning "queue_full",
        "All slots of a queue are in use, a job has waited for a minute, and another one has run for that long.",
        "Run `waxwing job show ID` for the running job. Restart its worker if it hangs. Otherwise raise the `concurrency` of the queue.";
    NO_DATABASE = Warning "no_database",
        "The application's file has queues, cron entries or topics with state, but this node has no database. It runs no jobs and no events.",
        "Give the node a `database.url`, and restart it.";
    JOBS_FAILED = Warning "jobs_failed",
        "The database has 10 or more failed jobs. They get no further attempt.",
        "Run `waxwing job errors`, and correct the cause. Then run `waxwing job retry --all`, or `waxwing job delete --status failed`.";
    JOBS_CROWD_PAGES = Warning "jobs_crowd_pages",
        "In the last 5 minutes, 3 or more requests with jobs ran at an app's handler at once, and one took over a second. Pages may wait behind them.",
        "Let workers run slow jobs. Or set `pushed_jobs` in `waxwing.app.toml`, below the number of requests that the web server handles at a time.";
    TOPIC_BLOCKED = Warning "topic_blocked",
        "An event of a topic with state has failed, and waits for its next attempt. The topic's later events wait behind it.",
        "Run `waxwing state show TOPIC` for the error. Correct the handler and run `waxwing job retry ID`, or drop the event with `waxwing job cancel ID`.";
    TIMER_FAILED = Warning "timer_failed",
        "A timer of a topic with state has failed, and gets no further attempt. A timer that sets itself again has stopped.",
        "Run `waxwing state show TOPIC` for the error. Correct the handler and run `waxwing job retry ID`, or drop the timer with `waxwing job cancel ID`.";
    WATCH_UNSAFE = Warning "watch_unsafe",
        "A watched table has row security, but no primary key. Its users may receive values that were removed before they got access.",
        "Give the table a primary key. To accept the risk instead, call `waxwing.watch` with `leak_hidden_versions => true`.";
    RESTORE_INCOMPLETE = Warning "restore_incomplete",
        "The database lacks rights, owners or watches, as after a restore from a dump without them.",
        "Run `waxwing database migrate`. It repairs rights and owners, and prints the other steps.";
    OUTBOX_LATE = Warning "outbox_late",
        "A message has been in the database's outbox for 30 seconds or more.",
        "Look at the end of the dispatcher's log. `waxwing status` names this node.";
    OUTBOX_DROPPED = Warning "outbox_dropped",
        "In the last hour, this node has dropped messages or changes from the outbox, because it can't publish them. The message has the last topic and the reason.",
        "Correct the cause in the call of `waxwing.publish`, in the watch or in the row. The dropped messages don't return.";
    TRANSACTION_LONG = Warning "transaction_long",
        "A transaction in the database has been open for 5 minutes or more. PostgreSQL can't remove old rows meanwhile, so jobs become slower.",
        "Look at its session in `pg_stat_activity`, and end it if it hangs. Jobs recover when the transaction ends.";
    MEMBERS_MISSING = Warning "members_missing",
        "The cluster has fewer live members than `cluster.expect`.",
        "Start the missing nodes. If one runs alone, run `waxwing join ADDRESS` on its host.";
    CUT_OFF = Warning "cut_off",
        "All peers of this node have fallen silent at once, so its own network may have failed. It still serves its clients.",
        "Check the network of its host. If the other nodes see each other, send the clients there.";
    MEMBER_DOWN = Warning "member_down",
        "A member does not respond. A member without a data directory is not reported while `cluster.expect` is set and met.",
        "Look at its host: does the node run, and what is at the end of its log?";
    MEMBER_LOST = Warning "member_lost",
        "A former member has not left, and has been down for `cluster.forget_after` or since this node started. This node keeps searching for it. A member without a data directory is not reported while `cluster.expect` is set and met.",
        "Start the node, or repair the network to it. If it is gone for good, run `waxwing leave NAME`.";
    DISK_FULL = Warning "disk_full",
        "The disk of the data directory is full, so this node can't store namespaces, keys, leases or history.",
        "Add space to the disk, or delete other files. The node needs no restart.";
    DISK_HUNG = Warning "disk_hung",
        "A read or write of a file has not returned for 10 seconds. The message names the file, the log or the settings. Messages and presence continue, but the node may miss changes of keys, rules and certificates, and can't store history.",
        "Check the volume and the kernel's log on its host. The node needs no restart.";
    ADDRESS_SHARED = Warning "address_shared",
        "This node has guessed its address for clients, and another node has the same one, as in containers on several hosts. Clients then can't move to it when a node drains.",
        "Set `advertise.grpc` on each node.";
    SEEDS_UNREACHABLE = Warning "seeds_unreachable",
        "This node is alone, and none of its seeds answers.",
        "Look at the hosts of the seeds: do they run, with the same cluster name and secret, and does UDP reach their peer addresses?";
    UNKNOWN_KEY = Warning "unknown_key",
        "Gossip arrives that was encrypted with another secret or cluster name.",
        "Look at the sender: if it runs a node of this cluster, compare the cluster name and the secret.";
    CLOCK_SKEW = Warning "clock_skew",
        "The clocks of two nodes differ by more than 30 s, so gossip between them is dropped.",
        "Run `date -u` on both hosts, and set the wrong clock with NTP.";
    TOO_MANY_MEMBERS = Warning "too_many_members",
        "A node can't join because the cluster has its maximum of members.",
        "Raise `limits.members` on every node, and restart the nodes.";
    INCARNATION_NOT_STORED = Warning "incarnation_not_stored",
        "This node can't store its incarnation on disk.",
        "Check the free space and the permissions of `node.data_dir`.";
    LINK_DOWN = Warning "link_down",
        "A link to or from a peer is down.",
        "Check that the host that opens the link reaches the peer port of the other node over TCP.";
    LINK_RELAYED = Warning "link_relayed",
        "TCP is blocked from this node to a peer, so a third node relays their link.",
        "Allow TCP from this host to the peer port of the other node.";
    LINK_RESTARTING = Warning "link_restarting",
        "A link with a peer connects and breaks again and again.",
        "Check that large packets pass between the two hosts. If they don't, lower the MTU.";
    MEMBER_SLOW = Warning "member_slow",
        "A member answers late, so joins, reads and confirmed publishes don't wait for it.",
        "Check the load of its host, and the bandwidth and packet loss on the way to it.";
    UDP_BLOCKED = Warning "udp_blocked",
        "UDP is blocked between this node and a peer, so their gossip uses TCP.",
        "Allow UDP between the peer ports in both directions. A node that restarts needs UDP to join.";
    LOOPBACK_ADDRESS = Warning "loopback_address",
        "This node's peer address is on loopback, but its seeds are not.",
        "Set `listen.peer` and `advertise.peer` to an address that other hosts reach.";
    CONTROL_LAGGING = Warning "control_lagging",
        "For 10 seconds, a member has lacked entries of the Raft log, or the leader has not confirmed its copy. So it may lack keys, rules and removals.",
        "Check the disk of its host, and the network between it and the Raft leader.";
    CONTROL_NO_GROUP = Warning "control_no_group",
        "This node has no Raft group, so namespaces, keys and leases can't be changed.",
        "Start the missing nodes. If none is missing after a minute, run `waxwing control init` once, on any node.";
    CONTROL_NO_QUORUM = Warning "control_no_quorum",
        "Raft has no quorum, so namespaces, keys and leases can't be changed.",
        "Start the missing voters. `waxwing control status` lists them. If they are lost for good, see [Recover from a lost majority](../operations.md#recover-from-a-lost-majority).";
    CONTROL_VOTERS_CHANGING = Warning "control_voters_changing",
        "Raft can't finish a change of its voters, so new nodes don't become voters.",
        "Look at the end of the Raft leader's log.";
    CONTROL_VOTERS_MISSING = Warning "control_voters_missing",
        "Raft loses its quorum if one more voter fails. Ready nodes are not voters yet.",
        "Look at the end of the Raft leader's log.";
    CONTROL_ZONE_MAJORITY = Warning "control_zone_majority",
        "The cluster has three or more zones, and one of them has most Raft votes. Its loss would end the quorum.",
        "Give a node in each zone a `node.data_dir`, and run this version on all nodes.";
    CONTROL_OLD_MEMBER = Warning "control_old_member",
        "A member runs an earlier version that can't read the Raft state. It misses changes of namespaces, keys and leases.",
        "Upgrade this member.";
    TOPIC_RULES_DIFFER = Warning "topic_rules_differ",
        "A member applies other topic rules than this node.",
        "Give all nodes the same application's file and variables. Without that file, compare the `[[namespace]]` entries in the access files, and whether both nodes require keys.";
    APP_FILES_DIFFER = Warning "app_files_differ",
        "The application's file of a member has the same topic rules, but other values, such as origins, secrets or quotas.",
        "Give all nodes the same application's file and variables.";
    RULES_NOT_STORED = Warning "rules_not_stored",
        "This node takes topic rules from the cluster and has no data directory. After a restart it needs a Raft quorum to serve clients. The rules are lost if no member has a data directory.",
        "Give the node a `node.data_dir`, and restart it.";
    REMOVALS_NOT_STORED = Warning "removals_not_stored",
        "No member has a data directory, and this node has no database. The cluster refuses to remove users, because a restart would undo that.",
        "Give the node a `node.data_dir` or a `database.url`, and restart it.";
    INSTANCES_OVERLAP = Warning "instances_overlap",
        "Nodes of this cluster use the same database without a link, as during a deployment on a platform. Presence does not cross, and only one instance grants leases.",
        "Wait until the deployment has ended. If it has, stop the other instance. See [Overlapping deployments](../database.md#overlapping-deployments).";
    HISTORY_NOT_COPIED = Warning "history_not_copied",
        "No other node has all messages that this node keeps for topics with history. They are lost if the node is killed.",
        "Look for links that are down, and for nodes with another version: `waxwing members`.";
    HISTORY_FULL = Warning "history_full",
        "The memory for history is full or almost full. Topics then lose messages that are younger than their rules allow.",
        "Raise `limits.history` or `limits.namespace_history`, give the node more memory, or let the rules keep less.";
    HISTORY_NOT_STORED = Warning "history_not_stored",
        "A rule has `store`, but the node has no store, or its store fails or is slow. Messages are delivered, and a restart loses them. Or the node has started without the rules of its stored history.",
        "Give the node a data directory or a database, repair the one that the message names, or start the node with its file. See [Stored history](../stored-history.md#when-the-store-fails).";
    HISTORY_DAMAGED = Warning "history_damaged",
        "The node has found damage in its stored history. Clients that need the lost messages receive a gap.",
        "Check the disk or the database. See [Stored history](../stored-history.md#when-the-store-fails).";
    ONCE_KEYS_FULL = Warning "once_keys_full",
        "The node forgets keys of publishes in less than 5 minutes, so a late repeat can arrive twice.",
        "Raise `limits.history`, or send fewer publishes with a key.";
    KEYS_OVERRIDDEN = Warning "keys_overridden",
        "The access file and the cluster have keys with the same ids. This node ignores those of the cluster.",
        "Run `waxwing key list`, and revoke one of each two keys with the same id.";
    CERTIFICATE_EXPIRING = Warning "certificate_expiring",
        "The node's certificate, its authority or the certificate for browsers expires within 14 days.",
        "Run `waxwing certs node NAME --replace`, and install the new certificate. Renew the one for browsers at its authority. For your own authority, see [Replace the authority](../tls.md#replace-the-authority).";
    INSECURE = Warning "insecure",
        "Clients can connect without TLS or without a key.",
        "Check that only a network that you trust reaches the client ports. Then set up TLS and keys.";
    SATURATED = Warning "saturated",
        "The clients of a namespace need more processor time than the node has. They are slowed down. Namespaces with little work are not.",
        "Add a node, or lower the `publish_rate` of the namespace.";
    PAUSES = Warning "pauses",
        "The node's tasks have waited half a second or longer, at least five times in the last minute. This delays all its clients.",
        "Check the CPU limit, the swap and the other programs of the host. Add a node if the host has free CPU time and memory.";
    LOAD_UNEVEN = Info "load_uneven",
        "Some nodes have far more sessions of application servers than others, as after a restart.",
        "Run `waxwing rebalance`.";
    SLOW_SESSIONS = Warning "slow_sessions",
        "Some clients read their messages too slowly.",
        "Run `waxwing sessions list --slow` for this node.";
    LIMIT_NEAR = Warning "limit_near",
        "At least 90% of a limit is in use.",
        "Raise the limit that the message names.";
    REDIS_UNSUPPORTED = Warning "redis_unsupported",
        "Redis clients have sent data commands or unsupported scripts in the last 5 minutes. The message names the commands. Some libraries hide the errors.",
        "Run [a Redis server for data](../redis.md#keep-your-redis-for-data), and give pub/sub a URL of its own.";
    TASK_FAILING = Warning "task_failing",
        "A part of the node fails and is restarted.",
        "Look at the end of this node's log.";
    DRAINING = Info "draining",
        "The node is draining or leaving, so it is not ready for clients.",
        "Wait. The node stops by itself.";
    LINK_CONNECTING = Info "link_connecting",
        "A link to or from a peer is being established.",
        "Wait. This takes a minute at most.";
    VERSIONS_DIFFER = Info "versions_differ",
        "A member runs another version than this node.",
        "Wait for the end of the upgrade, or upgrade the older node.";
}
