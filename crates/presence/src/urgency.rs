//! How soon other nodes need an operation of this node.

use waxwing_base::types::{NodeName, SessionId, Topic};

/// Operations on more topics go to all peers.
const TOPICS_MAX: usize = 500;

/// The peers that need some operations at once.
#[derive(Debug, Clone, Default)]
pub struct Recipients {
    pub urgency: Urgency,
    /// The topics of the operations, each with whether its watchers need them.
    pub topics: Vec<(Topic, bool)>,
    /// The sessions of the operations.
    pub sessions: Vec<SessionId>,
    /// The other nodes with a claim of a presence that moves with its session.
    pub claimants: Vec<NodeName>,
}

impl Recipients {
    pub(crate) fn add_topic(&mut self, topic: &Topic, is_for_watchers: bool) {
        if let Some((_, before)) = self.topics.last_mut().filter(|(last, _)| last == topic) {
            *before |= is_for_watchers;
        } else if self.topics.len() < TOPICS_MAX {
            self.topics.push((topic.clone(), is_for_watchers));
        } else {
            self.urgency = Urgency::All;
        }
    }
}

/// Which peers need an operation at once. The others can receive it later, together with more.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// The peers that watch its topic, and the claimants.
    #[default]
    Watchers,
    /// The watching peers, and at least one peer in any case. That peer passes the operation on if
    /// this node dies. A session that moves would otherwise adopt a presence that it has untracked.
    WatchersAndCopy,
    /// All peers, because it can decide which session has a presence, or keep one visible.
    All,
}
