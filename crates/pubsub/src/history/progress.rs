//! Tracks which messages of other nodes' starts have arrived on this node.
//!
//! This node has an exact position for every topic, and quiet topics need no messages for it. A
//! marker follows all messages with lower numbers on the link. Only topics with later messages have
//! a number of their own.
//!
//! A node is *doubted* if some of its messages may never arrive here. A link has lost them, or the
//! node did not know a new subscription in time. This node then ignores the markers of the doubted
//! node. The doubt ends when the log of the doubted node has returned the topics that have messages
//! after the last number that has certainly arrived. The subscribers of these topics read the
//! messages. The same happens when a node is gone: then the copy of its log answers. If
//! a node has only missed subscriptions, its batches on other topics are delivered meanwhile.
//!
//! Invariants:
//!
//! - All subscribers of a topic on this node have the messages up to its position, or are behind.
//!   So a function that changes the position of a topic needs the topic's lock.
//! - The numbers of a topic never fall.
//!
//! This node's own start is not in here, because its counter is its position.

#[cfg(test)]
mod tests;

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use foldhash::fast::RandomState;
use waxwing_base::history_rules::{Coverage, HistoryRules, Keep};
use waxwing_base::shrink::shrink_map;
use waxwing_base::types::{Time, Topic};

use super::OTHER_INSTANCE;
use super::copies::OMITTED_AFTER;
use super::position::{Position, Start};
use super::stamp::{ReplacedValues, Stamp};

/// With more subscriptions that a node has missed, all topics count as missed.
const MISSED_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub struct Progress {
    /// Sorted by start.
    starts: Vec<StartProgress>,
    nodes: HashMap<Arc<str>, NodeProgress>,
    /// From the last call of `set_ages`.
    rules: Arc<HistoryRules>,
    now: Time,
}

#[derive(Debug)]
struct StartProgress {
    start: Start,
    node: Arc<str>,
    /// Everything up to this number has arrived, on all topics.
    upto: u64,
    /// The newest number of topics with later messages.
    recent: HashMap<Topic, u64, RandomState>,
    /// When this node had read the end of a start that has ended.
    ended: Option<Time>,
    /// The start ended long ago, so the positions of all topics omit it. If its node was only
    /// silent, it may come back, and continues where it was.
    is_omitted: bool,
    /// This node has learned of the start after its end, when it could have subscribers.
    is_late: bool,
    /// Set until the end of a late start is read. A topic's position omits the start until the
    /// topic's subscribers are behind.
    hidden: Option<LateStart>,
    /// Number of signs of life so far.
    heard: u64,
    /// Time of the last one. `None` for a start that had ended before this node began.
    heard_at: Option<Time>,
    /// The topics whose positions have the start.
    coverage: Coverage,
    /// See `Progress::set_used`.
    used: Option<UsedTopics>,
    /// The end of the longest log that a node has had since the start has ended.
    longest: u64,
}

/// The topics on which a start has published. It has ended, and its node has started again.
#[derive(Debug, Default)]
pub struct UsedTopics {
    /// Their sorted hashes. `None` if the logs don't list all of them.
    pub hashes: Option<Vec<u64>>,
    /// The topics that the logs would list.
    pub coverage: Coverage,
    /// The end of the longest log.
    pub upto: u64,
}

#[derive(Debug, Default)]
struct NodeProgress {
    /// The newest start. `None` if the node's version has no history.
    start: Option<Start>,
    /// The newest start that has left `Progress::starts`.
    forgotten: Option<Start>,
    /// The last marker that counted.
    ticket: u64,
    is_doubted: bool,
    /// While the node is doubted: whether it has lost messages, or else the topics that it missed.
    has_lost: bool,
    missed: HashSet<Topic, RandomState>,
    /// Number of reasons for doubt so far.
    doubts: u64,
    /// The highest stamp that the node has announced. Its confirmed messages have no higher one.
    stamp: Stamp,
}

/// What the messages of a batch mean for the subscribers of its topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    /// They are the next ones.
    Next,
    /// The subscribers have them already, or will read them.
    Known,
    /// Earlier messages may be missing. The subscribers have to read. `skip` must follow.
    AfterDoubt,
}

/// An ended start that this node begins to follow while it may have subscribers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LateStart {
    /// It may have run while this node was cut off, so any of its messages can be missing.
    Missed,
    /// The cluster had forgotten it. Only its store can have something new, such as a value.
    Forgotten,
}

/// The end of a start's log, which this node has to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadEnd {
    pub start: Start,
    pub node: Arc<str>,
    /// Whether the start's own node can answer. If not, a copy has to.
    pub is_live: bool,
    /// Everything up to this number has arrived. Some topics are further.
    pub upto: u64,
    /// Set for the first read after `Progress::learn_late`.
    pub late: Option<LateStart>,
    doubts: u64,
    heard: u64,
}

impl StartProgress {
    fn of(&self, topic: &Topic) -> u64 {
        self.recent.get(topic).map_or(self.upto, |recent| *recent.max(&self.upto))
    }

    /// Whether the start has certainly never had a message on the topic.
    fn has_not_used(&self, topic: &Topic) -> bool {
        let Some(UsedTopics { hashes: Some(hashes), coverage, .. }) = &self.used else {
            return false;
        };
        hashes.binary_search(&topic.hash64()).is_err()
            && coverage.has(topic)
            && !self.recent.contains_key(topic)
    }

    /// A node has the start's log up to this number.
    fn find_log(&mut self, upto: u64) {
        self.longest = self.longest.max(upto);
        self.used.take_if(|used| used.upto < upto);
    }

    /// The start has not ended, because its node has sent something.
    fn hear(&mut self, now: Time) {
        (self.ended, self.used) = (None, None);
        (self.is_omitted, self.hidden) = (false, None);
        self.heard += 1;
        self.heard_at = Some(now);
    }

    fn advance(&mut self, upto: u64) {
        let upto = self.upto.max(upto);
        self.upto = upto;
        self.recent.retain(|_, recent| *recent > upto);
        shrink_map(&mut self.recent);
    }
}

impl Progress {
    /// Notes a batch of another node.
    pub fn receive(
        &mut self,
        start: Start,
        node: &Arc<str>,
        topic: &Topic,
        last: u64,
        now: Time,
    ) -> Arrival {
        let of_node = self.nodes.get_mut(node);
        let is_doubted = of_node.is_some_and(|of_node| {
            // If the node has just started, its marker comes later.
            of_node.start = of_node.start.max(Some(start));
            of_node.is_doubted && (of_node.has_lost || of_node.missed.contains(topic))
        });
        let start = self.start(start, node);
        if last <= start.of(topic) {
            return Arrival::Known;
        }
        // The log of another instance is read in order, so it has no end to search for.
        if **node != *OTHER_INSTANCE {
            start.hear(now);
            if is_doubted {
                return Arrival::AfterDoubt;
            }
        }
        start.recent.insert(topic.clone(), last);
        Arrival::Next
    }

    /// Whether the subscribers of the topic have its messages up to this number, or are behind.
    pub fn has(&self, start: Start, topic: &Topic, number: u64) -> bool {
        self.index(start).is_ok_and(|at| self.starts[at].of(topic) >= number)
    }

    /// The subscribers of the topic have its messages up to this number, or are behind.
    pub fn skip(&mut self, start: Start, topic: &Topic, upto: u64) {
        if let Ok(start) = self.index(start).map(|at| &mut self.starts[at]) {
            let number = start.of(topic).max(upto);
            start.recent.insert(topic.clone(), number);
        }
    }

    /// How far the subscribers of the topic have the messages of other nodes. The position omits
    /// starts that ended much longer ago than the topic keeps messages, and the `unused` ones.
    pub fn position(&self, topic: &Topic) -> Position {
        let age = LazyCell::new(|| self.rules.of(topic).unwrap_or(Keep::MAX).age);
        let is_old = |ended: Time| {
            let ago = self.now.since(ended);
            ago > OMITTED_AFTER && ago > *age + OMITTED_AFTER
        };
        let (mut position, mut unstored) = (Position::default(), Vec::new());
        for start in self.starts.iter().rev().filter(|start| !start.is_omitted) {
            if start.used.as_ref().is_some_and(|used| !used.coverage.has(topic)) {
                // The last such start of a node causes the report for all of them.
                if unstored.contains(&&start.node) {
                    continue;
                }
                unstored.push(&start.node);
            }
            let is_hidden = start.hidden.is_some() && !start.recent.contains_key(topic)
                || start.has_not_used(topic);
            if !start.ended.is_some_and(is_old) && start.coverage.has(topic) && !is_hidden {
                position.set(start.start, start.of(topic));
            }
        }
        position
    }

    /// The ended starts that have never had a message on the topic.
    pub fn unused(&self, topic: &Topic) -> Vec<Start> {
        self.starts.iter().filter(|it| it.has_not_used(topic)).map(|it| it.start).collect()
    }

    /// The ended starts that `set_used` has not described, with their nodes.
    pub fn without_used(&self) -> Vec<(Start, Arc<str>)> {
        let is_open =
            |it: &&StartProgress| it.ended.is_some() && it.used.is_none() && !it.is_omitted;
        self.starts.iter().filter(is_open).map(|it| (it.start, it.node.clone())).collect()
    }

    /// Lets the positions of all other topics omit an ended start, until a longer log appears.
    pub fn set_used(&mut self, start: Start, used: UsedTopics) {
        if let Ok(start) = self.index(start).map(|at| &mut self.starts[at]) {
            let hashes = used.hashes.filter(|_| used.upto >= start.longest);
            start.used = start.ended.and(Some(UsedTopics { hashes, ..used }));
        }
    }

    /// The starts that the position of any topic may have.
    pub fn starts(&self) -> impl Iterator<Item = Start> {
        self.starts.iter().filter(|start| !start.is_omitted).map(|start| start.start)
    }

    /// Sets the rules and the time by which `position` omits starts. Call this once a second.
    pub fn set_ages(&mut self, rules: Arc<HistoryRules>, now: Time) {
        (self.rules, self.now) = (rules, now);
    }

    /// Everything below the number `next` of this start has arrived. `ticket` is the request that
    /// the marker answers. Without a start, the node's version has no history.
    pub fn on_marker(
        &mut self,
        node: &Arc<str>,
        start: Option<Start>,
        next: u64,
        ticket: u64,
        now: Time,
    ) {
        let of_node = self.nodes.entry(node.clone()).or_default();
        // The last messages of an earlier start can still be on their way.
        of_node.start = start.and(of_node.start.max(start));
        let counts = start.is_none() || !of_node.is_doubted;
        if counts {
            of_node.ticket = of_node.ticket.max(ticket);
        }
        if let Some(start) = start {
            let start = self.start(start, node);
            start.hear(now);
            if counts {
                start.advance(next.saturating_sub(1));
            }
        }
        debug_assert!(self.is_consistent());
    }

    /// The node of a start has announced which copy of its log counts. Its messages can be
    /// confirmed from here on. So if the node dies, the end of its log has to be read, even if
    /// nothing ever arrived.
    pub fn hear_of(&mut self, start: Start, node: &Arc<str>, now: Time) {
        let of_node = self.nodes.entry(node.clone()).or_default();
        of_node.start = of_node.start.max(Some(start));
        self.start(start, node).hear(now);
    }

    /// The node has announced its highest stamp.
    pub fn on_stamp(&mut self, node: &Arc<str>, stamp: Stamp) {
        let node = self.nodes.entry(node.clone()).or_default();
        node.stamp = node.stamp.max(stamp);
    }

    /// The messages that nodes have announced, and that precede the value with this stamp.
    pub fn replaced_by(&self, value: Stamp) -> ReplacedValues {
        let limit = |(name, it): (&Arc<str>, &NodeProgress)| {
            Some((name.clone(), it.start?, value.min(Stamp(it.stamp.0.saturating_add(1)))))
        };
        ReplacedValues(self.nodes.iter().filter_map(limit).collect())
    }

    /// The starts whose end this node has not read.
    pub fn unread(&self) -> BTreeSet<Start> {
        self.starts.iter().filter(|it| it.ended.is_none()).map(|it| it.start).collect()
    }

    /// The starts from `learn_late`.
    pub fn late(&self) -> BTreeSet<Start> {
        self.starts.iter().filter(|it| it.is_late).map(|it| it.start).collect()
    }

    /// The starts that have sent something since this time.
    pub fn heard_since(&self, time: Time) -> BTreeSet<Start> {
        let is_recent = |start: &&StartProgress| start.heard_at.is_some_and(|at| at >= time);
        self.starts.iter().filter(is_recent).map(|start| start.start).collect()
    }

    /// Messages of this node may never arrive.
    pub fn doubt(&mut self, node: &Arc<str>) {
        let node = self.nodes.entry(node.clone()).or_default();
        (node.is_doubted, node.has_lost) = (true, true);
        node.doubts += 1;
    }

    /// These topics have new subscribers, which the `late` nodes and the doubted ones may not know.
    pub fn miss<'a>(
        &mut self,
        topics: &(impl Iterator<Item = &'a Topic> + Clone),
        late: &[Arc<str>],
    ) {
        for node in late {
            let node = self.nodes.entry(node.clone()).or_default();
            node.is_doubted = true;
            node.doubts += 1;
        }
        for node in self.nodes.values_mut().filter(|node| node.is_doubted && !node.has_lost) {
            node.missed.extend(topics.clone().cloned());
            node.has_lost = node.missed.len() > MISSED_MAX;
        }
    }

    /// Whether subscribers have yet to read messages that a link or a dead node has lost.
    pub fn has_unread_loss(&self, live: &BTreeSet<Arc<str>>) -> bool {
        self.unread_ends(live)
            .iter()
            .any(|end| self.nodes.get(&end.node).is_some_and(|it| it.has_lost))
    }

    /// Whether this node has yet to read lost messages from the log of a peer.
    pub fn is_doubted(&self, node: &str) -> bool {
        self.nodes.get(node).is_some_and(|node| node.is_doubted && node.start.is_some())
    }

    /// Whether this node has everything that was published before the request `ticket`, on topics
    /// that all live nodes knew it had subscribed to.
    pub fn is_settled(&self, ticket: u64, live: &BTreeSet<Arc<str>>) -> bool {
        let is_sure = |node: &Arc<str>| {
            let node = self.nodes.get(node);
            node.is_some_and(|it| it.ticket >= ticket && (it.start.is_none() || !it.is_doubted))
        };
        live.iter().all(is_sure) && self.unread_ends(live).is_empty()
    }

    /// Whether the start publishes nothing more, as far as this node knows: its node is not live,
    /// or has started again. This node may not know the newest start yet.
    pub fn is_over(&self, start: Start, node: &str, live: &BTreeSet<Arc<str>>) -> bool {
        let newest = self.nodes.get(node).and_then(|node| node.start);
        !live.contains(node) || newest > Some(start)
    }

    /// Whether this node has read the end of the start, and has not heard of it since. `None`
    /// for a start that this node does not follow.
    pub fn has_ended(&self, start: Start) -> Option<bool> {
        self.index(start).ok().map(|at| self.starts[at].ended.is_some())
    }

    pub fn unread_ends(&self, live: &BTreeSet<Arc<str>>) -> Vec<UnreadEnd> {
        let unread = |start: &StartProgress| {
            let node = self.nodes.get(&start.node);
            let is_newest = node.is_none_or(|node| node.start.is_none_or(|it| it == start.start));
            let is_live = is_newest && live.contains(&start.node);
            let is_unread =
                if is_live { node.is_some_and(|it| it.is_doubted) } else { start.ended.is_none() };
            is_unread.then(|| UnreadEnd {
                start: start.start,
                node: start.node.clone(),
                is_live,
                upto: start.upto,
                late: start.hidden,
                doubts: node.map_or(0, |node| node.doubts),
                heard: start.heard,
            })
        };
        self.starts.iter().filter(|start| !start.is_omitted).filter_map(unread).collect()
    }

    /// The subscribers of all topics with messages up to this number have them, or are behind.
    /// Without a copy of an ended start, the number is 0.
    pub fn end_is_read(&mut self, end: &UnreadEnd, upto: u64, now: Time) {
        let start = self.start(end.start, &end.node);
        start.advance(upto);
        if end.is_live {
            // The node itself has answered.
            start.heard_at = Some(now);
        }
        let is_over = !end.is_live && start.heard == end.heard;
        (start.ended, start.hidden) = (is_over.then_some(now), None);
        let node = self.nodes.entry(end.node.clone()).or_default();
        // A node that comes back may not know of the subscriptions since.
        if node.start.is_none_or(|newest| newest == end.start) {
            node.is_doubted = !end.is_live || node.doubts != end.doubts;
            if !node.is_doubted {
                (node.has_lost, node.missed) = (false, HashSet::default());
            }
        }
        debug_assert!(self.is_consistent());
    }

    /// Adds a start that had ended before this node began. Its messages up to this number were
    /// published before all subscriptions on this node.
    pub fn learn(&mut self, start: Start, node: &Arc<str>, upto: u64, ended: Time) {
        let start = self.start(start, node);
        start.advance(upto);
        start.find_log(upto);
        start.ended.get_or_insert(ended);
        start.hidden = None;
    }

    /// Like `learn`, for a start of another instance, whose stored log still grows.
    pub fn follow(&mut self, start: Start, upto: u64, coverage: Coverage, now: Time) {
        let start = self.start(start, &OTHER_INSTANCE.into());
        if *start.node == *OTHER_INSTANCE {
            start.advance(upto);
            (start.ended, start.coverage) = (Some(now), coverage);
            (start.is_omitted, start.hidden) = (false, None);
        }
    }

    /// Adds an ended start whose messages the subscribers may need. Its end is unread.
    pub fn learn_late(&mut self, start: Start, node: &Arc<str>, late: LateStart) {
        if self.index(start).is_err() {
            let start = self.start(start, node);
            (start.is_late, start.hidden) = (true, Some(late));
        }
        debug_assert!(self.is_consistent());
    }

    /// Whether this node has followed the start, or a later one of its node, until that was old.
    pub fn has_forgotten(&self, start: Start, node: &str) -> bool {
        self.nodes.get(node).and_then(|node| node.forgotten) >= Some(start)
    }

    /// A node has the start's log up to this number. If that is further than this node has read,
    /// the end is unread again.
    pub fn find_end(&mut self, start: Start, upto: u64) {
        let Ok(known) = self.index(start).map(|at| &mut self.starts[at]) else { return };
        known.find_log(upto);
        if known.upto < upto {
            (known.ended, known.is_omitted, known.used) = (None, false, None);
        }
    }

    /// Starts that ended before this time leave all positions.
    pub fn forget_ended(&mut self, before: Time) {
        let nodes = &mut self.nodes;
        self.starts.retain_mut(|start| {
            start.is_omitted |= start.ended.is_some_and(|ended| ended < before);
            if !start.is_omitted {
                return true;
            }
            start.used = None;
            let node = nodes.get_mut(&start.node);
            let may_return = node.is_some_and(|it| it.start.is_none_or(|it| it == start.start));
            if !may_return {
                let forgotten = &mut nodes.entry(start.node.clone()).or_default().forgotten;
                *forgotten = Some(start.start).max(*forgotten);
            }
            may_return
        });
    }

    /// The starts are sorted, the end of a hidden start is unread, and only a doubted node has
    /// missed or lost something.
    fn is_consistent(&self) -> bool {
        let is_sure = |node: &NodeProgress| !node.has_lost && node.missed.is_empty();
        self.starts.is_sorted_by(|one, next| one.start < next.start)
            && self.starts.iter().all(|start| start.hidden.is_none() || start.ended.is_none())
            && self.nodes.values().all(|node| node.is_doubted || is_sure(node))
    }

    fn index(&self, start: Start) -> Result<usize, usize> {
        self.starts.binary_search_by_key(&start, |it| it.start)
    }

    fn start(&mut self, start: Start, node: &Arc<str>) -> &mut StartProgress {
        let at = self.index(start).unwrap_or_else(|at| {
            let (node, recent) = (node.clone(), HashMap::default());
            let (ended, is_omitted, heard, heard_at) = (None, false, 0, None);
            self.starts.insert(
                at,
                StartProgress {
                    start,
                    node,
                    upto: 0,
                    recent,
                    ended,
                    is_omitted,
                    is_late: false,
                    hidden: None,
                    heard,
                    heard_at,
                    coverage: Coverage::default(),
                    used: None,
                    longest: 0,
                },
            );
            at
        });
        let start = &mut self.starts[at];
        if *start.node == *OTHER_INSTANCE && start.node != *node {
            // Two instances have linked.
            (start.node, start.coverage) = (node.clone(), Coverage::default());
        }
        start
    }
}
