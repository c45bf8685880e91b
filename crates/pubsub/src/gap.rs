//! Reports of lost messages, and counters for messages that a mailbox drops.

use std::collections::HashMap;
use std::sync::Arc;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::Topic;

/// Number of (topic, origin) pairs with their own counter. Other drops share one counter.
pub const DROPPED_TOPICS_MAX: usize = 4_096;

/// Number of gaps that a mailbox keeps apart while it drops messages. `Dropped::add_gap` merges the
/// others.
const GAPS_MAX: usize = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum GapReason {
    SlowSubscriber,
    Link,
    MemberLost,
    Reconnected,
}

impl GapReason {
    /// In the order of their discriminants.
    pub const ALL: [Self; 4] =
        [Self::SlowSubscriber, Self::Link, Self::MemberLost, Self::Reconnected];

    /// Label value in metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::SlowSubscriber => "slow_subscriber",
            Self::Link => "link",
            Self::MemberLost => "member_lost",
            Self::Reconnected => "reconnected",
        }
    }
}

/// Number of gaps for each reason, indexed by its discriminant.
pub type GapCounts = [u64; GapReason::ALL.len()];

/// Report of lost messages. Messages that a gap covers are never delivered later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gap {
    /// Topics that lost messages. Empty means any topic of the session.
    pub topics: Vec<Topic>,
    /// Node that published the messages. `None` means any node.
    pub origin: Option<Arc<str>>,
    pub missing: Option<u64>,
    pub reason: GapReason,
    pub certain: bool,
}

impl Gap {
    /// Gap for messages of `origin` that may have been lost. The topics and the number of messages
    /// are unknown.
    pub fn possible(origin: Option<Arc<str>>, reason: GapReason) -> Self {
        Self { topics: Vec::new(), origin, missing: None, reason, certain: false }
    }
}

/// Counts the messages that a full mailbox drops.
#[derive(Debug, Default)]
pub(super) struct Dropped {
    by_topic: HashMap<(Topic, Arc<str>), u64>,
    /// Messages without a counter in `by_topic`.
    others: u64,
    /// Gaps that arrived while messages were dropped. The gaps of counted messages precede them.
    gaps: Vec<Gap>,
    /// Reasons of gaps that `gaps` has no room for. Each of them becomes a gap for any topic and
    /// origin.
    unknown: [bool; GapReason::ALL.len()],
}

impl Dropped {
    pub(super) fn count(&mut self, topic: &Topic, origin: &Arc<str>, messages: u64) {
        let known = self.by_topic.len();
        match self.by_topic.get_mut(&(topic.clone(), origin.clone())) {
            Some(count) => *count += messages,
            None if known < DROPPED_TOPICS_MAX => {
                self.by_topic.insert((topic.clone(), origin.clone()), messages);
            }
            None => self.others += messages,
        }
    }

    /// Adds up equal gaps and keeps at most `GAPS_MAX` different ones. Other gaps are merged.
    pub(super) fn add_gap(&mut self, gap: Gap) {
        let same = |one: &&mut Gap| {
            (one.reason, one.certain, &one.origin, &one.topics)
                == (gap.reason, gap.certain, &gap.origin, &gap.topics)
        };
        if let Some(before) = self.gaps.iter_mut().find(same) {
            before.missing = before.missing.zip(gap.missing).map(|(before, more)| before + more);
        } else if self.gaps.len() < GAPS_MAX {
            self.gaps.push(gap);
        } else if let (true, Some(missing)) = (gap.certain, gap.missing) {
            self.others += missing;
        } else {
            self.unknown[gap.reason as usize] = true;
        }
    }

    /// Returns one gap for each topic and origin, one for `others`, and the gaps that arrived while
    /// messages were dropped.
    pub(super) fn into_gaps(self, reason: GapReason) -> Vec<Gap> {
        let mut gaps: Vec<Gap> = self
            .by_topic
            .into_iter()
            .map(|((topic, origin), missing)| Gap {
                topics: vec![topic],
                origin: Some(origin),
                missing: Some(
                    missing + u64::from(injected_bugs::is(InjectedBug::GapCountOffByOne)),
                ),
                reason,
                certain: true,
            })
            .collect();
        gaps.sort_by(|a, b| a.topics[0].name().cmp(b.topics[0].name()));
        if self.others > 0 {
            gaps.push(Gap {
                topics: Vec::new(),
                origin: None,
                missing: Some(self.others),
                reason,
                certain: true,
            });
        }
        gaps.extend(self.gaps);
        let unknown = GapReason::ALL.into_iter().zip(self.unknown);
        gaps.extend(unknown.filter(|(_, due)| *due).map(|(reason, _)| Gap::possible(None, reason)));
        gaps
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{ClusterName, Namespace, TopicHasher};

    use super::{Arc, Dropped, GapReason};

    #[test]
    fn losses_beyond_4096_topics_share_one_gap() {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        let (mut dropped, origin) = (Dropped::default(), Arc::<str>::from("a"));
        for number in 0..4_099 {
            let topic = hasher.topic(&Namespace::default(), &format!("t{number}"), 100).unwrap();
            dropped.count(&topic, &origin, 2);
        }
        let gaps = dropped.into_gaps(GapReason::Link);
        let (rest, named) = gaps.split_last().unwrap();
        assert_eq!((named.len(), rest.topics.len(), rest.missing), (4_096, 0, Some(6)));
        assert!(named.iter().all(|it| it.certain && it.topics.len() == 1 && it.missing == Some(2)));
    }
}
