//! One budget for all logs of a node. Each log also stays within the limits by itself, so that a
//! publish needs only its own log.
//!
//! When the logs exceed a limit together, they lose in this order:
//!
//! 1. superseded values;
//! 2. spare copies, each completely;
//! 3. the oldest message of the largest topic, in whichever log it is;
//! 4. latest values that their live node has too, beginning with the newest copy;
//! 5. other latest values.
//!
//! From step 3 on, only the namespace that takes the most memory loses.
//!
//! The count and size of a rule apply to all starts of a node together.

mod sums;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use waxwing_base::slices::SLICE;
use waxwing_base::types::{Namespace, Topic};

pub(super) use self::sums::NamespaceSums;
use super::log::{Rank, Size, TRACE_MEMORY};
use super::{Copies, Log, LogLimits, Start};

/// Number of evictions in one call. Publishes need the logs in between.
const STEPS_MAX: usize = 200;

/// A log, and what decides its place in the order.
#[derive(Debug)]
pub(super) struct HeldLog<'a> {
    pub(super) log: &'a mut Log,
    /// The name of the node that has published the messages.
    pub(super) node: &'a Arc<str>,
    /// For the copy of a live start: higher for one that began later. Otherwise 0.
    pub(super) live_number: u64,
}

/// All logs of a node.
#[derive(Debug)]
pub struct Budget<'a> {
    pub node: &'a Arc<str>,
    pub own: &'a mut Log,
    pub copies: &'a mut Copies,
}

impl Budget<'_> {
    /// Evicts a limited number of messages. Returns whether more have to follow.
    pub fn trim(&mut self) -> bool {
        if apply_rules(&mut self.logs()) {
            return true;
        }
        // The sums of many busy namespaces are never all current, and must not delay the eviction.
        let has_outdated_sums = self.update_sums();
        self.evict() || has_outdated_sums
    }

    fn evict(&mut self) -> bool {
        let (limits, spare) = (self.own.limits(), Vec::from_iter(self.copies.spare()));
        let mut crowded =
            Vec::from_iter(self.copies.sums.above(limits.namespace_bytes).take(STEPS_MAX));
        let has_crowded = !crowded.is_empty();
        crowded.reverse();
        let mut logs = self.logs();
        for _ in 0..STEPS_MAX {
            if forget_trace(&mut logs, limits) {
                continue;
            }
            let is_full = !limits.has_room(usage(&logs));
            while crowded.pop_if(|name| bytes_of(&logs, name) <= limits.namespace_bytes).is_some() {
            }
            let namespace = crowded.last();
            if namespace.is_none() && !is_full {
                return has_crowded;
            }
            let loser = namespace.or_else(|| heaviest(&logs));
            let Some((rank, index, topic)) = victim(&logs, loser) else { return false };
            let frees_room = |start: &&Start| {
                let mut of_start = logs.iter().filter(|it| it.log.start() == **start);
                namespace.is_none_or(|name| of_start.any(|it| it.log.bytes_of(name) > 0))
            };
            if let Some(spare) = spare.iter().filter(|_| rank < Rank::Superseded).find(frees_room) {
                self.copies.drop_copy(*spare);
                return true;
            }
            logs[index].log.evict(&topic);
        }
        true
    }

    /// Whether the copy fits. Spare copies make room for one that is not spare.
    pub fn has_room(&mut self, offer: Offer) -> bool {
        let spare: Vec<_> = self.copies.spare().filter(|_| !offer.is_spare).collect();
        self.update_sums();
        let limits = self.own.limits();
        let Some(room) = limits.namespace_bytes.checked_sub(offer.namespace_bytes) else {
            return false;
        };
        let large = Vec::from_iter(self.copies.sums.above(room).take(SLICE));
        let mut logs = self.logs();
        logs.retain(|it| !spare.contains(&it.log.start()));
        limits.has_room(usage(&logs) + offer.size)
            && large.iter().all(|name| bytes_of(&logs, name) <= room)
    }

    /// The bytes of the namespace that has the most.
    pub fn fullest_namespace(&mut self) -> u64 {
        self.update_sums();
        self.copies.sums.largest()
    }

    /// Returns whether further sums are outdated.
    fn update_sums(&mut self) -> bool {
        let mut sums = std::mem::take(&mut self.copies.sums);
        let more = sums.update(&mut self.logs());
        self.copies.sums = sums;
        more
    }

    fn logs(&mut self) -> Vec<HeldLog<'_>> {
        let own = HeldLog { log: self.own, node: self.node, live_number: 0 };
        [own].into_iter().chain(self.copies.held_logs()).collect()
    }
}

/// The size of logs in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// As `limits.history` counts it.
    pub bytes: u64,
    /// With all indexes.
    pub memory: u64,
}

impl std::ops::Add for Usage {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        let bytes = self.bytes.saturating_add(other.bytes);
        Self { bytes, memory: self.memory.saturating_add(other.memory) }
    }
}

/// The copy of an ended start that one node offers to another.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Offer {
    pub size: Usage,
    /// The bytes of its largest namespace.
    pub namespace_bytes: u64,
    /// The sender keeps its own copy.
    pub is_spare: bool,
}

impl Offer {
    pub fn of(log: &Log, is_spare: bool) -> Self {
        let namespace_bytes = log.namespaces().map(|(_, bytes)| bytes).max().unwrap_or_default();
        Self { size: log.usage(), namespace_bytes, is_spare }
    }
}

fn usage(logs: &[HeldLog<'_>]) -> Usage {
    logs.iter().fold(Usage::default(), |sum, it| sum + it.log.usage())
}

fn bytes_of(logs: &[HeldLog<'_>], namespace: &Namespace) -> u64 {
    logs.iter().map(|it| it.log.bytes_of(namespace)).sum()
}

fn forget_trace(logs: &mut [HeldLog<'_>], limits: LogLimits) -> bool {
    let traces: u64 = logs.iter().map(|it| it.log.traces()).sum();
    let most = logs.iter_mut().max_by_key(|it| it.log.traces());
    traces * TRACE_MEMORY > limits.for_traces() && most.is_some_and(|it| it.log.forget_trace())
}

/// The namespace that takes the most memory in all logs. `None` if superseded values can go.
fn heaviest<'a>(logs: &'a [HeldLog<'_>]) -> Option<&'a Namespace> {
    let weight = |name: &&Namespace| logs.iter().map(|it| it.log.weight_of(name)).sum::<u64>();
    let candidates = BTreeSet::from_iter(logs.iter().filter_map(|it| it.log.heaviest()));
    let heaviest = candidates.into_iter().max_by_key(weight);
    heaviest.filter(|_| !logs.iter().any(|it| it.log.has_superseded()))
}

/// The next topic to lose a batch, and the index of the log that has the batch.
///
/// Each log names its largest topic, and the largest sum wins. So one choice visits each log twice.
fn victim(logs: &[HeldLog<'_>], namespace: Option<&Namespace>) -> Option<(Rank, usize, Topic)> {
    let largest =
        logs.iter().enumerate().filter_map(|(at, it)| Some((at, it.log.largest(namespace)?)));
    let largest: Vec<_> = largest.collect();
    let order = |(at, (rank, _, bytes)): &&(usize, (Rank, &Topic, u64))| {
        (*rank, logs[*at].live_number, *bytes)
    };
    let (index, (rank, topic, _)) = *largest.iter().max_by_key(order)?;
    if rank != Rank::Messages {
        return Some((rank, index, topic.clone()));
    }
    let mut sums = HashMap::<&Topic, u64>::new();
    let topics = largest.iter().map(|(_, it)| it).filter(|it| it.0 == rank);
    topics.clone().for_each(|(_, topic, bytes)| *sums.entry(topic).or_default() += bytes);
    let (_, topic, _) = topics.max_by_key(|(_, topic, _)| sums[topic])?;
    let oldest = logs.iter().enumerate().filter_map(|(at, it)| Some((it.log.oldest(topic)?, at)));
    Some((rank, oldest.min()?.1, (*topic).clone()))
}

/// Applies the rules of topics with new messages to the earlier starts of their node. Returns
/// whether more topics have to follow.
fn apply_rules(logs: &mut [HeldLog<'_>]) -> bool {
    logs.sort_by_key(|it| (it.node, Reverse(it.log.start())));
    let mut steps = 0;
    for of_node in logs.chunk_by_mut(|one, other| one.node == other.node) {
        let newest = of_node[0].log.start();
        let has_earlier = of_node.iter().any(|it| it.log.start() != newest && !it.log.is_empty());
        for index in (0..of_node.len()).filter(|_| has_earlier) {
            let (topics, more) = of_node[index].log.take_grown(STEPS_MAX);
            topics.iter().for_each(|topic| fit(of_node, topic));
            steps += topics.len();
            if more || steps >= STEPS_MAX {
                return true;
            }
        }
    }
    false
}

/// `of_node` begins with the newest start. A start has two logs while its copy begins again.
fn fit(of_node: &mut [HeldLog<'_>], topic: &Topic) {
    let mut later = Size::default();
    for of_start in of_node.chunk_by_mut(|one, other| one.log.start() == other.log.start()) {
        let sums = of_start.iter_mut().map(|it| it.log.fit_before(topic, later));
        later = sums.max_by_key(|sum| sum.messages).unwrap_or(later);
    }
}
