//! Clients of topics with history. Publishers wait until two nodes have a message. Subscribers lose
//! their connections and return to any node, with their positions.
//!
//! A journal has what was published, and what each subscriber received. `Journal::check` finds lost
//! and repeated messages. Each payload is `{"n": NUMBER}` with a number of its own, so clients of
//! all protocols can be checked.
//!
//! The clients run against real processes or in a simulation, behind `Nodes`.

mod check;
mod load;
mod publisher;
mod subscriber;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::{Value, json};

use crate::history::Recorder;
use crate::rng;

pub use check::{Findings, NotRecovered, Report};
pub use load::Load;
pub use publisher::{Publisher, publish};
pub use subscriber::Subscriber;

/// Topics with these names have history on nodes that run with `--development`.
pub const PREFIX: &str = "history:";
/// Number of messages that each of these nodes keeps of a topic.
pub const KEPT: usize = 100;

/// What clients of topics with history did and observed. Clones share one journal.
#[derive(Debug, Clone)]
pub struct Journal {
    recorder: Recorder,
    records: Arc<Mutex<Records>>,
}

#[derive(Debug, Default)]
struct Records {
    /// By number.
    messages: Vec<Published>,
    streams: Vec<Stream>,
    stops: Vec<Stop>,
    problems: Vec<String>,
    /// Topics and starts of nodes by name.
    names: BTreeMap<String, u32>,
}

#[derive(Debug)]
struct Published {
    topic: u32,
    begun_us: u64,
    /// `None` if the publisher got no answer.
    id: Option<Id>,
    /// Two nodes had the message when the publisher got its answer.
    is_confirmed: bool,
}

/// A message id. The order of numbers is that of the node's publishes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Id {
    start: u32,
    number: u64,
}

/// What one subscriber received of one topic.
#[derive(Debug)]
struct Stream {
    subscriber: String,
    name: String,
    topic: u32,
    received: Vec<u64>,
    changes: Vec<Change>,
}

/// A change in a stream.
#[derive(Debug)]
struct Change {
    at_us: u64,
    /// Number of messages that the subscriber had received before.
    received: usize,
    what: ChangeKind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum ChangeKind {
    /// The first subscription.
    Joined,
    /// The node has promised everything since the client's position.
    Returned,
    /// Messages may be missing, for this reason.
    NotRecovered(String),
}

/// A time in which a node did not answer, although its process existed.
#[derive(Debug)]
struct Stop {
    node: String,
    from_us: u64,
    until_us: u64,
}

/// Identifies what one subscriber received of one topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StreamId(usize);

impl Journal {
    /// Uses the time of `recorder`, but adds no records to it.
    pub fn new(recorder: &Recorder) -> Self {
        Self { recorder: recorder.discarding(), records: Arc::default() }
    }

    fn records(&self) -> MutexGuard<'_, Records> {
        self.records.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn now_us(&self) -> u64 {
        self.recorder.now_us()
    }

    /// Notes the start of a publish. Returns the number for its payload.
    pub fn begin_publish(&self, topic: &str) -> u64 {
        let mut records = self.records();
        let topic = records.name(topic);
        // Read the time under the lock, so that later numbers have later times.
        let begun_us = self.now_us();
        records.messages.push(Published { topic, begun_us, id: None, is_confirmed: false });
        records.messages.len() as u64 - 1
    }

    /// Notes the answer to a publish: the message's id and the number of nodes that have it.
    pub fn published(&self, number: u64, id: &str, copies: u32) {
        let mut records = self.records();
        let id = records.id(id);
        if id.is_none() || copies == 0 {
            records.problem(format!("message {number} has no history ({copies} copies)"));
        }
        if let Some(message) = records.messages.get_mut(number as usize) {
            (message.id, message.is_confirmed) = (id, copies >= 2);
        }
    }

    /// Adds a subscriber's topic.
    pub fn stream(&self, subscriber: &str, topic: &str) -> StreamId {
        let mut records = self.records();
        let stream = Stream {
            subscriber: subscriber.to_owned(),
            name: topic.to_owned(),
            topic: records.name(topic),
            received: Vec::new(),
            changes: Vec::new(),
        };
        records.streams.push(stream);
        StreamId(records.streams.len() - 1)
    }

    /// Notes the answer to a subscribe. `recovered` is `None` if the client had no position.
    pub fn subscribed(&self, stream: StreamId, recovered: Option<bool>, reason: &str) {
        self.change(
            stream,
            match recovered {
                None => ChangeKind::Joined,
                Some(true) => ChangeKind::Returned,
                Some(false) => ChangeKind::NotRecovered(reason.to_owned()),
            },
        );
    }

    /// Notes a gap during a subscription.
    pub fn gap(&self, stream: StreamId, reason: &str) {
        self.change(stream, ChangeKind::NotRecovered(format!("gap {reason}")));
    }

    fn change(&self, stream: StreamId, what: ChangeKind) {
        let mut records = self.records();
        let at_us = self.now_us();
        let stream = &mut records.streams[stream.0];
        stream.changes.push(Change { at_us, received: stream.received.len(), what });
    }

    /// Notes a received message. Ignores payloads of others.
    pub fn received(&self, stream: StreamId, payload: &[u8]) {
        if let Some(number) = number(payload) {
            self.records().streams[stream.0].received.push(number);
        }
    }

    /// Notes that a node answers nothing from now on. The result ends this.
    pub fn stopped(&self, node: &str) -> StopId {
        let (node, from_us) = (node.to_owned(), self.now_us());
        let mut records = self.records();
        records.stops.push(Stop { node, from_us, until_us: u64::MAX });
        StopId(records.stops.len() - 1)
    }

    pub fn continued(&self, stop: StopId) {
        let until_us = self.now_us();
        self.records().stops[stop.0].until_us = until_us;
    }

    /// Notes something that no fault excuses.
    pub fn problem(&self, what: String) {
        self.records().problem(what);
    }

    /// Number of messages that two nodes had when their publishers got the answer.
    pub fn confirmed(&self) -> u64 {
        self.records().messages.iter().filter(|message| message.is_confirmed).count() as u64
    }

    /// Hash of everything that the subscribers received. Two runs of one simulation have the same.
    pub fn fingerprint(&self) -> u64 {
        let records = self.records();
        let changes =
            |stream: &Stream| stream.changes.iter().map(|change| change.at_us).sum::<u64>();
        let numbers = records
            .streams
            .iter()
            .flat_map(|stream| stream.received.iter().copied().chain([changes(stream), u64::MAX]));
        numbers.fold(records.messages.len() as u64, |hash, number| rng::mix(hash ^ number))
    }

    /// Compares what the subscribers received with what was published. Call it when all messages
    /// have arrived or can no longer arrive: each missing one counts as lost.
    pub fn check(&self) -> Report {
        check::check(&self.records())
    }
}

/// Identifies a stopped node.
#[derive(Debug, Clone, Copy)]
pub struct StopId(usize);

impl Records {
    fn name(&mut self, name: &str) -> u32 {
        if let Some(number) = self.names.get(name) {
            return *number;
        }
        let number = u32::try_from(self.names.len()).expect("tests have few names");
        self.names.insert(name.to_owned(), number);
        number
    }

    /// Message ids have 26 characters. The last 8 are the number, and are in the order of ASCII.
    fn id(&mut self, id: &str) -> Option<Id> {
        let (start, number) = id.split_at_checked(18)?;
        let number = u64::from_be_bytes(number.as_bytes().try_into().ok()?);
        Some(Id { start: self.name(start), number })
    }

    fn problem(&mut self, what: String) {
        const PROBLEMS_MAX: usize = 100;
        if self.problems.len() < PROBLEMS_MAX {
            self.problems.push(what);
        }
    }
}

/// Returns this many topics with history.
pub fn topics(count: usize) -> Vec<String> {
    (0..count).map(|topic| format!("{PREFIX}{topic}")).collect()
}

/// The payload of the message with this number.
pub fn payload(number: u64) -> String {
    json!({ "n": number }).to_string()
}

/// The number of a payload. `None` if it has none.
pub fn number(payload: &[u8]) -> Option<u64> {
    serde_json::from_slice::<Value>(payload).ok()?["n"].as_u64()
}
