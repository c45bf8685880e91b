//! The end of a session's presences.

use std::time::Duration;

use waxwing_base::types::{NodeName, SessionId, Topic};
use waxwing_presence::shard_of;

use super::ReplicatorHandle;

impl ReplicatorHandle {
    /// Removes everything that the session tracks here.
    pub fn ended(&self, session: SessionId) {
        self.0.change_session(session, |tracker, diff, now| tracker.ended(session, now, diff));
    }

    /// Ends the session after this time, unless it is attached, moved or given another time before.
    pub fn expire(&self, session: SessionId, after: Duration) {
        self.0.change_session(session, |tracker, _, now| tracker.expire(session, now + after));
    }

    /// The session has ended on all nodes, where `epoch` was that of its last attachment. Like
    /// `ended`, and removes what is held for the session. Its presences on other nodes leave when
    /// these nodes report it, or are down.
    pub fn ended_everywhere(&self, session: SessionId, epoch: u64) {
        self.0.change_all(|tracker, diff, now| tracker.ended_everywhere(session, epoch, now, diff));
    }

    /// The node that still has the topic's presence of a session that has ended everywhere.
    pub fn awaits_withdrawal(&self, session: SessionId, topic: &Topic) -> Option<NodeName> {
        self.0.shards.lock(shard_of(topic)).tracker.awaits_withdrawal(session).cloned()
    }
}
