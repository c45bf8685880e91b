//! Tests of the session with a fake node: recorded commands of client libraries with their exact
//! replies, errors and modes.

mod properties;
mod server;
mod transactions;

use std::cell::Cell;
use std::collections::BTreeSet;

use waxwing_base::types::Namespace;
use waxwing_broker::AuthContext;
use waxwing_membership::Members;

use super::{Action, AuthFailure, ServerContext, Session};
use crate::cluster::ClusterLayout;
use crate::command::Verb;
use crate::frame::{Arguments, FrameLimits, Parsed};
use crate::replies::{Reply, encode_command, replies};
use crate::script::ScriptCache;
use crate::server_info::{NodeInfo, NodeStats, ServerStats};

#[derive(Default)]
struct Node {
    password: Option<&'static [u8]>,
    failures: Cell<usize>,
    namespace: Namespace,
    scripts: ScriptCache,
}

impl ServerContext for Node {
    fn client_id(&self) -> u64 {
        7
    }

    fn requires_auth(&self) -> bool {
        self.password.is_some()
    }

    fn authenticate(&self, user: &[u8], secret: &[u8]) -> Result<AuthContext, AuthFailure> {
        if user == b"default" && self.password.is_none_or(|password| password == secret) {
            return Ok(AuthContext::anonymous(Namespace::default()));
        }
        self.failures.set(self.failures.get() + 1);
        Err(AuthFailure::Wrong)
    }

    fn unix_us(&self) -> u64 {
        1_763_000_000_123_456
    }

    fn log(&self, _: &str) {}

    fn note_unsupported(&self, _: &'static str, _: crate::frame::Command<'_>) {}

    fn node(&self) -> NodeInfo {
        NodeInfo { id: "0123456789".repeat(4), is_ready: true, ..NodeInfo::default() }
    }

    fn server_stats(&self) -> ServerStats {
        ServerStats { node_stats: Some(NodeStats::default()), ..ServerStats::default() }
    }

    fn cluster(&self) -> ClusterLayout {
        let endpoint = ("127.0.0.1".to_owned(), 7403);
        ClusterLayout::new(&Members::default(), &self.node().id, endpoint)
    }

    fn is_loading(&self) -> bool {
        false
    }

    fn sentinel(&self, _: &[u8]) -> Option<(crate::sentinel::SentinelLayout, Vec<String>)> {
        Some(Default::default())
    }

    fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    fn scripts(&self) -> &ScriptCache {
        &self.scripts
    }
}

/// A session, and a fake dispatcher whose subscriptions are active at once.
struct Client {
    node: Node,
    session: Session,
    names: [BTreeSet<Vec<u8>>; 3],
    closed: bool,
}

impl Client {
    fn new() -> Self {
        Self::at(Node::default())
    }

    fn at(node: Node) -> Self {
        let session = Session::new(node.password.is_some());
        Self { node, session, names: Default::default(), closed: false }
    }

    /// Executes the commands in `bytes`, and returns the replies.
    fn send(&mut self, mut bytes: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        let mut arguments = Arguments::default();
        while !bytes.is_empty() && !self.closed {
            let Parsed::Command(len) = arguments.parse(bytes, &FrameLimits::new(1_000)).unwrap()
            else {
                panic!("incomplete command")
            };
            let command = arguments.command(bytes);
            let verb = Verb::of(command.get(0));
            let action = self.session.handle(verb, command, &self.node, &mut out);
            if let Action::Queue(_) = action {
                self.session.queue(command, &mut out);
            }
            let names = command.from(1).map(<[u8]>::to_vec).collect();
            self.execute(action, names, &mut out);
            bytes = &bytes[len..];
        }
        out
    }

    fn execute(&mut self, action: Action, arguments: Vec<Vec<u8>>, out: &mut Vec<u8>) {
        match action {
            Action::Subscribe(kind) => {
                for name in arguments {
                    let is_new = self.names[kind as usize].insert(name.clone());
                    self.session.subscribed(kind, &name, is_new, out);
                }
            }
            Action::Unsubscribe(kind) => {
                let names = &mut self.names[kind as usize];
                let ended =
                    if arguments.is_empty() { names.iter().cloned().collect() } else { arguments };
                for name in &ended {
                    self.session.unsubscribed(kind, Some(name), names.remove(name), out);
                }
                if ended.is_empty() {
                    self.session.unsubscribed(kind, None, false, out);
                }
            }
            Action::Publish { .. } => self.session.reply(out, |printer| printer.integer(0)),
            Action::Reset => {
                self.names = Default::default();
                self.session.finish_reset(&self.node, out);
            }
            Action::Quit => self.closed = true,
            Action::Script(call) => self.session.reply(out, |printer| {
                if call.script.returns_count { printer.integer(0) } else { printer.null() }
            }),
            Action::Exec(transaction) => {
                self.session.reply(out, |printer| printer.array(transaction.len()));
                out.extend(self.send(transaction.commands()));
            }
            Action::Done | Action::OpenSession(_) | Action::Queue(_) => {}
            other => self.session.reply(out, |printer| printer.text(&format!("{other:?}"))),
        }
    }

    /// Sends one command, and returns the encoded reply.
    fn command(&mut self, line: &str) -> Vec<u8> {
        let arguments: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
        self.send(&encode_command(&arguments))
    }

    fn assert_reply(&mut self, line: &str, expected: &str) {
        let reply = self.command(line);
        assert_eq!(String::from_utf8_lossy(&reply), expected, "reply to {line:?}");
    }

    fn error(&mut self, line: &str) -> String {
        match &replies(&self.command(line))[..] {
            [Reply::Error(error)] => error.clone(),
            other => panic!("the reply to {line:?} is {other:?}"),
        }
    }
}

#[test]
fn redis_py_commands_work_in_resp2() {
    let mut client = Client::new();
    client.assert_reply("CLIENT SETNAME me", "+OK\r\n");
    client.assert_reply("CLIENT SETINFO LIB-NAME redis-py", "+OK\r\n");
    client.assert_reply("CLIENT SETINFO LIB-VER 5.0.1", "+OK\r\n");
    client.assert_reply("SELECT 3", "+OK\r\n");
    client.assert_reply(
        "SUBSCRIBE a b",
        "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nb\r\n:2\r\n",
    );
    client.assert_reply("PSUBSCRIBE p*", "*3\r\n$10\r\npsubscribe\r\n$2\r\np*\r\n:3\r\n");
    client.assert_reply(
        "PING redis-py-health-check",
        "*2\r\n$4\r\npong\r\n$21\r\nredis-py-health-check\r\n",
    );
    client.assert_reply("PING", "*2\r\n$4\r\npong\r\n$0\r\n\r\n");
    client.assert_reply("UNSUBSCRIBE a", "*3\r\n$11\r\nunsubscribe\r\n$1\r\na\r\n:2\r\n");
    client.assert_reply("UNSUBSCRIBE", "*3\r\n$11\r\nunsubscribe\r\n$1\r\nb\r\n:1\r\n");
    client.assert_reply("UNSUBSCRIBE", "*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:1\r\n");
    client.assert_reply("PUNSUBSCRIBE", "*3\r\n$12\r\npunsubscribe\r\n$2\r\np*\r\n:0\r\n");
    client.assert_reply("PING", "+PONG\r\n");
    client.assert_reply("PUBLISH a hello", ":0\r\n");
}

#[test]
fn redis_py_commands_work_in_resp3() {
    let mut client = Client::new();
    client.assert_reply(
        "HELLO 3",
        "%7\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n7.2.0\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:7\r\n\
         $4\r\nmode\r\n$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n",
    );
    assert_eq!(
        client.error("CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type internal-ip"),
        "ERR unknown subcommand 'MAINT_NOTIFICATIONS'. Try CLIENT HELP."
    );
    client.assert_reply("SUBSCRIBE a", ">3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
    client.assert_reply("PING", "+PONG\r\n");
    client.assert_reply("PUBLISH a x", ":0\r\n");
    client.assert_reply("UNSUBSCRIBE", ">3\r\n$11\r\nunsubscribe\r\n$1\r\na\r\n:0\r\n");
    client.assert_reply("UNSUBSCRIBE", ">3\r\n$11\r\nunsubscribe\r\n_\r\n:0\r\n");
    client.assert_reply("CLIENT GETNAME", "_\r\n");
}

#[test]
fn node_redis_and_ioredis_commands_work() {
    let mut client = Client::new();
    client.assert_reply("client setname io", "+OK\r\n");
    let reply = client.command("info");
    let [Reply::Bulk(info)] = &replies(&reply)[..] else { panic!("not a bulk string") };
    let info = String::from_utf8_lossy(info);
    for line in ["redis_version:7.2.0", "loading:0", "redis_mode:standalone", "role:master"] {
        assert!(info.lines().any(|one| one == line), "{line} in {info}");
    }
    client.assert_reply(
        "subscribe a b",
        "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nb\r\n:2\r\n",
    );
    client.assert_reply("ssubscribe s", "*3\r\n$10\r\nssubscribe\r\n$1\r\ns\r\n:1\r\n");
    client.assert_reply("psubscribe p", "*3\r\n$10\r\npsubscribe\r\n$1\r\np\r\n:3\r\n");
    client.assert_reply("sunsubscribe", "*3\r\n$12\r\nsunsubscribe\r\n$1\r\ns\r\n:0\r\n");
    client.assert_reply("quit", "+OK\r\n");
    assert!(client.closed);
}

#[test]
fn stack_exchange_redis_commands_work() {
    let mut client = Client::new();
    client.assert_reply("CLIENT ID", ":7\r\n");
    client.assert_reply("CONFIG GET timeout", "*2\r\n$7\r\ntimeout\r\n$1\r\n0\r\n");
    client.assert_reply(
        "CONFIG GET slave-read-only",
        "*2\r\n$15\r\nslave-read-only\r\n$3\r\nyes\r\n",
    );
    client.assert_reply("CONFIG GET databases", "*2\r\n$9\r\ndatabases\r\n$2\r\n16\r\n");
    client.assert_reply("CONFIG GET nothing", "*0\r\n");
    client.assert_reply("ECHO 0123456789abcdef", "$16\r\n0123456789abcdef\r\n");
    client.assert_reply("TIME", "*2\r\n$10\r\n1763000000\r\n$6\r\n123456\r\n");
    assert!(client.error("SENTINEL MASTERS").starts_with("ERR no ready node"));
    assert!(client.error("GET __Booksleeve_TieBreak").contains("'get' is a data command"));
}

#[test]
fn cluster_commands_show_one_node_with_all_slots() {
    let id = "0123456789".repeat(4);
    let mut client = Client::new();
    client.assert_reply("READONLY", "+OK\r\n");
    client.assert_reply("CLUSTER MYID", &format!("$40\r\n{id}\r\n"));
    client.assert_reply("CLUSTER KEYSLOT foo", ":12182\r\n");
    client.assert_reply(
        "CLUSTER SLOTS",
        &format!(
            "*1\r\n*3\r\n:0\r\n:16383\r\n*4\r\n$9\r\n127.0.0.1\r\n:7403\r\n$40\r\n{id}\r\n*0\r\n"
        ),
    );
    let nodes = format!("{id} 127.0.0.1:7403@7403 myself,master - 0 0 1 connected 0-16383\n");
    client.assert_reply("CLUSTER NODES", &format!("${}\r\n{nodes}\r\n", nodes.len()));
    let reply = client.command("CLUSTER INFO");
    assert!(String::from_utf8_lossy(&reply).contains("cluster_state:ok"));
    assert_eq!(replies(&client.command("CLUSTER SHARDS")).len(), 1);
}

#[test]
fn invalid_commands_get_the_errors_of_redis() {
    let mut client = Client::new();
    for (command, error) in [
        ("publish a", "ERR wrong number of arguments for 'publish' command"),
        ("subscribe", "ERR wrong number of arguments for 'subscribe' command"),
        ("ping a b", "ERR wrong number of arguments for 'ping' command"),
        ("client", "ERR wrong number of arguments for 'client' command"),
        ("pubsub numpat x", "ERR wrong number of arguments for 'pubsub|numpat' command"),
        ("pubsub what", "ERR unknown subcommand 'what'. Try PUBSUB HELP."),
        ("select 16", "ERR DB index is out of range"),
        ("select x", "ERR value is not an integer or out of range"),
        ("hello 4", "NOPROTO unsupported protocol version"),
        ("hello x", "ERR Protocol version is not an integer or out of range"),
        ("hello 3 what", "ERR Syntax error in HELLO option 'what'"),
        ("client reply maybe", "ERR syntax error"),
        ("client setinfo what x", "ERR Unrecognized option 'what'"),
        ("client list type what", "ERR Unknown client type 'what'"),
        ("client kill id 0", "ERR client-id should be greater than 0"),
        (
            "auth secret",
            "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?",
        ),
        ("auth somebody secret", "WRONGPASS invalid username-password pair or user is disabled."),
        ("foo", "ERR unknown command 'foo', with args beginning with: "),
    ] {
        assert_eq!(client.error(command), error, "{command}");
    }
    // Without a configured password, the default user can send any password, as in Redis.
    client.assert_reply("auth default secret", "+OK\r\n");
    let received = client.send(&encode_command(&[b"a\r\n+OK\r\nb", b"\r\n:1"]));
    assert!(
        matches!(&replies(&received)[..], [Reply::Error(error)] if error.contains("a  +OK  b"))
    );
    let received = client.send(&encode_command(&[b"client", b"setname", b"a b"]));
    assert!(
        matches!(&replies(&received)[..], [Reply::Error(error)] if error.contains("cannot contain spaces"))
    );
}

#[test]
fn subscribed_mode_allows_the_commands_redis_allows() {
    let mut client = Client::new();
    client.command("SUBSCRIBE a");
    for command in ["GET a", "PUBLISH a b", "HELLO 3", "CLIENT ID", "SELECT 1", "AUTH x"] {
        let error = client.error(command);
        assert!(error.starts_with("ERR Can't execute '"), "{command}: {error}");
        assert!(error.ends_with(": only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"));
    }
    assert!(client.error("CLIENT ID").contains("'client|id'"));
    client.assert_reply("RESET", "+RESET\r\n");
    client.assert_reply("CLIENT ID", ":7\r\n");
    // A subscription to a sharded channel is enough for this mode.
    client.command("SSUBSCRIBE a");
    assert!(client.error("ECHO a").starts_with("ERR Can't execute"));
    client.command("SUNSUBSCRIBE a");
    client.assert_reply("ECHO a", "$1\r\na\r\n");
}

#[test]
fn client_reply_off_keeps_subscription_acknowledgements() {
    let mut client = Client::new();
    client.assert_reply("CLIENT REPLY SKIP", "");
    client.assert_reply("PING", "");
    client.assert_reply("PING", "+PONG\r\n");
    client.assert_reply("CLIENT REPLY OFF", "");
    client.assert_reply("PING", "");
    client.assert_reply("FOO", "");
    client.assert_reply("CLIENT REPLY SKIP", "");
    client.assert_reply("PING", "");
    client.assert_reply("SUBSCRIBE a", "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
    client.assert_reply("UNSUBSCRIBE", "*3\r\n$11\r\nunsubscribe\r\n$1\r\na\r\n:0\r\n");
    client.assert_reply("CLIENT REPLY ON", "+OK\r\n");
    client.assert_reply("PING", "+PONG\r\n");
}

#[test]
fn reset_is_answered_after_reply_off_not_skip() {
    for (mode, reply) in [("SKIP", ""), ("OFF", "+RESET\r\n")] {
        let mut client = Client::new();
        client.assert_reply(&format!("CLIENT REPLY {mode}"), "");
        client.assert_reply("RESET", reply);
        client.assert_reply("PING", "+PONG\r\n");
    }
}

#[test]
fn unauthenticated_clients_can_only_authenticate() {
    let with_password = || Client::at(Node { password: Some(b"secret"), ..Node::default() });
    let mut client = with_password();
    for command in ["PING", "SUBSCRIBE a", "PUBLISH a b", "GET a", "CLIENT ID"] {
        assert_eq!(client.error(command), "NOAUTH Authentication required.", "{command}");
    }
    assert!(client.error("HELLO 3").starts_with("NOAUTH HELLO must be called"));
    assert!(!client.session.may_publish());
    let wrong = "WRONGPASS invalid username-password pair or user is disabled.";
    assert_eq!(client.error("AUTH wrong"), wrong);
    assert_eq!(client.error("AUTH other secret"), wrong);
    assert_eq!(client.error("HELLO 3 AUTH default wrong"), wrong);
    // The password is right, but an invalid option makes the complete HELLO fail.
    for rest in ["BOGUS", "SETNAME a\x01b"] {
        assert!(client.error(&format!("HELLO 3 AUTH default secret {rest}")).starts_with("ERR "));
        assert_eq!(client.error("CLIENT LIST"), "NOAUTH Authentication required.", "{rest}");
    }
    assert_eq!(client.node.failures.get(), 3);
    client.assert_reply("AUTH secret", "+OK\r\n");
    client.assert_reply("PING", "+PONG\r\n");
    client.assert_reply("RESET", "+RESET\r\n");
    assert_eq!(client.error("PING"), "NOAUTH Authentication required.");

    let mut client = with_password();
    let reply = client.command("HELLO 3 AUTH default secret SETNAME me");
    assert!(matches!(&replies(&reply)[..], [Reply::Map(_)]));
    client.assert_reply("CLIENT GETNAME", "$2\r\nme\r\n");
}
