//! Sizes of topics, to find the largest one without a look at all topics.
//!
//! Topics are sorted by size classes, four for each power of two. A topic moves when it has grown
//! or shrunk by about a quarter, so most appends move none. The first topic of the highest class
//! loses messages first. No other topic of its `Rank` is more than one and a half times as large.
//!
//! Namespaces are sorted in the same way, by their *weight*, which estimates their memory. In a
//! full log, the heaviest one loses, so a flood of small topics takes nothing from lighter ones.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound::Excluded;

use foldhash::fast::RandomState;
use waxwing_base::types::{Namespace, Topic};

use super::topic::TopicLog;
use super::{BATCH_MEMORY, LogLimits, TOPIC_MEMORY};

/// Topics of a higher rank lose messages first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::history) enum Rank {
    /// The topic has only its latest value.
    Value,
    Messages,
    /// The latest value is in another log.
    Superseded,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::history) struct Size {
    pub(in crate::history) messages: u64,
    pub(super) bytes: u64,
}

impl std::ops::Add for Size {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { messages: self.messages + other.messages, bytes: self.bytes + other.bytes }
    }
}

/// Where a topic is in `Sizes`.
#[derive(Debug, Clone, Copy)]
pub(super) struct SizeEntry {
    /// Differs between all topics of a log.
    pub(super) id: u64,
    /// 0 if the topic is not listed.
    class: u16,
    size: Size,
    batches: usize,
}

impl SizeEntry {
    pub(super) fn new(id: u64) -> Self {
        Self { id, class: 0, size: Size::default(), batches: 0 }
    }
}

/// The topics of a log, sorted by size.
#[derive(Debug)]
pub(super) struct Sizes {
    limits: LogLimits,
    all: Group,
    namespaces: HashMap<Namespace, Group, RandomState>,
    /// By the class of their weight.
    by_weight: BTreeSet<(u16, Namespace)>,
    /// Namespaces that may exceed their limit.
    crowded: BTreeSet<Namespace>,
    /// See `Log::take_resized`.
    resized: BTreeSet<Namespace>,
}

#[derive(Debug, Default)]
struct Group {
    size: Size,
    batches: usize,
    /// By class and id. Of one class, the topic with the oldest beginning comes first.
    topics: BTreeMap<(u16, u64), Topic>,
    /// Whether `Sizes::resized` has the namespace.
    is_resized: bool,
    /// Where `Sizes::by_weight` has the namespace. 0 if it has not.
    class: u16,
}

impl Sizes {
    pub(super) fn new(limits: LogLimits) -> Self {
        let (all, namespaces) = (Group::default(), HashMap::default());
        let (by_weight, crowded, resized) = Default::default();
        Self { limits, all, namespaces, by_weight, crowded, resized }
    }

    pub(super) fn limits(&self) -> LogLimits {
        self.limits
    }

    pub(super) fn set_limits(&mut self, limits: LogLimits) {
        if std::mem::replace(&mut self.limits, limits).namespace_bytes == limits.namespace_bytes {
            return;
        }
        let crowded = |(_, group): &(&Namespace, &Group)| group.size.bytes > limits.namespace_bytes;
        self.crowded = self
            .namespaces
            .iter()
            .filter(crowded)
            .map(|(namespace, _)| namespace.clone())
            .collect();
    }

    pub(super) fn total(&self) -> Size {
        self.all.size
    }

    /// Notes the new size of a topic. Call this after each change.
    pub(super) fn update(&mut self, topic: &Topic, log: &mut TopicLog) {
        let class = class_of(log.rank(), log.size.bytes);
        let (listed, size) = (&mut log.listed, log.size);
        let before = std::mem::replace(&mut listed.size, size);
        let former_batches = std::mem::replace(&mut listed.batches, log.batches.len());
        let stays = stays_in(listed.class, class);
        if stays && size == before && listed.batches == former_batches {
            return;
        }
        let from = (listed.class, listed.id);
        if !stays {
            listed.class = class;
        }
        let group = self.namespaces.entry(topic.namespace().clone()).or_default();
        for group in [&mut self.all, &mut *group] {
            group.size.messages = group.size.messages + size.messages - before.messages;
            group.size.bytes = group.size.bytes + size.bytes - before.bytes;
            if !stays {
                group.topics.remove(&from);
                if class > 0 {
                    group.topics.insert((class, listed.id), topic.clone());
                }
            }
        }
        group.batches = group.batches + listed.batches - former_batches;
        let class = class_of(Rank::Value, group.weight());
        if !stays_in(group.class, class) {
            let from = std::mem::replace(&mut group.class, class);
            self.by_weight.remove(&(from, topic.namespace().clone()));
            self.by_weight.extend((class > 0).then(|| (class, topic.namespace().clone())));
        }
        if !std::mem::replace(&mut group.is_resized, true) {
            self.resized.insert(topic.namespace().clone());
        }
        if group.size.bytes > self.limits.namespace_bytes {
            self.crowded.insert(topic.namespace().clone());
        } else if group.topics.is_empty() {
            self.namespaces.remove(topic.namespace());
        }
    }

    /// The topic that loses messages first, in one namespace or in all.
    pub(super) fn largest(&self, namespace: Option<&Namespace>) -> Option<&Topic> {
        namespace.map_or(Some(&self.all), |name| self.namespaces.get(name))?.largest()
    }

    /// The topic that has to lose messages, if the log `is_full` or a namespace exceeds its limit.
    pub(super) fn largest_above_limit(&mut self, is_full: bool) -> Option<Topic> {
        while let Some(namespace) = self.crowded.first() {
            let group = self.namespaces.get(namespace);
            if let Some(group) = group.filter(|it| it.size.bytes > self.limits.namespace_bytes) {
                return group.largest().cloned();
            }
            self.crowded.pop_first();
        }
        let namespace = self.heaviest().filter(|_| !self.has_superseded());
        if is_full { self.largest(namespace).cloned() } else { None }
    }

    pub(super) fn heaviest(&self) -> Option<&Namespace> {
        self.by_weight.last().map(|(_, namespace)| namespace)
    }

    pub(super) fn weight_of(&self, namespace: &Namespace) -> u64 {
        self.namespaces.get(namespace).map_or(0, Group::weight)
    }

    /// Superseded values go first, in whichever namespace they are.
    pub(super) fn has_superseded(&self) -> bool {
        let last = self.all.topics.last_key_value();
        last.is_some_and(|((class, _), _)| *class >= class_of(Rank::Superseded, 1))
    }

    /// The namespaces that have messages, with their bytes.
    pub(super) fn namespaces(&self) -> impl Iterator<Item = (&Namespace, u64)> {
        self.namespaces.iter().map(|(name, group)| (name, group.size.bytes))
    }

    pub(super) fn bytes_of(&self, namespace: &Namespace) -> u64 {
        self.namespaces.get(namespace).map_or(0, |group| group.size.bytes)
    }

    pub(super) fn take_resized(&mut self) -> Option<Namespace> {
        let namespace = self.resized.pop_first()?;
        if let Some(group) = self.namespaces.get_mut(&namespace) {
            group.is_resized = false;
        }
        Some(namespace)
    }

    /// The topics of one namespace or of all, in the order of their ids, which don't change.
    pub(super) fn topics_after(
        &self,
        namespace: Option<&Namespace>,
        id: u64,
    ) -> impl Iterator<Item = (u64, &Topic)> + use<'_> {
        let group = namespace.map_or(Some(&self.all), |name| self.namespaces.get(name));
        let (mut classes, mut class) = (Vec::new(), 0);
        while let Some(topics) = group.map(|group| &group.topics)
            && let Some((&(next, _), _)) = topics.range((class + 1, 0)..).next()
        {
            class = next;
            let of_class = topics.range((Excluded((class, id)), Excluded((class + 1, 0))));
            classes.push(of_class.map(|((_, id), topic)| (*id, topic)).peekable());
        }
        std::iter::from_fn(move || {
            let firsts = classes.iter_mut().filter_map(|class| Some((class.peek()?.0, class)));
            firsts.min_by_key(|(id, _)| *id)?.1.next()
        })
    }
}

impl Group {
    fn weight(&self) -> u64 {
        self.size.bytes
            + self.batches as u64 * BATCH_MEMORY
            + self.topics.len() as u64 * TOPIC_MEMORY
    }

    fn largest(&self) -> Option<&Topic> {
        let ((class, _), _) = self.topics.last_key_value()?;
        self.topics.range((*class, 0)..).next().map(|(_, topic)| topic)
    }
}

/// An entry moves down only by two classes, so a size near a boundary does not move it each time.
fn stays_in(listed: u16, class: u16) -> bool {
    class == listed || (class > 0 && class == listed.saturating_sub(1))
}

/// 0 for a topic without messages.
fn class_of(rank: Rank, bytes: u64) -> u16 {
    let Some(power) = bytes.checked_ilog2() else { return 0 };
    // The two digits behind the first one.
    let quarter = (bytes << 2 >> power) & 3;
    ((rank as u16) << 9) + 1 + 4 * power as u16 + quarter as u16
}
