//! Which nodes watch the presences of a topic. The router knows it, and the replicator needs it.

use std::fmt::Debug;
use std::sync::Weak;

use waxwing_base::types::{NodeName, SessionId, Topic};

/// This node's interest includes a watched topic until this value is dropped.
pub type AnnouncedWatch = Box<dyn Debug + Send + Sync>;

/// The watched topics of all nodes, as part of their interest.
pub trait WatchInterest: Send + Sync + 'static {
    /// Announces to the peers that this node watches the topic.
    fn announce_watch(&self, topic: &Topic) -> AnnouncedWatch;
    /// The peers that have announced a watch of the topic.
    fn watching_peers(&self, topic: &Topic) -> Vec<NodeName>;
    /// Reports the new watches and session moves of peers to `postponed`.
    /// Only the first call has an effect.
    fn set_postponed(&self, postponed: Weak<dyn PostponedPresences>);
}

/// This node's changes of presences that its peers have not received yet.
pub trait PostponedPresences: Send + Sync + 'static {
    /// The peer may have begun to watch the topics with these values of `Topic::interest_hash`.
    fn send_of_topics(&self, peer: &NodeName, hashes: &mut dyn Iterator<Item = u64>);
    /// The session may move to the peer. It needs the last tracks and untracks, to adopt the right
    /// presences.
    fn send_of_session(&self, peer: &NodeName, session: SessionId);
}
