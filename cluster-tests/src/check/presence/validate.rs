//! Checks presence over a complete history. It compares the events of all watchers and the final
//! lists of all nodes with the requests of clients and with the faults.
//!
//! During faults, only errors that the faults can't cause are reported. The final lists must be
//! exactly right. Nodes list them after a long time without changes.

use std::collections::{BTreeMap, BTreeSet};

use waxwing_base::types::Time;
use waxwing_client::{PresenceCount, PresenceEntry, PresenceEvent};

use super::faults::FaultTimes;
use super::requests::{End, OPEN, RequestedPresences, Span};
use super::{List, Replay, WatchEvent, WatchRecord, WatchStep, replay};
use crate::check::{Guarantee, Violation};
use crate::history::{Kind, ListedPresence, Op, Presence, PresenceUpdate, Record};

/// After this time, faults and requests have taken effect on all connected nodes. It covers the
/// longest linger of a test, the detection of a death and a repair.
const SETTLED_US: u64 = 7_000_000;
/// Without faults, a presence is gone this long after the end of its longest possible span.
const GONE_US: u64 = 10_000_000;
/// The same for the final lists. Tests wait before they request these lists.
const GONE_AT_END_US: u64 = 3_000_000;

/// One client's watch of one topic: its records, and the node of each.
#[derive(Default)]
struct Watch {
    records: Vec<WatchRecord>,
    nodes: Vec<String>,
    attachment: u32,
    /// Whether the watch lasted to the end of the history.
    ends: bool,
}

type Watches = BTreeMap<(String, String), Watch>;

pub(in crate::check) fn validate(history: &[Record]) -> Vec<Violation> {
    if !history.iter().any(|record| matches!(record.op, Op::Presence(_) | Op::Listed { .. })) {
        return Vec::new();
    }
    let (requested, faults) = (RequestedPresences::of(history), FaultTimes::of(history));
    let mut all = Vec::new();
    let watches = watches(history);
    let lists = lists(history);
    for ((who, topic), watch) in &watches {
        let replay = replay(&watch.records);
        let errors = replay.errors.iter().map(|error| format!("{who} watches {topic}: {error}"));
        all.extend(errors.map(|error| Violation::new(Guarantee::WatchWithoutHole, error)));
        let watcher = Watcher { who, topic, watch, replay: &replay };
        watcher.validate_steps(&requested, &faults, &mut all);
        watcher.compare(&lists, &mut all);
    }
    validate_lists(&lists, &requested, &mut all);
    all
}

/// Collects the watches. A watch ends with the last list of its topic, or with the last list of all
/// if the topic was never listed.
fn watches(history: &[Record]) -> Watches {
    let mut ends: BTreeMap<&str, usize> = BTreeMap::new();
    for (at, record) in history.iter().enumerate() {
        if let Op::Listed { topic, .. } = &record.op {
            ends.insert(topic, at);
        }
    }
    let last = ends.values().max().copied().unwrap_or(history.len());
    let is_over = |topic: &str, at: usize| at > ends.get(topic).copied().unwrap_or(last);
    let mut watches = Watches::new();
    for (position, record) in history.iter().enumerate() {
        let at = Time::from_micros(record.t_us);
        let mut begin = |topic: &str| {
            let watch = watches.entry((record.proc.clone(), topic.to_owned())).or_default();
            watch.add(record, at, WatchEvent::Moved);
            (watch.attachment, watch.ends) = (record.attachment, true);
        };
        match &record.op {
            Op::Watch { topic } | Op::Unwatch { topic } if is_over(topic, position) => {}
            Op::Presence(update) if is_over(&update.topic, position) => {}
            Op::Watch { topic } if record.kind == Kind::Invoke => begin(topic),
            Op::Unwatch { topic } => {
                if let Some(watch) = watches.get_mut(&(record.proc.clone(), topic.clone())) {
                    watch.ends = false;
                }
            }
            Op::Ended { .. } | Op::Bye { .. } => {
                let own = watches.iter_mut().filter(|((who, topic), watch)| {
                    *who == record.proc
                        && watch.attachment == record.attachment
                        && !is_over(topic, position)
                });
                own.for_each(|(_, watch)| watch.ends = false);
            }
            Op::Presence(update) => {
                let key = (record.proc.clone(), update.topic.clone());
                if let Some(watch) = watches.get_mut(&key)
                    && watch.attachment == record.attachment
                {
                    watch.add(record, at, WatchEvent::Presence(event(update)));
                }
            }
            _ => {}
        }
    }
    watches
}

impl Watch {
    fn add(&mut self, record: &Record, at: Time, event: WatchEvent) {
        self.records.push(WatchRecord { at, event });
        self.nodes.push(record.node.clone());
    }
}

fn event(update: &PresenceUpdate) -> PresenceEvent {
    let all = |entries: &[ListedPresence]| entries.iter().map(entry).collect();
    PresenceEvent {
        topic: update.topic.clone(),
        snapshot: update.snapshot,
        more: update.more,
        reset: update.reset,
        joins: all(&update.joins),
        updates: all(&update.updates),
        leaves: all(&update.leaves),
        count: PresenceCount { presences: update.presences, keys: update.keys },
        version: String::new(),
    }
}

fn entry(entry: &ListedPresence) -> PresenceEntry {
    PresenceEntry {
        key: entry.key.clone(),
        id: entry.id.clone(),
        reference: entry.reference.clone(),
        reference_before: entry.before.clone(),
        first_of_key: entry.first_of_key,
        last_of_key: entry.last_of_key,
        ..PresenceEntry::default()
    }
}

struct Watcher<'a> {
    who: &'a str,
    topic: &'a str,
    watch: &'a Watch,
    replay: &'a Replay,
}

impl Watcher<'_> {
    fn presence(&self, step: &WatchStep) -> Presence {
        let (key, id) = step.name.clone();
        Presence { topic: self.topic.to_owned(), key, id }
    }

    fn node(&self, step: &WatchStep) -> &str {
        &self.watch.nodes[step.record]
    }

    fn validate_steps(
        &self,
        requested: &RequestedPresences,
        faults: &FaultTimes,
        all: &mut Vec<Violation>,
    ) {
        for step in &self.replay.all_steps().collect::<Vec<_>>() {
            let presence = self.presence(step);
            // A presence of an earlier round that is about to end.
            if !requested.presences.contains(&presence) {
                continue;
            }
            let at = step.at.as_micros();
            let mut found = |guarantee, why: String| {
                let what = format!("{} on {}: {why}: {step:?}", self.who, self.node(step));
                all.push(Violation::new(guarantee, what));
            };
            let leaves = step.after.is_none();
            if leaves && is_false_leave(requested, faults, &presence, self.node(step), at) {
                found(Guarantee::NoFalseLeaves, "it left, but its client was present".to_owned());
            }
            if let Some(why) = is_ghost(requested, faults, &presence, at, leaves) {
                found(Guarantee::NoGhosts, why.to_owned());
            }
            if let Some(after) = &step.after
                && requested.is_unknown_reference(&presence, after)
            {
                let why = "no request returned this state".to_owned();
                found(Guarantee::OnlyWhatWasPublished, why);
            }
        }
    }

    /// Compares the watcher's final list with the list of its node.
    fn compare(&self, lists: &Lists, all: &mut Vec<Violation>) {
        let listed = self.watch.nodes.last().and_then(|node| lists.get(self.topic)?.get(node));
        let Some((_, listed)) = listed else { return };
        if !self.watch.ends {
            return;
        }
        let what = if !self.replay.is_known {
            "no complete snapshot arrived".to_owned()
        } else if self.replay.list != *listed {
            format!("its final list is {:?}, but its node lists {listed:?}", self.replay.list)
        } else {
            return;
        };
        let what = format!("{} watches {}: {what}", self.who, self.topic);
        all.push(Violation::new(Guarantee::WatchWithoutHole, what));
    }
}

/// Whether a presence left although its client held it all the time and its nodes were connected to
/// this one.
fn is_false_leave(
    requested: &RequestedPresences,
    faults: &FaultTimes,
    presence: &Presence,
    observer: &str,
    at: u64,
) -> bool {
    let period = Span { from: at.saturating_sub(SETTLED_US), until: at };
    let covers = |span: &Span| span.from <= period.from && span.until >= period.until;
    if at < SETTLED_US
        || requested.is_contested(presence)
        || !requested.certain_spans(presence).iter().any(covers)
    {
        return false;
    }
    let is_connected = |(node, since): &(&str, u64)| {
        // A client may have moved to a node that had just restarted. The links of that node must
        // connect before it can report the client.
        let settled = !faults.was_restarted(node, Span { from: period.from, until: *since });
        settled && faults.connected(observer, node, period)
    };
    !faults.was_down(observer, period)
        && requested.nodes_of(presence, period).iter().all(is_connected)
}

/// Returns a reason if a presence is listed, or was listed until `at`, outside its possible spans.
fn is_ghost(
    requested: &RequestedPresences,
    faults: &FaultTimes,
    presence: &Presence,
    at: u64,
    leaves: bool,
) -> Option<&'static str> {
    let possible_spans = requested.possible_spans(presence);
    if possible_spans.iter().all(|(span, _)| at < span.from) {
        return Some("it is listed before a client tracked it");
    }
    let period = Span { from: at.saturating_sub(GONE_US), until: at };
    let long_gone = possible_spans
        .iter()
        .all(|(span, _)| at < span.from || span.until.saturating_add(GONE_US) < at);
    if !long_gone {
        None
    } else if leaves {
        faults.no_faults(period).then_some("it should have left long ago")
    } else {
        // A dead or restarted node does not excuse this.
        faults.all_connected(period).then_some("it returned after its end")
    }
}

/// Last list and its time, by topic and node.
type Lists = BTreeMap<String, BTreeMap<String, (u64, List)>>;

fn lists(history: &[Record]) -> Lists {
    let mut lists = Lists::new();
    for record in history {
        let Op::Listed { topic, entries } = &record.op else { continue };
        let list = entries
            .iter()
            .map(|entry| ((entry.key.clone(), entry.id.clone()), entry.reference.clone()))
            .collect();
        let of_topic = lists.entry(topic.clone()).or_default();
        of_topic.insert(record.node.clone(), (record.t_us, list));
    }
    lists
}

fn validate_lists(lists: &Lists, requested: &RequestedPresences, all: &mut Vec<Violation>) {
    for (topic, lists) in lists {
        let mut found = |guarantee, what: String| {
            all.push(Violation::new(guarantee, format!("final lists of {topic}: {what}")));
        };
        let mut nodes = lists.iter();
        let Some((first, (at, list))) = nodes.next() else { continue };
        for (node, (_, other)) in nodes.filter(|(_, (_, other))| other != list) {
            let differ: BTreeSet<_> = list
                .iter()
                .chain(other)
                .filter(|(name, reference)| {
                    list.get(*name) != Some(*reference) || other.get(*name) != Some(*reference)
                })
                .collect();
            let what = format!("{first} and {node} differ in {differ:?}");
            found(Guarantee::PresenceConverges, what);
        }
        for presence in requested.presences.iter().filter(|presence| presence.topic == *topic) {
            let name = (presence.key.clone(), presence.id.clone());
            let certain_spans = requested.certain_spans(presence);
            let holds = certain_spans.iter().any(|span| span.from < *at && span.until > *at);
            match list.get(&name) {
                None if holds && !requested.is_contested(presence) => {
                    found(
                        Guarantee::PresenceConverges,
                        format!("{name:?} is not listed, but its client is present"),
                    );
                }
                Some(reference)
                    if holds
                        && !requested.is_contested(presence)
                        && requested
                            .reference(presence)
                            .is_some_and(|expected| expected != reference) =>
                {
                    let what = format!("{name:?} is listed in an outdated state: {reference}");
                    found(Guarantee::PresenceConverges, what);
                }
                _ => {}
            }
        }
        for name in list.keys() {
            let (key, id) = name.clone();
            let possible_spans =
                requested.possible_spans(&Presence { topic: topic.clone(), key, id });
            let still = |span: &Span| span.until.saturating_add(GONE_AT_END_US) >= *at;
            if !possible_spans.iter().any(|(span, _)| still(span)) {
                found(Guarantee::NoGhosts, format!("{name:?} is listed, but no client has it"));
            }
        }
    }
}

pub const GONE_BRIEFLY: &str = "restart before a gone client's linger ended";
pub const GONE_LONG: &str = "restart after a gone client's linger ended";

/// Counts rare situations: sessions that resumed on another node with their presences, presences
/// that another session took over, lingers that ended, presences of dead nodes that left, and dead
/// clients whose node restarted.
pub fn met(history: &[Record]) -> BTreeMap<&'static str, u64> {
    let (requested, faults) = (RequestedPresences::of(history), FaultTimes::of(history));
    let mut met = BTreeMap::new();
    let moves =
        |pair: &[super::requests::Attachment]| pair[1].resumed && pair[1].node != pair[0].node;
    for session in requested.sessions.values().filter(|session| session.has_requests()) {
        let moved = session.attachments.windows(2).filter(|pair| moves(pair)).count();
        *met.entry("moved").or_default() += moved as u64;
        let last = session.attachments.last().filter(|attachment| attachment.killed);
        let restarted = last.and_then(|attachment| {
            Some((attachment, faults.restart_after(&attachment.node, attachment.until)?))
        });
        if let Some((attachment, restarted)) = restarted {
            let is_over = restarted > attachment.until.saturating_add(attachment.linger);
            *met.entry(if is_over { GONE_LONG } else { GONE_BRIEFLY }).or_default() += 1;
        }
    }
    for presence in &requested.presences {
        let sessions = requested
            .sessions
            .values()
            .filter(|session| !session.possible_spans(presence).is_empty());
        *met.entry("taken over").or_default() += (sessions.count() as u64).saturating_sub(1);
        let possible_spans = requested.possible_spans(presence);
        let is_still_held =
            |at: u64| possible_spans.iter().any(|(span, _)| span.from <= at && span.until > at);
        let left = |span: &Span, end: End| span.until < OPEN && end != End::Requested;
        let gone = possible_spans
            .iter()
            .filter(|(span, end)| left(span, *end) && !is_still_held(span.until));
        let ends: BTreeSet<(u64, bool)> =
            gone.map(|(span, end)| (span.until, *end == End::Orphaned)).collect();
        for (_, orphaned) in ends {
            let what = if orphaned { "orphan left" } else { "linger ended" };
            *met.entry(what).or_default() += 1;
        }
    }
    met
}
