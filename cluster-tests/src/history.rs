//! History of what clients did and observed, in order. Each record is one line of JSON, so that a
//! history that violates a guarantee can be stored and checked again.

use std::io::{BufRead, Write};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use waxwing_runtime::supervise::Clock;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub t_us: u64,
    /// Name of the client, or `nemesis` for faults.
    pub proc: String,
    /// Number of the client's attachment, from 0.
    pub attachment: u32,
    /// Node to which the client is attached.
    pub node: String,
    pub kind: Kind,
    #[serde(flatten)]
    pub op: Op,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    Invoke,
    Ok,
    /// The operation failed and will never take effect.
    Fail,
    /// The operation may have taken effect.
    Info,
    /// An event that is not the outcome of an operation.
    Event,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case")]
pub enum Op {
    Subscribe {
        topics: Vec<String>,
        patterns: Vec<String>,
        /// Whether every live member confirmed. Only `Ok` records set it.
        everywhere: bool,
    },
    Unsubscribe {
        topics: Vec<String>,
        patterns: Vec<String>,
    },
    Publish(Numbered),
    /// The reply to a publish, with the number of subscriptions that it counts.
    Counted {
        #[serde(flatten)]
        message: Numbered,
        subscriptions: u64,
    },
    Message {
        #[serde(flatten)]
        message: Numbered,
        origin: String,
        id: String,
    },
    Gap {
        /// If the list is empty, the gap covers all topics.
        topics: Vec<String>,
        /// If the name is empty, the gap covers all nodes.
        origin: String,
        missing: Option<u64>,
        certain: bool,
        reason: String,
    },
    /// The client received a welcome. `linger_ms` is how long the session may outlive the
    /// attachment.
    Attached {
        session: String,
        resumed: bool,
        epoch: u64,
        linger_ms: u64,
    },
    /// The client leaves.
    Bye {
        keep_session: bool,
    },
    Track {
        #[serde(flatten)]
        of: Presence,
        meta: String,
        revision: u64,
        /// Only `Ok` records set it.
        #[serde(default)]
        reference: String,
    },
    Untrack {
        #[serde(flatten)]
        of: Presence,
        linger_ms: u64,
    },
    Watch {
        topic: String,
    },
    Unwatch {
        topic: String,
    },
    /// A presence event that a watcher received.
    Presence(PresenceUpdate),
    /// The presences that a node lists after a long time without changes.
    Listed {
        topic: String,
        entries: Vec<ListedPresence>,
    },
    GoAway,
    Lease(LeaseCall),
    MakeNamespace {
        name: String,
    },
    /// The namespaces that a node lists.
    Namespaces {
        names: Vec<String>,
    },
    /// The stream ended.
    Ended {
        how: String,
    },
    Fault {
        fault: String,
        begin: bool,
        /// The affected node, or the two nodes whose connection is affected. If the list is empty,
        /// all nodes may be affected. The end of such a fault ends all faults.
        #[serde(default)]
        nodes: Vec<String>,
        /// The process of the node is killed. This fault ends when the process is started again.
        #[serde(default)]
        death: bool,
    },
}

/// A call that concerns a lease, or a write that is protected by one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseCall {
    /// Identifies the call. Its invocation and its outcome have the same number.
    pub call: u64,
    pub what: LeaseWhat,
    pub lease: String,
    /// Name of the session or owner that holds the lease.
    pub holder: String,
    /// Token of a renewal, release or write. The outcome of an acquisition has the granted token,
    /// or the current holder's token after a refusal. 0 means unknown.
    pub token: u64,
    pub ttl_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LeaseWhat {
    Acquire,
    Renew,
    /// Includes the end of the session that holds the lease.
    Release,
    /// A write to a resource that rejects tokens below the highest one that it has seen.
    Write,
}

/// Identifies a presence.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Presence {
    pub topic: String,
    pub key: String,
    pub id: String,
}

/// A presence event as the watcher received it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PresenceUpdate {
    pub topic: String,
    pub snapshot: bool,
    pub more: bool,
    pub reset: bool,
    pub joins: Vec<ListedPresence>,
    pub updates: Vec<ListedPresence>,
    pub leaves: Vec<ListedPresence>,
    pub presences: u64,
    pub keys: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ListedPresence {
    pub key: String,
    pub id: String,
    pub reference: String,
    /// The previous reference. Only updates have one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub before: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub first_of_key: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub last_of_key: bool,
}

/// Identity of a message, which its payload contains. `seq` counts the messages of one attachment
/// of the publisher over all topics, from 1.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Numbered {
    pub topic: String,
    pub publisher: String,
    pub seq: u64,
}

impl Numbered {
    /// Encodes publisher and number in a payload of at least `size` bytes.
    pub fn payload(&self, size: usize) -> String {
        let mut text = format!("{} {} ", self.publisher, self.seq);
        text.extend(std::iter::repeat_n('.', size.saturating_sub(text.len())));
        text
    }

    /// Decodes a payload. Returns `None` if it has no publisher and number.
    pub fn read(topic: &str, payload: &[u8]) -> Option<Self> {
        let mut fields = std::str::from_utf8(payload).ok()?.split(' ');
        let publisher = fields.next()?.to_owned();
        let seq = fields.next()?.parse().ok()?;
        Some(Self { topic: topic.to_owned(), publisher, seq })
    }
}

/// Writes a history. Clones share one history.
#[derive(Debug, Clone)]
pub struct Recorder {
    clock: Clock,
    /// Time of a simulation in microseconds, which replaces `clock`. Simulated hosts have clocks
    /// that differ.
    simulation_us: Option<Arc<AtomicU64>>,
    records: Arc<Mutex<Vec<Record>>>,
    discarding: bool,
}

/// The client, attachment and node of a record.
#[derive(Debug, Clone)]
pub struct Actor {
    pub proc: String,
    pub attachment: u32,
    pub node: String,
}

impl Recorder {
    pub fn new(clock: Clock) -> Self {
        Self { clock, simulation_us: None, records: Arc::default(), discarding: false }
    }

    /// Creates a recorder that reads the time of a simulation.
    pub fn for_simulation(simulation_us: Arc<AtomicU64>) -> Self {
        Self { simulation_us: Some(simulation_us), ..Self::new(Clock::new()) }
    }

    /// Returns a recorder that drops its records, for clients that receive too many messages to
    /// store. Their tests check each message on arrival.
    #[must_use]
    pub fn discarding(&self) -> Self {
        Self { records: Arc::default(), discarding: true, ..self.clone() }
    }

    pub fn clock(&self) -> Clock {
        self.clock
    }

    /// The time that records get, in microseconds.
    pub fn now_us(&self) -> u64 {
        match &self.simulation_us {
            Some(simulation_us) => simulation_us.load(Ordering::Relaxed),
            None => self.clock.now().as_micros(),
        }
    }

    pub fn add(&self, actor: &Actor, kind: Kind, op: Op) {
        if self.discarding {
            return;
        }
        let mut records = self.records.lock().unwrap_or_else(PoisonError::into_inner);
        // Read the time under the lock, so that the records are ordered by time.
        let t_us = self.now_us();
        let Actor { proc, attachment, node } = actor.clone();
        records.push(Record { t_us, proc, attachment, node, kind, op });
    }

    /// Records the start or the end of a fault that may affect all nodes.
    pub fn fault(&self, fault: &str, begin: bool) {
        self.fault_of(fault, begin, Vec::new(), false);
    }

    /// Records the start or the end of a fault. `Op::Fault` describes `nodes` and `death`.
    pub fn fault_of(&self, fault: &str, begin: bool, nodes: Vec<String>, death: bool) {
        let nemesis = Actor { proc: "nemesis".to_owned(), attachment: 0, node: String::new() };
        let op = Op::Fault { fault: fault.to_owned(), begin, nodes, death };
        self.add(&nemesis, Kind::Event, op);
    }

    pub fn history(&self) -> Vec<Record> {
        self.records.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Writes one JSON object per line.
    pub fn write(&self, file: &Path) -> std::io::Result<()> {
        let mut out = std::io::BufWriter::new(std::fs::File::create(file)?);
        for record in self.history() {
            writeln!(out, "{}", serde_json::to_string(&record)?)?;
        }
        out.flush()
    }
}

/// Reads a file that `Recorder::write` has written.
pub fn read(file: &Path) -> anyhow::Result<Vec<Record>> {
    let lines = std::io::BufReader::new(std::fs::File::open(file)?).lines();
    lines
        .enumerate()
        .map(|(at, line)| serde_json::from_str(&line?).with_context(|| format!("line {}", at + 1)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_survives_json() {
        let message = Numbered { topic: "t".to_owned(), publisher: "p.0".to_owned(), seq: 7 };
        let ops = [
            Op::Publish(message.clone()),
            Op::Counted { message: message.clone(), subscriptions: 2 },
            Op::Message { message, origin: "a".to_owned(), id: "x".to_owned() },
            Op::Gap {
                topics: vec!["t".to_owned()],
                origin: String::new(),
                missing: Some(3),
                certain: true,
                reason: "LINK".to_owned(),
            },
            Op::GoAway,
            Op::Lease(LeaseCall {
                call: 7,
                what: LeaseWhat::Acquire,
                lease: "l".to_owned(),
                holder: "h".to_owned(),
                token: 3,
                ttl_ms: 1_000,
            }),
            Op::Track {
                of: Presence { topic: "t".to_owned(), key: "k".to_owned(), id: "1".to_owned() },
                meta: "m".to_owned(),
                revision: 2,
                reference: String::new(),
            },
            Op::Presence(PresenceUpdate {
                topic: "t".to_owned(),
                updates: vec![ListedPresence {
                    before: "x".to_owned(),
                    ..ListedPresence::default()
                }],
                ..PresenceUpdate::default()
            }),
        ];
        for op in ops {
            let actor = ("s".to_owned(), "a".to_owned());
            let record = Record {
                t_us: 5,
                proc: actor.0,
                attachment: 1,
                node: actor.1,
                kind: Kind::Event,
                op,
            };
            let line = serde_json::to_string(&record).unwrap();
            assert_eq!(serde_json::from_str::<Record>(&line).unwrap(), record, "{line}");
        }
    }

    #[test]
    fn payload_contains_publisher_and_number() {
        let message = Numbered { topic: "t".to_owned(), publisher: "p.1".to_owned(), seq: 42 };
        for size in [0, 7, 100] {
            let payload = message.payload(size);
            assert!(payload.len() >= size);
            assert_eq!(Numbered::read("t", payload.as_bytes()), Some(message.clone()));
        }
        assert_eq!(Numbered::read("t", b"hello"), None);
    }
}
