//! Sizes of topics, to find the largest one without a look at all topics.
//!
//! Topics are sorted by size classes, four for each power of two. A topic moves when it has grown
//! or shrunk by about a quarter, so most appends move none. The first topic of the highest class
//! loses messages first. No other topic is more than one and a half times as large. Topics whose
//! latest value is superseded have a class above all others.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use foldhash::fast::RandomState;
use waxwing_base::types::{Namespace, Topic};

use super::LogLimits;
use super::topic::TopicLog;

/// The class of superseded topics.
const SUPERSEDED: u8 = u8::MAX;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Size {
    pub(super) messages: u64,
    pub(super) bytes: u64,
}

/// Where a topic is in `Sizes`.
#[derive(Debug, Clone, Copy)]
pub(super) struct SizeEntry {
    /// Differs between all topics of a log.
    pub(super) id: u64,
    /// 0 if the topic is not listed.
    class: u8,
    size: Size,
}

impl SizeEntry {
    pub(super) fn new(id: u64) -> Self {
        Self { id, class: 0, size: Size::default() }
    }
}

/// The topics of a log, sorted by size.
#[derive(Debug)]
pub(super) struct Sizes {
    limits: LogLimits,
    all: Group,
    superseded_bytes: u64,
    namespaces: HashMap<Namespace, Group, RandomState>,
    /// Namespaces that may exceed their limit.
    crowded: BTreeSet<Namespace>,
}

#[derive(Debug, Default)]
struct Group {
    size: Size,
    /// By class and id. Of one class, the topic with the oldest beginning comes first.
    topics: BTreeMap<(u8, u64), Topic>,
}

impl Sizes {
    pub(super) fn new(limits: LogLimits) -> Self {
        let (all, namespaces) = (Group::default(), HashMap::default());
        Self { limits, all, superseded_bytes: 0, namespaces, crowded: BTreeSet::new() }
    }

    pub(super) fn limits(&self) -> LogLimits {
        self.limits
    }

    pub(super) fn set_limits(&mut self, limits: LogLimits) {
        if limits == self.limits {
            return;
        }
        self.limits = limits;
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

    pub(super) fn superseded_bytes(&self) -> u64 {
        self.superseded_bytes
    }

    /// One of the superseded topics.
    pub(super) fn superseded(&self) -> Option<Topic> {
        self.all.largest().filter(|_| self.superseded_bytes > 0)
    }

    /// Notes the new size of a topic. Call this after each change.
    pub(super) fn update(&mut self, topic: &Topic, log: &mut TopicLog) {
        let class = if log.is_superseded() { SUPERSEDED } else { class_of(log.size.bytes) };
        let (listed, size) = (&mut log.listed, log.size);
        let before = std::mem::replace(&mut listed.size, size);
        self.superseded_bytes += if class == SUPERSEDED { size.bytes } else { 0 };
        self.superseded_bytes -= if listed.class == SUPERSEDED { before.bytes } else { 0 };
        let stays = class == listed.class || (class > 0 && class == listed.class.saturating_sub(1));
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
        if group.size.bytes > self.limits.namespace_bytes {
            self.crowded.insert(topic.namespace().clone());
        } else if group.topics.is_empty() {
            self.namespaces.remove(topic.namespace());
        }
    }

    /// The topic that has to lose messages, if all topics or those of a namespace exceed their
    /// limit.
    pub(super) fn largest_above_limit(&mut self) -> Option<Topic> {
        if self.all.size.bytes > self.limits.bytes {
            return self.all.largest();
        }
        while let Some(namespace) = self.crowded.first() {
            let group = self.namespaces.get(namespace);
            if let Some(group) = group.filter(|it| it.size.bytes > self.limits.namespace_bytes) {
                return group.largest();
            }
            self.crowded.pop_first();
        }
        None
    }

    /// The namespaces that have messages.
    pub(super) fn namespaces(&self) -> impl Iterator<Item = &Namespace> {
        self.namespaces.keys()
    }

    /// The topics of a namespace.
    pub(super) fn topics_of(&self, namespace: &Namespace) -> Vec<Topic> {
        let group = self.namespaces.get(namespace);
        group.map_or_else(Vec::new, |group| group.topics.values().cloned().collect())
    }
}

impl Group {
    fn largest(&self) -> Option<Topic> {
        let ((class, _), _) = self.topics.last_key_value()?;
        self.topics.range((*class, 0)..).next().map(|(_, topic)| topic.clone())
    }
}

/// 0 for a topic without messages.
fn class_of(bytes: u64) -> u8 {
    let Some(power) = bytes.checked_ilog2() else { return 0 };
    // The two digits behind the first one.
    let quarter = (bytes << 2 >> power) & 3;
    u8::try_from(1 + 4 * u64::from(power) + quarter).unwrap_or(SUPERSEDED - 2)
}
