//! Finds lost and repeated messages in a journal.
//!
//! - A subscriber needs every confirmed message whose publish began after its first subscription.
//! - If a node has answered that messages may be missing, the subscriber needs those that began
//!   after the answer. What it had received before must still have no hole.
//! - Messages of one start of a node arrive in order.

use std::collections::{BTreeMap, HashSet};
use std::fmt;

use super::{Change, ChangeKind, Id, KEPT, Records, Stream};

/// How long the other nodes may lack the messages of a node that continues after a stop. A
/// subscriber waits for them for 8 s. After a loss, its node reads for another 30 s before it
/// reports a gap.
const AFTER_STOP_US: u64 = 40_000_000;
const SHOWN: usize = 20;

/// The result of a check.
#[derive(Debug, Default)]
pub struct Report {
    /// Two nodes had these messages when their publishers got the answer.
    pub confirmed: u64,
    /// Only one node had these.
    pub unconfirmed: u64,
    pub received: u64,
    /// Confirmed messages that a subscriber did not receive.
    pub lost: Findings,
    pub repeated: Findings,
    /// Messages that arrived after a later one of the same node.
    pub disordered: Findings,
    /// Returns to a topic that brought every missed message.
    pub recovered: u64,
    pub not_recovered: Vec<NotRecovered>,
    /// Failures that no fault excuses.
    pub problems: Vec<String>,
}

/// The number of violations, and a description of the first ones.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Findings {
    pub count: u64,
    pub first: Vec<String>,
}

/// An answer or a gap that shows that a subscriber may have missed messages of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotRecovered {
    pub at_us: u64,
    pub subscriber: String,
    pub topic: String,
    pub reason: String,
    /// Why no node could know the messages. `None` breaks the guarantee.
    pub excuse: Option<String>,
}

impl Findings {
    fn add(&mut self, describe: impl FnOnce() -> String) {
        self.count += 1;
        if self.first.len() < SHOWN {
            self.first.push(describe());
        }
    }
}

pub(super) fn check(records: &Records) -> Report {
    let mut report = Report { problems: records.problems.clone(), ..Report::default() };
    // The messages of each topic, in the order of their publishes.
    let mut published = vec![Vec::new(); records.names.len()];
    for (number, message) in records.messages.iter().enumerate() {
        published[message.topic as usize].push(number as u64);
        report.confirmed += u64::from(message.is_confirmed);
        report.unconfirmed += u64::from(message.id.is_some() && !message.is_confirmed);
    }
    for stream in &records.streams {
        report.received += stream.received.len() as u64;
        if stream.changes.is_empty() {
            report
                .problems
                .push(format!("{} has not subscribed to {}", stream.subscriber, stream.name));
        }
        let published: &[u64] = &published[stream.topic as usize];
        StreamCheck { records, stream, published, seen: HashSet::new() }.run(&mut report);
    }
    report
}

struct StreamCheck<'a> {
    records: &'a Records,
    stream: &'a Stream,
    published: &'a [u64],
    seen: HashSet<u64>,
}

impl StreamCheck<'_> {
    fn run(mut self, report: &mut Report) {
        self.check_order(report);
        let (mut from_us, mut first) = (None, 0);
        for change in &self.stream.changes {
            if change.what == ChangeKind::Returned {
                report.recovered += 1;
                continue;
            }
            let ends = self.ends(&self.stream.received[first..change.received]);
            self.check_loss(from_us, Some(&ends), report);
            (from_us, first) = (Some(change.at_us), change.received);
            if let ChangeKind::NotRecovered(reason) = &change.what {
                report.not_recovered.push(NotRecovered {
                    at_us: change.at_us,
                    subscriber: self.stream.subscriber.clone(),
                    topic: self.stream.name.clone(),
                    reason: reason.clone(),
                    excuse: self.excuse(change, reason),
                });
            }
        }
        self.check_loss(from_us, None, report);
    }

    fn id(&self, number: u64) -> Option<Id> {
        self.records.messages.get(number as usize)?.id
    }

    fn check_order(&mut self, report: &mut Report) {
        let mut ends: BTreeMap<u32, u64> = BTreeMap::new();
        for number in &self.stream.received {
            if !self.seen.insert(*number) {
                report.repeated.add(|| self.describe(*number));
            } else if let Some(id) = self.id(*number) {
                let end = ends.entry(id.start).or_default();
                if id.number < *end {
                    report.disordered.add(|| self.describe(*number));
                }
                *end = id.number.max(*end);
            }
        }
    }

    /// The last message of each start.
    fn ends(&self, received: &[u64]) -> BTreeMap<u32, u64> {
        let mut ends = BTreeMap::new();
        for id in received.iter().filter_map(|number| self.id(*number)) {
            let end = ends.entry(id.start).or_default();
            *end = id.number.max(*end);
        }
        ends
    }

    /// Finds missing messages that were published after `from_us`. With `ends`, only those in front
    /// of a received one.
    fn check_loss(
        &self,
        from_us: Option<u64>,
        ends: Option<&BTreeMap<u32, u64>>,
        report: &mut Report,
    ) {
        let Some(from_us) = from_us else { return };
        let is_due = |id: Id| {
            ends.is_none_or(|ends| ends.get(&id.start).is_some_and(|end| id.number < *end))
        };
        for number in &self.published[self.published_until(from_us)..] {
            let message = &self.records.messages[*number as usize];
            if message.is_confirmed && message.id.is_some_and(is_due) && !self.seen.contains(number)
            {
                report.lost.add(|| self.describe(*number));
            }
        }
    }

    /// Number of messages whose publish had begun at this time.
    fn published_until(&self, at_us: u64) -> usize {
        let has_begun = |number: &u64| self.records.messages[*number as usize].begun_us <= at_us;
        self.published.partition_point(has_begun)
    }

    fn excuse(&self, change: &Change, reason: &str) -> Option<String> {
        if reason == "evicted" {
            let missed = self.most_missed(change);
            return (missed > KEPT * 9 / 10).then(|| format!("{missed} messages meanwhile"));
        }
        let mut stops = self.records.stops.iter();
        let stop = if reason == "unknown_start" {
            // Only two nodes that are silent together can hide a log and its copy.
            stops.filter(|stop| (stop.from_us..=stop.until_us).contains(&change.at_us)).nth(1)
        } else if reason == "no_answer" || reason.starts_with("gap ") {
            stops.find(|stop| {
                (stop.from_us..=stop.until_us.saturating_add(AFTER_STOP_US)).contains(&change.at_us)
            })
        } else {
            None
        };
        stop.map(|stop| format!("{} was stopped at {}", stop.node, seconds(stop.from_us)))
    }

    /// Number of messages since the last received one, of the start with the most.
    fn most_missed(&self, change: &Change) -> usize {
        let last = self.stream.received[..change.received].last();
        let had = last.map_or(0, |last| self.published.partition_point(|number| number <= last));
        let until = self.published_until(change.at_us).max(had);
        let mut missed: BTreeMap<u32, usize> = BTreeMap::new();
        for id in self.published[had..until].iter().filter_map(|number| self.id(*number)) {
            *missed.entry(id.start).or_default() += 1;
        }
        missed.into_values().max().unwrap_or_default()
    }

    fn describe(&self, number: u64) -> String {
        let Stream { subscriber, name, .. } = self.stream;
        let Some(message) = self.records.messages.get(number as usize) else {
            return format!("{subscriber}: unknown message {number} on {name}");
        };
        let id = message.id.map_or_else(|| "(unknown)".to_owned(), |id| self.text(id));
        let at = seconds(message.begun_us);
        format!("{subscriber}: message {number} on {name}, published at {at} with the id {id}")
    }

    fn text(&self, id: Id) -> String {
        let start = self.records.names.iter().find(|(_, number)| **number == id.start);
        let start = start.map_or("", |(start, _)| start.as_str());
        format!("{start}{}", String::from_utf8_lossy(&id.number.to_be_bytes()))
    }
}

fn seconds(us: u64) -> String {
    format!("{:.1} s", us as f64 / 1e6)
}

impl Report {
    /// Whether all guarantees were kept.
    pub fn is_good(&self) -> bool {
        self.violations().is_empty()
    }

    /// Describes each broken guarantee. Of many equal violations, only the first ones.
    pub fn violations(&self) -> Vec<String> {
        let findings = [
            ("lost", &self.lost),
            ("repeated", &self.repeated),
            ("out of order", &self.disordered),
        ];
        let found = findings.into_iter().flat_map(|(name, findings)| {
            findings
                .first
                .iter()
                .map(move |one| format!("{name} ({} times): {one}", findings.count))
        });
        let unexcused = self.not_recovered.iter().filter(|one| one.excuse.is_none()).map(|one| {
            let NotRecovered { at_us, subscriber, topic, reason, .. } = one;
            format!("{subscriber} was not recovered on {topic} at {}: {reason}", seconds(*at_us))
        });
        found.chain(unexcused).chain(self.problems.iter().cloned()).collect()
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, count) in [
            ("confirmed messages", self.confirmed),
            ("messages without a second copy", self.unconfirmed),
            ("received messages", self.received),
            ("returns to a topic, recovered", self.recovered),
            ("returns to a topic, not recovered", self.not_recovered.len() as u64),
        ] {
            writeln!(f, "{name:<36} {count:>12}")?;
        }
        // A client returns to many topics at once.
        let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
        for one in &self.not_recovered {
            let second = one.at_us / 1_000_000;
            let group = (second, &one.subscriber, &one.reason, &one.excuse);
            groups.entry(group).or_default().push(&one.topic);
        }
        for ((second, subscriber, reason, excuse), topics) in groups {
            let excuse = excuse.as_deref().unwrap_or("NO EXCUSE");
            let topics = topics.join(" ");
            writeln!(f, "    {second} s, {subscriber}: {reason} ({excuse}): {topics}")?;
        }
        for (name, findings) in [
            ("lost messages", &self.lost),
            ("repeated messages", &self.repeated),
            ("messages out of order", &self.disordered),
        ] {
            writeln!(f, "{name:<36} {:>12}", findings.count)?;
            findings.first.iter().try_for_each(|one| writeln!(f, "    {one}"))?;
        }
        self.problems.iter().try_for_each(|problem| writeln!(f, "problem: {problem}"))?;
        write!(f, "history: {}", if self.is_good() { "every guarantee was met" } else { "BROKEN" })
    }
}
