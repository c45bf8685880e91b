//! Chooses the node that reports a topic, by rendezvous hashing over the ready nodes.
//!
//! Invariant: a node gives a topic up at once, and takes one over only after `TAKEOVER_DELAY`. So
//! two nodes don't begin the same subject while gossip spreads a change.

use std::collections::VecDeque;
use std::time::Duration;

use waxwing_base::types::{NodeName, Time};

const TAKEOVER_DELAY: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct Reporters {
    ready: Vec<NodeName>,
    /// Earlier lists of ready nodes, with the time until which they also apply.
    earlier: VecDeque<(Time, Vec<NodeName>)>,
}

impl Reporters {
    /// Returns whether this node may have gained topics.
    pub(crate) fn update(&mut self, ready: Vec<NodeName>, now: Time) -> bool {
        if ready != self.ready {
            let earlier = std::mem::replace(&mut self.ready, ready);
            self.earlier.push_back((now + TAKEOVER_DELAY, earlier));
        }
        let before = self.earlier.len();
        self.earlier.retain(|(until, _)| *until > now);
        self.earlier.len() < before
    }

    /// When to call `update` again.
    pub(crate) fn next_due(&self) -> Option<Time> {
        self.earlier.front().map(|(until, _)| *until)
    }

    /// `rank` is a hash of the topic and a node's name.
    pub(crate) fn is_reporter(&self, me: &NodeName, rank: impl Fn(&NodeName) -> u64) -> bool {
        let mut lists = self.earlier.iter().map(|(_, ready)| ready).chain([&self.ready]);
        lists.all(|ready| ready.iter().min_by_key(|name| rank(name)) == Some(me))
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, NodeName, Reporters, Time};

    #[test]
    fn takeover_waits_and_handover_does_not() {
        let (mut reporters, name) = (Reporters::default(), |it| NodeName::parse(it).unwrap());
        // The node `a` ranks before this node, `b`.
        for (ms, ready, is_reporter) in [
            (0, &["a", "b"][..], false),
            (5_000, &["b"], false),
            (6_999, &["b"], false),
            (7_000, &["b"], true),
            (7_001, &["a", "b"], false),
        ] {
            let now = Time::ZERO + Duration::from_millis(ms);
            reporters.update(ready.iter().copied().map(name).collect(), now);
            let rank = |node: &NodeName| u64::from(node.as_str() != "a");
            assert_eq!(reporters.is_reporter(&name("b"), rank), is_reporter, "{ms}");
        }
    }
}
