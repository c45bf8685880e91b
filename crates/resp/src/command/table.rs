//! The table of supported commands.

use super::{Spec, Subcommand, Verb};

const CONNECTION: &[&str] = &["noscript", "loading", "stale", "fast"];
const PUBSUB: &[&str] = &["pubsub", "noscript", "loading", "stale"];
const PUBLISHING: &[&str] = &["pubsub", "loading", "stale", "fast"];
const FACTS: &[&str] = &["loading", "stale"];
const TRANSACTION: &[&str] = &["noscript", "loading", "stale", "fast"];
const SCRIPTING: &[&str] = &["noscript", "stale"];

const fn row(
    name: &'static str,
    verb: Verb,
    arity: i8,
    flags: &'static [&'static str],
    group: &'static str,
) -> Spec {
    Spec {
        name,
        verb,
        arity,
        before_auth: false,
        while_subscribed: false,
        subcommands: &[],
        flags,
        group,
        since: "",
        summary: "",
    }
}

const fn sub(name: &'static str, arity: i8) -> Subcommand {
    Subcommand { name, arity }
}

impl Spec {
    /// `since` is the version of Redis that introduced the command.
    const fn docs(self, since: &'static str, summary: &'static str) -> Self {
        Self { since, summary, ..self }
    }

    const fn with(self, subcommands: &'static [Subcommand]) -> Self {
        Self { subcommands, ..self }
    }

    const fn before_auth(self) -> Self {
        Self { before_auth: true, ..self }
    }

    const fn while_subscribed(self) -> Self {
        Self { while_subscribed: true, ..self }
    }
}

const CLIENT: &[Subcommand] = &[
    sub("getname", 2),
    sub("help", 2),
    sub("id", 2),
    sub("info", 2),
    sub("kill", -3),
    sub("list", -2),
    sub("no-evict", 3),
    sub("no-touch", 3),
    sub("reply", 3),
    sub("setinfo", 4),
    sub("setname", 3),
];
const CLUSTER: &[Subcommand] = &[
    sub("help", 2),
    sub("info", 2),
    sub("keyslot", 3),
    sub("myid", 2),
    sub("nodes", 2),
    sub("shards", 2),
    sub("slots", 2),
];
const COMMAND: &[Subcommand] =
    &[sub("count", 2), sub("docs", -2), sub("help", 2), sub("info", -2), sub("list", -2)];
const CONFIG: &[Subcommand] = &[sub("get", -3), sub("help", 2)];
/// Test suites write to the server's log with `DEBUG LOG`.
const DEBUG: &[Subcommand] = &[sub("help", 2), sub("log", 3)];
const FUNCTION: &[Subcommand] = &[sub("flush", -2)];
const SCRIPT: &[Subcommand] =
    &[sub("exists", -3), sub("flush", -2), sub("help", 2), sub("load", 3)];
const SENTINEL: &[Subcommand] = &[
    sub("get-master-addr-by-name", 3),
    sub("help", 2),
    sub("master", 3),
    sub("masters", 2),
    sub("replicas", 3),
    sub("sentinels", 3),
    sub("slaves", 3),
];
const PUBSUB_SUBCOMMANDS: &[Subcommand] = &[
    sub("channels", -2),
    sub("help", 2),
    sub("numpat", 2),
    sub("numsub", -2),
    sub("shardchannels", -2),
    sub("shardnumsub", -2),
];

/// Sorted by name, and in the order of `Verb`.
pub(super) static COMMANDS: &[Spec] = {
    use Verb as V;
    const C: &str = "connection";
    const P: &str = "pubsub";
    const S: &str = "server";
    const K: &str = "cluster";
    const T: &str = "transactions";
    const L: &str = "scripting";
    &[
        row("asking", V::Asking, 1, &["fast"], K).docs("3.0.0", "No effect: slots never move."),
        row("auth", V::Auth, -2, CONNECTION, C)
            .docs("1.0.0", "Authenticates the connection.")
            .before_auth(),
        row("client", V::Client, -2, CONNECTION, C)
            .docs("2.4.0", "Names, lists and closes connections.")
            .with(CLIENT),
        row("cluster", V::Cluster, -2, FACTS, K)
            .docs("3.0.0", "Describes this node as the owner of all slots.")
            .with(CLUSTER),
        row("command", V::Command, -1, FACTS, S)
            .docs("2.8.13", "Describes the supported commands.")
            .with(COMMAND),
        row("config", V::Config, -2, FACTS, S)
            .docs("2.0.0", "Returns settings that clients read.")
            .with(CONFIG),
        row("dbsize", V::Dbsize, 1, &["readonly", "fast"], S)
            .docs("1.0.0", "Returns 0: the node stores no keys."),
        row("debug", V::Debug, -2, FACTS, S)
            .docs("1.0.0", "Writes a message to the node's log.")
            .with(DEBUG),
        row("discard", V::Discard, 1, TRANSACTION, T).docs("2.0.0", "Ends a transaction."),
        row("echo", V::Echo, 2, CONNECTION, C).docs("1.0.0", "Returns its argument."),
        row("eval", V::Eval, -3, SCRIPTING, L).docs("2.6.0", "Runs a script that only publishes."),
        row("evalsha", V::Evalsha, -3, SCRIPTING, L)
            .docs("2.6.0", "Runs a script that was sent before."),
        row("exec", V::Exec, 1, TRANSACTION, T)
            .docs("1.2.0", "Executes the commands of a transaction."),
        row("flushall", V::Flushall, -1, FACTS, S)
            .docs("1.0.0", "No effect: the node stores no keys."),
        row("flushdb", V::Flushdb, -1, FACTS, S)
            .docs("1.0.0", "No effect: the node stores no keys."),
        row("function", V::Function, -2, FACTS, S)
            .docs("7.0.0", "FUNCTION FLUSH only. No effect: the node has no functions.")
            .with(FUNCTION),
        row("hello", V::Hello, -1, CONNECTION, C)
            .docs("6.0.0", "Selects RESP2 or RESP3.")
            .before_auth(),
        row("info", V::Info, -1, FACTS, S).docs("1.0.0", "Returns information about this node."),
        row("multi", V::Multi, 1, TRANSACTION, T).docs("1.2.0", "Starts a transaction."),
        row("ping", V::Ping, -1, CONNECTION, C)
            .docs("1.0.0", "Returns PONG or its argument.")
            .while_subscribed(),
        row("psubscribe", V::Psubscribe, -2, PUBSUB, P)
            .docs("2.0.0", "Subscribes to patterns.")
            .while_subscribed(),
        row("publish", V::Publish, 3, PUBLISHING, P)
            .docs("2.0.0", "Publishes to a channel on all nodes."),
        row("pubsub", V::Pubsub, -2, PUBSUB, P)
            .docs("2.8.0", "Lists channels and counts subscribers on all nodes.")
            .with(PUBSUB_SUBCOMMANDS),
        row("punsubscribe", V::Punsubscribe, -1, PUBSUB, P)
            .docs("2.0.0", "Ends subscriptions to patterns.")
            .while_subscribed(),
        row("quit", V::Quit, -1, CONNECTION, C)
            .docs("1.0.0", "Ends the connection.")
            .before_auth()
            .while_subscribed(),
        row("readonly", V::Readonly, 1, &["fast"], K)
            .docs("3.0.0", "No effect: the node stores no keys."),
        row("readwrite", V::Readwrite, 1, &["fast"], K)
            .docs("3.0.0", "No effect: the node stores no keys."),
        row("reset", V::Reset, 1, CONNECTION, C)
            .docs("6.2.0", "Resets the connection's state.")
            .before_auth()
            .while_subscribed(),
        row("role", V::Role, 1, FACTS, S).docs("2.8.12", "Returns that this node is a master."),
        row("script", V::Script, -2, SCRIPTING, L)
            .docs("2.6.0", "Manages scripts that only publish.")
            .with(SCRIPT),
        row("select", V::Select, 2, CONNECTION, C)
            .docs("1.0.0", "No effect: all databases share the channels."),
        row("sentinel", V::Sentinel, -2, FACTS, "sentinel")
            .docs("2.8.4", "Names a ready node as the master, for any master name.")
            .with(SENTINEL),
        row("spublish", V::Spublish, 3, PUBLISHING, P)
            .docs("7.0.0", "Publishes to a sharded channel on all nodes."),
        row("ssubscribe", V::Ssubscribe, -2, PUBSUB, P)
            .docs("7.0.0", "Subscribes to sharded channels.")
            .while_subscribed(),
        row("subscribe", V::Subscribe, -2, PUBSUB, P)
            .docs("2.0.0", "Subscribes to channels.")
            .while_subscribed(),
        row("sunsubscribe", V::Sunsubscribe, -1, PUBSUB, P)
            .docs("7.0.0", "Ends subscriptions to sharded channels.")
            .while_subscribed(),
        row("time", V::Time, 1, FACTS, S).docs("2.6.0", "Returns this node's time."),
        row("unsubscribe", V::Unsubscribe, -1, PUBSUB, P)
            .docs("2.0.0", "Ends subscriptions to channels.")
            .while_subscribed(),
        row("unwatch", V::Unwatch, 1, TRANSACTION, T)
            .docs("2.2.0", "No effect: the node stores no keys."),
        row("watch", V::Watch, -2, TRANSACTION, T)
            .docs("2.2.0", "No effect: the node stores no keys."),
    ]
};
