//! Decides which messages of a topic with history are kept, by their events.

use std::sync::Arc;

use waxwing_base::history_rules::KeptEvents;
use waxwing_base::types::Topic;
use waxwing_pubsub::Messages;
use waxwing_pubsub::registry::KeptPublish;

use super::RouterHandle;

impl RouterHandle {
    /// Replaces the rules of all namespaces. `None` if no rule names events.
    pub fn set_kept_events(&self, rules: Option<Arc<dyn KeptEvents>>) {
        self.0.registry.set_kept_events(rules);
    }

    /// Like `kept`, but `None` if the topic keeps none of these messages. Otherwise, all of them
    /// are kept, so call `split_by_history` first.
    pub fn kept_messages(
        &self,
        topic: &Topic,
        messages: &Messages,
        user: Option<&str>,
    ) -> Option<KeptPublish> {
        self.kept(topic, user).filter(|_| !self.0.registry.leaves_out(topic, messages))
    }

    /// See `Registry::split_by_history`.
    pub fn split_by_history(&self, topic: &Topic, messages: &Messages) -> Option<Vec<Messages>> {
        self.0.registry.split_by_history(topic, messages)
    }
}
