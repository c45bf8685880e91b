//! Runs one hot path of a node on fixed input. `scripts/checks/instructions.py` counts the instructions.
//!
//! The crates of a node take too long to build, so this program includes the files that it needs.

mod history;
mod link;
mod page;
mod presence;
mod pubsub;
mod resp;

// The included files import these modules from the root of their crate.
use types::{ClusterName, Incarnation, Namespace, NodeName, Replica, Topic, TopicHasher};
use waxwing_base::types;
use waxwing_proto as proto;

/// Prepares the input of a hot path and returns the function that runs the path once.
type Prepare = fn() -> Box<dyn FnMut()>;

const PATHS: [(&str, Prepare); 14] = [
    ("publish to 100 mailboxes", pubsub::publish),
    ("publish to 100 mailboxes, with history", pubsub::publish_with_history),
    ("encode 10 messages for gRPC", pubsub::encode_grpc),
    ("encode 10 messages for RESP", pubsub::encode_resp),
    ("encode 10 messages for WebSocket", pubsub::encode_websocket),
    ("encode 10 messages for Server-Sent Events", pubsub::encode_events),
    ("20 pages of a room each send an event", page::cursors),
    ("read 50 messages of a history", history::read),
    ("copy 50 messages of a history", history::copy),
    ("parse 100 RESP commands", resp::parse),
    ("parse 100 RESP commands that differ in the payload", resp::parse_repeated),
    ("encode a link frame of 50 items", link::encode),
    ("decode a link frame of 50 items", link::decode),
    ("merge 400 presence changes", presence::merge),
];

/// Without arguments, prints the names of the hot paths. Otherwise the arguments are a name and the
/// number of repetitions.
#[expect(clippy::print_stdout, reason = "the script reads the names")]
fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [name, repetitions] = &arguments[..] else {
        return PATHS.iter().for_each(|(name, _)| println!("{name}"));
    };
    let (_, prepare) = PATHS.iter().find(|(other, _)| other == name).expect("a known hot path");
    let mut run = prepare();
    for _ in 0..repetitions.parse().expect("a number of repetitions") {
        run();
    }
}

fn topic() -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("cluster").expect("a valid name"));
    hasher.topic(&Namespace::default(), "room:1", 100).expect("a valid topic")
}

fn replica(name: &str) -> Replica {
    let name = NodeName::parse(name).expect("a valid name");
    Replica { name, incarnation: Incarnation(1_700_000_000_000) }
}
