//! Which nodes watch the presences of a topic. The router knows it, and the replicator needs it.

use std::fmt::Debug;

use waxwing_base::types::{NodeName, Topic};

/// This node's interest includes a watched topic until this value is dropped.
pub type AnnouncedWatch = Box<dyn Debug + Send + Sync>;

/// The watched topics of all nodes, as part of their interest.
pub trait WatchInterest: Send + Sync + 'static {
    /// Announces to the peers that this node watches the topic.
    fn announce_watch(&self, topic: &Topic) -> AnnouncedWatch;
    /// The peers that have announced a watch of the topic.
    fn watching_peers(&self, topic: &Topic) -> Vec<NodeName>;
}
