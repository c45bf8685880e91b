//! Lists and counts the topics and patterns with local subscribers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use waxwing_base::types::{Namespace, Pattern, Topic};

use super::Registry;
use super::namespace_topics::PARTS;
use crate::pattern::{literal_start, matches_topic};

/// Work that `names` does before it yields: bytes of names times bytes of the glob.
const WORK_MAX: usize = 64 << 10;

/// How often `names` yields for one page.
const TURNS_MAX: usize = 64;

/// Number of topics that `names` reads under one lock. Subscribers wait for that lock.
const NAMES_AT_ONCE: usize = 1_000;

/// A part of the topics that have subscribers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NamesPage {
    pub names: Vec<Bytes>,
    /// Requests the following page. Empty after the last one.
    pub next: Bytes,
}

/// Current numbers, and totals since the start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RegistryCounts {
    /// Topics with local subscribers.
    pub topics: u64,
    pub subscriptions: u64,
    /// Different patterns.
    pub patterns: u64,
    /// Copies of messages in mailboxes.
    pub delivered: u64,
    /// Copies for mailboxes that get one for each match. Included in `delivered`.
    pub delivered_each_match: u64,
    /// The part of `delivered` for the port for browsers.
    pub delivered_to_web: u64,
    /// The part of `delivered` for the HTTP port.
    pub delivered_to_http: u64,
    pub dropped: u64,
}

impl Registry {
    /// Topics of a namespace with local subscribers, in the order of their names. Returns at most
    /// `limit` topics that start with `prefix` and come after `after`. The cost depends on `limit`,
    /// not on the number of topics.
    pub fn topics(
        &self,
        namespace: &Namespace,
        prefix: &[u8],
        after: &[u8],
        limit: usize,
    ) -> Vec<Topic> {
        self.namespace_topics.list_all(namespace, prefix, after, limit)
    }

    pub fn subscribers(&self, topic: &Topic) -> u64 {
        self.stripe(topic).lock().get(topic).map_or(0, |entry| entry.subscribers.len() as u64)
    }

    /// The bytes that wait for a subscriber that a push reaches last. It is the median of five,
    /// because one may be stalled, or be the publisher that excludes itself.
    pub fn backlog_of_last_subscribers(&self, topic: &Topic) -> usize {
        let (stripe, mut bytes) = (self.stripe(topic).lock(), [0; 5]);
        let all = stripe.get(topic).map(|entry| entry.subscribers.as_slice()).unwrap_or_default();
        for (bytes, mailbox) in bytes.iter_mut().zip(all.iter().rev()) {
            *bytes = mailbox.report().bytes;
        }
        *bytes.select_nth_unstable(2).1
    }

    /// The next topics of a namespace that have local subscribers and match `glob`, in no
    /// particular order. `cursor` is `NamesPage::next` of the previous page, and empty for the
    /// first one.
    ///
    /// A page ends after about `bytes_max` bytes, or after a limited amount of work. The scan reads
    /// only topics of this namespace that start as `glob` does, and yields to other tasks.
    pub async fn names(
        &self,
        namespace: &Namespace,
        glob: Option<&[u8]>,
        cursor: &[u8],
        bytes_max: usize,
    ) -> NamesPage {
        let prefix = glob.map(literal_start).unwrap_or_default();
        let (mut names, mut bytes, mut work, mut turns) = (Vec::new(), 0, 0, 0);
        // The cursor is a part, and the last name that was read of it.
        let first = cursor.first().map_or(0, |part| usize::from(*part));
        let mut after: Option<Box<[u8]>> = cursor.get(1..).map(Box::from);
        for part in first..PARTS {
            loop {
                let last = after.take();
                let topics = self.namespace_topics.list(
                    namespace,
                    part,
                    &prefix,
                    last.as_deref(),
                    NAMES_AT_ONCE,
                );
                for name in topics.iter().map(Topic::name) {
                    if glob.is_none_or(|glob| matches_topic(glob, name)) {
                        bytes += name.len();
                        names.push(Bytes::copy_from_slice(name));
                    }
                    work += 64 + (name.len() + 1) * glob.map_or(0, <[u8]>::len);
                    if work > WORK_MAX {
                        (work, turns) = (0, turns + 1);
                        tokio::task::yield_now().await;
                    }
                    if bytes >= bytes_max || turns == TURNS_MAX {
                        return NamesPage { names, next: [&[part as u8], name].concat().into() };
                    }
                }
                if topics.len() < NAMES_AT_ONCE {
                    break;
                }
                after = topics.last().map(|topic| topic.name().into());
            }
        }
        NamesPage { names, next: Bytes::new() }
    }

    /// Patterns of the namespace with local subscribers, in order. Returns at most `limit` patterns
    /// that come after `after`.
    pub fn globs(
        &self,
        namespace: &Namespace,
        after: Option<&[u8]>,
        limit: usize,
    ) -> Vec<Arc<[u8]>> {
        self.patterns.read().globs(namespace, after, limit)
    }

    /// Patterns that match the topic, in order, and the number of local subscribers of each.
    pub fn patterns_of(&self, topic: &Topic) -> Vec<(Pattern, u64)> {
        let patterns = self.patterns.read();
        let matching = patterns.matching(topic);
        let mut counts: Vec<_> = matching
            .map(|(pattern, subscribers)| (pattern.clone(), subscribers.len() as u64))
            .collect();
        drop(patterns);
        counts.sort();
        counts
    }

    pub fn counts(&self) -> RegistryCounts {
        let patterns = self.patterns.read().len() as u64;
        let [delivered, delivered_each_match, delivered_to_web, delivered_to_http] =
            self.delivered.sums();
        RegistryCounts {
            topics: self.topics.load(Ordering::Relaxed),
            subscriptions: self.subscriptions.load(Ordering::Relaxed),
            patterns,
            delivered,
            delivered_each_match,
            delivered_to_web,
            delivered_to_http,
            dropped: self.dropped.load(Ordering::Relaxed),
        }
    }
}
